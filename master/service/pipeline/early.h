/* early: the stages of early replies and their replay. Layer 6. docs/internals/replay.md. */
#ifndef MASTER_SERVICE_EARLY_H
#define MASTER_SERVICE_EARLY_H

#include "master/service/op/op.h"

#define EARLY_DIRS_MAX (2 * REQUEST_PATHS_MAX)

/* What is known about a change before it is applied. */
struct early_plan {
    struct replay_session *session; /* NULL: it cannot be replayed */
    uint64_t dirs[EARLY_DIRS_MAX];
    uint32_t dir_count;
    bool is_ready; /* so far nothing makes it wait for the journal */
    struct ns_draw draw;
};

/* Loads what earlier leaders have recorded. Call after service_sessions_init. */
enum gfs_err early_init(struct service *service) GFS_MUST_CHECK;
void early_tick(struct service *service);

/* BUSY: the change must wait for another session's replay. */
enum gfs_err early_admit(struct op *op, const struct request *request) GFS_MUST_CHECK;
/* The request's session, if its reads need not wait for this request's entries; NULL: they do. */
struct replay_session *early_writer(const struct request *request);
/* Call just before `apply`. */
void early_plan(struct service *service, const struct request *request,
                struct early_plan *ret_plan);
/* Call just before op_commit. Marks the directories, and sets op->receipt if the reply is early. */
void early_commit(struct op *op, const struct request *request, const struct early_plan *plan);
/* The same for a change that has been replayed. REQUIRES: replay_reserve for one directory. */
void early_commit_again(struct service *service, const struct request *request,
                        struct replay_session *session);

/* Without credentials there is nothing to prove, and *ret_bytes is 0. */
enum gfs_err early_sign(const struct session *session, ProtobufCBinaryData change,
                        uint8_t ret_proof[AUTH_HMAC_BYTES], size_t *ret_bytes) GFS_MUST_CHECK;

#endif
