#include "keys.h"

#include <assert.h>
#include <string.h>

#include "key_names.h"
#include "master/fs/inodes/internal.h"

/* ---- resolving ----------------------------------------------------------------------------- */

struct key_walk {
    const struct namespace *ns;
    ns_step_fn *step;
    void *arg;
    uint8_t *path;
    size_t path_bytes;
    struct inode *reached; /* what the path leads to so far; NULL: nothing */
    struct ns_resolved *at;
};

static struct inode *look_up(const struct key_walk *walk, struct path_name name)
{
    if (walk->step != NULL) {
        walk->step(walk->arg, walk->reached, name, 0);
    }
    return entries_find(walk->ns, walk->reached, &name);
}

static void add_name(struct key_walk *walk, struct path_name name, enum key_form form)
{
    struct ns_resolved *at = walk->at;
    if (walk->path_bytes > 0) {
        walk->path[walk->path_bytes++] = '/';
    }
    assert(walk->path_bytes + name.len_bytes <= NS_KEY_PATH_MAX_BYTES);
    name.data = memcpy(walk->path + walk->path_bytes, name.data, name.len_bytes);
    walk->path_bytes += name.len_bytes;
    if (walk->reached == NULL) {
        return;
    }
    at->dir = walk->reached;
    at->name = name;
    at->depth++;
    walk->reached = at->aside == NULL ? look_up(walk, name) : NULL;
    if (walk->reached != NULL && !key_form_fits(form, walk->reached)) {
        walk->reached = at->dir = NULL;
        at->depth = 0;
    }
}

/* In a sticky directory the file may belong to somebody else, so it keeps its name. */
static bool can_move_aside(const struct key_walk *walk, struct path_name segment,
                           const struct inode *inode)
{
    uint8_t buffer[GFS_NAME_MAX_BYTES];
    return key_form_fits(KEY_FILE, inode) && (walk->reached->mode & NS_MODE_STICKY) == 0 &&
           segment.len_bytes <= KEY_TEXT_MAX_BYTES &&
           look_up(walk, key_name(KEY_FILE, segment, buffer)) == NULL;
}

/* Chooses between the two forms of a segment that has both. */
static bool takes_plain_form(const struct key_walk *walk, struct path_name segment,
                             enum key_form form)
{
    if (walk->reached == NULL) {
        return true;
    }
    struct inode *plain = look_up(walk, segment);
    struct dentry *escaped =
        key_find_escaped(walk->ns, walk->reached, form, segment, walk->step, walk->arg);
    if (plain == NULL) {
        return escaped == NULL;
    }
    if (form == KEY_FILE) {
        walk->at->shadowed = key_form_fits(KEY_FILE, plain) ? escaped : NULL;
        return key_form_fits(KEY_FILE, plain);
    }
    if (escaped == NULL && can_move_aside(walk, segment, plain)) {
        walk->at->aside = plain;
        return true;
    }
    return escaped == NULL && plain->is_dir;
}

static void add_segment(struct key_walk *walk, struct path_name segment, enum key_form form)
{
    if (key_can_be_plain(segment, walk->path_bytes == 0) && takes_plain_form(walk, segment, form)) {
        add_name(walk, segment, form);
        return;
    }
    uint8_t buffer[GFS_NAME_MAX_BYTES];
    for (bool is_piece = true; is_piece;) {
        struct path_name name;
        is_piece = key_next_escaped(form, &segment, buffer, &name);
        add_name(walk, name, is_piece ? KEY_PIECE : form);
    }
}

static enum gfs_err find_base(const struct namespace *ns, const struct ns_address *key,
                              struct inode **ret_base)
{
    if (key->base == 0) {
        return GFS_ERR_INVAL;
    }
    if (key->path_bytes > GFS_OBJECT_KEY_MAX_BYTES) {
        return GFS_ERR_NAME_TOO_LONG;
    }
    if (memchr(key->path, 0, key->path_bytes) != NULL) {
        return GFS_ERR_BAD_PATH;
    }
    enum gfs_err err = ns_inode_live(ns, key->base, ret_base);
    return err == GFS_OK && !(*ret_base)->is_dir ? GFS_ERR_NOT_DIR : err;
}

static void walk_key(struct key_walk *walk, const uint8_t *key, size_t key_bytes)
{
    const uint8_t *end = key + key_bytes;
    const uint8_t *slash = NULL;
    while ((slash = memchr(key, '/', (size_t)(end - key))) != NULL) {
        add_segment(walk, (struct path_name){key, (uint32_t)(slash - key)}, KEY_DIR);
        key = slash + 1;
    }
    add_segment(walk, (struct path_name){key, (uint32_t)(end - key)}, KEY_FILE);
}

void ns_resolve_any(const struct namespace *ns, const struct ns_address *address, ns_step_fn *step,
                    void *arg, uint8_t path[NS_KEY_PATH_MAX_BYTES], struct ns_resolved *ret_at)
{
    if (address->follow != NS_FOLLOW_KEY) {
        ns_resolve_steps(ns, address, step, arg, ret_at);
        return;
    }
    struct ns_address stored = *address;
    stored.follow = NS_FOLLOW_NONE;
    if (!ns_is_key(address)) {
        ns_resolve_steps(ns, &stored, step, arg, ret_at);
        return;
    }
    *ret_at = (struct ns_resolved){.address = stored};
    ret_at->err = find_base(ns, address, &ret_at->base);
    if (ret_at->err != GFS_OK) {
        return;
    }
    struct key_walk walk = {ns, step, arg, path, 0, ret_at->base, ret_at};
    walk_key(&walk, address->path, address->path_bytes);
    path_init_target(&ret_at->path, path, walk.path_bytes);
    ret_at->address.path = path;
    ret_at->address.path_bytes = walk.path_bytes;
    ret_at->inode = ret_at->entry = walk.reached;
    ret_at->err = walk.reached != NULL ? GFS_OK : GFS_ERR_NOT_FOUND;
}

