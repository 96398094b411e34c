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
static uint8_t *state_put(uint8_t *at, uint64_t value, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        *at++ = (uint8_t)(value >> (8 * i));
    }
    return at;
}

static uint64_t state_get(const uint8_t **at, size_t bytes)
{
    uint64_t value = 0;
    for (size_t i = 0; i < bytes; i++) {
        value |= (uint64_t) * (*at)++ << (8 * i);
    }
    return value;
}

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
    uint8_t *at = state_put(bytes + 8, STATE_FORMAT, 4);
    at = state_put(at, point->epoch, 4);
    at = state_put(at, point->group, 8);
    at = state_put(at, point->whole, 8);
    at = state_put(at, point->log.index, 8);
    at = state_put(at, point->log.term, 8);
    at = state_put(at, point->log.members_index, 8);
    at = state_put(at, point->log.members_bytes, 4);
    memcpy(at, point->log.members, point->log.members_bytes);
    at += point->log.members_bytes;
    at = state_put(at, crc32c(0, bytes, (size_t)(at - bytes)), 4);
    return saved_file(data_dir, "meta.point", bytes, (size_t)(at - bytes));
}

static enum gfs_err state_parse(const uint8_t *bytes, size_t len_bytes,
                                struct state_point *ret_point)
{
    struct state_point point = {0};
    if (len_bytes < STATE_HEAD_BYTES + 4 || memcmp(bytes, STATE_MAGIC, 8) != 0) {
        return GFS_ERR_CORRUPT;
    }
    const uint8_t *at = bytes + len_bytes - 4;
    if (state_get(&at, 4) != crc32c(0, bytes, len_bytes - 4)) {
        return GFS_ERR_CORRUPT;
    }
    at = bytes + 8;
    if (state_get(&at, 4) != STATE_FORMAT) {
        return GFS_ERR_BAD_FORMAT;
    }
    point.epoch = (uint32_t)state_get(&at, 4);
    point.group = state_get(&at, 8);
    point.whole = state_get(&at, 8);
    point.log.index = state_get(&at, 8);
    point.log.term = state_get(&at, 8);
    point.log.members_index = state_get(&at, 8);
    point.log.members_bytes = state_get(&at, 4);
    if (point.log.members_bytes != len_bytes - STATE_HEAD_BYTES - 4) {
        return GFS_ERR_CORRUPT;
    }
    enum gfs_err err = raft_point_set_members(&point.log, at, point.log.members_bytes);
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
enum gfs_err state_sync_dir(const char *data_dir)
{
    int fd = open(data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool done = fd >= 0 && fsync(fd) == 0;
    if (fd >= 0) {
        close(fd);
    }
    return done ? GFS_OK : GFS_ERR_LOCAL;
}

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
    if (err == GFS_OK && rename(next, meta) != 0) {
        err = GFS_ERR_LOCAL;
    }
    return err == GFS_OK ? state_sync_dir(data_dir) : err;
}

static enum gfs_err state_keep_epoch(const char *data_dir, uint32_t epoch)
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
    if (err == GFS_OK && unlink(path) != 0) {
        err = GFS_ERR_LOCAL;
    }
    return err == GFS_OK ? state_sync_dir(data_dir) : err;
}
