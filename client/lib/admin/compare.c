/* gfs_compare_chunk: steps the master's comparison of a chunk's replicas to its end. */
#include <stdio.h>

#include "client/lib/reply/reply_module.h"
#include "common/base/base.h"
#include "repair.pb-c.h"

#define COMPARE_TRIES 8U /* of a chunk that keeps changing */

_Static_assert(GFS_COMPARE_REPLICAS_MAX >= GFS_GOAL_MAX, "every replica has a place");

struct step {
    struct gfs_comparison comparison; /* result 0: unfinished */
    uint32_t pause_ms;
};

static enum gfs_err step_take(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__CompareReply *reply = (const Gfs__CompareReply *)msg;
    struct step *step = arg;
    if (reply->n_replicas > GFS_COMPARE_REPLICAS_MAX ||
        (uint32_t)reply->result > GFS_COMPARE_CHANGING) {
        return GFS_ERR_PROTO;
    }
    *step = (struct step){.comparison.result = (enum gfs_compare_result)reply->result,
                          .comparison.replica_count = (uint32_t)reply->n_replicas,
                          .pause_ms = reply->pause_ms};
    for (size_t i = 0; i < reply->n_replicas; i++) {
        (void)snprintf(step->comparison.addrs[i], sizeof(step->comparison.addrs[i]), "%s",
                       reply->replicas[i]->addr);
        step->comparison.contents[i] = reply->replicas[i]->content;
        step->comparison.errors[i] = reply->replicas[i]->err;
        if (step->comparison.contents[i] >= reply->n_replicas) {
            return GFS_ERR_PROTO;
        }
    }
    return GFS_OK;
}

enum gfs_err gfs_compare_chunk(struct gfs *fs, uint64_t handle,
                               struct gfs_comparison *ret_comparison, size_t comparison_size)
{
    Gfs__CompareRequest msg = GFS__COMPARE_REQUEST__INIT;
    struct step step = {0};
    const struct call call = {.type = GFS_MSG_COMPARE,
                              .msg = &msg.base,
                              .take = step_take,
                              .arg = &step,
                              .what = "compare"};
    uint32_t tries = 0;
    msg.handle = handle;
    for (;;) {
        enum gfs_err err = newer_call(fs, &call, "comparison of replicas");
        if (err != GFS_OK) {
            return err;
        }
        msg.resume = step.comparison.result == 0;
        if (!msg.resume &&
            (step.comparison.result != GFS_COMPARE_CHANGING || ++tries == COMPARE_TRIES)) {
            break;
        }
        if (step.pause_ms > 0) {
            call_sleep_ms(step.pause_ms << (msg.resume ? 0 : tries / 2));
        }
    }
    copy_sized(ret_comparison, comparison_size, &step.comparison, sizeof(step.comparison));
    return GFS_OK;
}
