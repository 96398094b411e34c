/* The directory of a mount's disk cache. Layer 7. */
#include "disk_cache.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/mounts/mounts.h"
#include "common/process/process.h"

#define CHECK_WAIT_S 3

/* Whether the nearest existing ancestor is in this mount or another one of a cluster. */
static bool is_in_cluster(const struct options *options)
{
    char path[PATH_MAX], real[PATH_MAX];
    snprintf(path, sizeof(path), "%s", options->cache_dir);
    while (realpath(path[0] != '\0' ? path : "/", real) == NULL && path[0] != '\0') {
        *strrchr(path, '/') = '\0';
    }
    struct mounts_entry entry;
    return mounts_is_within(real, options->mountpoint) || mounts_find(real, &entry);
}

/* Returns the mistake, or NULL. */
static void *check(void *arg)
{
    static char why[MOUNTS_WHY_BYTES];
    const struct options *options = arg;
    if (is_in_cluster(options)) {
        return strcpy(why, "it must be on a local disk, outside the mount");
    }
    if (mounts_is_missing(options->cache_dir, why)) {
        return why;
    }
    int dir = cache_store_open_dir(options->cache_dir);
    if (dir >= 0) {
        close(dir);
        return NULL;
    }
    if (errno == EPERM) {
        snprintf(why, sizeof(why), "its gfs-cache-%u must be yours, with mode 700", geteuid());
        return why;
    }
    bool is_mistake = errno == EACCES || errno == ENOTDIR || errno == ELOOP || errno == ENOENT ||
                      errno == ENAMETOOLONG;
    return is_mistake ? strerror(errno) : NULL;
}

/* On a thread of its own, in case the disk hangs. */
static const char *find_mistake(struct options *options)
{
    pthread_t thread;
    void *mistake = NULL;
    const struct timespec until = {.tv_sec = time(NULL) + CHECK_WAIT_S};
    int code = thread_start_masked(check, options, &thread);
    if (code != 0) {
        return strerror(code);
    }
    if (pthread_timedjoin_np(thread, &mistake, &until) != 0) {
        pthread_detach(thread);
    }
    return mistake;
}

static void log_bypass(const char *path, const char *why)
{
    log_event(LOG_WARN, "cache_bypassed", "dir=\"%s\" why=\"%s\"", path, why);
}

bool disk_cache_start(struct mount *mount)
{
    struct options *options = &mount->options;
    if (options->cache_dir == NULL) {
        return true;
    }
    const struct cache_disk_options disk = {.path = options->cache_dir,
                                            .max_bytes = options->cache_bytes,
                                            .bypassed = log_bypass};
    const char *why = mount->daemon.is_successor ? NULL : find_mistake(options);
    if (why == NULL && !options->is_fake && cache_start(mount->fs, &disk, &mount->disk) != GFS_OK) {
        why = gfs_last_error();
    }
    if (why != NULL) {
        log_plain("gfs-mount: cache_dir %s: %s", options->cache_dir, why);
    }
    return why == NULL;
}
