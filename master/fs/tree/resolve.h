/*
 * resolve: from a base inode and a path to an inode, or to a free name. Part of tree.h. Floor 5,
 * pure. namespace.h has the types.
 */
#ifndef MASTER_RESOLVE_H
#define MASTER_RESOLVE_H

#include "master/fs/inodes/inodes.h"

#define NS_SYMLINKS_MAX 40U /* followed in one path, as in Linux */
/* Components in all their targets together. It bounds the time that one request takes. */
#define NS_TARGET_NAMES_MAX (GFS_PATH_MAX_BYTES / 2)

/* Errors in ret_at->err: as ns_lookup; STALE_HANDLE: the base is not there, or was removed;
 * SYMLINK_LOOP; UNSUPPORTED: the master does not have the target of a link. The result may borrow
 * a link's target. A base is never followed, even if it is a link. */
void ns_resolve_at(const struct namespace *ns, const struct ns_address *address,
                   struct ns_resolved *ret_at);

/* True if this inode, found at a component of the path, is a link that is to be followed. */
bool ns_follows(const struct ns_address *address, const struct inode *inode, bool is_last);

/* `name` is about to be looked up in `dir`, to which dir_bytes of the address's path have led. */
typedef void ns_step_fn(void *arg, const struct inode *dir, struct path_name name,
                        size_t dir_bytes);
/* As ns_resolve_at, and reports each step. */
void ns_resolve_steps(const struct namespace *ns, const struct ns_address *address,
                      ns_step_fn *step, void *arg, struct ns_resolved *ret_at);

/* How many names would have to be made for the path to exist; 0: it does, or that would not help.
 */
uint32_t ns_resolved_missing(const struct ns_resolved *at);
/* What at->name refers to after a change; NULL: nothing. REQUIRES: ns_resolved_has_name. */
struct inode *ns_resolved_now(const struct namespace *ns, const struct ns_resolved *at);
/* Writes the path from the root and returns its length; 0: there is none. If it would be too long,
 * "/..." stands for its beginning. */
size_t ns_resolved_path(const struct namespace *ns, const struct ns_resolved *at,
                        uint8_t ret_path[GFS_PATH_MAX_BYTES]);
/* The address is that of the base's parent. The root is its own. */
bool ns_names_parent(const struct ns_address *address);

#endif
