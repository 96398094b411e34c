/* The room's request handlers and lifecycle hooks, for chunkserver.c. */
#include "repair_inner.h"

static const struct cs_handler handlers[] = {
    {.type = GFS_MSG_DIGEST, .on_any_loop = true, .serve = digest_serve},
    {.type = GFS_MSG_HASH_BLOCKS, .is_new_work = true, .serve = hash_blocks_serve},
    {.type = GFS_MSG_COPY_CHUNK, .serve = copy_serve},
    {.type = GFS_MSG_SYNC_CHUNK, .serve = sync_serve},
    {.type = GFS_MSG_CLONE_CHUNK, .is_new_work = true, .serve = clone_serve},
    {.type = GFS_MSG_SCRUB, .serve = scrub_run_serve},
};

static enum gfs_err repair_init(struct chunkserver *cs)
{
    enum gfs_err err = clone_init(cs);

    if (err == GFS_OK) {
        err = scrub_compare_init(cs);
    }
    return err == GFS_OK ? scrub_run_init(cs) : err;
}

static void repair_go(struct chunkserver *cs)
{
    scrub_run_go(cs);
    scrub_compare_go(cs);
}

static void repair_tick(struct chunkserver *cs)
{
    scrub_run_tick(cs);
    scrub_compare_tick(cs);
}

static void repair_drop(struct chunkserver *cs)
{
    scrub_run_drop(cs);
    scrub_compare_drop(cs);
    clone_drop(cs);
}

const struct cs_part repair_part = {
    CS_HANDLERS(handlers), .init = repair_init,          .go = repair_go,
    .tick = repair_tick,   .release = scrub_run_release, .drop = repair_drop};
