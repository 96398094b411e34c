#include "call.h"

#include <assert.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "common/base/base.h"

struct allocation {
    struct allocation *next;
    max_align_t data[];
};

void call_release(struct csi_call *call)
{
    if (call->key != NULL) {
        pthread_mutex_lock(&call->driver->lock);
        LL_DELETE(call->driver->holders, call);
        pthread_mutex_unlock(&call->driver->lock);
    }
    while (call->allocations != NULL) {
        struct allocation *first = call->allocations;
        call->allocations = first->next;
        free(first);
    }
}

void *call_alloc(struct csi_call *call, size_t bytes)
{
    struct allocation *allocation = need_memory(sizeof(*allocation) + bytes);
    LL_PREPEND(call->allocations, allocation);
    return memset(allocation->data, 0, bytes);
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

bool call_check(struct csi_call *call, enum gfs_err err)
{
    return err == GFS_OK || call_fail(call, status_of(err), "%s", gfs_last_error());
}

bool call_require(struct csi_call *call, const char *value, const char *field)
{
    return value[0] != '\0' || call_fail(call, GRPC_INVALID_ARGUMENT, "%s is missing", field);
}

bool call_connect(struct csi_call *call)
{
    struct driver *driver = call->driver;
    if (driver->fs == NULL) {
        const struct gfs_options library = {
            .timeout_ms = (uint32_t)driver->options.timeout_s * 1000,
            .credential = driver->options.credential,
        };
        struct gfs *fs, *none = NULL;
        if (!call_check(call, gfs_connect(driver->options.master, &library, &fs))) {
            return false;
        }
        if (!atomic_compare_exchange_strong(&driver->fs, &none, fs)) {
            gfs_disconnect(fs);
        }
    }
    call->fs = driver->fs;
    return true;
}

bool call_lock(struct csi_call *call, const char *key)
{
    assert(call->key == NULL);
    pthread_mutex_lock(&call->driver->lock);
    const struct csi_call *holder = call->driver->holders;
    while (holder != NULL && strcmp(holder->key, key) != 0) {
        holder = holder->next;
    }
    if (holder == NULL) {
        call->key = call_format(call, "%s", key);
        LL_PREPEND(call->driver->holders, call);
    }
    pthread_mutex_unlock(&call->driver->lock);
    return holder == NULL || call_fail(call, GRPC_ABORTED, "a call for %s is in progress", key);
}
