#include "options.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "channel.h"
#include "client/mount/cache/cache.h"
#include "common/base/base.h"
#include "common/enrolment/enrolment.h"
#include "common/loop/loop.h"
#include "common/mounts/mounts.h"
#include "common/process/process.h"
#include "common/when/when.h"
#include "gfs.h"

#define TIMEOUT_MAX_MS     (7U * 24 * 3600 * 1000)
#define CONNECT_TIMEOUT_MS 10000U

#define CREDENTIAL_VARIABLE "GFS_MOUNT_CREDENTIAL" /* for successors */

#define EXIT_USAGE 2
/* As in mount(8). */
#define HELPER_EXIT_USAGE   1
#define HELPER_EXIT_FAILURE 32

#define MEMORY_MIN_BYTES         (2U << 20)
#define MEMORY_DEFAULT_BYTES     (512U << 20)
#define READ_AHEAD_DEFAULT_BYTES (4U << 20)
#define READ_AHEAD_MAX_BYTES     (256U << 20)
#define CACHE_DEFAULT_BYTES      (UINT64_C(10) << 30)

static const char USAGE[] =
    "usage: gfs-mount [--master ADDR] [-f] [-o OPTION,...] [gfs:/SUBDIR] MOUNTPOINT\n"
    "       mount -t gfs [-o OPTION,...] gfs://ADDR/SUBDIR MOUNTPOINT\n"
    "       gfs-mount --upgrade MOUNTPOINT\n"
    "Mount a cluster, or one of its directories. Unmount it with umount or fusermount3 -u.\n"
    "\n"
    "common options:\n"
    "  --master ADDR       the master, or a list of masters\n"
    "                      (default: $GFS_MASTER, or 127.0.0.1:7400)\n"
    "  --credential FILE   the credential (default: as for gfsctl)\n"
    "  -f, --foreground    stay in the foreground\n"
    "  -o allow_other      let other users use the mount\n"
    "  -o exclusive        fail if another exclusive mount has the directory\n"
    "  -o ro, nosuid, ...  as for any file system\n"
    "\n"
    "connection:\n"
    "  -o master=ADDR      as --master; join several masters with +\n"
    "  -o credential=FILE  as --credential\n"
    "  -o timeout=TIME     fail a call with EIO after this long without progress\n"
    "  -o connect_timeout=TIME\n"
    "                      give up mounting if the master is silent this long\n"
    "                      (default: 10s)\n"
    "\n"
    "caching and speed:\n"
    "  -o writeback        close and most changes of names return before they are\n"
    "                      durable, as on a local disk\n"
    "  -o async_close      only close does\n"
    "  -o async            likewise, and a rename waits for an open file's data; in\n"
    "                      fstab, write async=on\n"
    "  -o memory=SIZE      for written data that is not durable yet (default: 512M)\n"
    "  -o cache_dir=DIR    keep data that was read in this local directory\n"
    "  -o cache_size=SIZE  the limit of that cache (default: 10G)\n"
    "  -o max_readahead=SIZE\n"
    "                      how far to read ahead at most (default: 4M)\n"
    "  -o lookupcache=positive|all|none\n"
    "                      cache names that exist (default), also missing ones, or\n"
    "                      none\n"
    "  -o nobusy_poll      no effect: the daemon never polls for replies\n"
    "\n"
    "how files appear:\n"
    "  -o at=TIME          show the files as they were then, read-only\n"
    "  -o idmap=user|none  show the credential's ids as yours (default), or as they\n"
    "                      are\n"
    "  -o cache_shared     use the page cache also for files that other clients write\n"
    "  -o share_group      the umask does not apply to the group of new files\n"
    "  -o ino32            show inode numbers in 32 bits, for old 32-bit programs\n"
    "\n"
    "monitoring and maintenance:\n"
    "  -o http=ADDR:PORT   serve /metrics and /healthz there\n"
    "  -o remount          change ro, nosuid, nodev, noexec, sync or nosymfollow of a\n"
    "                      mount\n"
    "  --upgrade           have this program take over a running mount; open files\n"
    "                      stay open\n";

