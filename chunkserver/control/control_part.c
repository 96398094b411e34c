/* The room's request handlers and lifecycle hooks, for chunkserver.c. */
#include "control_inner.h"

static const struct cs_handler handlers[] = {
    {.type = GFS_MSG_SET_VERSION, .serve = set_version_serve},
    {.type = GFS_MSG_GRANT_LEASE, .serve = grant_serve},
    {.type = GFS_MSG_DELETE_CHUNKS, .serve = delete_chunks_serve},
};

static void tick(struct chunkserver *cs)
{
    cs_mark_tick(cs);
    cs_throttle_tick(cs);
}

static void drop(struct chunkserver *cs)
{
    cs_shadow_drop(cs);
    cs_mark_drop(cs);
}

const struct cs_part control_part = {CS_HANDLERS(handlers), .init = cs_master_init,
                                     .go = cs_master_go,    .release = cs_master_release,
                                     .tick = tick,          .drop = drop};
