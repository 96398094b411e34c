#include "profile.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/process/process.h"

static const struct config_option profile_options[] = {
#define OPT(name, type, default_text, min, max, unit, help)                              \
    {#name, CONFIG_##type, offsetof(struct profile, name), default_text, min, max, unit, \
     help,  false},
#include "gfsctl_options.tbl"
#undef OPT
};

static struct config_program profile_program(const char *cluster)
{
    return (struct config_program){
        .name = "gfsctl",
        .options = profile_options,
        .option_count = sizeof profile_options / sizeof *profile_options,
        .section = cluster ? cluster : "",
    };
}

/* Heap, or NULL: there is no home. */
static char *profile_path(void)
{
    const char *config = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");
    if (config && *config == '/')
        return ctl_join(config, "gfs.conf");
    return home && *home ? ctl_join(home, ".config/gfs.conf") : NULL;
}

enum ctl_exit profile_load(const char *cluster, struct profile *ret_profile)
{
    const struct config_program program = profile_program(cluster);
    char name[] = "gfsctl", option[] = "--config";
    char *path = profile_path();
    char *argv[] = {name, option, path, NULL};
    if (cluster && !path) {
        fputs("gfsctl: --cluster: cannot find gfs.conf because $HOME is not set\n", stderr);
        return CTL_USAGE;
    }
    bool has_file = path && (cluster || access(path, F_OK) == 0);
    enum config_result result = config_parse(&program, has_file ? 3 : 1, argv, ret_profile);
    free(path);
    return result == CONFIG_RUN ? CTL_OK : CTL_USAGE;
}

void profile_release(struct profile *profile)
{
    const struct config_program program = profile_program(NULL);
    config_release(&program, profile);
}

void profile_names(void (*fn)(void *arg, const char *name), void *arg)
{
    char *path = profile_path();
    struct config_file file = {.stream = path ? fopen(path, "re") : NULL};
    free(path);
    if (!file.stream) {
        return;
    }
    for (enum config_line line;
         (line = config_file_next(&file)) != CONFIG_LINE_END && !file.problem;) {
        if (line == CONFIG_LINE_SECTION) {
            fn(arg, file.name);
        }
    }
    fclose(file.stream);
}
