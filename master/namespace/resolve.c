#include "resolve.h"

#include <assert.h>
#include <string.h>

#include "entries.h"
#include "inode.h"

/* Sets at->base and at->path. */
static enum gfs_err begin(const struct namespace *ns, struct ns_resolved *at)
{
    const struct ns_address *address = &at->address;
    if (address->follow > NS_FOLLOW_ALL) {
        return GFS_ERR_INVAL;
    }
    if (address->base == 0) {
        at->base = inode_at(ns, ns->root);
        return path_init(&at->path, address->path, address->path_bytes);
    }
    enum gfs_err err = ns_inode_live(ns, address->base, &at->base);
    if (err == GFS_OK) {
        err = path_init_relative(&at->path, address->path, address->path_bytes);
    }
    return err == GFS_OK && address->needs_name && at->path.depth == 0 ? GFS_ERR_NOT_FOUND : err;
}

static enum gfs_err walk(const struct namespace *ns, ns_step_fn *step, void *arg,
                         struct ns_resolved *at)
{
    struct path text = at->path;
    at->entry = at->base;
    while (at->depth < text.depth) {
        if (!at->entry->is_dir) {
            return GFS_ERR_NOT_DIR;
        }
        size_t dir_bytes = text.at;
        if (++at->depth < text.depth) {
            path_next(&text, &at->name);
        } else {
            at->name = text.last;
        }
        at->dir = at->entry;
        if (step != NULL) {
            step(arg, at->dir, at->name, dir_bytes);
        }
        at->entry = entries_find(ns, at->dir, &at->name);
        if (at->entry == NULL) {
            return GFS_ERR_NOT_FOUND;
        }
    }
    return GFS_OK;
}

void ns_resolve_steps(const struct namespace *ns, const struct ns_address *address,
                      ns_step_fn *step, void *arg, struct ns_resolved *ret_at)
{
    *ret_at = (struct ns_resolved){.address = *address};
    ret_at->err = begin(ns, ret_at);
    if (ret_at->err == GFS_OK) {
        ret_at->err = walk(ns, step, arg, ret_at);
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
        if (name.len_bytes <= GFS_NAME_MAX_BYTES) {
            ret_path[bytes++] = '/';
            memcpy(ret_path + bytes, name.data, name.len_bytes);
            bytes += name.len_bytes;
        }
    }
    return bytes > 0 ? bytes : 1;
}
