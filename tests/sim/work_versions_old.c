/* A client of release 0.4.0 edits a file that it also has open for reading. That library keeps its
 * leases from one open to the next, so only the master can end them. See work_versions.h. */
#include "client/lib/inode/client.h"
#include "client/lib/inode/open_table.h"
#include "client/lib/write/writer.h"
#include "work_versions.h"

#define KEY            "old"
#define EDITS          3U
#define INVALIDATED_US (100 * SIM_MS) /* after the last edit's commit */

static struct gfs_file *open_key(struct gfs *fs, int flags)
{
    const struct gfs_new_file new_file = {.struct_size = sizeof(new_file),
                                          .mode = 0644,
                                          .goal = sim->work->goal,
                                          .chunk_size_bytes = GFS_CHUNK_SIZE_MIN_BYTES};
    struct gfs_file *file = NULL;
    enum gfs_err err =
        gfs_open_at(fs, versions_scene.bucket, KEY, flags, &new_file, &file, NULL, NULL);
    return work_sessions_ok(err, "open") ? file : NULL;
}

/* The present library gives up its leases when the last writer closes, so one never does. */
static void keep_leases(struct gfs *fs, const struct gfs_file *reader)
{
    struct shared_cache *shared = shared_cache_find(inode_client_of(fs), gfs_file_inode(reader));
    if (shared != NULL) {
        shared->writers++;
    }
    shared_cache_unref(shared);
}

static bool edit(struct gfs *fs, uint32_t *ret_versions)
{
    const uint64_t value = work_value();
    sim_sleep_us(INVALIDATED_US);
    struct gfs_file *file = open_key(fs, GFS_OPEN_WRITE | GFS_OPEN_CREATE);
    if (file == NULL) {
        return false;
    }
    file->writer->doubts_leases = false; /* the old library keeps them after an invalidation too */
    if (!work_sessions_ok(gfs_pwrite(file, 0, &value, sizeof(value)), "write")) {
        gfs_abandon(file);
        return false;
    }
    return work_sessions_ok(gfs_close(file), "close") && work_versions_count(fs, KEY, ret_versions);
}

void work_versions_old_play(void)
{
    const struct worker worker = {.node = sim->current};
    struct gfs *fs = work_connect(&worker);
    uint32_t versions = 0;
    struct gfs_file *reader = edit(fs, &versions) ? open_key(fs, GFS_OPEN_READ) : NULL;
    if (reader != NULL) {
        keep_leases(fs, reader);
    }
    for (uint32_t edits = 2; reader != NULL && edits <= EDITS && edit(fs, &versions); edits++) {
        if (versions < edits) {
            sim_fail("%u edits by an old client have left %u versions", edits, versions);
        }
    }
    gfs_abandon(reader);
    gfs_disconnect(fs);
}
