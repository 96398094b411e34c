#include "masters_seen.h"

#include <string.h>

#include "common/pack/pack.h"

#define MASTERS_SEEN_MS 5000u

void masters_seen_release(struct masters_seen *seen)
{
    gfs__masters_reply__free_unpacked(seen->reply, NULL);
}

static void told(void *arg, const struct rpc_answer *answer)
{
    struct masters_seen *seen = arg;
    const Gfs__MastersReply *reply = (const Gfs__MastersReply *)answer->msg;
    seen->asked = false;
    if (answer->err != GFS_OK) {
        return;
    }
    masters_seen_release(seen);
    seen->reply = (Gfs__MastersReply *)pack_copy(answer->msg);
    seen->up = 0;
    for (size_t i = 0; i < reply->n_masters; i++) {
        seen->up += strcmp(reply->masters[i]->state, "up") == 0;
    }
    seen->down = (uint32_t)reply->n_masters - seen->up;
}

void masters_seen_ask(struct masters_seen *seen, struct rpc_client *client, const char *addr)
{
    const Gfs__MastersRequest msg = GFS__MASTERS_REQUEST__INIT;
    if (seen->asked) {
        return;
    }
    seen->asked = true;
    rpc_client_call(client, addr,
                    &(struct rpc_call_args){.type = GFS_MSG_MASTERS,
                                            .msg = &msg.base,
                                            .timeout_ms = MASTERS_SEEN_MS,
                                            .done = told,
                                            .arg = seen});
}
