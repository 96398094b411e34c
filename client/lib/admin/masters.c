/* Calls of gfs.h on the masters of the cluster. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/lib/reply/reply_module.h"
#include "common/loop/loop.h"
#include "gfs_inode.h"
#include "gfs_upgrade.h"
#include "group.pb-c.h"

#define MASTERS_AGAIN_MS 100u
#define MASTERS_ALONE_MS 2000u /* a group of one may list a new member a moment late */

static enum gfs_err ask_any_master(struct gfs *fs, call_take_fn *take, void *arg)
{
    Gfs__MastersRequest msg = GFS__MASTERS_REQUEST__INIT;
    const struct call call = {.type = GFS_MSG_MASTERS,
                              .msg = &msg.base,
                              .take = take,
                              .arg = arg,
                              .what = "masters",
                              .any = true};
    return call_master(fs, &call);
}

enum gfs_err gfs_metadata_format(struct gfs *fs, uint32_t *ret_format)
{
    return ask_any_master(fs, reply_format, ret_format);
}

/* Older masters report a lag of 0 for one that did not answer. */
static void correct_lags(struct gfs_master *masters, size_t count)
{
    uint64_t newest = 1;
    for (size_t i = 0; i < count; i++) {
        newest = MAX(newest, masters[i].index);
    }
    for (size_t i = 0; i < count; i++) {
        if (masters[i].lag == 0 && strcmp(masters[i].state, "up") != 0 && masters[i].term == 0) {
            masters[i].lag = newest;
        }
    }
}

enum gfs_err gfs_masters(struct gfs *fs, struct gfs_master **ret_masters, size_t *ret_count)
{
    gfs_version_text *versions;
    return gfs_masters_with_versions(fs, ret_masters, &versions, ret_count);
}

enum gfs_err gfs_masters_with_versions(struct gfs *fs, struct gfs_master **ret_masters,
                                       gfs_version_text **ret_versions, size_t *ret_count)
{
    struct reply_list list = {0};
    enum gfs_err err = ask_any_master(fs, reply_masters, &list);
    if (err != GFS_OK)
        return err;
    correct_lags(list.items, list.count);
    *ret_masters = list.items;
    *ret_versions = list.versions;
    *ret_count = list.count;
    return GFS_OK;
}

/* ---- changes of the group ------------------------------------------------------------------ */
enum masters_change {
    MASTERS_ADD = 1,
    MASTERS_REMOVE = 2,
    MASTERS_TRANSFER = 3,
};

static enum gfs_err masters_change(struct gfs *fs, enum masters_change change, const char *master)
{
    Gfs__MastersChangeRequest msg = GFS__MASTERS_CHANGE_REQUEST__INIT;
    char *end = NULL;
    msg.what = change;
    if (strchr(master, ':') != NULL) {
        msg.addr = (char *)master;
    } else {
        msg.id = strtoull(master, &end, 16);
        if (msg.id == 0 || *end != '\0')
            return failure_set(GFS_ERR_INVAL, "masters: %s is neither HOST:PORT nor an id", master);
    }
    enum gfs_err err =
        reply_ask(fs, GFS_MSG_MASTERS_CHANGE, &msg.base, "masters", master, NULL, NULL);
    if (err == GFS_ERR_NOT_FOUND)
        return failure_set(err, "masters: the group has no master %s", master);
    if (err == GFS_ERR_TIMEOUT && change == MASTERS_ADD)
        return failure_set(err,
                           "masters %s: not added yet: the new master is still copying the "
                           "metadata; repeat the command to wait for it",
                           master);
    return err;
}

enum gfs_err gfs_master_add(struct gfs *fs, const char *master)
{
    return masters_change(fs, MASTERS_ADD, master);
}

/* A leader hands over before it is removed, so the reply may be lost and the retry get
 * NOT_FOUND. */
enum gfs_err gfs_master_remove(struct gfs *fs, const char *master)
{
    struct gfs_master *masters = NULL;
    size_t count = 0;
    bool was_there = false;
    enum gfs_err err = gfs_masters(fs, &masters, &count);
    if (err != GFS_OK)
        return err;
    for (size_t i = 0; i < count; i++)
        was_there |= strchr(master, ':') != NULL ? strcmp(masters[i].addr, master) == 0
                                                 : masters[i].id == strtoull(master, NULL, 16);
    gfs_free(masters);
    err = masters_change(fs, MASTERS_REMOVE, master);
    return err == GFS_ERR_NOT_FOUND && was_there ? GFS_OK : err;
}

/* The follower with the least lag among those that are up; NULL: none. */
static const struct gfs_master *masters_best(const struct gfs_master *masters, size_t count)
{
    const struct gfs_master *best = NULL;
    for (size_t i = 0; i < count; i++) {
        if (strcmp(masters[i].role, "follower") == 0 && strcmp(masters[i].state, "up") == 0 &&
            (best == NULL || masters[i].lag < best->lag))
            best = &masters[i];
    }
    return best;
}

/* A master that was just added, or that just led, is restarting or does not know of its vote yet.
 * So the search for a follower goes on for half of the timeout. */
static uint32_t masters_patience_ms(const struct gfs *fs, const struct gfs_master *masters,
                                    size_t count)
{
    if (count > 1) {
        return fs->opts.timeout_ms / 2;
    }
    return count == 1 && masters[0].id != 0 ? MIN(fs->opts.timeout_ms / 2, MASTERS_ALONE_MS) : 0;
}

/* The client picks the target, so that a retry names the same master. */
enum gfs_err gfs_master_transfer(struct gfs *fs, const char *master)
{
    if (master != NULL)
        return masters_change(fs, MASTERS_TRANSFER, master);
    uint64_t began_ms = loop_now_ms();
    for (;;) {
        struct gfs_master *masters = NULL;
        size_t count = 0;
        enum gfs_err err = gfs_masters(fs, &masters, &count);
        if (err != GFS_OK) {
            return err;
        }
        const struct gfs_master *best = masters_best(masters, count);
        if (best != NULL) {
            err = masters_change(fs, MASTERS_TRANSFER, best->addr);
            gfs_free(masters);
            return err;
        }
        uint32_t patience_ms = masters_patience_ms(fs, masters, count);
        gfs_free(masters);
        if (loop_now_ms() - began_ms >= patience_ms) {
            return failure_set(GFS_ERR_CANNOT_MEET,
                               "masters: no follower is available to become the leader");
        }
        call_sleep_ms(MASTERS_AGAIN_MS);
    }
}
