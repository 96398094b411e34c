/* The kernel's dentries, and its walk along a path. See sim_kernel.h. */
#include "sim_kernel_names.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <utlist.h>

/* ---- dentries ---- */

void dentry_put(struct kernel_dentry *dentry)
{
    while (dentry != NULL && --dentry->refs == 0 && !dentry->is_hashed) {
        struct kernel_dentry *parent = dentry->parent;
        DL_DELETE(parent->children, dentry);
        if (dentry->inode != NULL) {
            dentry->inode->alias = NULL;
            kernel_inode_put(dentry->inode);
        }
        free(dentry);
        dentry = parent;
    }
}

static struct kernel_dentry *dentry_new(struct kernel_dentry *dir, const char *name)
{
    struct kernel_dentry *dentry = calloc(1, sizeof(*dentry));
    assert(dentry != NULL && strlen(name) < sizeof(dentry->name));
    snprintf(dentry->name, sizeof(dentry->name), "%s", name);
    dentry->refs = 1;
    dentry->is_in_lookup = true;
    dentry->parent = dir;
    dir->refs++;
    DL_APPEND(dir->children, dentry);
    return dentry;
}

/* Returns a reference, or NULL. It may wait for a lookup of the name that is under way. */
static struct kernel_dentry *dentry_find(const struct kernel_dentry *dir, const char *name,
                                         bool waits)
{
    struct kernel_dentry *dentry = dir->children;
    while (dentry != NULL) {
        bool matches = strcmp(dentry->name, name) == 0;
        if (matches && dentry->is_hashed) {
            dentry->refs++;
            return dentry;
        }
        if (matches && dentry->is_in_lookup && waits) {
            sim_wait(dentry, "another lookup");
            dentry = dir->children;
        } else {
            dentry = dentry->next;
        }
    }
    return NULL;
}

static void end_lookup(struct kernel_dentry *dentry)
{
    dentry->is_in_lookup = false;
    sim_wake(dentry);
}

void dentry_reclaim(struct kernel_dentry *dir, uint32_t per_mille)
{
    for (struct kernel_dentry *child = dir->children, *next; child != NULL; child = next) {
        next = child->next;
        child->refs++;
        dentry_reclaim(child, per_mille);
        if (child->refs == 1 && sim_chance(SIM_STREAM_WORK, per_mille)) {
            child->is_hashed = false;
        }
        dentry_put(child);
    }
}

void dentry_invalidate(struct kernel_dentry *dentry)
{
    dentry->is_hashed = false;
    dentry_reclaim(dentry, 1000);
}

void dentry_move(struct kernel_dentry *dentry, struct kernel_dentry *target)
{
    struct kernel_dentry *old_parent = dentry->parent;
    DL_DELETE(old_parent->children, dentry);
    dentry->parent = target->parent;
    dentry->parent->refs++;
    DL_APPEND(dentry->parent->children, dentry);
    memcpy(dentry->name, target->name, sizeof(dentry->name));
    target->is_hashed = false;
    dentry->is_hashed = true;
    dentry_put(old_parent);
}

enum gfs_err dentry_instantiate(struct kernel *kernel, struct kernel_dentry **dentry,
                                const struct vfs_entry *entry, uint64_t version)
{
    struct kernel_dentry *fresh = *dentry;
    struct kernel_inode *inode =
        entry->attr.inode != 0 ? kernel_inode_get(kernel, entry, version) : NULL;
    struct kernel_dentry *alias = inode != NULL ? inode->alias : NULL;
    end_lookup(fresh);
    if (alias == NULL) {
        fresh->inode = inode;
        fresh->is_hashed = true;
        if (inode != NULL && S_ISDIR(inode->attr.mode)) {
            inode->alias = fresh;
        }
    } else {
        kernel_inode_put(inode);
        if (alias->parent != fresh->parent &&
            (kernel->rename_mutex.has_writer || alias->parent->inode->sem.has_writer)) {
            return GFS_ERR_STALE_HANDLE;
        }
        alias->refs++;
        dentry_move(alias, fresh);
        dentry_put(fresh);
        *dentry = alias;
    }
    (*dentry)->expires_us = kernel_expiry_us(entry->name_s);
    return GFS_OK;
}

