/* Message types, from gfs_msg.tbl. Floor 0. */
#ifndef GFS_MSG_H
#define GFS_MSG_H

enum gfs_msg {
#define GFS_MSG(name, number, request, reply, from, to, right, audit) GFS_MSG_##name = number,
#include "gfs_msg.tbl"
#undef GFS_MSG
};

/* The right that a client or a chunkserver needs for a request: see gfs_msg.tbl. */
enum gfs_msg_right {
    GFS_RIGHT_NONE,
    GFS_RIGHT_READ,
    GFS_RIGHT_WRITE,
    GFS_RIGHT_ORDER,
    GFS_RIGHT_FILE,
};

static inline enum gfs_msg_right gfs_msg_right(enum gfs_msg type)
{
    switch (type) {
#define GFS_MSG(name, number, request, reply, from, to, right, audit) \
    case GFS_MSG_##name:                                              \
        return GFS_RIGHT_##right;
#include "gfs_msg.tbl"
#undef GFS_MSG
    }
    return GFS_RIGHT_FILE; /* unknown message: always denied */
}

/* Bits of HelloOk.features. */
#define GFS_FEATURE_INODES     1U   /* inode.proto, session.proto, fields from 80 of master.proto */
#define GFS_FEATURE_OBJECTS    2U   /* object.proto, and what master.proto marks so */
#define GFS_FEATURE_NAMES      4U   /* whiteouts, temporary files, policies by inode */
#define GFS_FEATURE_CODING     8U   /* coded chunks; also a bit of Hello.features */
#define GFS_FEATURE_ENCRYPTION 64U  /* of single files; in Hello.features, of S3 objects */
#define GFS_FEATURE_VERSIONS   128U /* the master keeps the versions of objects */
/* Retention, legal holds and object lock; also a bit of Hello.features. */
#define GFS_FEATURE_RETENTION 256U
#define GFS_FEATURE_TENANTS   4096U /* tenant.proto */
/* Also a bit of Hello.features: the peer supports ops.proto, and all that waits for format 4. */
#define GFS_FEATURE_FORMAT_4 8192U
#define GFS_FEATURE_FORMAT_5 16384U /* likewise for format 5 */

/* The detail of an error that an APPEND or a WRITE got before it could have any effect. */
#define GFS_APPEND_NOT_STARTED "the append was not started"
#define GFS_WRITE_NOT_STARTED  "the write was not started"

/* In the detail of an error that lasts until the upgrade is finished. */
#define GFS_UPGRADE_ADVICE "run gfsctl upgrade finish"

#define GFS_PUNCH_CHUNKS_MAX 256U /* in one PUNCH */
#define GFS_OPS_ACK_MAX      64U  /* ids in one OPS_ACK */

#define GFS_WRITEBACK_CHANGES_MAX 128U /* in one WRITEBACK */
#define GFS_DELEGATED_LOCKS_MAX   256U /* ranges on a delegated file */
#define GFS_OPEN_AHEAD_MAX        64U
#define GFS_INODE_GRANT_COUNT     4096U

#define GFS_EARLY_CHANGES_MAX   512U /* of one session, acknowledged and not durable */
#define GFS_RECEIPT_MAX_BYTES   8192U
#define GFS_REPLAY_RECEIPTS_MAX 128U /* in one REPLAY */

enum gfs_role {
    GFS_ROLE_CLIENT = 1,
    GFS_ROLE_CHUNKSERVER = 2,
    GFS_ROLE_MASTER = 3,
};

#endif
