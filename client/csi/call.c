#include "call.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <utlist.h>

#include "common/base/base.h"

#define CONNECTING "connecting" /* the key of the call that connects for all */

struct holder {
    const struct csi_call *call;
    const char *key;
    struct holder *next;
};

/* key NULL: all that the call holds. */
static void unlock(struct csi_call *call, const char *key)
{
    struct driver *driver = call->driver;
    pthread_mutex_lock(&driver->lock);
    for (struct holder **link = &driver->holders; *link != NULL;) {
        struct holder *holder = *link;
        if (holder->call == call && (key == NULL || strcmp(holder->key, key) == 0)) {
            *link = holder->next;
            pthread_cond_broadcast(&driver->released);
        } else {
            link = &holder->next;
        }
    }
    pthread_mutex_unlock(&driver->lock);
}

void call_release(struct csi_call *call)
{
    unlock(call, NULL);
    arena_release(&call->arena);
}

void *call_alloc(struct csi_call *call, size_t bytes)
{
    return arena_alloc(&call->arena, bytes);
}

void *call_new(struct csi_call *call, const ProtobufCMessageDescriptor *type)
{
    void *message = call_alloc(call, type->sizeof_message);
    protobuf_c_message_init(type, message);
    return message;
}

char *call_format(struct csi_call *call, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    size_t bytes = (size_t)vsnprintf(NULL, 0, format, args) + 1;
    va_end(args);
    char *text = call_alloc(call, bytes);
    va_start(args, format);
    vsnprintf(text, bytes, format, args);
    va_end(args);
    return text;
}

bool call_fail(struct csi_call *call, enum grpc_status status, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(call->message, sizeof(call->message), format, args);
    va_end(args);
    call->status = status;
    return false;
}

static enum grpc_status status_of(enum gfs_err err)
{
    switch (err) {
    case GFS_ERR_NOT_FOUND:
    case GFS_ERR_NOT_DIR:
        return GRPC_NOT_FOUND;
    case GFS_ERR_INVAL:
    case GFS_ERR_LOOP:
    case GFS_ERR_NAME_TOO_LONG:
    case GFS_ERR_SYMLINK_LOOP:
        return GRPC_INVALID_ARGUMENT;
    case GFS_ERR_ACCESS:
    case GFS_ERR_PERM:
        return GRPC_PERMISSION_DENIED;
    case GFS_ERR_CREDENTIAL:
        return GRPC_UNAUTHENTICATED;
    case GFS_ERR_QUOTA:
    case GFS_ERR_NO_SPACE:
    case GFS_ERR_CANNOT_MEET:
        return GRPC_RESOURCE_EXHAUSTED;
    case GFS_ERR_RETAINED:
    case GFS_ERR_UNSUPPORTED:
        return GRPC_FAILED_PRECONDITION;
    case GFS_ERR_EXISTS: /* another controller was quicker */
        return GRPC_ABORTED;
    default:
        return gfs_err_class(err) == GFS_ERR_CLASS_RETRY ? GRPC_UNAVAILABLE : GRPC_INTERNAL;
    }
}

void call_end_driver(struct csi_call *call)
{
    call->driver->has_failed = true;
    kill(getpid(), SIGTERM);
}

bool call_check(struct csi_call *call, enum gfs_err err)
{
    /* libgfs keeps a user's credential that was revoked, even if its file has a new one. */
    if (err == GFS_ERR_CREDENTIAL && call->fs != NULL) {
        log_event(LOG_ERROR, "csi_credential_refused", "why=\"%s\"", gfs_last_error());
        call_end_driver(call);
    }
    return err == GFS_OK || call_fail(call, status_of(err), "%s", gfs_last_error());
}

bool call_require(struct csi_call *call, const char *value, const char *field)
{
    return value[0] != '\0' || call_fail(call, GRPC_INVALID_ARGUMENT, "%s is missing", field);
}

static bool connect_once(struct csi_call *call)
{
    struct driver *driver = call->driver;
    if (!call_lock_waiting(call, CONNECTING)) {
        return call_fail(call, GRPC_UNAVAILABLE, "no answer from the master at %s",
                         driver->options.master);
    }
    const struct gfs_options library = {
        .timeout_ms = (uint32_t)driver->options.timeout_s * 1000,
        .credential = driver->options.credential,
    };
    struct gfs *fs;
    if (driver->fs == NULL &&
        call_check(call, gfs_connect(driver->options.master, &library, &fs))) {
        driver->fs = fs;
    }
    bool is_connected = driver->fs != NULL;
    unlock(call, CONNECTING);
    return is_connected;
}

bool call_connect(struct csi_call *call)
{
    if (call->driver->fs == NULL && !connect_once(call)) {
        return false;
    }
    call->fs = call->driver->fs;
    return true;
}

static bool is_held(const struct driver *driver, const char *key)
{
    const struct holder *holder = driver->holders;
    while (holder != NULL && strcmp(holder->key, key) != 0) {
        holder = holder->next;
    }
    return holder != NULL;
}

static bool lock(struct csi_call *call, const char *key, time_t wait_s)
{
    struct driver *driver = call->driver;
    struct holder *holder = call_alloc(call, sizeof(*holder));
    *holder = (struct holder){.call = call, .key = call_format(call, "%s", key)};
    struct timespec deadline;
    clock_gettime(CLOCK_MONOTONIC, &deadline);
    deadline.tv_sec += wait_s;
    int err = 0;
    pthread_mutex_lock(&driver->lock);
    while (err == 0 && is_held(driver, key)) {
        err = pthread_cond_clockwait(&driver->released, &driver->lock, CLOCK_MONOTONIC, &deadline);
    }
    if (err == 0) {
        LL_PREPEND(driver->holders, holder);
    }
    pthread_mutex_unlock(&driver->lock);
    return err == 0 || call_fail(call, GRPC_ABORTED, "a call for %s is in progress", key);
}

bool call_lock(struct csi_call *call, const char *key)
{
    return lock(call, key, 0);
}

bool call_lock_waiting(struct csi_call *call, const char *key)
{
    return lock(call, key, (time_t)call->driver->options.timeout_s);
}