void dentry_link(struct kernel_dentry *dir, const char *name, const struct vfs_entry *entry,
                 uint64_t version)
{
    struct kernel_dentry *dentry = NULL;
    while ((dentry = dentry_find(dir, name, true)) != NULL) {
        if (dentry->inode != NULL && dentry->inode->attr.inode == entry->attr.inode) {
            dentry->inode->lookups++;
            kernel_inode_update(dentry->inode, entry, version);
            dentry->expires_us = kernel_expiry_us(entry->name_s);
            dentry_put(dentry);
            return;
        }
        dentry_invalidate(dentry);
        dentry_put(dentry);
    }
    dentry = dentry_new(dir, name);
    if (dentry_instantiate(dir->inode->kernel, &dentry, entry, version) != GFS_OK) {
        sim_trace("kernel: cannot cache %s", name);
    }
    dentry_put(dentry);
}

void dentry_expire(void *arg, uint64_t dir, const char *name)
{
    kernel_preempt();
    struct kernel_inode *inode = kernel_inode_find(arg, dir);
    if (inode == NULL) {
        return;
    }
    kernel_down(&inode->sem, true);
    sim_trace("kernel: expire %s in %" PRIu64, name, dir);
    struct kernel_dentry *dentry =
        inode->alias != NULL ? dentry_find(inode->alias, name, false) : NULL;
    if (dentry != NULL) {
        inode->stale = KERNEL_STALE_ALL;
        dentry->expires_us = 0;
        if (inode->kernel->options.cannot_expire) {
            dentry_invalidate(dentry);
        }
        dentry_put(dentry);
    }
    kernel_up(&inode->sem);
    kernel_inode_put(inode);
}

/* ---- lookups ---- */

struct vfs_op dentry_op(const struct kernel_dentry *dir, enum vfs_op_type type, const char *name)
{
    return (struct vfs_op){.type = type, .inode = dir->inode->attr.inode, .name = name};
}

/* It needs no lock of the directory, so an invalidation can overtake its reply. CANCELLED is the
 * only error; after others the dentry is invalid. */
static enum gfs_err revalidate(const struct walk *walk, struct kernel_dentry *dentry,
                               bool is_forced)
{
    struct kernel *kernel = walk->caller->kernel;
    if (!is_forced && !walk->is_repeated && dentry->expires_us > sim->now_us) {
        return GFS_OK;
    }
    if (dentry->inode == NULL) {
        return GFS_ERR_NOT_FOUND;
    }
    char name[KERNEL_NAME_BYTES];
    memcpy(name, dentry->name, sizeof(name));
    struct vfs_op op = dentry_op(dentry->parent, VFS_LOOKUP, name);
    uint64_t version = kernel->attr_version;
    if (kernel_call(walk->caller, &op) != GFS_OK) {
        walk->caller->lost_refusals += op.err == GFS_ERR_STALE_HANDLE;
        return op.err;
    }
    if (op.entry.attr.inode != dentry->inode->attr.inode) {
        if (op.entry.attr.inode != 0) {
            kernel_forget(kernel, op.entry.attr.inode, 1);
        }
        return GFS_ERR_NOT_FOUND;
    }
    dentry->inode->lookups++;
    kernel_inode_update(dentry->inode, &op.entry, version);
    dentry->expires_us = kernel_expiry_us(op.entry.name_s);
    return GFS_OK;
}

/* NOT_FOUND: it was invalid, and is dropped. Only GFS_OK keeps the reference. */
static enum gfs_err keep_if_valid(const struct walk *walk, struct kernel_dentry *dentry,
                                  bool is_forced)
{
    enum gfs_err err = revalidate(walk, dentry, is_forced);
    if (err == GFS_OK) {
        return GFS_OK;
    }
    if (err != GFS_ERR_CANCELLED) {
        dentry_invalidate(dentry);
        err = GFS_ERR_NOT_FOUND;
    }
    dentry_put(dentry);
    return err;
}

enum gfs_err walk_lookup_locked(const struct walk *walk, bool is_forced,
                                struct kernel_dentry **ret_dentry)
{
    struct kernel *kernel = walk->caller->kernel;
    struct kernel_inode *dir = walk->dir->inode;
    struct kernel_dentry *dentry = NULL;
    if (dir->is_dead) {
        return GFS_ERR_NOT_FOUND;
    }
    while ((dentry = dentry_find(walk->dir, walk->name, true)) != NULL) {
        enum gfs_err err = keep_if_valid(walk, dentry, is_forced);
        if (err != GFS_ERR_NOT_FOUND) {
            *ret_dentry = err == GFS_OK ? dentry : NULL;
            return err;
        }
    }
    dentry = dentry_new(walk->dir, walk->name);
    kernel_down(&dir->lookup_mutex, !kernel->options.has_parallel_lookups);
    struct vfs_op op = dentry_op(walk->dir, VFS_LOOKUP, walk->name);
    uint64_t version = kernel->attr_version;
    enum gfs_err err = kernel_call(walk->caller, &op);
    if (err == GFS_OK || err == GFS_ERR_NOT_FOUND) {
        err = dentry_instantiate(kernel, &dentry, &op.entry, version);
    }
    kernel_up(&dir->lookup_mutex);
    if (err != GFS_OK) {
        end_lookup(dentry);
        dentry_put(dentry);
        return err;
    }
    *ret_dentry = dentry;
    return GFS_OK;
}

