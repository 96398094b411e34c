#include "attr.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "gfs_limits.h"
#include "sized.h"

static enum gfs_err check(const Gfs__Attr *attr)
{
    if (attr == NULL)
        return GFS_ERR_PROTO;
    bool file = attr->type == GFS__FILE_TYPE__FILE_REGULAR;
    if (!file && attr->type != GFS__FILE_TYPE__FILE_DIRECTORY)
        return GFS_ERR_PROTO;
    if (file && (attr->chunk_size < GFS_CHUNK_SIZE_MIN_BYTES ||
                 attr->chunk_size > GFS_CHUNK_SIZE_MAX_BYTES ||
                 (attr->chunk_size & (attr->chunk_size - 1)) != 0))
        return GFS_ERR_PROTO;
    return GFS_OK;
}

/* Unsigned, because the product alone overflows in the earliest second. */
static int64_t join_time(int64_t seconds, uint32_t ns)
{
    return (int64_t)((uint64_t)seconds * 1000 + ns / 1000000);
}

struct gfs_attr attr_plain(const struct gfs_inode_attr *attr)
{
    return (struct gfs_attr){
        .inode = attr->inode,
        .type = S_ISDIR(attr->mode) ? GFS_TYPE_DIR : GFS_TYPE_FILE,
        .size_bytes = attr->size_bytes,
        .goal = attr->goal,
        .chunk_size_bytes = attr->chunk_size_bytes,
        .chunk_count = attr->chunk_count,
        .entry_count = attr->entry_count,
        .mode = S_ISDIR(attr->mode) || S_ISREG(attr->mode) ? attr->mode & 07777 : attr->mode,
        .uid = attr->uid,
        .gid = attr->gid,
        .mtime_ms = join_time(attr->mtime_s, attr->mtime_ns),
        .ctime_ms = join_time(attr->ctime_s, attr->ctime_ns),
    };
}

static void split_time(int64_t ms, uint32_t extra_ns, int64_t *ret_s, uint32_t *ret_ns)
{
    int64_t rest_ms = ms % 1000;
    *ret_s = ms / 1000 - (rest_ms < 0);
    *ret_ns = (uint32_t)(rest_ms < 0 ? rest_ms + 1000 : rest_ms) * 1000000 + extra_ns % 1000000;
}

enum gfs_err attr_take_inode(const Gfs__Attr *attr, struct gfs_inode_attr *ret_attr)
{
    enum gfs_err err = check(attr);
    if (err != GFS_OK) {
        return err;
    }
    bool is_old = attr->format == 0;
    uint32_t format = attr->format & S_IFMT;
    if (is_old) {
        bool is_dir = attr->type == GFS__FILE_TYPE__FILE_DIRECTORY;
        format = is_dir ? S_IFDIR : GFS_IS_LINK(attr->mode) ? S_IFLNK : S_IFREG;
    }
    *ret_attr = (struct gfs_inode_attr){
        .struct_size = sizeof(*ret_attr),
        .inode = attr->inode,
        .change = attr->change,
        .size_bytes = attr->length,
        .rdev = attr->rdev,
        .mode = format | (attr->mode & 07777),
        .nlink = is_old ? 1 : attr->nlink,
        .uid = attr->uid,
        .gid = attr->gid,
        .goal = attr->goal,
        .chunk_size_bytes = attr->chunk_size,
        .chunk_count = attr->chunk_count,
        .entry_count = attr->entry_count,
        .has_xattrs = attr->has_xattrs,
        .allocated_bytes = attr->length - MIN(attr->hole_bytes, attr->length),
        .mtime_sets = attr->mtime_sets,
        .is_encrypted = attr->encrypted,
        .retain_until_ms = attr->retain_until_ms,
        .retention_mode = (uint8_t)attr->retention_mode,
        .legal_hold = attr->legal_hold,
        .is_retained = attr->is_retained,
        .retention_in_grace = attr->retention_in_grace,
        .object_lock = attr->object_lock,
        .retention_days = (uint16_t)attr->retention_days,
        .retention_years = (uint16_t)attr->retention_years,
    };
    split_time(is_old ? attr->mtime_ms : attr->atime_ms, attr->atime_extra_ns, &ret_attr->atime_s,
               &ret_attr->atime_ns);
    split_time(attr->mtime_ms, attr->mtime_extra_ns, &ret_attr->mtime_s, &ret_attr->mtime_ns);
    split_time(attr->ctime_ms, attr->ctime_extra_ns, &ret_attr->ctime_s, &ret_attr->ctime_ns);
    return GFS_OK;
}