static bool runs_as_helper(void)
{
    return strncmp(basename(program_invocation_name), "mount.", strlen("mount.")) == 0;
}

static __attribute__((noreturn)) void exit_usage(void)
{
    exit(runs_as_helper() ? HELPER_EXIT_USAGE : EXIT_USAGE);
}

static __attribute__((noreturn)) void refuse(const char *what, const char *text)
{
    log_plain("gfs-mount: %s '%s'; see gfs-mount --help", what, text);
    exit_usage();
}

static void parse_generic(struct options *options, const char *name, const char *value)
{
    const char *refusal = generic_take(name, value, &options->flags, &options->kernel);
    if (refusal == NULL) {
        options->allow_other |= strcmp(name, "allow_other") == 0;
    } else if (!options->is_sloppy) {
        refuse(refusal, name);
    }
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

static int64_t parse_time(const char *text)
{
    int64_t at_ms;
    if (!when_parse(text, clock_wall_ms(), &at_ms)) {
        refuse("at must be a time such as " WHEN_FORMS ", not", text);
    }
    return at_ms;
}

/* Commas separate mount options, so a list of masters may have plus signs instead. */
static const char *parse_masters(char *text)
{
    for (char *plus = strchr(text, '+'); plus != NULL; plus = strchr(plus, '+')) {
        *plus = ',';
    }
    return text;
}

static uint64_t parse_size(const char *text, uint64_t min_bytes, const char *refusal)
{
    uint64_t bytes;
    if (!value_parse_size(text, &bytes) || bytes < min_bytes) {
        refuse(refusal, text);
    }
    return bytes;
}

/* Earlier releases have ignored the option, so no value is an error. */
static uint32_t parse_read_ahead(const char *text)
{
    uint64_t bytes;
    if (text == NULL || !value_parse_size(text, &bytes)) {
        log_plain("gfs-mount: warning: max_readahead is ignored; give a size, such as 128K");
        return READ_AHEAD_DEFAULT_BYTES;
    }
    return (uint32_t)min_u64(bytes, READ_AHEAD_MAX_BYTES);
}

static const char *parse_cache_dir(const char *text)
{
    if (text[0] != '/') {
        refuse("cache_dir must be an absolute path, not", text);
    }
    return text;
}

static void parse_option(struct options *options, const char *name, char *value)
{
    if (value != NULL && strcmp(name, "master") == 0) {
        options->master = parse_masters(value);
    } else if (value != NULL && strcmp(name, "connect_timeout") == 0) {
        options->connect_timeout_ms = parse_timeout(value);
    } else if (value != NULL && strcmp(name, "at") == 0) {
        options->at_ms = parse_time(value);
    } else if (value != NULL && strcmp(name, "http") == 0) {
        options->http = value;
    } else if (strcmp(name, "remount") == 0) {
        options->is_remount = true;
    } else if (value != NULL && strcmp(name, "credential") == 0) {
        options->credential = value;
    } else if (value != NULL && strcmp(name, "timeout") == 0) {
        options->timeout_ms = parse_timeout(value);
    } else if (value != NULL && strcmp(name, "memory") == 0) {
        options->memory_bytes =
            parse_size(value, MEMORY_MIN_BYTES,
                       "memory must be a size of at least 2M, such as 256M or 1G, not");
    } else if (value != NULL && strcmp(name, "cache_dir") == 0) {
        options->cache_dir = parse_cache_dir(value);
    } else if (value != NULL && strcmp(name, "cache_size") == 0) {
        options->cache_bytes =
            parse_size(value, CACHE_MIN_BYTES,
                       "cache_size must be a size of at least 4M, such as " VALUE_SIZE_FORMS
                       ", not");
    } else if (strcmp(name, "max_readahead") == 0) {
        options->read_ahead_bytes = parse_read_ahead(value);
    } else if (value != NULL && strcmp(name, "idmap") == 0) {
        options->shows_cluster_ids = strcmp(value, "none") == 0;
        if (!options->shows_cluster_ids && strcmp(value, "user") != 0) {
            refuse("idmap must be user or none, not", value);
        }
    } else if (value != NULL && strcmp(name, "lookupcache") == 0) {
        options->caches_missing_names = strcmp(value, "all") == 0;
        options->caches_no_names = strcmp(value, "none") == 0;
        if (!options->caches_missing_names && !options->caches_no_names &&
            strcmp(value, "positive") != 0 && strcmp(value, "pos") != 0) {
            refuse("lookupcache must be positive, all or none, not", value);
        }
    } else if (value == NULL && strcmp(name, "async_close") == 0) {
        options->async_close = true;
    } else if (value == NULL && strcmp(name, "writeback") == 0) {
        options->writeback = true;
    } else if (value == NULL && strcmp(name, "nobusy_poll") == 0) {
        /* Earlier releases polled without it. */
    } else if (value == NULL && strcmp(name, "exclusive") == 0) {
        options->is_exclusive = true;
    } else if (value == NULL && strcmp(name, "share_group") == 0) {
        options->shares_with_group = true;
    } else if (value == NULL && strcmp(name, "cache_shared") == 0) {
        options->caches_shared = true;
    } else if (value == NULL && strcmp(name, "ino32") == 0) {
        options->has_small_inodes = true;
    } else {
        parse_generic(options, name, value);
        if (strcmp(name, "async") == 0 || strcmp(name, "sync") == 0) { /* also generic flags */
            options->async = strcmp(name, "async") == 0;
        }
    }
}

static void parse_list(struct options *options, char *list)
{
    for (char *name, *value; (name = mounts_next_option(&list, &value)) != NULL;) {
        parse_option(options, name, value);
    }
    for (const char *name;
         options->is_helper && (name = generic_next_restriction(&options->flags)) != NULL;) {
        parse_option(options, name, NULL);
    }
}

/* gfs:/SUBDIR or gfs://MASTERS/SUBDIR */
static void parse_source(char *source, struct options *options)
{
    if (strncmp(source, "gfs:/", strlen("gfs:/")) != 0) {
        refuse("the directory to mount must look like gfs:/SUBDIR or gfs://ADDR/SUBDIR, not",
               source);
    }
    options->subdir = source + strlen("gfs:");
    if (options->subdir[1] != '/') {
        return;
    }
    const char *masters = source + strlen("gfs://");
    size_t len = strcspn(masters, "/");
    options->subdir = masters[len] != '\0' ? masters + len : "/";
    if (len == 0) {
        return;
    }
    memmove(source, masters, len); /* over the scheme, to make room for a NUL */
    source[len] = '\0';
    parse_masters(source);
    if (options->master != NULL && strcmp(options->master, source) != 0) {
        refuse("the URL names another master than", options->master);
    }
    options->master = source;
}

static void parse_operands(int count, char **operands, struct options *options)
{
    if (count < 1 || count > 2) {
        log_plain("gfs-mount: expected [gfs:/SUBDIR] MOUNTPOINT; see gfs-mount --help");
        exit_usage();
    }
    options->mountpoint = operands[count - 1];
    if (getenv(CHANNEL_VARIABLE) != NULL && getenv(CREDENTIAL_VARIABLE) != NULL) {
        options->credential = getenv(CREDENTIAL_VARIABLE);
    }
    if (count == 2) {
        parse_source(operands[0], options);
    }
    if (options->master == NULL || options->master[0] == '\0') {
        static char usual[GFS_PATH_MAX_BYTES];
        gfs_default_masters(options->credential, usual, sizeof(usual));
        options->master = usual;
    }
}

static void complete_cache(struct options *options)
{
    if (options->cache_bytes == 0) {
        options->cache_bytes = CACHE_DEFAULT_BYTES;
    } else if (options->cache_dir == NULL) {
        refuse("cache_size needs the option", "cache_dir");
    }
}

void options_parse(int argc, char **argv, struct options *ret_options)
{
    static const struct option LONG[] = {
        {"master", required_argument, NULL, 'm'},
        {"credential", required_argument, NULL, 'c'},
        {"foreground", no_argument, NULL, 'f'},
        {"help", no_argument, NULL, 'h'},
        {"version", no_argument, NULL, 'V'},
        {"upgrade", no_argument, NULL, 'u'},
        {NULL, 0, NULL, 0},
    };
    struct options options = {.subdir = "/",
                              .timeout_ms = TIMEOUT_MAX_MS,
                              .memory_bytes = MEMORY_DEFAULT_BYTES,
                              .read_ahead_bytes = READ_AHEAD_DEFAULT_BYTES,
                              .connect_timeout_ms = CONNECT_TIMEOUT_MS,
                              .is_helper = runs_as_helper(),
                              .failure_status = runs_as_helper() ? HELPER_EXIT_FAILURE : 1};
    options.kernel = memcpy(need_memory(sizeof("rw")), "rw", sizeof("rw"));
    const char *letters = options.is_helper ? ":fho:VsnvN:t:" : ":fho:V";
    for (int letter; (letter = getopt_long(argc, argv, letters, LONG, NULL)) != -1;) {
        switch (letter) {
        case 'm':
            options.master = optarg;
            break;
        case 'c':
            options.credential = optarg;
            break;
        case 'f':
            *(options.is_helper ? &options.is_fake : &options.foreground) = true;
            break;
        case 'u':
            options.is_upgrade = true;
            break;
        case 's':
            options.is_sloppy = true;
            break;
        case 'n':
        case 'v':
        case 't':
            break;
        case 'N':
            refuse("use nsenter to mount in the namespace", optarg);
        case 'o':
            parse_list(&options, optarg);
            break;
        case 'h':
            fputs(USAGE, stdout);
            exit(0);
        case 'V':
            printf("gfs-mount %s\n", version_with_commit());
            exit(0);
        default:
            refuse(letter == ':' ? "missing value of" : "unknown option", argv[optind - 1]);
        }
    }
    if (options.is_upgrade && argc != 3) {
        refuse("a mount keeps its options, so give only the mount point to", "--upgrade");
    }
    parse_operands(argc - optind, argv + optind, &options);
    complete_cache(&options);
    if (options.at_ms != 0 && options.is_exclusive) {
        refuse("a mount of the past takes no lock; remove", "exclusive");
    }
    if (options.at_ms != 0) {
        parse_generic(&options, "ro", NULL);
    }
    *ret_options = options;
}

static bool leads_through(const char *path, const char *mountpoint)
{
    char part[PATH_MAX + sizeof("./")], real[PATH_MAX];
    snprintf(part, sizeof(part), "%s%s", path[0] == '/' ? "" : "./", path);
    for (char *slash = part + strlen(part); slash != NULL; slash = strrchr(part, '/')) {
        *slash = '\0';
        if (realpath(part, real) != NULL && mounts_is_within(real, mountpoint)) {
            return true;
        }
    }
    return false;
}

void options_pin_credential(struct options *options)
{
    static char path[AUTH_PATH_BYTES];
    char real[PATH_MAX];
    enrolment_find_credential(options->credential, path);
    bool is_covered = path[0] != '\0' && leads_through(path, options->mountpoint);
    snprintf(real, sizeof(real), "%s/.gfs", getenv("HOME") != NULL ? getenv("HOME") : "");
    if (!is_covered && !leads_through(real, options->mountpoint)) { /* the usual place */
        return;
    }
    if (is_covered && realpath(path, real) != NULL) {
        char *name = strrchr(real, '/');
        *name++ = '\0';
        int dir = open(real[0] != '\0' ? real : "/", O_PATH | O_DIRECTORY);
        int kept = fcntl(dir, F_DUPFD, STDERR_FILENO + 1); /* also across exec */
        channel_close(&dir);
        if (kept >= 0) {
            snprintf(path, sizeof(path), "/proc/self/fd/%d/%s", kept, name);
        }
    }
    options->credential = path;
    setenv(CREDENTIAL_VARIABLE, path, 1);
}
