/* gfs-grow: see grow.h. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "bench/bench_report.h"
#include "grow.h"

static const struct config_option main_options[] = {
#define OPT(name, type, default_text, min, max, unit, help)                                   \
    {#name, CONFIG_##type, offsetof(struct grow_options, name), default_text, min, max, unit, \
     help,  false},
#include "grow_options.tbl"
#undef OPT
};

static const struct config_program main_program = {
    .name = "gfs-grow",
    .summary =
        "gfs-grow COMMAND [--OPTION VALUE ...], for bench/growth: names, chunks, tree,\n"
        "disk-fill, disk-read, mounts, servers, and the loads read, write, stat, create, fetch",
    .examples = "  gfs-grow names --data master --files 1000000\n",
    .options = main_options,
    .option_count = sizeof main_options / sizeof *main_options,
};

static bool main_run(const char *command, const struct grow_options *options, cJSON *report)
{
    if (!strcmp(command, "names"))
        return grow_names(options, report);
    if (!strcmp(command, "chunks"))
        return grow_chunks(options, report);
    if (!strcmp(command, "disk-fill")) {
        return grow_disk_fill(options, report);
    }
    if (!strcmp(command, "disk-read")) {
        return grow_disk_read(options, report);
    }
    if (!strcmp(command, "mounts")) {
        return play_mounts(options);
    }
    if (!strcmp(command, "servers")) {
        return play_servers(options);
    }
    if (!strcmp(command, "tree")) {
        return play_tree(options);
    }
    return grow_load(command, options, report);
}

int main(int argc, char **argv)
{
    struct grow_options options = {0};
    int named = argc > 1 && argv[1][0] != '-';
    enum config_result parsed = config_parse(&main_program, argc - named, argv + named, &options);
    if (parsed != CONFIG_RUN)
        return parsed == CONFIG_EXIT_OK ? 0 : 2;
    descriptors_raise();
    cJSON *report = cJSON_CreateObject();
    bool ok = main_run(named ? argv[1] : "", &options, report);
    if (ok)
        bench_report_print(report, true);
    cJSON_Delete(report);
    config_release(&main_program, &options);
    fflush(stdout);
    _exit(ok ? 0 : 1); /* `chunks` leaves its store running: it is to end as in a crash */
}
