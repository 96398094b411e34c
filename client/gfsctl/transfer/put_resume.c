/*
 * The file is written to its part (part.h), which is visible and stays when we are stopped. The
 * next run compares its fingerprint with that of the beginning of the source, and continues from
 * there. Before the part gets the name, its fingerprint is compared with that of all that was read:
 * whatever else wrote to it meanwhile, the name never holds anything but the source.
 */
#include "put_resume.h"

#include <stdlib.h>

#include "part.h"

/* Sync interval: at most this much is resent after a crash. */
#define PUT_RESUME_STEP_BYTES (256ull << 20)

/* Positions the source after what the part already holds. A part that does not match is removed. */
static enum ctl_exit put_find(struct source *source, const char *part)
{
    const struct ctl *ctl = source->ctl;
    struct gfs_attr attr;
    uint64_t size = 0;
    uint8_t digest[GFS_FINGERPRINT_BYTES];
    enum gfs_err err = gfs_stat(ctl->fs, part, &attr);
    if (err == GFS_ERR_NOT_FOUND) {
        return CTL_OK;
    }
    bool is_usable = err == GFS_OK && !GFS_IS_LINK(attr.mode) &&
                     gfs_fingerprint(ctl->fs, part, digest, &size) == GFS_OK &&
                     size <= source->size_bytes;
    if (is_usable && source_sum(source, size) != CTL_OK) {
        return CTL_FAILED;
    }
    /* The source may have become more private since the part was created. */
    if (is_usable && source_matches(source, digest) &&
        gfs_change_mode(ctl->fs, part, 0, source->mode, false, NULL) == GFS_OK) {
        return CTL_OK;
    }
    err = gfs_unlink_now(ctl->fs, part);
    return err == GFS_OK ? source_rewind(source) : ctl_fail_gfs(ctl, err, NULL);
}

/* The rest of the source. What was synced is kept, however this ends. */
static enum ctl_exit put_rest(struct source *source, struct gfs_file *file,
                              struct progress *progress)
{
    enum ctl_exit result;
    uint64_t before;
    do {
        before = source->offset;
        result = put_copy(source, file, PUT_RESUME_STEP_BYTES, progress);
        enum gfs_err err = result == CTL_OK || interrupt_pending() ? gfs_sync(file) : GFS_OK;
        if (err != GFS_OK) {
            result = ctl_fail_gfs(source->ctl, err, NULL);
        }
    } while (result == CTL_OK && source->offset > before);
    return interrupt_pending() ? CTL_FAILED : result;
}

static enum ctl_exit put_name(const struct source *source, const char *part,
                              const struct put_target *target)
{
    const struct ctl *ctl = source->ctl;
    uint64_t size;
    uint8_t digest[GFS_FINGERPRINT_BYTES];
    enum gfs_err err = gfs_fingerprint(ctl->fs, part, digest, &size);
    if (err == GFS_OK && !source_matches(source, digest))
        return ctl_fail(ctl, "%s: another process has written to it; try again", part);
    if (err == GFS_OK)
        err = target->replaces ? gfs_rename(ctl->fs, part, target->path)
                               : gfs_rename_new(ctl->fs, part, target->path);
    if (err == GFS_OK)
        return put_set_goal(target);
    return ctl_fail_gfs(ctl, err, err == GFS_ERR_EXISTS ? PUT_HINT_EXISTS : NULL);
}

enum ctl_exit put_resume(struct source *source, const struct put_target *target)
{
    char *part = part_path(target->path);
    struct gfs_file *file = NULL;
    source_use_sha256(source);
    enum ctl_exit result = put_find(source, part);
    if (result == CTL_OK) {
        struct gfs_inode_attr old = {.struct_size = sizeof old};
        struct gfs_attr begun;
        struct put_target first = *target;
        first.is_encrypted = gfs_stat_inode(source->ctl->fs, target->path, NULL, &old) == GFS_OK &&
                             old.is_encrypted && gfs_stat(source->ctl->fs, part, &begun) != GFS_OK;
        result = put_open(source->ctl, &first, part, 0, &file);
    }
    if (result == CTL_OK) {
        struct progress progress;
        progress_begin(&progress, target->shows_progress, ctl_basename(target->path),
                       source->size_bytes);
        result = put_rest(source, file, &progress);
        progress_end(&progress, source->offset, result != CTL_OK);
        gfs_abandon(file); /* all of it was synced */
    }
    if (result == CTL_OK) {
        result = source_verify(source);
    }
    if (result == CTL_OK) {
        result = put_name(source, part, target);
    }
    free(part);
    return result;
}