enum gfs_err walk_lookup_cached(const struct walk *walk, struct kernel_dentry **ret_dentry)
{
    struct kernel_dentry *dentry = dentry_find(walk->dir, walk->name, false);
    enum gfs_err err = dentry != NULL ? keep_if_valid(walk, dentry, false) : GFS_ERR_NOT_FOUND;
    if (err == GFS_OK) {
        *ret_dentry = dentry;
    }
    return err == GFS_ERR_NOT_FOUND ? GFS_OK : err;
}

enum gfs_err walk_lookup(const struct walk *walk, struct kernel_dentry **ret_dentry)
{
    struct kernel_dentry *dentry = NULL;
    enum gfs_err err = walk_lookup_cached(walk, &dentry);
    if (err == GFS_OK && dentry == NULL) {
        kernel_down(&walk->dir->inode->sem, false);
        err = walk_lookup_locked(walk, false, &dentry);
        kernel_up(&walk->dir->inode->sem);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (dentry->inode == NULL) {
        dentry_put(dentry);
        return GFS_ERR_NOT_FOUND;
    }
    *ret_dentry = dentry;
    return GFS_OK;
}

/* ---- paths ---- */

enum gfs_err walk_check_permission(const struct walk *walk, struct kernel_inode *inode)
{
    if (!inode->kernel->options.checks_permissions) {
        return GFS_OK;
    }
    return kernel_inode_refresh(walk->caller, inode, 0, KERNEL_STALE_MODE, NULL);
}

/* Replaces walk->name by the link's target, which is cached in its first page. */
static enum gfs_err read_link(struct walk *walk, struct kernel_inode *link)
{
    struct kernel_page *page = kernel_page_lock(link, 0);
    struct vfs_op op = {.type = VFS_READLINK, .inode = link->attr.inode};
    if (!page->is_uptodate && kernel_call(walk->caller, &op) == GFS_OK) {
        snprintf((char *)page->bytes, sizeof(walk->name), "%s", (const char *)op.result);
        page->is_uptodate = true;
        free(op.result);
    }
    memcpy(walk->name, page->bytes, sizeof(walk->name));
    kernel_page_unlock(link, 0);
    return op.err;
}

/* Enters the directory walk->name. */
static enum gfs_err descend(struct walk *walk)
{
    for (;;) {
        struct kernel_dentry *dentry = NULL;
        enum gfs_err err = walk_lookup(walk, &dentry);
        if (err != GFS_OK) {
            return err;
        }
        if (S_ISDIR(dentry->inode->attr.mode)) {
            dentry_put(walk->dir);
            walk->dir = dentry;
            return GFS_OK;
        }
        err = S_ISLNK(dentry->inode->attr.mode) ? read_link(walk, dentry->inode) : GFS_ERR_NOT_DIR;
        dentry_put(dentry);
        if (err != GFS_OK) {
            return err;
        }
    }
}

enum gfs_err walk_to_parent(struct walk *walk, const char *path)
{
    walk->dir = walk->caller->kernel->root;
    walk->dir->refs++;
    for (;;) {
        size_t len = strcspn(path, "/");
        snprintf(walk->name, sizeof(walk->name), "%.*s", (int)len, path);
        enum gfs_err err = walk_check_permission(walk, walk->dir->inode);
        if (err != GFS_OK || path[len] == '\0') {
            return err;
        }
        err = descend(walk);
        if (err != GFS_OK) {
            return err;
        }
        path += len + 1;
    }
}

enum gfs_err walk_run(struct walk *walk, const char *path, enum gfs_err (*last)(struct walk *))
{
    for (;;) {
        enum gfs_err err = walk_to_parent(walk, path);
        if (err == GFS_OK) {
            err = last(walk);
        }
        dentry_put(walk->dir);
        if (err != GFS_ERR_STALE_HANDLE || walk->is_repeated || walk->is_final) {
            return err;
        }
        walk->is_repeated = true;
    }
}