/* ---- changes ------------------------------------------------------------------------------- */

/* One name in a directory. The result borrows the name. */
static void resolve_name(const struct namespace *ns, const struct inode *dir, struct path_name name,
                         struct ns_resolved *ret_at)
{
    const struct ns_address address = {.base = dir->id,
                                       .path = name.data,
                                       .path_bytes = name.len_bytes};
    ns_resolve_at(ns, &address, ret_at);
}

static enum gfs_err remove_entry(struct namespace *ns, const struct dentry *dentry,
                                 const struct ns_bin *bin, int64_t now_ms, struct changes *changes)
{
    uint8_t buffer[GFS_NAME_MAX_BYTES]; /* the entry's own name is freed with it */
    struct path_name name = dentry_name(ns, dentry);
    name.data = memcpy(buffer, name.data, name.len_bytes);
    struct ns_resolved at;
    resolve_name(ns, inode_at(ns, dentry->parent), name, &at);
    return ns_remove(ns, &at, false, true, bin, now_ms, changes);
}

enum gfs_err ns_key_make_parents(struct namespace *ns, const struct ns_resolved *at,
                                 const struct ns_bin *bin, int64_t now_ms, struct changes *changes)
{
    assert(ns_resolved_missing(at) > 1);
    enum gfs_err err = GFS_OK;
    if (at->aside != NULL) {
        uint8_t buffer[GFS_NAME_MAX_BYTES];
        struct ns_resolved from;
        struct ns_resolved to;
        resolve_name(ns, at->dir, at->name, &from);
        resolve_name(ns, at->dir, key_name(KEY_FILE, at->name, buffer), &to);
        err = ns_rename(ns, &from, &to, true, bin, NULL, now_ms, changes);
    }
    if (err != GFS_OK) {
        return err;
    }
    const struct ns_mkdir_args args = {.parents = true, .implied = true};
    struct ns_resolved parent = *at;
    struct inode *made = NULL;
    path_init_target(&parent.path, at->path.data, (size_t)(at->path.last.data - at->path.data));
    return ns_mkdir(ns, &parent, &args, now_ms, changes, &made);
}

enum gfs_err ns_key_remove_shadowed(struct namespace *ns, const struct ns_user *user,
                                    const struct ns_resolved *at, const struct ns_bin *bin,
                                    int64_t now_ms, struct changes *changes)
{
    const struct dentry *dentry = at->shadowed;
    if (dentry == NULL ||
        !ns_may_take(ns, user, inode_at(ns, dentry->parent), dentry_inode(ns, dentry))) {
        return GFS_OK;
    }
    return remove_entry(ns, dentry, bin, now_ms, changes);
}

/* A long name has a plain form too, which begins with the text of its first piece. */
static const struct inode *find_long_dir(const struct namespace *ns, const struct inode *dir,
                                         struct path_name piece)
{
    struct dentry *next = NULL;
    for (struct path_name name = piece; entries_list(ns, dir, &name, &next, 1) == 1;) {
        name = dentry_name(ns, next);
        if (name.len_bytes < piece.len_bytes ||
            memcmp(name.data, piece.data, piece.len_bytes) != 0) {
            break;
        }
        if (name.len_bytes > KEY_TEXT_MAX_BYTES && dentry_inode(ns, next)->is_dir) {
            return dentry_inode(ns, next);
        }
    }
    return NULL;
}

const struct inode *ns_key_would_hide(const struct namespace *ns, const struct ns_resolved *at,
                                      bool is_dir)
{
    enum key_form form = key_form_of(at->name);
    if (form == KEY_PLAIN && !is_dir) {
        const struct dentry *escaped =
            key_find_escaped(ns, at->dir, KEY_FILE, at->name, NULL, NULL);
        return escaped != NULL ? dentry_inode(ns, escaped) : NULL;
    }
    if (!is_dir || (form != KEY_DIR && form != KEY_PIECE)) {
        return NULL;
    }
    const struct path_name text = {at->name.data + KEY_PREFIX_BYTES,
                                   at->name.len_bytes - KEY_PREFIX_BYTES};
    if (form == KEY_PIECE) {
        return text.len_bytes >= KEY_PIECE_MIN_BYTES ? find_long_dir(ns, at->dir, text) : NULL;
    }
    const struct inode *plain =
        key_can_be_plain(text, true) ? entries_find(ns, at->dir, &text) : NULL;
    return plain != NULL && plain->is_dir ? plain : NULL;
}

struct inode *ns_key_shadowed_file(const struct namespace *ns, const struct ns_resolved *at)
{
    return at->shadowed != NULL ? dentry_inode(ns, at->shadowed) : NULL;
}

/* A goal, a policy or snapshots would be lost with the directory. */
static bool is_prunable(const struct namespace *ns, const struct inode *dir)
{
    return dir->implied && dir->goal == 0 && !dir->has_policy && !saved_has_snapshots(ns, dir->id);
}

enum gfs_err ns_key_prune(struct namespace *ns, const struct ns_user *user, struct inode *dir,
                          const struct inode *stop, const struct ns_bin *bin, int64_t now_ms,
                          struct changes *changes)
{
    const struct inode *top = NULL;
    for (uint32_t entries = 0; dir != stop && is_prunable(ns, dir) && dir->count == entries;
         entries = 1) {
        top = dir;
        dir = inode_parent(ns, dir);
        assert(dir != NULL);
    }
    if (top == NULL || !ns_confine_has(ns, user->ids, dir)) {
        return GFS_OK;
    }
    return remove_entry(ns, inode_dentry(ns, top), bin, now_ms, changes);
}
