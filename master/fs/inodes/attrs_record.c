/* Copies the attributes that every inode has, to and from its record and to a snapshot. Layer 5. */
#include "record.h"

#include "attrs.h"

void attrs_to_record(const struct namespace *ns, const struct inode *inode,
                     Gfs__InodeRecord *record)
{
    const struct ns_owner *owner = &ns->owners[inode->owner];
    record->mtime_ms = inode->mtime_ms;
    record->ctime_ms = inode->ctime_ms;
    record->atime_offset_ms = (int64_t)inode->atime_ms - (int64_t)inode->mtime_ms;
    record->mtime_extra_ns = inode->mtime_extra_ns;
    record->ctime_extra_ns = inode->ctime_extra_ns;
    record->atime_extra_ns = inode->atime_extra_ns;
    record->mode = inode->mode;
    record->implied = inode->implied;
    record->mtime_sets = inode->mtime_sets;
    record->uid = owner->uid;
    record->gid = owner->gid;
    if (owner->acl != NULL) {
        record->n_acl = owner->acl->count;
        record->acl = owner->acl->entries;
    }
}

static bool is_stored_format(uint32_t bits)
{
    return bits == NS_FORMAT_LINK || bits == NS_FORMAT_FIFO || bits == NS_FORMAT_SOCKET ||
           bits == NS_FORMAT_CHAR || bits == NS_FORMAT_BLOCK;
}

static bool is_time(int64_t time_ms, uint32_t extra_ns)
{
    return time_ms >= -NS_TIME_MAX_MS && time_ms <= NS_TIME_MAX_MS && extra_ns < NS_NS_PER_MS;
}

bool attrs_record_is_sane(const Gfs__InodeRecord *record)
{
    uint32_t bits = record->mode & ~NS_MODE_MASK;
    int64_t atime_ms = 0;
    return (bits == 0 || (record->type != INODE_DIR && is_stored_format(bits))) &&
           is_time(record->mtime_ms, record->mtime_extra_ns) &&
           is_time(record->ctime_ms, record->ctime_extra_ns) &&
           !__builtin_add_overflow(record->mtime_ms, record->atime_offset_ms, &atime_ms) &&
           is_time(atime_ms, record->atime_extra_ns);
}

void attrs_from_record(struct inode *inode, const Gfs__InodeRecord *record)
{
    inode->mode = record->mode;
    inode->implied = inode->is_dir && record->implied;
    inode->mtime_sets = record->mtime_sets;
    inode->mtime_ms = record->mtime_ms;
    inode->ctime_ms = record->ctime_ms;
    inode->atime_ms = record->mtime_ms + record->atime_offset_ms;
    inode->mtime_extra_ns = record->mtime_extra_ns;
    inode->ctime_extra_ns = record->ctime_extra_ns;
    inode->atime_extra_ns = record->atime_extra_ns;
}

void attrs_copy(struct namespace *ns, struct inode *copy, const struct inode *from)
{
    Gfs__InodeRecord record = GFS__INODE_RECORD__INIT;
    attrs_to_record(ns, from, &record);
    attrs_from_record(copy, &record);
    ns_set_owner(ns, copy, from->owner);
    copy->goal = from->goal;
    copy->goal_is_set = from->goal_is_set;
    copy->encrypted = from->encrypted;
    copy->chunk_shift = from->chunk_shift;
}
