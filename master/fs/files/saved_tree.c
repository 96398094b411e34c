#include "saved_tree.h"

#include <string.h>

#include "master/fs/inodes/internal.h"

static void copy_attrs(struct namespace *ns, struct inode *copy, const struct inode *from)
{
    attrs_copy(ns, copy, from);
    if (!from->is_dir) {
        copy->encrypted = ns_label(ns, from) == LABEL_ENCRYPTED;
        ns_set_length(ns, copy, from->length_bytes);
    }
}

enum gfs_err saved_create(struct namespace *ns, const struct saved_new *args,
                          struct changes *changes, struct inode **ret_inode)
{
    struct ns_rare_change rare = {0};
    enum gfs_err err = ns_reserve_slots(ns, 1);
    if (err == GFS_OK && args->parent != NULL) {
        err = entries_reserve(ns, args->name.len_bytes, 1);
    }
    if (err == GFS_OK && args->rare != NULL) {
        err = rare_prepare_unlimited(ns, args->rare, changes, &rare);
    }
    if (err == GFS_OK) {
        err = changes_reserve(changes, RECORD_SUPER_MAX_BYTES + RECORD_INODE_MAX_BYTES +
                                           RECORD_NAME_MAX_BYTES);
    }
    if (err != GFS_OK) {
        rare_cancel(&rare, changes);
        return err;
    }
    struct inode *inode = ns_add_inode(ns, ns_new_saved_id(ns, changes), args->is_dir);
    inode_set_saved(ns, inode, args->ref);
    if (args->like != NULL) {
        copy_attrs(ns, inode, args->like);
    } else if (!args->is_dir) {
        inode->goal = 1;
        inode->chunk_shift = CHUNK_SIZE_SHIFT_MIN;
    }
    if (args->parent != NULL) {
        entries_insert(ns, args->parent, &args->name, inode_dentry(ns, inode));
        record_put_name(ns, inode_dentry(ns, inode), changes);
    } else {
        snapshot_state(ns)->top = inode_ref(ns, inode);
    }
    record_put_inode(ns, inode, changes);
    rare_apply(ns, inode, &rare, changes);
    if (ret_inode != NULL) {
        *ret_inode = inode;
    }
    return GFS_OK;
}

enum gfs_err saved_make_path(struct namespace *ns, const uint64_t *keys, size_t count,
                             struct changes *changes, struct inode **ret_dir)
{
    struct inode *dir = inode_at(ns, snapshot_state(ns)->top);
    enum gfs_err err = GFS_OK;
    if (dir == NULL) {
        err = saved_create(ns, &(struct saved_new){.is_dir = true}, changes, &dir);
    }
    for (size_t i = 0; err == GFS_OK && i < count; i++) {
        const struct saved_new args = {.parent = dir, .name = SAVED_KEY(keys[i]), .is_dir = true};
        dir = saved_child(ns, dir, keys[i]);
        if (dir == NULL) {
            err = saved_create(ns, &args, changes, &dir);
        }
    }
    if (err == GFS_OK) {
        *ret_dir = dir;
    }
    return err;
}

enum gfs_err saved_set(struct namespace *ns, struct inode *dir, uint64_t key, uint64_t ref,
                       struct changes *changes)
{
    struct inode *entry = saved_child(ns, dir, key);
    if (entry == NULL) {
        const struct saved_new args = {.parent = dir, .name = SAVED_KEY(key), .ref = ref};
        return saved_create(ns, &args, changes, NULL);
    }
    enum gfs_err err = changes_reserve(changes, RECORD_INODE_MAX_BYTES);
    if (err == GFS_OK) {
        inode_set_saved(ns, entry, ref);
        record_put_inode(ns, entry, changes);
    }
    return err;
}

enum gfs_err saved_move(struct namespace *ns, struct inode *saved, struct inode *to,
                        struct path_name name, struct changes *changes)
{
    uint8_t buffer[GFS_NAME_MAX_BYTES];
    name.data = memcpy(buffer, name.data, name.len_bytes);
    enum gfs_err err = entries_reserve(ns, name.len_bytes, 1);
    if (err == GFS_OK) {
        err = changes_reserve(changes, 2 * (size_t)RECORD_NAME_MAX_BYTES);
    }
    if (err == GFS_OK) {
        struct dentry *dentry = inode_dentry(ns, saved);
        record_delete_name(ns, dentry, changes);
        entries_remove(ns, dentry);
        entries_insert(ns, to, &name, dentry);
        record_put_name(ns, dentry, changes);
    }
    return err;
}
