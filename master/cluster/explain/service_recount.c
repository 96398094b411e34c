/*
 * The last step of a full fsck: recomputes the counts that the namespace keeps. One recount runs at
 * a time; every caller advances it, and all get the result.
 */
#include <string.h>

#include "service_explain.h"

#define RECOUNT_SLICE   20000u
#define RECOUNT_IDLE_MS 10000u /* dropped if nobody asks for this long */

struct service_recount {
    uint64_t id;
    struct recount *recount; /* NULL: none is under way */
    uint64_t asked_ms;
    uint64_t ended; /* id of the last finished recount; its findings follow */
    struct recount_found found[RECOUNT_FOUND_MAX];
    size_t found_count;
};

static enum gfs_err begin(struct service *service)
{
    struct service_recount *counts = module_recount(service);
    enum gfs_err err = recount_new(service_ns(service), &counts->recount);
    counts->id += err == GFS_OK;
    return err;
}

static void end(struct service_recount *counts)
{
    const struct recount_found *found;
    (void)recount_found(counts->recount, &found, &counts->found_count);
    memcpy(counts->found, found, counts->found_count * sizeof(*found));
    counts->ended = counts->id;
    recount_free(counts->recount);
    counts->recount = NULL;
}

static void fill(struct op *op, const struct recount_found *found, Gfs__Miscount *to)
{
    static const Gfs__MiscountKind kinds[] = {
        [RECOUNT_BYTES] = GFS__MISCOUNT_KIND__MISCOUNT_BYTES,
        [RECOUNT_FILES] = GFS__MISCOUNT_KIND__MISCOUNT_FILES,
        [RECOUNT_DIRECTORIES] = GFS__MISCOUNT_KIND__MISCOUNT_DIRECTORIES,
        [RECOUNT_HOLDERS] = GFS__MISCOUNT_KIND__MISCOUNT_HOLDERS,
        [RECOUNT_LINKS] = GFS__MISCOUNT_KIND__MISCOUNT_LINKS,
    };
    struct inode *dir;
    to->kind = kinds[found->kind];
    to->says = found->says;
    to->is = found->is;
    if (found->kind == RECOUNT_HOLDERS) {
        to->handle = found->id;
    } else if (ns_inode(service_ns(op->service), found->id, &dir) == GFS_OK) {
        to->path = op_copy_path(op, dir);
    }
}

static void fill_all(struct op *op, const struct service_recount *counts, Gfs__FsckReply *reply)
{
    Gfs__Miscount **miscounts = op_make_list(op, &gfs__miscount__descriptor, counts->found_count);
    if (miscounts == NULL) {
        return;
    }
    for (size_t i = 0; i < counts->found_count; i++) {
        fill(op, &counts->found[i], miscounts[i]);
    }
    reply->miscounts = miscounts;
    reply->n_miscounts = counts->found_count;
}

bool service_recount_run(struct op *op, uint64_t id, Gfs__FsckReply *reply)
{
    struct service *service = op->service;
    struct service_recount *counts = module_recount(service);
    bool has_ended = id != 0 && id == counts->ended;
    if (!has_ended && counts->recount == NULL) {
        enum gfs_err err = begin(service);
        if (err != GFS_OK) {
            op->err = err;
            return false;
        }
    }
    if (!has_ended) {
        counts->asked_ms = loop_now_ms();
        reply->next->recount = counts->id;
        if (recount_run(counts->recount, RECOUNT_SLICE)) {
            return false;
        }
        end(counts);
    }
    fill_all(op, counts, reply);
    return true;
}

/* Drops a recount that no client is continuing. */
static void service_recount_tick(struct service *service)
{
    struct service_recount *counts = module_recount(service);
    if (counts->recount != NULL && loop_now_ms() - counts->asked_ms >= RECOUNT_IDLE_MS) {
        recount_free(counts->recount);
        counts->recount = NULL;
    }
}

static void service_recount_free(struct service *service)
{
    recount_free(module_recount(service)->recount);
}

const struct master_module recount_module = {
    .state_bytes = sizeof(struct service_recount),
    .each_second = service_recount_tick,
    .release = service_recount_free,
};
