/*
 * keys: regular files as objects with keys. Part of tree.h. Floor 5, pure.
 * docs/reference/object-keys.md has the rules.
 *
 * A key resolves to the stored path of its object, or to the free path where the object would be
 * made. The functions of namespace.h then work on that path like on any other.
 */
#ifndef MASTER_NAMESPACE_KEYS_H
#define MASTER_NAMESPACE_KEYS_H

#include "access.h"
#include "gfs_object.h"
#include "resolve.h"

/* The longest stored path is that of a key of slashes. */
#define NS_KEY_PATH_MAX_BYTES (6 * (GFS_OBJECT_KEY_MAX_BYTES + 1))

static inline bool ns_is_key(const struct ns_address *address)
{
    return address->follow == NS_FOLLOW_KEY && address->path_bytes > 0;
}

/*
 * As ns_resolve_steps, for any address. For a key, the result borrows `path` and has the stored
 * path as its address; `step` gets every name that decided it. INVAL: a key without a base.
 * NOT_FOUND without a `dir`: an escaped name that the key needs was given to something else.
 */
void ns_resolve_any(const struct namespace *ns, const struct ns_address *address, ns_step_fn *step,
                    void *arg, uint8_t path[NS_KEY_PATH_MAX_BYTES], struct ns_resolved *ret_at);

/* Moves at->aside to its escaped name, and makes the missing directories as implied ones. The key
 * must then be resolved again. The changes must be journaled even on an error.
 * REQUIRES: ns_resolved_missing(at) > 1. */
enum gfs_err ns_key_make_parents(struct namespace *ns, const struct ns_resolved *at,
                                 const struct ns_bin *bin, int64_t now_ms,
                                 struct changes *changes) GFS_MUST_CHECK;
/* The entry beside the free name `at` whose objects a regular file, or else a directory, would hide
 * if it got that name. NULL: there is none. */
const struct inode *ns_key_would_hide(const struct namespace *ns, const struct ns_resolved *at,
                                      bool is_dir);
/* The file of at->shadowed; NULL: there is none. */
struct inode *ns_key_shadowed_file(const struct namespace *ns, const struct ns_resolved *at);
/* Removes at->shadowed, if the user may. The object itself may be gone already. */
enum gfs_err ns_key_remove_shadowed(struct namespace *ns, const struct ns_user *user,
                                    const struct ns_resolved *at, const struct ns_bin *bin,
                                    int64_t now_ms, struct changes *changes) GFS_MUST_CHECK;
/* If `dir` is implied and empty, removes it, together with the implied directories between it and
 * `stop` that hold nothing else. REQUIRES: `dir` is `stop` or below it. */
enum gfs_err ns_key_prune(struct namespace *ns, const struct ns_user *user, struct inode *dir,
                          const struct inode *stop, const struct ns_bin *bin, int64_t now_ms,
                          struct changes *changes) GFS_MUST_CHECK;

#endif
