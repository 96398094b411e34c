#include "context.h"

#include <stdlib.h>
#include <string.h>

#include "common/loop/loop.h"
#include "failure.h"
#include "gfs_msg.h"

bool session_lease_is_valid(struct session_lease *lease)
{
    uint64_t until_ms = atomic_load(&lease->until_ms);
    while (until_ms != 0 && loop_now_ms() >= until_ms + lease->grace_ms) {
        if (atomic_compare_exchange_weak(&lease->until_ms, &until_ms, 0)) {
            return false;
        }
    }
    return until_ms != 0;
}

bool session_lease_in_jeopardy(struct session_lease *lease)
{
    uint64_t until_ms = atomic_load(&lease->until_ms);
    return until_ms != 0 && loop_now_ms() >= until_ms;
}

void session_lease_extend(struct session_lease *lease, uint64_t until_ms)
{
    uint64_t was_ms = atomic_load(&lease->until_ms);
    while (was_ms != 0 && was_ms < until_ms) {
        if (atomic_compare_exchange_weak(&lease->until_ms, &was_ms, until_ms)) {
            return;
        }
    }
}

void session_lease_expire(struct session_lease *lease)
{
    atomic_store(&lease->until_ms, 0);
}

enum gfs_err context_init(struct context *context, const Gfs__Caller *caller)
{
    *context = (struct context){.msg = GFS__CONTEXT__INIT, .caller = GFS__CALLER__INIT};
    if (caller == NULL) {
        return GFS_OK;
    }
    if (caller->n_groups > 0) {
        size_t bytes = caller->n_groups * sizeof(*caller->groups);
        context->caller.groups = malloc(bytes);
        if (context->caller.groups == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
        memcpy(context->caller.groups, caller->groups, bytes);
        context->caller.n_groups = caller->n_groups;
    }
    if (caller->origin != NULL && caller->origin[0] != '\0') {
        context->caller.origin = strdup(caller->origin);
        if (context->caller.origin == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
    }
    context->caller.uid = caller->uid;
    context->caller.gid = caller->gid;
    context->msg.caller = &context->caller;
    return GFS_OK;
}

void context_release(struct context *context)
{
    free(context->caller.groups);
    if (context->caller.origin != protobuf_c_empty_string) {
        free(context->caller.origin);
    }
}

Gfs__Context *context_msg(const struct context *context)
{
    return context != NULL ? (Gfs__Context *)&context->msg : NULL;
}

uint64_t context_features(const struct context *context)
{
    return context != NULL ? GFS_FEATURE_INODES | context->features : 0;
}

bool context_has_expired(const struct context *context)
{
    return context != NULL && context->lease != NULL && !session_lease_is_valid(context->lease);
}

enum gfs_err context_check(const struct context *context, const char *what, const char *path)
{
    if (!context_has_expired(context)) {
        return GFS_OK;
    }
    return failure_set(GFS_ERR_SESSION_EXPIRED,
                       "%s %s: the session has expired; close the file and open it again", what,
                       path);
}

bool context_in_jeopardy(const struct context *context)
{
    return context != NULL && context->lease != NULL && session_lease_in_jeopardy(context->lease);
}

enum gfs_err context_await(const struct context *context, const char *what, const char *path)
{
    while (context_in_jeopardy(context) && !context_has_expired(context)) {
        clock_sleep_us((uint64_t)SESSION_JEOPARDY_POLL_MS * 1000);
    }
    return context_check(context, what, path);
}

void context_note(const struct context *context, enum gfs_err err)
{
    if (err == GFS_ERR_SESSION_EXPIRED && context != NULL && context->lease != NULL) {
        session_lease_expire(context->lease);
    }
}
