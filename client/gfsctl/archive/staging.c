#include "staging.h"

#include <stdlib.h>
#include <string.h>

#include "delta.h"
#include "gfs_limits.h"
#include "settings.h"

#define LOCK_WAIT_MS    500U
#define LOCK_TRIES      180U /* outlasts the session of a run that was killed */
#define REUSE_MIN_BYTES ((uint64_t)ARCHIVE_LANES * GFS_BLOCK_SIZE_BYTES)

/* The run that held the lock may have removed it with the directory. */
static enum gfs_err try_lock(struct staging *staging, struct gfs *fs, const char *path)
{
    struct gfs_attr attr;
    enum gfs_err err = gfs_mknod_at(fs, 0, path, S_IFREG | 0600, 0, NULL, &ARCHIVE_RESTORE);
    gfs_abandon(staging->lock);
    staging->lock = NULL;
    if (err == GFS_OK || err == GFS_ERR_EXISTS) {
        err = gfs_open_at(fs, 0, path, GFS_OPEN_READ, NULL, &staging->lock, NULL, NULL);
    }
    if (err == GFS_OK) {
        err = gfs_flock(staging->lock, GFS_LOCK_EXCLUSIVE, LOCK_WAIT_MS, NULL);
    }
    if (err == GFS_OK) {
        err = gfs_stat(fs, path, &attr);
    }
    bool is_gone = err == GFS_OK ? attr.inode != gfs_file_inode(staging->lock)
                                 : err == GFS_ERR_NOT_FOUND || err == GFS_ERR_STALE_HANDLE;
    return is_gone ? GFS_ERR_WOULD_BLOCK : err;
}

/* Where users may write to the root, one of them could have made the directory. */
bool staging_make_private_dir(const struct ctl *ctl, const char *path)
{
    struct gfs_inode_attr attr = {.struct_size = sizeof attr};
    enum gfs_err err = gfs_mkdir_at(ctl->fs, 0, path, S_IRWXU, 0, &attr, &ARCHIVE_RESTORE);
    if (err == GFS_ERR_EXISTS) {
        err = gfs_stat_inode(ctl->fs, path, NULL, &attr);
    }
    Gfs__ArchiveAttrs attrs = GFS__ARCHIVE_ATTRS__INIT;
    attrs.mode = S_IFDIR | S_IRWXU;
    attrs.mtime_ms = attrs.atime_ms = attr.mtime_s * 1000;
    return data_check(ctl, err) &&
           data_check(ctl, archive_call_set(ctl->fs, path, attr.inode, &attrs));
}

/* A default retention of the root would freeze the partial files. */
static bool exempt_from_retention(const struct staging *staging)
{
    struct run *run = staging->run;
    const struct ctl *ctl = run->target.ctl;
    const struct gfs_policy_change none = {.key = "retain_s"};
    Gfs__ArchiveEntry *root = tree_describe(&run->target, "/", TREE_ROOT_INODE);
    bool is_done = root != NULL;
    if (is_done && (policies_retain(root) || policies_retain(run->source.top))) {
        is_done = data_check(ctl, gfs_policy_set(ctl->fs, staging->path, &none, 1, true));
    }
    entry_free(root);
    return is_done;
}

char *staging_path(const char *target)
{
    return entry_id_name("/" TREE_STAGING_PREFIX, target);
}

bool staging_open(struct staging *staging, struct run *run)
{
    const struct ctl *ctl = run->target.ctl;
    staging->run = run;
    staging->path = staging_path(run->target.path);
    if (run->round != NULL) { /* its claim keeps others out, and no default retention applies */
        return staging_make_private_dir(ctl, staging->path);
    }
    for (unsigned i = 0; i < LOCK_TRIES; i++) {
        if (ctl_is_over(ctl) || !staging_make_private_dir(ctl, staging->path)) {
            return false;
        }
        char *path = ctl_join(staging->path, "lock");
        enum gfs_err err = try_lock(staging, ctl->fs, path);
        free(path);
        if (err != GFS_ERR_WOULD_BLOCK) {
            return data_check(ctl, err) && exempt_from_retention(staging);
        }
        if (i == 0) {
            (void)ctl_fail(ctl,
                           "%s: waiting for an earlier gfsctl mirror, or for its session to end",
                           run->target.path);
        }
    }
    return ctl_fail(ctl, "%s: another gfsctl mirror is using it; see gfsctl locks",
                    run->target.path) == CTL_OK;
}

static enum gfs_err discard(struct gfs *fs, const char *path)
{
    enum gfs_err err =
        gfs_remove_at(fs, 0, path, GFS_REMOVE_TREE | GFS_REMOVE_NOW, &ARCHIVE_RESTORE);
    return err == GFS_ERR_NOT_FOUND ? GFS_OK : err;
}

/* A directory with snapshots of its own stays until those are removed. */
bool staging_remove(const struct staging *staging)
{
    const struct ctl *ctl = staging->run->target.ctl;
    enum gfs_err err = discard(ctl->fs, staging->path);
    if (err != GFS_ERR_NOT_EMPTY && err != GFS_ERR_RETAINED) {
        return data_check(ctl, err);
    }
    struct tree tree = {.ctl = ctl, .path = staging->path};
    Gfs__ArchiveListing *listing =
        tree_open_live(&tree) ? tree_list(&tree, tree.path, tree.top) : NULL;
    bool is_done = listing != NULL;
    for (size_t i = 0; is_done && i < listing->n_entries; i++) {
        char *path = entry_path(tree.path, listing->entries[i]);
        err = discard(ctl->fs, path);
        is_done = err == GFS_ERR_NOT_EMPTY || err == GFS_ERR_RETAINED || data_check(ctl, err);
        free(path);
    }
    entry_free(listing);
    tree_close(&tree);
    return is_done;
}

