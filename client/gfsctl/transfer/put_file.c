#include "put_file.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/admin/admin.h"
#include "common/objects/objects.h"
#include "gfs_limits.h"
#include "part.h"

#define PUT_HINT_EXISTS "it was created meanwhile; use --force to replace it"

struct put_target put_target_for(const struct source *source, const char *path,
                                 const struct gfs_attr *old)
{
    const struct ctl *ctl = source->ctl;
    struct put_target target = {
        .ctl = ctl,
        .path = path,
        .options = {.goal = ctl->goal,
                    .chunk_size_bytes = ctl->chunk_size_bytes,
                    .mode = source->mode ? source->mode : GFS_MODE_NONE,
                    .expected_bytes = source->size_bytes},
        .source_acl = source->acl,
        .replaces = ctl_has(ctl, CTL_OPTION_FORCE),
    };
    if (source->is_stream) {
        target.options.mode = ctl_new_mode(DEFFILEMODE);
    }
    if (old && old->type == GFS_TYPE_FILE && !GFS_IS_LINK(old->mode)) {
        target.old = (struct modes_old){true, old->mode, old->gid, old->goal};
    }
    return target;
}

enum ctl_exit put_tree_target(const struct ctl *ctl, const char *path, const char *name,
                              char **ret_target)
{
    struct gfs_attr attr;
    if (*name && strcmp(name, ".") != 0 && strcmp(name, "..") != 0)
        return ctl_target(ctl, path, name, ret_target, &attr);
    enum gfs_err err =
        ctl_ends_in_slash(path) ? gfs_mkdir(ctl->fs, path, ctl_new_mode(0777), true) : GFS_OK;
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    *ret_target = ctl_strip(path);
    return CTL_OK;
}

/* Files that are older than the label `encrypted` do not have the mark. */
enum ctl_exit put_match_source(struct put_target *target, const struct source *source,
                               uint32_t goal, bool is_encrypted)
{
    struct gfs_policy *policy = NULL;
    bool is_coded = false;
    uint32_t dir_goal = 0;
    target->old.goal = goal > target->old.goal ? goal : target->old.goal;
    if (source->file == NULL) {
        return CTL_OK;
    }
    enum gfs_err err = gfs_policy_get_at(source->ctl->fs, 0, source->name, &policy, NULL);
    if (err != GFS_OK && err != GFS_ERR_UNSUPPORTED) { /* such a master has no marks either */
        return ctl_fail_gfs(source->ctl, err, NULL);
    }
    for (size_t i = 0; err == GFS_OK && i < policy->value_count; i++) {
        const struct gfs_policy_value *one = &policy->values[i];
        is_coded |= strcmp(one->key, "code") == 0 && strcmp(one->word, "none") != 0;
        dir_goal = strcmp(one->key, "goal") == 0 ? (uint32_t)one->value : dir_goal;
    }
    is_encrypted |= err == GFS_OK && policy_encrypts(policy);
    target->marks_goal = err == GFS_OK && policy_goal_is_set(policy);
    gfs_free(policy);
    target->source_dir_goal = is_coded || goal == 0 ? 0 : dir_goal;
    target->is_encrypted = is_encrypted && !ctl_has(target->ctl, CTL_OPTION_UNENCRYPTED);
    return CTL_OK;
}

/* Limits *mode, that of the new `file`, by the ACLs of its source and of the file that it replaces.
 */
static enum gfs_err limit_by_acls(const struct put_target *target, struct gfs_file *file,
                                  uint32_t *mode)
{
    struct gfs *fs = target->ctl->fs;
    struct modes_acl old = {0}, now = {0};
    enum gfs_err err = target->old.exists ? modes_read_acl(fs, target->path, NULL, &old) : GFS_OK;
    if (err == GFS_OK && old.len_bytes + target->source_acl.len_bytes > 0) {
        err = modes_read_acl(fs, NULL, file, &now);
        *mode = modes_limit_acl(modes_limit_acl(*mode, old, now), target->source_acl, now);
    }
    free(old.data);
    free(now.data);
    return err;
}

/* The master chooses the group and the goal, and may apply a default ACL. So the file is created
 * first, and created again if it turns out more readable or less safe than the old one. */
