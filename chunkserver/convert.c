#include "convert.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "chunkserver/store/store.h"

#define CONVERT_POLL_MS 50u
#define CONVERT_TELL_US 5000000u

static unsigned long long mib(uint64_t bytes)
{
    return (unsigned long long)(bytes + (1 << 20) - 1) >> 20;
}

enum gfs_err convert_look(const struct cs_options *options, char *ret_detail)
{
    char path[4096 + 32];

    snprintf(path, sizeof path, "%s/store/" STORE_FORMAT_NAME, options->data);
    if (access(path, F_OK) == 0)
        return GFS_OK;
    if (errno == ENOENT) {
        snprintf(ret_detail, CONVERT_DETAIL_BYTES,
                 "not a chunkserver's data directory: there is nothing to convert");
        return GFS_ERR_NOT_FOUND;
    }
    snprintf(ret_detail, CONVERT_DETAIL_BYTES, "cannot find %.200s: %s", path, strerror(errno));
    return GFS_ERR_LOCAL;
}

static void tell_damage(const struct cs_options *options, struct store_damage damage)
{
    if (damage.databases > 0 || damage.chunks > 0)
        log_plain("%s: %zu databases cannot be opened, and %zu chunks have lost data; the master "
                  "will re-replicate them once the server runs",
                  options->data, damage.databases, damage.chunks);
}

static struct store_conversion follow(const struct cs_options *options, struct store *store)
{
    struct store_conversion now = store_conversion(store);
    uint64_t told_us = clock_now_us();
    bool stopped = false;

    while (!now.ended && !stopped) {
        stopped = daemon_wait_for_stop(CONVERT_POLL_MS);
        now = store_conversion(store);
        if (now.ended || clock_now_us() - told_us < CONVERT_TELL_US)
            continue;
        told_us = clock_now_us();
        log_plain("%s: %llu of about %llu MiB moved to %s", options->data, mib(now.moved_bytes),
                  mib(now.live_bytes), options->convert);
    }
    return now;
}

static void explain(const struct cs_options *options, const struct store_conversion *end,
                    enum gfs_err err, char *ret_detail)
{
    int len = snprintf(ret_detail, CONVERT_DETAIL_BYTES, "%zu of %zu databases moved to %s; ",
                       end->moved, end->databases, options->convert);
    char *rest = ret_detail + len;
    size_t rest_bytes = CONVERT_DETAIL_BYTES - (size_t)len;

    if (err == GFS_ERR_NO_SPACE && end->free_bytes < end->need_bytes)
        snprintf(rest, rest_bytes,
                 "the next needs %llu MiB of free space, but %llu are free; free space and run "
                 "this again",
                 mib(end->need_bytes), mib(end->free_bytes));
    else if (err == GFS_ERR_CORRUPT)
        snprintf(rest, rest_bytes,
                 "the others are damaged and were not converted; start the server, and the master "
                 "will repair their chunks");
    else
        snprintf(rest, rest_bytes, "%s: nothing is lost; repeat the command to resume",
                 err == GFS_ERR_CANCELLED ? "stopped" : gfs_err_text(err));
}

enum gfs_err convert_run(const struct cs_options *options, char *ret_detail)
{
    struct store *store;
    enum gfs_err err = cs_store_open(options, options->data, &store, ret_detail);
    struct store_conversion end;

    if (err != GFS_OK)
        return err;
    tell_damage(options, store_damage(store));
    end = follow(options, store);
    store_close(store);
    err = end.ended ? end.err : GFS_ERR_CANCELLED;
    if (err != GFS_OK)
        explain(options, &end, err, ret_detail);
    else if (end.databases == 0)
        printf("%s: all data is on %s already\n", options->data, options->convert);
    else
        printf("%s: %llu MiB moved to %s\n", options->data, mib(end.moved_bytes), options->convert);
    return err;
}
