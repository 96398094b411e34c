/*
 * The file is written to its part (part.h), which is visible and stays when we are stopped. The
 * next run compares checksums of what is in it with the beginning of the source, and continues from
 * there. Before the part gets the name, its checksum is compared with that of all that was read:
 * whatever else wrote to it meanwhile, the name never holds anything but the source.
 */
#include "put_resume.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "part.h"

/* Sync interval: at most this much is resent after a crash. */
#define PUT_RESUME_STEP_BYTES (256ull << 20)

/* How much of the source is in the part already; the source is positioned after that. A part that
 * does not match is removed. */
static enum ctl_exit put_find(const struct ctl *ctl, const struct put_source *source,
                              const char *part, struct put_sum *sum)
{
    uint64_t size;
    uint32_t there, here;
    enum gfs_err err = gfs_checksum(ctl->fs, part, &there, &size);
    if (err == GFS_ERR_NOT_FOUND)
        return CTL_OK;
    if (err == GFS_OK && size <= source->size_bytes && part_crc(source->fd, size, &here) &&
        here == there) {
        sum->bytes = size;
        sum->crc = here;
        return CTL_OK;
    }
    if (interrupt_pending())
        return CTL_FAILED;
    err = gfs_unlink_now(ctl->fs, part);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    if (lseek(source->fd, 0, SEEK_SET) != 0)
        return ctl_fail(ctl, "%s: cannot be read again from its beginning", source->name);
    return CTL_OK;
}

/* The rest of the source. What was sent is kept, however this ends. */
static enum ctl_exit put_rest(const struct ctl *ctl, const struct put_source *source,
                              struct gfs_file *file, struct put_sum *sum)
{
    enum ctl_exit result = CTL_OK;
    uint64_t before;
    do {
        before = sum->bytes;
        result = put_copy(ctl, source, file, PUT_RESUME_STEP_BYTES, sum);
        enum gfs_err err = result == CTL_OK ? gfs_sync(file) : GFS_OK;
        if (err != GFS_OK)
            result = ctl_fail_gfs(ctl, err, NULL);
    } while (result == CTL_OK && !interrupt_pending() && sum->bytes > before);
    return interrupt_pending() ? CTL_FAILED : result;
}

static enum ctl_exit put_name(const struct ctl *ctl, const struct put_source *source,
                              const char *part, const char *target, const struct put_sum *sum)
{
    uint64_t size;
    uint32_t crc;
    enum gfs_err err = gfs_checksum(ctl->fs, part, &crc, &size);
    if (err == GFS_OK && (crc != sum->crc || size != sum->bytes))
        return ctl_fail(ctl, "%s: something else has written to it; try again", part);
    if (err == GFS_OK)
        err = ctl_has(ctl, CTL_OPTION_FORCE) ? gfs_rename(ctl->fs, part, target)
                                             : gfs_rename_new(ctl->fs, part, target);
    if (err == GFS_OK)
        return CTL_OK;
    return ctl_fail_gfs(ctl, err, err == GFS_ERR_EXISTS ? PUT_HINT_EXISTS : NULL);
}

enum ctl_exit put_resume(const struct ctl *ctl, const struct put_source *source, const char *target,
                         struct put_sum *ret_sum)
{
    char *part = part_path(target);
    struct put_sum sum = {0};
    struct gfs_file *file = NULL;
    struct gfs_create_options opts = put_create_options(ctl, source);
    enum gfs_err err;
    enum ctl_exit result = put_find(ctl, source, part, &sum);
    if (result != CTL_OK)
        goto out;
    err = gfs_open(ctl->fs, part, GFS_OPEN_WRITE | GFS_OPEN_CREATE, &opts, &file);
    if (err != GFS_OK) {
        result = ctl_fail_gfs(ctl, err, err == GFS_ERR_NOT_FOUND ? CTL_HINT_NO_DIR : NULL);
        goto out;
    }
    gfs_seek(file, sum.bytes);
    progress_begin(&sum.progress, ctl->shows_progress, ctl_basename(target), source->size_bytes);
    result = put_rest(ctl, source, file, &sum);
    progress_end(&sum.progress, sum.bytes, result != CTL_OK);
    gfs_abandon(file); /* all of it was synced */
    if (result == CTL_OK)
        result = put_check_whole(ctl, source, &sum);
    if (result == CTL_OK)
        result = put_name(ctl, source, part, target, &sum);
    *ret_sum = sum;
out:
    free(part);
    return result;
}
