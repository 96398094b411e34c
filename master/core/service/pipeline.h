/*
 * pipeline: the stages of every request on the leader. Floor 6.
 * The words in brackets are members of its struct request_type (request.h), and those in braces are
 * hooks of modules (module.h).
 *
 *   receive        {receive}; a master that stops; the deadline
 *   resolve        [parse] says what the request does; each path is walked once
 *   authorize      {identify} its session; then the declared access modes, or [authorize]
 *   guard          {guard}, in the order of guards.tbl; among them [authorize_below] and {check}
 *   execute        {enter} --> [serve]; a full journal; too many ops
 *   deduplicate    a retry of a finished request --> [replay]; otherwise {admit} --> [start], or
 *   before-change  its condition, [check], {before_change} for each target, {prepare}
 *   apply          [apply] changes memory and fills service_changes; for keys see key_stages.h
 *   journal        {name_added}, {commit}; the changes and the operation id, as one entry; {leave}
 *   audit, reply   once the entry is durable; the rpc layer audits by gfs_msg.tbl
 *
 * Invariant: whatever `apply` changed in memory is journaled, even if it then failed.
 */
#ifndef MASTER_SERVICE_PIPELINE_H
#define MASTER_SERVICE_PIPELINE_H

#include "service_op.h"

void pipeline_receive(struct service *service, struct rpc_request *take_request);
/* For a request that was taken before it was authorized, or that has_waited for a close lock. */
void pipeline_restart(struct service *service, struct rpc_request *take_request, bool has_waited);
/* For a guard: runs the remaining stages. The request's message may be gone afterwards. */
void pipeline_proceed(struct service *service, struct request *request);
/* For a guard that has taken a request and done work for it: authorizes it again, and goes on at
 * the guard of locks. The arguments become the request's fields of these names. */
void pipeline_continue(struct service *service, struct rpc_request *take_request,
                       uint64_t checked_top, const void *saved);
/* For the code that resumes ops after a lease round or a hold, so that their handlers need not ask:
 * the request's directory may have become a standby or be rolled back, or its sender may have lost
 * its claim or its session. */
enum gfs_err pipeline_check_waiter(struct op *op) GFS_MUST_CHECK;
/* For a handler that goes on by itself after other requests may have changed its file. BUSY: the
 * client must send it again. */
enum gfs_err pipeline_check_again(struct op *op) GFS_MUST_CHECK;
/* Runs a postponed request again, from deduplication on. */
void pipeline_resume(struct op *take_op);
/* Call after the change, before service_changes is journaled. If the change failed, call
 * service_end_change instead. REQUIRES: service_format_reserve in this turn of the loop. */
void service_format_raise(struct service *service, uint32_t format);
/* Checks, applies and journals a change that its client has seen done, without guards or a reply.
 * With is_replayed, an earlier leader has authorized it. */
enum gfs_err pipeline_replay(struct op *op, struct request *request,
                             const struct ns_draw *draw) GFS_MUST_CHECK;

#endif
