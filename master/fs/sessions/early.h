/* early: the stages of early replies and their replay. Layer 6. docs/internals/replay.md. */
#ifndef MASTER_SERVICE_EARLY_H
#define MASTER_SERVICE_EARLY_H

#include "master/core/service/core.h"

#define EARLY_DIRS_MAX (2 * REQUEST_PATHS_MAX)

/* What is known about a change before it is applied. */
struct early_plan {
    struct replay_session *session; /* NULL: it cannot be replayed */
    uint64_t dirs[EARLY_DIRS_MAX];
    uint32_t dir_count;
    bool is_ready;    /* so far nothing makes it wait for the journal */
    bool is_replayed; /* an earlier leader has acknowledged it, with this `draw` */
    struct ns_draw draw;
};

/* Without credentials there is nothing to prove, and *ret_bytes is 0. */
enum gfs_err early_sign(const struct session *session, ProtobufCBinaryData change,
                        uint8_t ret_proof[AUTH_HMAC_BYTES], size_t *ret_bytes) GFS_MUST_CHECK;

#endif
