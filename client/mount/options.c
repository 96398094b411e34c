#include "options.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "common/process/process.h"
#include "gfs.h"

#define TIMEOUT_MAX_MS (7U * 24 * 3600 * 1000)

static const char USAGE[] =
    "usage: gfs-mount [--master ADDR] [-f] [-o OPTION,...] [gfs:/SUBDIR] MOUNTPOINT\n"
    "Mount a cluster, or one of its directories. Unmount it with umount or fusermount3 -u.\n"
    "\n"
    "  --master ADDR       the master, or a list of masters (default: $GFS_MASTER, or\n"
    "                      127.0.0.1:7400)\n"
    "  --credential FILE   the credential (default: as for gfsctl)\n"
    "  -f, --foreground    stay in the foreground\n"
    "  -o master=ADDR      as --master; join several masters with +\n"
    "  -o credential=FILE  as --credential\n"
    "  -o timeout=TIME     fail a call with EIO after this long without progress\n"
    "  -o allow_other      let other users use the mount\n"
    "  -o ro, nosuid, ...  as for any file system\n";

static const char *const KERNEL_OPTIONS[] = {
    "ro",     "rw",      "suid", "nosuid", "dev",     "nodev",       "exec",
    "noexec", "noatime", "sync", "async",  "dirsync", "allow_other", "auto_unmount",
};
/* For mount(8) itself, or without effect because reads never change atime. */
static const char *const IGNORED_OPTIONS[] = {
    "",      "defaults", "auto",  "noauto", "nofail", "_netdev",  "user",
    "users", "nouser",   "owner", "group",  "atime",  "relatime", "nodiratime",
};

static __attribute__((noreturn)) void refuse(const char *what, const char *text)
{
    log_plain("gfs-mount: %s '%s'; see gfs-mount --help", what, text);
    exit(OPTIONS_EXIT_USAGE);
}

static bool is_among(const char *word, const char *const *words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(word, words[i]) == 0) {
            return true;
        }
    }
    return false;
}

static void add_kernel_option(struct options *options, const char *option)
{
    size_t bytes = strlen(options->kernel) + strlen(option) + 2;
    char *joined = need_memory(bytes);
    snprintf(joined, bytes, "%s,%s", options->kernel, option);
    free(options->kernel);
    options->kernel = joined;
    options->allow_other = options->allow_other || strcmp(option, "allow_other") == 0;
}

static uint32_t parse_timeout(const char *text)
{
    uint64_t ns;
    if (!value_parse_duration(text, VALUE_SECOND_NS, &ns) || ns < VALUE_MS_NS ||
        ns / VALUE_MS_NS > TIMEOUT_MAX_MS) {
        refuse("timeout must be a duration of up to 7d, such as 90s or 5m, not", text);
    }
    return (uint32_t)(ns / VALUE_MS_NS);
}

static void parse_option(struct options *options, char *name)
{
    char *value = strchr(name, '=');
    if (value != NULL) {
        *value++ = '\0';
    }
    if (value != NULL && strcmp(name, "master") == 0) {
        for (char *plus = strchr(value, '+'); plus != NULL; plus = strchr(plus, '+')) {
            *plus = ',';
        }
        options->master = value;
    } else if (value != NULL && strcmp(name, "credential") == 0) {
        options->credential = value;
    } else if (value != NULL && strcmp(name, "timeout") == 0) {
        options->timeout_ms = parse_timeout(value);
    } else if (is_among(name, KERNEL_OPTIONS, sizeof(KERNEL_OPTIONS) / sizeof(char *))) {
        add_kernel_option(options, name);
    } else if (!is_among(name, IGNORED_OPTIONS, sizeof(IGNORED_OPTIONS) / sizeof(char *)) &&
               strncmp(name, "x-", 2) != 0) {
        refuse("unknown mount option", name);
    }
}

static void parse_operands(int count, char **operands, struct options *options)
{
    if (count < 1 || count > 2) {
        log_plain("gfs-mount: expected [gfs:/SUBDIR] MOUNTPOINT; see gfs-mount --help");
        exit(OPTIONS_EXIT_USAGE);
    }
    options->mountpoint = operands[count - 1];
    if (count == 2) {
        if (strncmp(operands[0], "gfs:/", strlen("gfs:/")) != 0) {
            refuse("the directory to mount must look like gfs:/SUBDIR, not", operands[0]);
        }
        options->subdir = operands[0] + strlen("gfs:");
    }
}

void options_parse(int argc, char **argv, struct options *ret_options)
{
    static const struct option LONG[] = {
        {"master", required_argument, NULL, 'm'}, {"credential", required_argument, NULL, 'c'},
        {"foreground", no_argument, NULL, 'f'},   {"help", no_argument, NULL, 'h'},
        {"version", no_argument, NULL, 'V'},      {NULL, 0, NULL, 0},
    };
    struct options options = {.subdir = "/", .timeout_ms = TIMEOUT_MAX_MS};
    options.kernel =
        memcpy(need_memory(sizeof("subtype=gfs")), "subtype=gfs", sizeof("subtype=gfs"));
    for (int letter; (letter = getopt_long(argc, argv, ":fho:V", LONG, NULL)) != -1;) {
        switch (letter) {
        case 'm':
            options.master = optarg;
            break;
        case 'c':
            options.credential = optarg;
            break;
        case 'f':
            options.foreground = true;
            break;
        case 'o':
            for (char *rest = optarg; rest != NULL;) {
                parse_option(&options, strsep(&rest, ","));
            }
            break;
        case 'h':
            fputs(USAGE, stdout);
            exit(0);
        case 'V':
            printf("gfs-mount %s\n", gfs_version());
            exit(0);
        default:
            refuse(letter == ':' ? "missing value of" : "unknown option", argv[optind - 1]);
        }
    }
    parse_operands(argc - optind, argv + optind, &options);
    *ret_options = options;
}
