/* request: the requests of the kernel that have no reply yet. Thread-safe. Layer 7. */
#ifndef MOUNT_REQUEST_H
#define MOUNT_REQUEST_H

#include "mount.h"

/* For the metrics: the types of client/mount/vfs, and two that it does not tell apart. */
enum {
    REQUEST_READDIRPLUS = VFS_OP_TYPES,
    REQUEST_FLOCK,
    REQUEST_KINDS,
};

struct request {
    struct vfs_op op; /* first */
    fuse_req_t req;
    struct mount *mount;
    unsigned kind;
    size_t reply_bytes; /* at most; of extended attributes */
    int success_code;   /* an errno that stands for success */

    /* request.c */
    uint64_t unique;
    uint64_t began_us;
    struct request *prev, *next;
};

struct request_wait {
    enum vfs_op_type type;
    uint32_t flags;
    uint32_t thread; /* it is visible in /proc */
    uint64_t waited_ms;
    uint64_t unique;
};

struct request_stats {
    uint64_t active;
    uint64_t counts[REQUEST_KINDS];
    uint64_t took_us[REQUEST_KINDS];
};

/* `info` may be NULL. */
struct request *request_new(fuse_req_t req, enum vfs_op_type type, fuse_ino_t ino,
                            const struct fuse_file_info *info);
void request_start(struct request *take_request);
/* Call when its operation is done, before the reply. */
void request_end(struct request *request);
void request_free(struct request *take_request);
void request_stats(struct request_stats *ret_stats);
const char *request_kind_name(unsigned kind);

/* Answers with EINTR the requests that have waited for a second, if `is_interrupted` holds. Their
 * operations may go on. Returns for how long the oldest request has waited. */
uint64_t request_interrupt(bool (*is_interrupted)(const struct request_wait *wait));
/* Ends all waits for locks. */
void request_cancel_all(void);
/* Whether any request is still to be answered. */
bool request_is_any(void);

/* libfuse does not tell the kernel's number of a request, so its reads pass through here. */
ssize_t request_read(int fd, void *buffer, size_t size_bytes, void *arg);

/* Whether /proc belongs to this PID namespace. If not, a caller's pid names another process there.
 */
bool request_sees_callers(void);
/* For struct vfs_host. */
enum vfs_answer request_repeats_call(void *arg, const struct vfs_op *op);
bool request_walks_once(void *arg, const struct vfs_op *op);
enum node_thread_state request_thread_state(void *arg, uint32_t thread, uint64_t *ret_cpu_ms);
size_t request_read_groups(void *arg, const struct vfs_op *op,
                           uint32_t ret_groups[GFS_CALLER_GROUPS_MAX]);

#endif
