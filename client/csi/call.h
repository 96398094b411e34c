/*
 * call: one CSI call, and the driver that serves it. Layer 7. docs/internals/csi.md.
 *
 * Each call has a thread, and may block. A function that takes a call and returns false or NULL
 * has set the call's status.
 */
#ifndef CSI_CALL_H
#define CSI_CALL_H

#include <pthread.h>

#include "common/base/base.h"
#include "common/process/process.h"
#include "csi.pb-c.h"
#include "gfs_inode.h"

enum grpc_status {
    GRPC_OK = 0,
    GRPC_INVALID_ARGUMENT = 3,
    GRPC_NOT_FOUND = 5,
    GRPC_ALREADY_EXISTS = 6,
    GRPC_PERMISSION_DENIED = 7,
    GRPC_RESOURCE_EXHAUSTED = 8,
    GRPC_FAILED_PRECONDITION = 9,
    GRPC_ABORTED = 10,
    GRPC_OUT_OF_RANGE = 11,
    GRPC_UNIMPLEMENTED = 12,
    GRPC_INTERNAL = 13,
    GRPC_UNAVAILABLE = 14,
    GRPC_UNAUTHENTICATED = 16,
};

enum role { ROLE_ANY, ROLE_CONTROLLER, ROLE_NODE, ROLE_MOUNTER }; /* in the order of --role */

struct options {
#define OPT(name, type, default_text, min, max, unit, help) CONFIG_FIELD_##type name;
#include "csi_options.tbl"
#undef OPT
};

struct driver {
    struct options options;
    int mount_program;
    _Atomic bool has_failed;
    _Atomic(struct gfs *) fs; /* NULL until a call has reached the cluster */
    pthread_mutex_t lock;     /* for `holders` */
    pthread_cond_t released;
    struct holder *holders;
};

#define CALL_MESSAGE_BYTES 1024

struct csi_call {
    struct driver *driver;
    struct gfs *fs; /* after call_connect */
    const void *request;
    void *reply;
    enum grpc_status status;
    char message[CALL_MESSAGE_BYTES];
    struct arena arena;
};

/* Frees the call's memory, and releases its locks. */
void call_release(struct csi_call *call);
/* The results of these three live until call_release. */
void *call_alloc(struct csi_call *call, size_t bytes);
void *call_new(struct csi_call *call, const ProtobufCMessageDescriptor *type);
char *call_format(struct csi_call *call, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Returns false. */
bool call_fail(struct csi_call *call, enum grpc_status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The driver exits with status 1, so that Kubernetes restarts it. */
void call_end_driver(struct csi_call *call);
/* Checks the result of this thread's last libgfs function. */
bool call_check(struct csi_call *call, enum gfs_err err);
bool call_require(struct csi_call *call, const char *value, const char *field);
bool call_connect(struct csi_call *call);
/* ABORTED: another call holds that key. */
bool call_lock(struct csi_call *call, const char *key);
/* Waits up to --timeout-s for the key. */
bool call_lock_waiting(struct csi_call *call, const char *key);

#endif