static enum gfs_err match_old(const struct ctl *ctl, const struct put_target *target,
                              const char *path, int flags, struct gfs_file **file)
{
    struct gfs_create_options options = target->options;
    struct gfs_attr attr;
    enum gfs_err err = gfs_fstat(*file, &attr);
    if (err != GFS_OK) {
        return err;
    }
    uint32_t mode = attr.gid == target->old.gid ? modes_limit(attr.mode, &target->old)
                                                : modes_limit_other_group(attr.mode, &target->old);
    err = limit_by_acls(target, *file, &mode);
    if (err != GFS_OK) {
        return err;
    }
    if (mode != attr.mode) {
        options.mode = mode ? mode : GFS_MODE_NONE;
        err = flags & GFS_OPEN_ATOMIC ? GFS_OK : gfs_set_mode(ctl->fs, path, mode & ALLPERMS);
    }
    /* A goal that was lowered on purpose stays, unless the new directory asks for more. */
    bool sets_goal = options.goal == 0 && attr.goal != target->old.goal &&
                     (attr.goal < target->old.goal || attr.goal <= target->source_dir_goal);
    if (err == GFS_OK && sets_goal) {
        options.goal = target->old.goal;
        err = flags & GFS_OPEN_ATOMIC ? GFS_OK
                                      : gfs_set_goal(ctl->fs, path, options.goal, true, NULL);
    }
    if (!(flags & GFS_OPEN_ATOMIC) || (mode == attr.mode && !sets_goal)) {
        return err;
    }
    gfs_abandon(*file);
    *file = NULL;
    return gfs_open(ctl->fs, path, flags, &options, file);
}

enum ctl_exit put_open(const struct ctl *ctl, const struct put_target *target, const char *path,
                       int flags, struct gfs_file **ret_file)
{
    struct gfs_file *file = NULL;
    flags |= GFS_OPEN_WRITE | GFS_OPEN_CREATE;
    if (target->is_encrypted) {
        flags |= GFS_OPEN_ENCRYPTED;
    }
    enum gfs_err err = gfs_open(ctl->fs, path, flags, &target->options, &file);
    if (err == GFS_ERR_UNSUPPORTED && target->is_encrypted &&
        ctl->command->options[CTL_OPTION_UNENCRYPTED]) {
        return ctl_fail_gfs(ctl, err, "or add --unencrypted");
    }
    if (err == GFS_OK &&
        (target->old.exists || target->old.goal != 0 || target->source_acl.len_bytes > 0)) {
        err = match_old(ctl, target, path, flags, &file);
    }
    if (ctl_report_with(ctl, err, GFS_ERR_NOT_FOUND, CTL_HINT_NO_DIR) != CTL_OK) {
        gfs_abandon(file);
        return CTL_FAILED;
    }
    *ret_file = file;
    return CTL_OK;
}

/* Moves *written_end to the end of what it writes. The cluster returns holes within a chunk as
 * zeros, so those are found by content. */
static enum gfs_err write_piece(const struct source *source, struct gfs_file *file,
                                struct source_piece piece, uint64_t *written_end)
{
    struct source_piece run;
    enum gfs_err err = GFS_OK;
    if (piece.data && !source->file) {
        *written_end = piece.offset + piece.len_bytes;
        return gfs_pwrite(file, piece.offset, piece.data, piece.len_bytes);
    }
    while (err == GFS_OK && source_take_nonzero(&piece, GFS_BLOCK_SIZE_BYTES, &run)) {
        *written_end = run.offset + run.len_bytes;
        err = gfs_pwrite(file, run.offset, run.data, run.len_bytes);
    }
    return err;
}

/* Copies on until the source ends, or about max_bytes of data were sent. */
static enum ctl_exit put_copy(struct source *source, struct gfs_file *file, uint64_t max_bytes,
                              struct progress *progress)
{
    struct source_piece piece;
    uint64_t written_end = source->offset;
    enum gfs_err err = GFS_OK;
    for (uint64_t sent = 0; err == GFS_OK && sent < max_bytes;) {
        if (source_next(source, UINT64_MAX, &piece) != CTL_OK) {
            return CTL_FAILED;
        }
        if (piece.len_bytes == 0) {
            break;
        }
        err = write_piece(source, file, piece, &written_end);
        sent += piece.data ? piece.len_bytes : 0;
        progress_update(progress, source->offset);
    }
    if (err == GFS_OK && written_end < source->offset) {
        err = gfs_ftruncate(file, source->offset);
    }
    return ctl_report(source->ctl, err);
}

