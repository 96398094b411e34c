/*
 * Scenes (work_scene.c): the master loses power right after a reply that did not wait for its disk.
 * A spare file that it handed out must still be writable, and the others must go away. A record
 * that it acknowledged must never be missing from the file or from a snapshot.
 */
#include <stdio.h>
#include <string.h>

#include "master/chunks/write/write.h"
#include "master/core/service/core.h"
#include "master/fs/inodes/namespace.h"
#include "work.h"

#define CRASH_LOG       "/crash-log"
#define CRASH_COPY      "/crash-copy"
#define CRASH_FILES_MAX 6U
#define CRASH_STEP_US   (50 * SIM_MS)
#define CRASH_SPARES_US (3 * SIM_S) /* longer than a spare lives */

static const char TEXT[] = "acknowledged";

/* They last until the master ends. */
static struct master_options *live_options(void)
{
    static struct master_options unused;
    const struct service *service = sim_service_of(sim_master());

    return service ? (struct master_options *)(uintptr_t)service_options(service) : &unused;
}

static void on_power_cut(void *arg)
{
    struct sim_node *node = arg;

    if (node->up) {
        sim_crash(node, true);
        sim_boot(node);
    }
}

static void cut_power(void)
{
    sim_after(NULL, 0, "power cut", on_power_cut, sim_master());
    sim_sleep_us(1);
}

/* ---- spares ---- */

static void check_unused_spares_go(bool crashed)
{
    struct ns_counters counters;
    const struct service *service = sim_service_of(sim_master());

    if (crashed) { /* the new master knows them only as anonymous files */
        live_options()->anonymous_ttl_s = 1;
    }
    sim_sleep_us(CRASH_SPARES_US);
    if (!service || service != sim_service_of(sim_master())) {
        return;
    }
    ns_counters(service_ns(service), &counters);
    if (service_spare_count(service) > 0 || (crashed && counters.anonymous > 0)) {
        sim_fail("spare files that nobody took are still there");
    }
}

void work_crash_play_spares(struct gfs *fs)
{
    const struct gfs_create_options create = work_create_options();
    const int flags = GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_ATOMIC;
    struct gfs_file *files[CRASH_FILES_MAX] = {NULL};
    uint32_t count = 1 + (uint32_t)work_draw(CRASH_FILES_MAX);
    bool crashes = work_draw(4) > 0;
    bool all_closed = true;

    live_options()->spares_after = 1;
    for (uint32_t i = 0; i < count; i++) {
        char path[WORK_PATH_BYTES];

        snprintf(path, sizeof(path), "/crash%u", i);
        all_closed &= gfs_open(fs, path, flags, &create, &files[i]) == GFS_OK;
    }
    if (crashes) {
        cut_power();
    }
    for (uint32_t i = 0; i < count; i++) {
        enum gfs_err written = files[i] ? gfs_write(files[i], TEXT, sizeof(TEXT)) : GFS_OK;
        enum gfs_err err = gfs_close(files[i]);

        if (err == GFS_ERR_STALE_HANDLE) {
            sim_fail("/crash%u was open, and the master has forgotten it", i);
        }
        all_closed &= written == GFS_OK && err == GFS_OK;
    }
    if (all_closed) {
        check_unused_spares_go(crashes);
    }
}

/* ---- appends ---- */

static void check_length(struct gfs *fs, const char *path, uint64_t end)
{
    struct gfs_attr attr;

    if (gfs_stat(fs, path, &attr) == GFS_OK && attr.size_bytes < end) {
        sim_fail("%s has %llu bytes, and records up to %llu were acknowledged", path,
                 (unsigned long long)attr.size_bytes, (unsigned long long)end);
    }
}

/* Returns the end of the last record that was acknowledged. */
static uint64_t append_some(struct gfs *fs)
{
    const struct gfs_create_options create = work_create_options();
    struct gfs_file *file = NULL;
    uint64_t end = 0;
    uint64_t offset = 0;

    if (gfs_open(fs, CRASH_LOG, GFS_OPEN_WRITE | GFS_OPEN_CREATE, &create, &file) != GFS_OK) {
        return 0;
    }
    for (uint64_t left = 2 + work_draw(6);
         left > 0 && gfs_append(file, TEXT, sizeof(TEXT), &offset) == GFS_OK; left--) {
        end = offset + GFS_RECORD_HEADER_BYTES + sizeof(TEXT);
    }
    gfs_abandon(file);
    return end;
}

void work_crash_play_appends(struct gfs *fs)
{
    live_options()->lazy_lengths_after = 1;
    uint64_t end = append_some(fs);

    if (work_draw(2)) { /* then reports may not be enough, and a round decides */
        sim_server((uint32_t)work_draw(sim->server_count))->paused_until_us =
            sim->now_us + 12 * SIM_S;
    }
    cut_power();
    switch (work_draw(4)) {
    case 0:
        if (gfs_snapshot(fs, CRASH_LOG, CRASH_COPY) == GFS_OK) {
            check_length(fs, CRASH_COPY, end);
        }
        break;
    case 1: { /* it does not matter whether the file has a name when the replicas report */
        bool is_back = sim_keeps_trash() && gfs_unlink(fs, CRASH_LOG) == GFS_OK;

        sim_sleep_us(work_draw(100) * CRASH_STEP_US);
        is_back = is_back && gfs_undelete(fs, CRASH_LOG, NULL, false) == GFS_OK;
        sim_trace("%s was removed and brought back: %d", CRASH_LOG, is_back);
        break;
    }
    case 2: /* during the recovery */
        sim_sleep_us(work_draw(100) * CRASH_STEP_US);
        cut_power();
        break;
    default:
        break;
    }
    check_length(fs, CRASH_LOG, end);
}
