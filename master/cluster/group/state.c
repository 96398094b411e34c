#include "state.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/process/process.h"
#include "master/cluster/backup/backup_module.h"
#include "master/cluster/raft/raft_node.h"
#include "master/core/journal/journal.h"
#include "saved.h"

#define STATE_MAGIC  "GFSPOINT"
#define STATE_FORMAT 1u
/* magic, format, epoch, group, whole, index, term, members' index, their bytes */
#define STATE_HEAD_BYTES 60u
#define STATE_MAX_BYTES  8192u
#define STATE_PATH_BYTES 4352u

/* ---- DATA/meta.point ----------------------------------------------------------------------- */

static void state_path(const char *data_dir, const char *name, char ret_path[STATE_PATH_BYTES])
{
    snprintf(ret_path, STATE_PATH_BYTES, "%.4000s/%s", data_dir, name);
}

enum gfs_err state_decide(const char *data_dir, const struct state_point *point)
{
    uint8_t bytes[STATE_MAX_BYTES];
    if (point->log.members_bytes > sizeof(bytes) - STATE_HEAD_BYTES - 4) {
        return GFS_ERR_TOO_LARGE;
    }
    memcpy(bytes, STATE_MAGIC, 8);
    le32_put(bytes + 8, STATE_FORMAT);
    le32_put(bytes + 12, point->epoch);
    le64_put(bytes + 16, point->group);
    le64_put(bytes + 24, point->whole);
    le64_put(bytes + 32, point->log.index);
    le64_put(bytes + 40, point->log.term);
    le64_put(bytes + 48, point->log.members_index);
    le32_put(bytes + 56, (uint32_t)point->log.members_bytes);
    memcpy(bytes + STATE_HEAD_BYTES, point->log.members, point->log.members_bytes);
    size_t crc_at = STATE_HEAD_BYTES + point->log.members_bytes;
    le32_put(bytes + crc_at, crc32c(0, bytes, crc_at));
    return saved_file(data_dir, "meta.point", bytes, crc_at + 4);
}

static enum gfs_err state_parse(const uint8_t *bytes, size_t len_bytes,
                                struct state_point *ret_point)
{
    struct state_point point = {0};
    if (len_bytes < STATE_HEAD_BYTES + 4 || memcmp(bytes, STATE_MAGIC, 8) != 0) {
        return GFS_ERR_CORRUPT;
    }
    if (le32_get(bytes + len_bytes - 4) != crc32c(0, bytes, len_bytes - 4)) {
        return GFS_ERR_CORRUPT;
    }
    if (le32_get(bytes + 8) != STATE_FORMAT) {
        return GFS_ERR_BAD_FORMAT;
    }
    point.epoch = le32_get(bytes + 12);
    point.group = le64_get(bytes + 16);
    point.whole = le64_get(bytes + 24);
    point.log.index = le64_get(bytes + 32);
    point.log.term = le64_get(bytes + 40);
    point.log.members_index = le64_get(bytes + 48);
    point.log.members_bytes = le32_get(bytes + 56);
    if (point.log.members_bytes != len_bytes - STATE_HEAD_BYTES - 4) {
        return GFS_ERR_CORRUPT;
    }
    enum gfs_err err =
        raft_point_set_members(&point.log, bytes + STATE_HEAD_BYTES, point.log.members_bytes);
    if (err == GFS_OK) {
        *ret_point = point;
    }
    return err;
}

/* NOT_FOUND */
static enum gfs_err state_read(const char *path, struct state_point *ret_point)
{
    uint8_t bytes[STATE_MAX_BYTES];
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return errno == ENOENT ? GFS_ERR_NOT_FOUND : GFS_ERR_IO;
    }
    ssize_t len = read(fd, bytes, sizeof(bytes));
    close(fd);
    return len < 0 ? GFS_ERR_IO : state_parse(bytes, (size_t)len, ret_point);
}

/* ---- what was decided is done -------------------------------------------------------------- */

/* If meta.next is missing, the swap has been done already. */
static enum gfs_err state_swap(const char *data_dir)
{
    char next[STATE_PATH_BYTES], meta[STATE_PATH_BYTES];
    state_path(data_dir, "meta.next", next);
    state_path(data_dir, "meta", meta);
    if (access(next, F_OK) != 0) {
        return GFS_OK;
    }
    enum gfs_err err = backup_forget_copy(meta);
    if (err == GFS_OK && (rename(next, meta) != 0 || !whole_file_sync_name(meta))) {
        err = GFS_ERR_LOCAL;
    }
    return err;
}

enum gfs_err state_keep_epoch(const char *data_dir, uint32_t epoch)
{
    uint32_t kept = 0;
    enum gfs_err err = epoch_read(data_dir, &kept);
    return err == GFS_OK && kept < epoch ? epoch_next(data_dir, epoch - 1, &kept) : err;
}

/* The log first: it knows whether the state is an old one. */
static enum gfs_err state_take(const char *data_dir, struct state_point *point,
                               char ret_detail[STATE_DETAIL_BYTES])
{
    char log[STATE_PATH_BYTES];
    uint64_t index = point->log.index;
    state_path(data_dir, "raft", log);
    enum gfs_err err =
        raft_node_begin_at(log, point->group, &point->log, ret_detail, STATE_DETAIL_BYTES);
    if (err != GFS_OK) {
        return err;
    }
    err = saved_write(log, index, point->whole);
    if (err == GFS_OK) {
        err = state_keep_epoch(data_dir, point->epoch);
    }
    if (err == GFS_OK) {
        err = state_swap(data_dir);
    }
    if (err != GFS_OK) {
        snprintf(ret_detail, STATE_DETAIL_BYTES,
                 "cannot install the metadata copied from another master: %s",
                 err == GFS_ERR_LOCAL ? strerror(errno) : gfs_err_text(err));
    } else {
        log_event(LOG_INFO, "state_taken", "index=%llu", (unsigned long long)index);
    }
    return err;
}

enum gfs_err state_finish(const char *data_dir, char ret_detail[STATE_DETAIL_BYTES])
{
    char path[STATE_PATH_BYTES], next[STATE_PATH_BYTES];
    struct state_point point;
    state_path(data_dir, "meta.point", path);
    state_path(data_dir, "meta.next", next);
    enum gfs_err err = state_read(path, &point);
    if (err == GFS_ERR_NOT_FOUND) {
        return backup_forget_copy(next);
    }
    if (err != GFS_OK) {
        snprintf(ret_detail, STATE_DETAIL_BYTES, "%.250s: %s", path, gfs_err_text(err));
        return err;
    }
    err = state_take(data_dir, &point, ret_detail);
    raft_point_release(&point.log);
    if (err == GFS_ERR_STALE_HANDLE) {
        ret_detail[0] = '\0';
        err = backup_forget_copy(next); /* its own is newer */
    }
    if (err == GFS_OK && (unlink(path) != 0 || !whole_file_sync_name(path))) {
        err = GFS_ERR_LOCAL;
    }
    return err;
}
