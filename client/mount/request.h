/* request: one request of the kernel, from the caller's identity to the reply. Floor 7. */
#ifndef MOUNT_REQUEST_H
#define MOUNT_REQUEST_H

#include "mount.h"

#define REQUEST_BLOCK_BYTES (128U << 10) /* st_blksize */
#define REQUEST_ATTR_INIT                            \
    {                                                \
        .struct_size = sizeof(struct gfs_inode_attr) \
    }

struct request {
    fuse_req_t req;
    struct mount *mount;
    struct gfs *fs;
    uint64_t inode;  /* that the request names */
    uint64_t ticket; /* see cache.h */
    struct gfs_call call;
    struct gfs_caller caller;
    uint32_t groups[GFS_CALLER_GROUPS_MAX]; /* last: only caller.group_count are initialized */
};

void request_init(struct request *ret_request, fuse_req_t req, fuse_ino_t ino);
uint64_t request_now_s(void);
/* Whether /proc belongs to this PID namespace. If not, a caller's pid names another process there.
 */
bool request_sees_callers(void);

/* The errno for the kernel. Logs failures of the cluster, which an errno cannot describe. */
int request_errno(enum gfs_err err);
void request_reply(fuse_req_t req, enum gfs_err err);
void request_reply_attr(struct request *request, enum gfs_err err,
                        const struct gfs_inode_attr *attr);
/* For a name in the request's directory. */
void request_reply_entry(struct request *request, enum gfs_err err, const char *name,
                         const struct gfs_inode_attr *attr);
/* Counts one lookup; the caller takes it back with cache_forget if the kernel does not get the
 * entry. Without `attr`, the entry says that the name is missing. */
struct fuse_entry_param request_entry(struct request *request, const char *name,
                                      const struct gfs_inode_attr *attr);
/* The permissions of a new inode in the request's directory: a default ACL overrides the umask. */
enum gfs_err request_new_mode(struct request *request, mode_t mode,
                              uint32_t *ret_mode) GFS_MUST_CHECK;

#endif