/* Once it has its name: sets a goal of --goal on the file itself, so that no code replaces it. */
static enum ctl_exit put_set_goal(const struct put_target *target)
{
    const struct ctl *ctl = target->ctl;
    uint32_t goal = ctl->goal;
    enum gfs_err err = GFS_OK;
    if (goal == 0 && target->marks_goal) {
        struct gfs_attr attr = {0};
        err = gfs_stat(ctl->fs, target->path, &attr);
        goal = attr.goal;
    }
    err = goal > 1 ? gfs_set_goal(ctl->fs, target->path, goal, false, NULL) : err;
    /* A file that is write-once, or gone already, has the goal with which it was made. */
    return err == GFS_OK || err == GFS_ERR_RETAINED || err == GFS_ERR_NOT_FOUND
               ? CTL_OK
               : ctl_fail_gfs(ctl, err, NULL);
}

static enum gfs_err get_xattr(const struct source *source, const char *name,
                              ProtobufCBinaryData *ret_value)
{
    char *value = NULL;
    enum gfs_err err = gfs_getxattr_at(source->ctl->fs, source->attr.inode, "", name, &value,
                                       &ret_value->len, NULL);
    ret_value->data = (uint8_t *)value;
    return err == GFS_ERR_NO_ATTR ? GFS_OK : err;
}

/* The copy of an S3 object is hidden if the object is, and has its tags, before it gets a name. */
static enum ctl_exit copy_restrictions(const struct source *source, const struct ctl *ctl,
                                       struct gfs_file *file)
{
    const struct gfs_call call = {.struct_size = sizeof call, .file = file};
    ProtobufCBinaryData acl = {0}, record = {0}, tags = {0};
    enum gfs_err err = get_xattr(source, BUCKET_ACL_XATTR, &acl);
    if (err == GFS_OK) {
        err = get_xattr(source, OBJECT_RECORD_XATTR, &record);
    }
    if (err == GFS_OK && object_has_tags(record)) {
        err = object_copy_tags(tags, record, &tags)
                  ? gfs_setxattr_at(ctl->fs, gfs_file_inode(file), "", OBJECT_RECORD_XATTR,
                                    tags.data, tags.len, 0, &call)
                  : GFS_ERR_NO_MEMORY;
    }
    if (err == GFS_OK && object_acl_hides(acl)) {
        err = gfs_setxattr_at(ctl->fs, gfs_file_inode(file), "", BUCKET_ACL_XATTR,
                              OBJECT_PRIVATE_ACL, strlen(OBJECT_PRIVATE_ACL), 0, &call);
    }
    gfs_free(acl.data);
    gfs_free(record.data);
    free(tags.data);
    /* A master of an older release has no such attributes. */
    return err == GFS_OK || err == GFS_ERR_UNSUPPORTED ? CTL_OK : ctl_fail_gfs(ctl, err, NULL);
}

enum ctl_exit put_store(struct source *source, const struct put_target *target)
{
    const struct ctl *ctl = target->ctl;
    struct gfs_file *file = NULL;
    struct progress progress;
    int flags = GFS_OPEN_ATOMIC | (target->replaces ? 0 : GFS_OPEN_EXCLUSIVE);
    if (put_open(ctl, target, target->path, flags, &file) != CTL_OK) {
        return CTL_FAILED;
    }
    progress_begin(&progress, target->shows_progress, ctl_basename(target->path),
                   source->is_stream ? UINT64_MAX : source->size_bytes);
    source->progress = &progress;
    bool is_complete = (!source->file || target->source_is_plain ||
                        copy_restrictions(source, ctl, file) == CTL_OK) &&
                       put_copy(source, file, UINT64_MAX, &progress) == CTL_OK &&
                       source_verify(source) == CTL_OK && !interrupt_pending();
    source->progress = NULL;
    if (!is_complete) {
        progress_end(&progress, source->offset, true);
        gfs_abandon(file);
        return CTL_FAILED;
    }
    enum gfs_err err = gfs_close(file);
    progress_end(&progress, source->offset, err != GFS_OK);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, err == GFS_ERR_EXISTS ? PUT_HINT_EXISTS : NULL);
    }
    return put_set_goal(target);
}

/* ---- put --resume ----
 * The file is written to its part (part.h), which is visible and stays when we are stopped. The
 * next run compares its fingerprint with that of the beginning of the source, and continues from
 * there. Before the part gets the name, its fingerprint is compared with that of all that was read:
 * whatever else wrote to it meanwhile, the name never holds anything but the source.
 */

