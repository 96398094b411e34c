/*
 * attrs: the attributes of an inode: format, times, change counter, mode, owner, and the rare ones
 * that live outside it. Part of inodes.h. Floor 5, pure.
 *
 * The master's clock has milliseconds. The nanoseconds of the times that it sets count the changes
 * within the millisecond, so a later change always has a later time. An inode's ctime grows with
 * every change, even while the clock is behind it, and so also serves as its change counter.
 *
 * The rare attributes of an inode are one RareRecord (store.proto). It is replaced as a whole, so
 * records, followers and snapshots need not know its fields.
 */
#ifndef MASTER_ATTRS_H
#define MASTER_ATTRS_H

#include "master/fs/dedup/dedup.h"
#include "namespace.h"
#include "store.pb-c.h"

#define NS_NS_PER_MS         1000000U
#define NS_RARE_BUFFER_BYTES DEDUP_LIST_MAX_BYTES

/* The S_IFMT bits of Linux. */
enum ns_file_format {
    NS_FORMAT_FIFO = 0010000,
    NS_FORMAT_CHAR = 0020000,
    NS_FORMAT_DIR = 0040000,
    NS_FORMAT_BLOCK = 0060000,
    NS_FORMAT_REGULAR = 0100000,
    NS_FORMAT_LINK = NS_MODE_LINK,
    NS_FORMAT_SOCKET = 0140000,
};

/* ---- reading ---- */
enum ns_file_format ns_file_format(const struct inode *inode);
/* The bits of a file's mode that give privileges: setuid, and setgid if the group may execute. */
uint32_t ns_setid_bits(uint32_t mode);
/* Never 0. It grows with every change of the inode's data, attributes or entries. */
uint64_t ns_change(const struct namespace *ns, const struct inode *inode);
/* Never NULL. Valid until the inode's attributes are set, or it is freed. Parts of the value of
 * OBJECT_RECORD_XATTR may be zeroed: to read that, or to copy the record, use ns_rare_whole. */
const Gfs__RareRecord *ns_rare(const struct namespace *ns, const struct inode *inode);
/* Valid as long as ns_rare and the buffer. */
Gfs__RareRecord ns_rare_whole(const struct namespace *ns, const struct inode *inode,
                              uint8_t buffer[NS_RARE_BUFFER_BYTES]);
/* Empty if it is no symbolic link, or one that was made as a file with the target as its contents.
 * Valid as long as ns_rare. */
struct ns_bytes ns_link_target(const struct namespace *ns, const struct inode *inode);
/* INVAL: a special file, or a link whose target is in the master. Such a link can be read if it was
 * published with contents. */
enum gfs_err ns_check_data(const struct namespace *ns, const struct inode *inode,
                           bool to_write) GFS_MUST_CHECK;

/* ---- times ---- */
struct ns_time {
    int64_t ms;        /* since the epoch */
    uint32_t extra_ns; /* below NS_NS_PER_MS */
};
/* A time beyond about 4,400 years from the epoch is clamped. INVAL: too many nanoseconds. */
enum gfs_err ns_time_of(int64_t seconds, uint32_t nanoseconds,
                        struct ns_time *ret_time) GFS_MUST_CHECK;

enum ns_stamp {
    NS_STAMP_CTIME = 1 << 0,
    NS_STAMP_MTIME = 1 << 1,
    NS_STAMP_ATIME = 1 << 2,
    NS_STAMP_UNSAVED = 1 << 3, /* nothing else changes, so a snapshot may show the new ctime */
    NS_STAMP_DATA = NS_STAMP_CTIME | NS_STAMP_MTIME,
    NS_STAMP_ALL = NS_STAMP_DATA | NS_STAMP_ATIME,
};
/* Sets these times to now. The caller writes the inode's record. REQUIRES: NS_STAMP_CTIME. */
void ns_stamp(struct namespace *ns, struct inode *inode, unsigned times, int64_t now_ms);
/* NS_STAMP_DATA for every change of a file's bytes. The mtime becomes the writer's time of its last
 * write, unless that is 0, is implausible, or is older than another change of the data. */
void ns_stamp_write(struct namespace *ns, struct inode *inode, int64_t written_ns, int64_t now_ms);
/* Counts the times that ns_setattr has set the permissions or settings of any bucket. */
uint64_t ns_bucket_changes(const struct namespace *ns);
void ns_note_bucket_change(struct namespace *ns);
int64_t ns_last_stamp_ms(const struct namespace *ns); /* of the latest ns_stamp */

#endif