void staging_close(struct staging *staging)
{
    gfs_abandon(staging->lock);
    free(staging->path);
}

/* ---- files ---- */

bool staging_can_reuse(const struct run_pair *pair)
{
    const Gfs__ArchiveEntry *source = pair->source, *target = pair->target;
    return entry_is_file(target) && !target->unreadable &&
           target->chunk_size == source->chunk_size && (target->encrypted || !source->encrypted);
}

/* A snapshot makes the replicas agree about what a killed run was writing. */
static bool resume(struct gfs *fs, const char *path)
{
    char *copy = ctl_format("%s.copy", path);
    bool is_usable = discard(fs, copy) == GFS_OK && gfs_check_replicas(fs, path) == GFS_OK &&
                     gfs_snapshot(fs, path, copy) == GFS_OK && discard(fs, copy) == GFS_OK;
    free(copy);
    return is_usable;
}

/* Opens the partial file of an earlier run, a snapshot of the target, or else a new file. */
static bool open_partial(const struct ctl *ctl, const struct run_pair *pair, const char *path,
                         struct data *ret_data)
{
    const Gfs__ArchiveEntry *source = pair->source;
    struct gfs_inode_attr attr = {.struct_size = sizeof attr};
    bool is_large = source->size >= REUSE_MIN_BYTES;
    bool exists = gfs_stat_inode(ctl->fs, path, NULL, &attr) == GFS_OK;
    bool resumes = exists && is_large && attr.nlink == 1 && resume(ctl->fs, path);
    if (exists && !resumes && !data_check(ctl, discard(ctl->fs, path))) {
        return false;
    }
    int flags = GFS_OPEN_READ | GFS_OPEN_WRITE;
    if (!resumes &&
        !(is_large && staging_can_reuse(pair) && gfs_snapshot(ctl->fs, pair->to, path) == GFS_OK)) {
        flags |=
            GFS_OPEN_CREATE | GFS_OPEN_EXCLUSIVE | (source->encrypted ? GFS_OPEN_ENCRYPTED : 0);
    }
    const struct gfs_new_file new_file = {.struct_size = sizeof new_file,
                                          .mode = 0600,
                                          .goal = source->goal,
                                          .chunk_size_bytes = source->chunk_size};
    struct gfs_file *file = NULL;
    enum gfs_err err =
        gfs_open_at(ctl->fs, 0, path, flags, &new_file, &file, &attr, &ARCHIVE_RESTORE);
    if (!data_check(ctl, err) || !data_take_file(ret_data, ctl, path, file, attr.size_bytes)) {
        return false;
    }
    ret_data->is_clean = !resumes;
    /* Only a call that is not recursive marks the goal as the file's own. */
    return (attr.goal == source->goal && !source->goal_is_set) ||
           data_check(ctl, gfs_set_goal(ctl->fs, path, source->goal, !source->goal_is_set, NULL));
}

static bool make_file(struct run *run, const struct run_pair *pair, const char *path,
                      uint64_t *ret_inode)
{
    struct data from = DATA_CLOSED, to = DATA_CLOSED;
    bool is_done = tree_open_file(&run->source, pair->from, pair->source, &from), gives_up = false;
    if (is_done &&
        (!open_partial(run->target.ctl, pair, path, &to) || !delta_copy(run, &from, &to, pair))) {
        is_done = false;
        gives_up = !ctl_is_over(run->ctl);
        if (gives_up) { /* the error has named the partial file */
            (void)ctl_fail(run->ctl, "%s: not copied", pair->from);
        }
    }
    if (is_done) {
        *ret_inode = gfs_file_inode(to.file);
    }
    data_close(&from);
    data_close(&to);
    if (gives_up && run->round == NULL) { /* it may have taken the last space of the cluster */
        (void)discard(run->target.ctl->fs, path);
    }
    return is_done;
}

static bool make_node(const struct ctl *ctl, const Gfs__ArchiveEntry *source, const char *path,
                      uint64_t *ret_inode)
{
    struct gfs_inode_attr attr = {.struct_size = sizeof attr};
    uint32_t mode = source->attrs->mode;
    char *target = entry_text(source->target);
    enum gfs_err err = discard(ctl->fs, path);
    if (err == GFS_OK && S_ISLNK(mode)) {
        err = gfs_symlink_at(ctl->fs, 0, path, target, &attr, &ARCHIVE_RESTORE);
    } else if (err == GFS_OK) {
        err = gfs_mknod_at(ctl->fs, 0, path, mode, source->rdev, &attr, &ARCHIVE_RESTORE);
    }
    free(target);
    *ret_inode = attr.inode;
    return data_check(ctl, err);
}

char *staging_make(const struct staging *staging, const struct run_pair *pair, uint64_t *ret_inode)
{
    const struct ctl *ctl = staging->run->target.ctl;
    const Gfs__ArchiveEntry *source = pair->source;
    char *dir = ctl_join(staging->path, "");
    char *key = ctl_format("%o %u %d %s", source->attrs->mode & S_IFMT, source->chunk_size,
                           source->encrypted, pair->to);
    char *path = entry_id_name(dir, key);
    free(key);
    free(dir);
    Gfs__ArchiveAttrs attrs = *source->attrs;
    attrs.retention = NULL;
    attrs.retention_due = false;
    bool is_made = entry_is_file(source) ? make_file(staging->run, pair, path, ret_inode)
                                         : make_node(ctl, source, path, ret_inode);
    if (!is_made || !data_check(ctl, archive_call_set(ctl->fs, pair->to, *ret_inode, &attrs))) {
        free(path);
        return NULL;
    }
    return path;
}