enum gfs_err attr_take(const Gfs__Attr *attr, struct gfs_attr *ret_attr)
{
    struct gfs_inode_attr full;
    enum gfs_err err = attr_take_inode(attr, &full);
    if (err == GFS_OK) {
        *ret_attr = attr_plain(&full);
    }
    return err;
}

enum gfs_err attr_take_made(const Gfs__Attr *attr, struct gfs_inode_attr *ret_attr)
{
    if (attr != NULL) {
        return attr_take_inode(attr, ret_attr);
    }
    *ret_attr = (struct gfs_inode_attr){.struct_size = sizeof(*ret_attr)};
    return GFS_OK;
}

void attr_give_inode(const struct gfs_inode_attr *attr, struct gfs_inode_attr *ret_attr)
{
    sized_give(attr, sizeof(*attr), ret_attr);
}

uint32_t attr_settable(void)
{
    return GFS_SET_MODE | GFS_SET_UID | GFS_SET_GID | GFS_SET_SIZE | GFS_SET_ATIME | GFS_SET_MTIME |
           GFS_SET_ATIME_NOW | GFS_SET_MTIME_NOW | ATTR_SET_PROTECTION;
}

static Gfs__Time *give_time(int64_t seconds, uint32_t nanoseconds, Gfs__Time *time)
{
    gfs__time__init(time);
    time->seconds = seconds;
    time->nanoseconds = nanoseconds;
    return time;
}

static bool is_time(const Gfs__Time *time)
{
    return time == NULL || time->nanoseconds < 1000000000U;
}

const char *attr_give_changes(const struct gfs_inode_attr *attr, uint32_t which,
                              struct attr_times *times, Gfs__SetattrRequest *msg)
{
    msg->set_mode = (which & GFS_SET_MODE) != 0;
    msg->mode = msg->set_mode ? attr->mode & 07777 : 0;
    msg->set_uid = (which & GFS_SET_UID) != 0;
    msg->uid = msg->set_uid ? attr->uid : 0;
    msg->set_gid = (which & GFS_SET_GID) != 0;
    msg->gid = msg->set_gid ? attr->gid : 0;
    msg->atime_now = (which & GFS_SET_ATIME_NOW) != 0;
    msg->mtime_now = (which & GFS_SET_MTIME_NOW) != 0;
    if ((which & GFS_SET_ATIME) != 0 && !msg->atime_now) {
        msg->atime = give_time(attr->atime_s, attr->atime_ns, &times->atime);
    }
    if ((which & GFS_SET_MTIME) != 0 && !msg->mtime_now) {
        msg->mtime = give_time(attr->mtime_s, attr->mtime_ns, &times->mtime);
    }
    return is_time(msg->atime) && is_time(msg->mtime) ? NULL
                                                      : "nanoseconds must be less than a second";
}

void attr_take_token(const ProtobufCBinaryData *token, struct token_held *ret_token)
{
    ret_token->len_bytes = token->len <= TOKEN_HELD_MAX_BYTES ? (uint8_t)token->len : 0;
    if (ret_token->len_bytes > 0)
        memcpy(ret_token->data, token->data, token->len);
}

void attr_take_pass(const Gfs__Replica *replica, struct token_pass *ret_pass)
{
    attr_take_token(&replica->token, &ret_pass->token);
    snprintf(ret_pass->host, sizeof(ret_pass->host), "%s", replica->host);
}

ProtobufCBinaryData attr_give_token(const struct token_held *token)
{
    return (ProtobufCBinaryData){.len = token->len_bytes, .data = (uint8_t *)token->data};
}

enum gfs_err attr_take_version(const Gfs__Version *version, struct gfs_version *ret_version)
{
    if (version == NULL) {
        return GFS_ERR_PROTO;
    }
    *ret_version = (struct gfs_version){sizeof(*ret_version), version->stamp, version->serial,
                                        version->is_current};
    return GFS_OK;
}

void attr_give_version(const struct gfs_version *version, struct gfs_version *ret_version)
{
    sized_give(version, sizeof(*version), ret_version);
}

struct gfs_lock attr_take_lock(const Gfs__Lock *lock)
{
    return (struct gfs_lock){
        .struct_size = sizeof(struct gfs_lock),
        .type = (enum gfs_lock_type)lock->type,
        .flock = lock->flock,
        .start = lock->start,
        .len_bytes = lock->end == UINT64_MAX ? 0 : lock->end - lock->start + 1,
        .owner = lock->owner,
        .pid = lock->pid,
        .session = lock->session,
    };
}