/* Sync interval: at most this much is resent after a crash. */
#define PUT_RESUME_STEP_BYTES (256ull << 20)

static bool requires_encryption(struct gfs *fs, const char *path)
{
    struct gfs_inode_attr attr = {.struct_size = sizeof attr};
    return gfs_stat_inode(fs, path, NULL, &attr) == GFS_OK && attr.is_encrypted;
}

/* The part's name is predictable, so another user may have made it, or linked a file there. */
static bool is_own_part(const struct ctl *ctl, const struct gfs_inode_attr *part)
{
    struct gfs_identity self;
    return S_ISREG(part->mode) && part->nlink <= 1 && gfs_whoami(ctl->fs, &self) == GFS_OK &&
           (!self.is_proven || part->uid == self.uid) &&
           (ctl->goal == 0 || part->goal == ctl->goal) &&
           (ctl->chunk_size_bytes == 0 || part->chunk_size_bytes == ctl->chunk_size_bytes);
}

/* Positions the source after what the part already holds, and sets *ret_inode. A part that does
 * not match, or lacks the encryption that is needed, is removed. */
static enum ctl_exit put_find(struct source *source, const char *part, bool needs_encryption,
                              uint64_t *ret_inode)
{
    const struct ctl *ctl = source->ctl;
    struct gfs_inode_attr attr = {.struct_size = sizeof attr};
    uint64_t size = 0;
    uint8_t digest[GFS_FINGERPRINT_BYTES];
    enum gfs_err err = gfs_stat_inode(ctl->fs, part, NULL, &attr);
    if (err == GFS_ERR_NOT_FOUND) {
        return CTL_OK;
    }
    bool is_usable =
        err == GFS_OK && is_own_part(ctl, &attr) && (!needs_encryption || attr.is_encrypted) &&
        gfs_fingerprint(ctl->fs, part, digest, &size) == GFS_OK && size <= source->size_bytes;
    if (is_usable && source_sum(source, size) != CTL_OK) {
        return CTL_FAILED;
    }
    /* The source may have become more private since the part was created. */
    if (is_usable && source_matches(source, digest) &&
        gfs_change_mode(ctl->fs, part, 0, source->mode, false, NULL) == GFS_OK) {
        *ret_inode = attr.inode;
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

static bool is_write_once(struct gfs *fs, const char *path)
{
    char *dir = ctl_format("%.*s", (int)(ctl_basename(path) - path), path);
    struct gfs_policy *policy = NULL;
    bool retains = false;
    if (gfs_policy_get(fs, dir, &policy) == GFS_OK) {
        for (size_t i = 0; i < policy->value_count; i++) {
            retains |=
                strcmp(policy->values[i].key, "retain_s") == 0 && policy->values[i].value > 0;
        }
    }
    gfs_free(policy);
    /* A bucket's default retention is no policy. */
    for (char *slash; !retains && (slash = strrchr(dir, '/')) != NULL && slash > dir;) {
        struct gfs_inode_attr attr = {.struct_size = sizeof attr};
        *slash = '\0';
        retains = gfs_stat_inode(fs, dir, NULL, &attr) == GFS_OK && attr.object_lock &&
                  attr.retention_mode != GFS_RETENTION_NONE;
    }
    free(dir);
    return retains;
}

enum ctl_exit put_resume(struct source *source, const struct put_target *target)
{
    const struct ctl *ctl = source->ctl;
    if (is_write_once(ctl->fs, target->path)) { /* a part would be protected, too */
        (void)ctl_fail(ctl, "warning: %s: files are write-once there, so no partial data is kept",
                       target->path);
        return put_store(source, target);
    }
    char *part = part_path(target->path);
    struct gfs_file *file = NULL;
    uint64_t inode = 0;
    source_use_sha256(source);
    bool needs_encryption = requires_encryption(ctl->fs, target->path);
    enum ctl_exit result = put_find(source, part, needs_encryption, &inode);
    if (result == CTL_OK) {
        struct put_target first = *target;
        first.is_encrypted = needs_encryption && inode == 0;
        result = put_open(ctl, &first, part, inode == 0 ? GFS_OPEN_EXCLUSIVE : 0, &file);
    }
    if (result == CTL_OK && inode != 0 && gfs_file_inode(file) != inode) {
        gfs_abandon(file);
        result = ctl_fail(ctl, "%s: another process has replaced it; try again", part);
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
