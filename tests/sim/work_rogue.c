/*
 * A scene (work_scene.c): a chunkserver that was broken into turns to another one, for a chunk of
 * which it knows handle and version. Without a token its certificate opens nothing there
 * (decision 43).
 */
#include "chunk.pb-c.h"
#include "chunkserver/chunkserver.h"
#include "chunkserver/store/store.h"
#include "work.h"

static struct {
    struct sim_node *node, *victim;
    struct store_chunk chunk; /* of the victim */
    enum gfs_err answer;
    bool answered, over;
} rogue;

static void on_answer(void *arg, const struct rpc_answer *answer)
{
    rogue.answer = answer->err;
    rogue.answered = true;
}

static void ask(enum gfs_msg type, const ProtobufCMessage *msg)
{
    const struct rpc_call_args args = {.type = type, .msg = msg, .done = on_answer};

    rogue.answered = false;
    rpc_client_call(sim_chunkserver_of(rogue.node)->control.client, rogue.victim->addr, &args);
    while (!rogue.answered)
        sim_sleep_us(SIM_MS);
    /* CONN: the connection is one from before a power cut. */
    if (rogue.answer != GFS_ERR_TOKEN && rogue.answer != GFS_ERR_CONN)
        sim_fail("%s says %s to a %s of %s, which has no token", rogue.victim->name,
                 gfs_err_name(rogue.answer), msg->descriptor->short_name, rogue.node->name);
}

static void rogue_main(void *arg)
{
    Gfs__ReadRequest read = GFS__READ_REQUEST__INIT;
    Gfs__DigestRequest digest = GFS__DIGEST_REQUEST__INIT;
    Gfs__ApplyRequest apply = GFS__APPLY_REQUEST__INIT;
    Gfs__SettleRequest settle = GFS__SETTLE_REQUEST__INIT;
    Gfs__SettledChunk settled = GFS__SETTLED_CHUNK__INIT, *list = &settled;

    read.handle = digest.handle = apply.handle = settled.handle = rogue.chunk.handle;
    read.version = digest.version = apply.version = settled.version = rogue.chunk.version;
    read.length = apply.length = 1;
    apply.seal = true;
    settle.chunks = &list;
    settle.n_chunks = 1;
    ask(GFS_MSG_READ, &read.base);
    ask(GFS_MSG_DIGEST, &digest.base);
    ask(GFS_MSG_APPLY, &apply.base);
    ask(GFS_MSG_SETTLE, &settle.base);
    rogue.over = true;
}

void work_rogue_play(void)
{
    uint32_t number = (uint32_t)work_draw(sim->server_count);

    rogue.node = sim_server(number);
    rogue.victim = sim_server((number + 1) % sim->server_count);
    const struct chunkserver *cs = sim_chunkserver_of(rogue.victim);
    if (!sim_has_users() || !sim_chunkserver_of(rogue.node) || !cs ||
        store_list(cs->store, 0, &rogue.chunk, 1) == 0)
        return;
    sim_spawn(rogue.node, "rogue", rogue_main, NULL);
    while (!rogue.over)
        sim_sleep_us(SIM_MS);
}
