#include "resolve.h"

#include <assert.h>
#include <string.h>

#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"
#include "views.h"

bool ns_names_parent(const struct ns_address *address)
{
    return address->may_be_parent && address->base != 0 && address->path_bytes == 2 &&
           memcmp(address->path, "..", 2) == 0;
}

/* Sets at->base and at->path. */
static enum gfs_err begin(const struct namespace *ns, struct ns_resolved *at)
{
    const struct ns_address *address = &at->address;
    if (address->follow > NS_FOLLOW_ALL) {
        return GFS_ERR_INVAL;
    }
    if (address->base == 0) {
        at->base = ns_root(ns);
        return path_init(&at->path, address->path, address->path_bytes);
    }
    if (address->base > NS_ID_MAX && !address->enters_snapshots) {
        return ns_view_exists(ns, address->base) ? GFS_ERR_IN_SNAPSHOT : GFS_ERR_STALE_HANDLE;
    }
    enum gfs_err err = ns_inode_live(ns, address->base, &at->base);
    if (err == GFS_OK && ns_names_parent(address)) {
        path_init_target(&at->path, address->path, address->path_bytes);
    } else if (err == GFS_OK) {
        err = path_init_relative(&at->path, address->path, address->path_bytes);
    }
    return err == GFS_OK && address->needs_name && at->path.depth == 0 ? GFS_ERR_NOT_FOUND : err;
}

bool ns_follows(const struct ns_address *address, const struct inode *inode, bool is_last)
{
    return address->follow > (is_last ? NS_FOLLOW_PARENTS : NS_FOLLOW_NONE) &&
           ns_file_format(inode) == NS_FORMAT_LINK;
}

/* The paths that are being walked: the innermost in `path`, and those that go on after it. */
struct walk {
    struct path path;
    uint32_t depth;   /* components taken from it */
    bool needs_dir;   /* the last target ended with a slash */
    size_t dir_bytes; /* how much of the address's path is behind */
    uint32_t added;   /* components of all targets */
    uint32_t outer_count;
    struct {
        struct path path;
        uint32_t depth;
    } outer[NS_SYMLINKS_MAX];
};

/* at->entry is a link in at->dir: goes on with its target. */
static enum gfs_err enter_link(const struct namespace *ns, struct walk *walk,
                               struct ns_resolved *at)
{
    struct ns_bytes target = ns_link_target(ns, at->entry);
    const uint8_t *text = target.data;
    if (at->links == NS_SYMLINKS_MAX) {
        return GFS_ERR_SYMLINK_LOOP;
    }
    if (target.len_bytes == 0) {
        return GFS_ERR_UNSUPPORTED; /* an older release stored the target on the chunkservers */
    }
    at->links++;
    if (walk->depth < walk->path.depth) {
        walk->outer[walk->outer_count].path = walk->path;
        walk->outer[walk->outer_count++].depth = walk->depth;
    } else if (walk->outer_count == 0 && text[target.len_bytes - 1] == '/') {
        walk->needs_dir = true;
    }
    path_init_target(&walk->path, text, target.len_bytes);
    walk->depth = 0;
    walk->added += walk->path.depth;
    if (walk->added > NS_TARGET_NAMES_MAX) {
        return GFS_ERR_NAME_TOO_LONG;
    }
    at->entry = text[0] == '/' ? ns_root(ns) : at->dir;
    at->dir = NULL;
    return GFS_OK;
}

/* Goes from the directory at->entry to what the next component names. */
static enum gfs_err take_step(const struct namespace *ns, ns_step_fn *step, void *arg,
                              struct walk *walk, struct ns_resolved *at)
{
    struct inode *dir = at->entry;
    if (++walk->depth < walk->path.depth) {
        path_next(&walk->path, &at->name);
    } else {
        at->name = walk->path.last;
        walk->path.at = walk->path.len_bytes;
    }
    if (step != NULL) {
        step(arg, dir, at->name, walk->dir_bytes);
    }
    if (walk->path.data == at->address.path && !ns_names_parent(&at->address)) {
        walk->dir_bytes = walk->path.at;
    } else if (at->name.len_bytes > GFS_NAME_MAX_BYTES) {
        return GFS_ERR_NAME_TOO_LONG;
    } else if (path_name_is_dots(&at->name)) {
        struct inode *parent = inode_parent(ns, dir);
        at->entry = at->name.len_bytes == 2 && parent != NULL ? parent : dir;
        at->dir = NULL;
        return GFS_OK;
    }
    at->dir = dir;
    at->entry = entries_find(ns, dir, &at->name);
    if (at->entry != NULL) {
        return GFS_OK;
    }
    if (!dir->is_view && !saved_is_entrance(ns, dir, at->name)) {
        return GFS_ERR_NOT_FOUND;
    }
    /* Views are no part of the tree, which stays as it is. */
    return at->address.enters_snapshots
               ? ns_view_look_up((struct namespace *)ns, dir, at->name, &at->entry)
               : GFS_ERR_IN_SNAPSHOT;
}

