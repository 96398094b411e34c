/*
 * record: keys and values of the master's database, into changes and out of bytes. Floor 5, pure.
 * The layout is in docs/internals/disk-format-master.md, the values in include/proto/store.proto.
 */
#ifndef MASTER_RECORD_H
#define MASTER_RECORD_H

#include "common/base/base.h"
#include "inode.h"
#include "master/core/tables/tables.h"
#include "policy.h"
#include "store.pb-c.h"

/* At most so many bytes of changes each, head and key included: for changes_reserve. */
#define RECORD_SUPER_MAX_BYTES   (152u + GFS_NAME_MAX_BYTES + 4u * 8u * NS_READERS_MAX)
#define RECORD_ORIGIN_MAX_BYTES  96u
#define RECORD_CHUNK_MAX_BYTES   (200u + 4u * LAYOUT_SERVERS_MAX)
#define RECORD_INODE_MAX_BYTES   (205u + 8u * ACL_ENTRIES_MAX)
#define RECORD_NAME_MAX_BYTES    (48u + GFS_NAME_MAX_BYTES)
#define RECORD_OP_MAX_BYTES      160u
#define RECORD_SEGMENT_MAX_BYTES (32u + 8u * NS_SEGMENT)
#define RECORD_POLICY_MAX_BYTES  (32u + 16u * POLICY_KEYS + LABEL_TEXT_BYTES)
#define RECORD_PAST_MAX_BYTES    (104u + GFS_PATH_MAX_BYTES + PAST_BY_MAX_BYTES)

void record_put_super(const struct namespace *ns, struct changes *changes);
void record_put_origin(const struct namespace *ns, struct changes *changes);
/* REQUIRES: the caller has validated the record. */
void record_load_super(struct namespace *ns, const Gfs__SuperRecord *super);
void record_load_origin(struct namespace *ns, const Gfs__OriginRecord *stored);
void record_put_chunk(const struct namespace *ns, const struct chunk *chunk,
                      struct changes *changes);
void record_delete_chunk(const struct chunk *chunk, struct changes *changes);
void record_put_inode(const struct namespace *ns, const struct inode *inode,
                      struct changes *changes);
/* The same record, of a directory of which only times have changed: reads below it need not wait.
 */
void record_put_times(const struct namespace *ns, const struct inode *inode,
                      struct changes *changes);
/* With its policy and rare attributes. Room for RECORD_INODE. */
void record_delete_inode(const struct namespace *ns, const struct inode *inode,
                         struct changes *changes);
/* REQUIRES: the entry is connected. */
void record_put_name(const struct namespace *ns, const struct dentry *dentry,
                     struct changes *changes);
void record_delete_name(const struct namespace *ns, const struct dentry *dentry,
                        struct changes *changes);
/* record_put_name for a name that is not new. */
void record_update_name(const struct namespace *ns, const struct dentry *dentry,
                        struct changes *changes);
/* Deletes the key when nothing is set. */
struct policy;
void record_put_policy(const struct policy *policy, struct changes *changes);
/* The record borrows the arrays, and the policy's label. */
struct record_policy {
    Gfs__PolicyRecord record;
    uint32_t keys[POLICY_KEYS];
    uint64_t values[POLICY_KEYS];
};
void record_policy_init(struct record_policy *stored, const struct policy *policy);
/* What the file has in this segment now; deletes the key when that is nothing. */
void record_put_segment(const struct namespace *ns, const struct inode *file, uint32_t segment,
                        struct changes *changes);
void record_put_history(struct namespace *ns, struct changes *changes);
void record_put_past(const struct past *past, struct changes *changes);
void record_delete_past(const struct past *past, struct changes *changes);

/* ---- the attributes that every inode has ---- */
/* The record borrows the ACL. */
void attrs_to_record(const struct namespace *ns, const struct inode *inode,
                     Gfs__InodeRecord *record);
/* Checks mode and times. */
bool attrs_record_is_sane(const Gfs__InodeRecord *record);
/* Sets mode and times. REQUIRES: attrs_record_is_sane. */
void attrs_from_record(struct inode *inode, const Gfs__InodeRecord *record);
/* Gives a new inode the attributes of another, except the rare ones. */
void attrs_copy(struct namespace *ns, struct inode *copy, const struct inode *from);

#endif
