/*
 * scrub_compare: the scrubber's second pass, which asks the master to compare the replicas of each
 * local chunk. Control thread. A tick begins at most one request, and each reply says how long to
 * wait so that every server with a replica stays within its scrub_rate. The pass begins with a
 * pause, during which the other servers of a starting cluster can register.
 */
#include <stddef.h>
#include <stdlib.h>

#include "repair.pb-c.h"
#include "repair_inner.h"

#define COMPARE_CALL_MS  120000U /* the last step may wait for a repair */
#define COMPARE_RETRY_MS 5000U

struct cs_compare {
    uint64_t handle; /* the current chunk, or where to look for the next */
    bool resumes;
    bool is_calling;
    uint64_t pause_began_ms; /* of the pause between two passes; 0: a pass is under way */
    uint64_t next_ms;
};

static void compare_answered(void *arg, const struct rpc_answer *answer)
{
    struct chunkserver *cs = arg;
    struct cs_compare *compare = cs->compare;
    const Gfs__CompareReply *reply = (const Gfs__CompareReply *)answer->msg;
    enum gfs_err err = cs_answer_err(cs, answer);

    compare->is_calling = false;
    compare->next_ms = loop_now_ms() + (err == GFS_OK ? reply->pause_ms : COMPARE_RETRY_MS);
    compare->resumes = err == GFS_OK && reply->result == GFS__COMPARE_REPLY__RESULT__UNFINISHED;
    if (err == GFS_ERR_VERSION) { /* the master is of an older release */
        compare->pause_began_ms = loop_now_ms();
    } else if (err == GFS_OK && !compare->resumes) {
        compare->handle++;
    }
}

static bool is_due(const struct chunkserver *cs)
{
    const struct cs_compare *compare = cs->compare;
    uint64_t now_ms = loop_now_ms();

    if (compare->is_calling || cs->options->scrub_rate == 0 || atomic_load(&cs->stopping) ||
        !atomic_load(&cs->master.registered) || now_ms < compare->next_ms) {
        return false;
    }
    return compare->pause_began_ms == 0 ||
           now_ms >= compare->pause_began_ms + cs->options->scrub_pause_s * 1000;
}

void scrub_compare_tick(struct chunkserver *cs)
{
    struct cs_compare *compare = cs->compare;
    Gfs__CompareRequest msg = GFS__COMPARE_REQUEST__INIT;
    struct store_chunk chunk;

    if (!is_due(cs)) {
        return;
    }
    if (store_list(cs->store, compare->handle, &chunk, 1) == 0) {
        *compare = (struct cs_compare){.pause_began_ms = loop_now_ms()};
        return;
    }
    msg.handle = chunk.handle;
    msg.resume = compare->resumes && chunk.handle == compare->handle;
    *compare = (struct cs_compare){.handle = chunk.handle, .is_calling = true};
    rpc_client_call(cs->control.client, cs->master_addr,
                    &(struct rpc_call_args){.type = GFS_MSG_COMPARE,
                                            .msg = &msg.base,
                                            .timeout_ms = COMPARE_CALL_MS,
                                            .done = compare_answered,
                                            .arg = cs});
}

enum gfs_err scrub_compare_init(struct chunkserver *cs)
{
    cs->compare = calloc(1, sizeof *cs->compare);
    return cs->compare ? GFS_OK : GFS_ERR_NO_MEMORY;
}

void scrub_compare_go(struct chunkserver *cs)
{
    cs->compare->pause_began_ms = loop_now_ms();
}

void scrub_compare_drop(struct chunkserver *cs)
{
    free(cs->compare);
    cs->compare = NULL;
}
