/* gfsctl salvage: copies what is left of a file that has lost or corrupt chunks. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "gfs_admin.h"
#include "gfs_limits.h"

enum finding { FINDING_SOUND, FINDING_UNCONFIRMED, FINDING_LOST };

struct salvage {
    const struct ctl *ctl;
    struct gfs_file *file;
    int fd;
    uint64_t from, to; /* the last range of bytes with one finding */
    enum finding finding;
    bool is_incomplete;
    char block[GFS_BLOCK_SIZE_BYTES];
};

/* Reports a range when the next one differs from it. */
static void note_range(struct salvage *salvage, uint64_t from, uint64_t to, enum finding finding)
{
    if (finding != salvage->finding || from != salvage->to) {
        if (salvage->finding != FINDING_SOUND) {
            salvage->is_incomplete = true;
            ctl_fail(salvage->ctl, "%s: bytes %" PRIu64 " to %" PRIu64 " %s", salvage->ctl->args[0],
                     salvage->from, salvage->to - 1,
                     salvage->finding == FINDING_LOST
                         ? "cannot be read, and are zeros in the copy"
                         : "are from one corrupt replica, and no other confirms them");
        }
        salvage->from = from;
    }
    salvage->to = to;
    salvage->finding = finding;
}

static bool has_replica(const struct gfs_chunk_info *chunk, enum gfs_replica_state state)
{
    for (uint32_t i = 0; i < chunk->replica_count; i++) {
        if (chunk->replicas[i].state == state) {
            return true;
        }
    }
    return false;
}

static enum ctl_exit copy_chunk(struct salvage *salvage, const struct gfs_chunk_info *chunk,
                                uint64_t at, uint64_t end)
{
    const struct ctl *ctl = salvage->ctl;
    bool is_corrupt =
        has_replica(chunk, GFS_REPLICA_CORRUPT) && !has_replica(chunk, GFS_REPLICA_OK);
    for (size_t len = 0; at < end; at += len) {
        len = MIN(end - at, sizeof salvage->block);
        uint32_t copies = 0;
        size_t got = 0;
        enum gfs_err err = GFS_ERR_CORRUPT;
        if (!is_corrupt) {
            err = gfs_pread(salvage->file, at, salvage->block, len, &got);
        }
        if (err == GFS_ERR_CORRUPT) {
            is_corrupt = true;
            if (ctl_report(ctl, gfs_salvage(salvage->file, at, salvage->block, len, &copies)) !=
                CTL_OK) {
                return CTL_FAILED;
            }
        } else if (err != GFS_OK || got < len) {
            (void)ctl_report(ctl, err);
            note_range(salvage, at, end, FINDING_LOST);
            return CTL_OK;
        }
        note_range(salvage, at, at + len,
                   !is_corrupt || copies > 1 ? FINDING_SOUND
                   : copies == 1             ? FINDING_UNCONFIRMED
                                             : FINDING_LOST);
        int error = lseek(salvage->fd, (off_t)at, SEEK_SET) < 0
                        ? errno
                        : sink_write_all(salvage->fd, salvage->block, len);
        if (error != 0) {
            return ctl_fail(ctl, "%s: %s", ctl->args[1], strerror(error));
        }
    }
    return CTL_OK;
}

static enum ctl_exit copy_file(struct salvage *salvage, const struct gfs_attr *attr)
{
    const struct ctl *ctl = salvage->ctl;
    struct gfs_chunk_info *chunks = NULL;
    size_t count = 0;
    enum ctl_exit result = ctl_report(ctl, gfs_chunks(ctl->fs, ctl->args[0], &chunks, &count));
    for (size_t i = 0; result == CTL_OK && i < count; i++) {
        uint64_t at = (uint64_t)chunks[i].index * attr->chunk_size_bytes;
        result =
            copy_chunk(salvage, &chunks[i], at, MIN(at + chunks[i].length_bytes, attr->size_bytes));
    }
    gfs_free(chunks);
    note_range(salvage, 0, 0, FINDING_SOUND);
    if (result == CTL_OK &&
        (ftruncate(salvage->fd, (off_t)attr->size_bytes) != 0 || fsync(salvage->fd) != 0)) {
        result = ctl_fail(ctl, "%s: %s", ctl->args[1], strerror(errno));
    }
    return result;
}

static enum ctl_exit salvage_run(struct ctl *ctl)
{
    struct salvage *salvage = ctl_alloc(sizeof *salvage);
    struct gfs_attr attr = {0};
    *salvage = (struct salvage){.ctl = ctl};
    enum gfs_err err = gfs_open(ctl->fs, ctl->args[0], GFS_OPEN_READ, NULL, &salvage->file);
    enum ctl_exit result = ctl_report(ctl, err == GFS_OK ? gfs_fstat(salvage->file, &attr) : err);
    if (result == CTL_OK) {
        salvage->fd = open(ctl->args[1], O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        result = salvage->fd >= 0 ? CTL_OK : ctl_fail(ctl, "%s: %s", ctl->args[1], strerror(errno));
    }
    if (result == CTL_OK) {
        result = copy_file(salvage, &attr);
        close(salvage->fd);
        if (result != CTL_OK) {
            unlink(ctl->args[1]);
        }
    }
    result = salvage->is_incomplete ? CTL_FAILED : result;
    gfs_abandon(salvage->file);
    free(salvage);
    return result;
}

COMMAND(
    "salvage", "PATH LOCAL", "copy what is left of a damaged file",
    "Where a chunk has only corrupt replicas, takes each block from those in which it is intact. "
    "LOCAL must not exist. It names the bytes that are lost, or that fewer than two replicas "
    "agree on, and then exits with 1. To repair the file, upload the copy with put --force.",
    "gfsctl salvage /films/movie.mkv rescued.mkv", (0), 2, 2, ctl_no_check, salvage_run, MONITOR,
    13, .paths = CTL_PATHS_FIRST);
