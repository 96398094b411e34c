/*
 * batch: what a mount has done in delegated directories, and one WRITEBACK with its reply. Public
 * header of client/lib/batch. Layer 5. include/proto/writeback.proto describes the fields.
 */
#ifndef CLIENT_BATCH_H
#define CLIENT_BATCH_H

#include "gfs_inode.h"
#include "gfs_msg.h"

/* first_inode 0: none. */
struct inode_grant {
    uint64_t first_inode, first_number;
    uint8_t proof[16];
};

struct batch_change {
    enum gfs_msg type;
    bool is_cancelled; /* it only uses up its number */
    int64_t time_ns;
    const struct gfs_caller *caller; /* NULL: the connection's user */
    uint64_t dir, dir2;
    const char *name, *name2;
    struct gfs_inode_attr attr;  /* of what it links, makes, changes or removes */
    uint32_t which;              /* enum gfs_set_flags, or GFS_REMOVE_DIR */
    const struct gfs_file *file; /* the temporary file that a LINK names; or NULL */
    struct inode_grant inodes;
};

struct inode_dir_grant {
    uint64_t inode, change, policies, min_inode;
    uint32_t uid, gid;
    bool is_removable, may_chown;
};

struct inode_batch {
    uint64_t session; /* 0: the current one, to which it is then set */
    uint64_t first_number;
    const struct batch_change *changes[GFS_WRITEBACK_CHANGES_MAX];
    uint64_t returned[GFS_WRITEBACK_CHANGES_MAX], wanted[GFS_WRITEBACK_CHANGES_MAX];
    size_t change_count, returned_count, wanted_count;
    const struct gfs_caller *caller; /* who wants them; NULL: the connection's user */
    bool returns_all, wants_inodes;

    /* The reply. */
    uint64_t number;
    char refusal[512];
    struct inode_dir_grant granted[GFS_WRITEBACK_CHANGES_MAX];
    struct gfs_inode_attr files[GFS_WRITEBACK_CHANGES_MAX];
    size_t granted_count, file_count;
    struct inode_grant inodes;
};

#endif
