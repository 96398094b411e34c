#include "confine.h"

#include <string.h>

#include "master/fs/inodes/internal.h"

/* NULL: the user may go anywhere. */
static const char *directory_of(const struct auth_ids *ids)
{
    const char *directory =
        ids != NULL && ids->delegation != NULL ? ids->delegation->directory : "/";
    return strcmp(directory, "/") != 0 ? directory : NULL;
}

uint32_t ns_confine_scope(const struct auth_ids *ids)
{
    const char *directory = directory_of(ids);
    return directory != NULL ? crc32c(0, directory, strlen(directory)) | 1 : 0;
}

bool ns_confine_has_path(const struct auth_ids *ids, const void *path_data, size_t path_bytes)
{
    const char *directory = directory_of(ids);
    struct path top, path;
    struct path_name expected, name;
    if (directory == NULL) {
        return true;
    }
    if (path_init(&top, directory, strlen(directory)) != GFS_OK ||
        path_init(&path, path_data, path_bytes) != GFS_OK) {
        return false;
    }
    while (path_next(&top, &expected)) {
        if (!path_next(&path, &name) || path_name_compare(&name, &expected) != 0) {
            return false;
        }
    }
    return true;
}

/* NULL: there is no such directory. */
static const struct inode *find_top(const struct namespace *ns, const char *directory)
{
    struct inode *top = NULL;
    return ns_lookup(ns, directory, strlen(directory), &top) == GFS_OK && top->is_dir ? top : NULL;
}

static bool has_dentry(const struct namespace *ns, const struct auth_ids *ids,
                       const struct inode *top, const struct dentry *dentry)
{
    while (dentry->parent != 0 && dentry_inode(ns, dentry) != top) {
        dentry = dentry_above(ns, dentry);
    }
    const struct inode *highest = dentry_inode(ns, dentry);
    if (dentry->kept) {
        const struct past *past = dentry_past(ns, dentry);
        return ns_confine_has_path(ids, past->text, past->text_bytes);
    }
    return highest == top || (highest->anonymous && dentry->since_ms == ns_confine_scope(ids));
}

bool ns_confine_has(const struct namespace *ns, const struct auth_ids *ids,
                    const struct inode *inode)
{
    const char *directory = directory_of(ids);
    if (directory == NULL) {
        return true;
    }
    const struct inode *top = find_top(ns, directory);
    for (uint32_t i = 0; top != NULL && i < inode_dentry_count(ns, inode); i++) {
        if (has_dentry(ns, ids, top, inode_dentry_at(ns, inode, i))) {
            return true;
        }
    }
    return false;
}

bool ns_confine_has_dentry(const struct namespace *ns, const struct auth_ids *ids,
                           const struct dentry *dentry)
{
    const char *directory = directory_of(ids);
    const struct inode *top = directory != NULL ? find_top(ns, directory) : NULL;
    return directory == NULL || (top != NULL && has_dentry(ns, ids, top, dentry));
}

bool ns_is_within(const struct namespace *ns, const struct inode *inode, uint64_t dir)
{
    for (uint32_t i = 0; i < inode_dentry_count(ns, inode); i++) {
        const struct dentry *dentry = inode_dentry_at(ns, inode, i);
        while (dentry->parent != 0 && inode_id(dentry_inode(ns, dentry)) != dir) {
            dentry = dentry_above(ns, dentry);
        }
        if (inode_id(dentry_inode(ns, dentry)) == dir) {
            return true;
        }
    }
    return false;
}

bool ns_confine_passes(const struct namespace *ns, const struct auth_ids *ids,
                       const struct inode *dir)
{
    const char *directory = directory_of(ids);
    const struct inode *above = directory != NULL ? find_top(ns, directory) : NULL;
    while (above != NULL && above != dir) {
        above = inode_parent(ns, above);
    }
    return above != NULL || ns_confine_has(ns, ids, dir);
}
