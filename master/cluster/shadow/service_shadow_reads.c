/* Client reads from a follower, by the leader's request types: see shadow.h. */
#include <assert.h>
#include <stdio.h>

#include "master/fs/image/images.h"
#include "service_shadow.h"

/* True: the request has been refused. Otherwise sets request->age_ms. */
static bool is_too_old(const struct shadow *shadow, struct request *request)
{
    uint64_t as_of_ms = shadow->parts.as_of_ms(shadow->parts.arg);
    uint64_t now_ms = loop_now_ms();
    uint64_t age_ms = now_ms > as_of_ms ? now_ms - as_of_ms : 0;
    char detail[160] = "it has not heard from a leader since it started";
    if (as_of_ms != 0 && age_ms <= request->stale_ms) {
        request->age_ms = age_ms > 0 ? (uint32_t)age_ms : 1;
        return false;
    }
    if (as_of_ms != 0) {
        snprintf(detail, sizeof(detail), "its metadata is %llu ms old, and the limit is %u",
                 (unsigned long long)age_ms, request->stale_ms);
    }
    service_refuse(request->rpc, GFS_ERR_BEHIND, detail);
    return true;
}

bool shadow_looks_empty(const struct shadow *shadow)
{
    if (shadow->over || shadow->ns == NULL || shadow->parts.foreign->count == 0) {
        return false;
    }
    struct ns_counters counters;
    ns_counters(shadow->ns, &counters);
    return foreign_master_looks_empty(shadow->parts.foreign, &shadow->registry, counters.chunks);
}

void shadow_read(struct shadow *shadow, struct rpc_request *take_request)
{
    const struct replica_view view = {&shadow->registry, shadow->parts.mint, &shadow->random_state};
    char buffer[REQUEST_DENIAL_BYTES];
    const char *detail = NULL;
    struct request request;
    struct op op;
    request_init(&request, shadow->ns, take_request);
    request.follower = &view;
    assert((request.type->flags & REQUEST_READ_ONLY) != 0 && request.type->apply != NULL);
    if (shadow_looks_empty(shadow)) {
        service_refuse(take_request, GFS_ERR_BEHIND, FOREIGN_EMPTY_TEXT);
        return;
    }
    if (request.user.ids != NULL &&
        ns_may_have_account(shadow->ns, auth_uid(request.user.ids),
                            rpc_conn_subject(take_request->conn)->name)) {
        service_refuse(take_request, GFS_ERR_BEHIND, "only the leader knows the user's groups");
        return;
    }
    if (is_too_old(shadow, &request)) {
        return;
    }
    op_init(&op, shadow->ns, take_request);
    uint32_t views = request_enter_snapshots(&request);
    enum gfs_err err = request_authorize(&request, buffer, &detail);
    if (err == GFS_OK) {
        err = request.historic ? GFS_ERR_INVAL : request_find_file(&request);
    }
    if (err == GFS_OK) {
        err = request.type->apply(&op, &request);
    }
    assert(request.then == NULL);
    if (err != GFS_OK || op.err != GFS_OK) {
        detail = op.detail[0] != '\0' ? op.detail : detail;
        service_refuse(take_request, err != GFS_OK ? err : op.err, detail);
    } else {
        rpc_reply(take_request, op.reply, NULL);
    }
    msg_arena_release(&op.arena);
    ns_views_release(shadow->ns, views);
}