/* Only a name of the address's path, or the very last one of a target, may be created. */
static void finish(const struct walk *walk, enum gfs_err err, struct ns_resolved *at)
{
    bool is_last = walk->depth == walk->path.depth && walk->outer_count == 0 && !walk->needs_dir;
    at->path = walk->path;
    at->path.at = 0;
    if (err == GFS_ERR_NOT_FOUND && walk->path.data != at->address.path && !is_last) {
        at->dir = NULL;
    } else if (err != GFS_OK && err != GFS_ERR_NOT_FOUND && at->links > 0) {
        at->dir = at->entry = NULL;
    }
    at->depth = at->dir != NULL ? walk->depth : 0;
}

static enum gfs_err walk_path(const struct namespace *ns, ns_step_fn *step, void *arg,
                              struct ns_resolved *at)
{
    struct walk walk;
    memset(&walk, 0, offsetof(struct walk, outer));
    walk.path = at->path;
    at->entry = at->base;
    enum gfs_err err = GFS_OK;
    while (err == GFS_OK && (walk.depth < walk.path.depth || walk.outer_count > 0)) {
        if (walk.depth == walk.path.depth) {
            walk.path = walk.outer[--walk.outer_count].path;
            walk.depth = walk.outer[walk.outer_count].depth;
        }
        assert(at->entry != NULL);
        err = at->entry->is_dir ? take_step(ns, step, arg, &walk, at) : GFS_ERR_NOT_DIR;
        if (err == GFS_OK && at->address.follow != NS_FOLLOW_NONE &&
            ns_follows(&at->address, at->entry,
                       walk.depth == walk.path.depth && walk.outer_count == 0)) {
            err = enter_link(ns, &walk, at);
        }
    }
    if (err == GFS_OK && walk.needs_dir && at->entry != NULL && !at->entry->is_dir) {
        err = GFS_ERR_NOT_DIR;
    }
    finish(&walk, err, at);
    return err;
}

void ns_resolve_steps(const struct namespace *ns, const struct ns_address *address,
                      ns_step_fn *step, void *arg, struct ns_resolved *ret_at)
{
    *ret_at = (struct ns_resolved){.address = *address};
    ret_at->err = begin(ns, ret_at);
    if (ret_at->err == GFS_OK) {
        ret_at->err = walk_path(ns, step, arg, ret_at);
    }
    ret_at->inode = ret_at->err == GFS_OK ? ret_at->entry : NULL;
}

void ns_resolve_at(const struct namespace *ns, const struct ns_address *address,
                   struct ns_resolved *ret_at)
{
    ns_resolve_steps(ns, address, NULL, NULL, ret_at);
}

void ns_resolve(const struct namespace *ns, const void *path, size_t path_bytes,
                struct ns_resolved *ret_at)
{
    const struct ns_address address = {.path = path, .path_bytes = path_bytes};
    ns_resolve_at(ns, &address, ret_at);
}

enum gfs_err ns_lookup(const struct namespace *ns, const void *path, size_t path_bytes,
                       struct inode **ret_inode)
{
    struct ns_resolved at;
    ns_resolve(ns, path, path_bytes, &at);
    if (at.err == GFS_OK) {
        *ret_inode = at.inode;
    }
    return at.err;
}

bool ns_resolved_has_name(const struct ns_resolved *at)
{
    return at->dir != NULL && (at->err == GFS_OK || at->err == GFS_ERR_NOT_FOUND);
}

uint32_t ns_resolved_missing(const struct ns_resolved *at)
{
    return at->err == GFS_ERR_NOT_FOUND && at->dir != NULL ? at->path.depth - at->depth + 1 : 0;
}

enum gfs_err ns_check_parent(const struct ns_resolved *at)
{
    return ns_resolved_missing(at) == 1 ? GFS_OK : at->err;
}

struct inode *ns_resolved_now(const struct namespace *ns, const struct ns_resolved *at)
{
    assert(ns_resolved_has_name(at));
    return entries_find(ns, at->dir, &at->name);
}

size_t ns_resolved_path(const struct namespace *ns, const struct ns_resolved *at,
                        uint8_t ret_path[GFS_PATH_MAX_BYTES])
{
    static const char elided[] = "/...";
    const struct inode *start = at->dir != NULL ? at->dir : at->entry;
    if (start == NULL) {
        return 0;
    }
    size_t start_bytes = ns_path(ns, start, ret_path, GFS_PATH_MAX_BYTES);
    if (start_bytes == 1 && start->id != NS_ROOT_INODE) {
        return 0;
    }
    struct path rest = at->path;
    rest.at = at->dir != NULL ? (size_t)(at->name.data - rest.data) : 0;
    if (at->dir == NULL && at->err == GFS_OK) {
        rest.at = rest.len_bytes;
    }
    size_t bytes = start_bytes > 1 ? start_bytes : 0;
    struct path_name name;
    if (bytes > GFS_PATH_MAX_BYTES) {
        memcpy(ret_path, elided, bytes = sizeof(elided) - 1);
    }
    while (path_next(&rest, &name)) {
        if (bytes + 1 + name.len_bytes > GFS_PATH_MAX_BYTES) {
            memcpy(ret_path, elided, bytes = sizeof(elided) - 1);
        }
        assert(name.len_bytes <= GFS_NAME_MAX_BYTES);
        ret_path[bytes++] = '/';
        memcpy(ret_path + bytes, name.data, name.len_bytes);
        bytes += name.len_bytes;
    }
    return bytes > 0 ? bytes : 1;
}
