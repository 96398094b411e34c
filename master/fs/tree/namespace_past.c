/* The trash, and names that moved: how they come back, or leave the table of the past for good.
 * How they get into it: namespace_memo.c. See trash.h and past.h. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "access.h"
#include "arrival.h"
#include "master/fs/files/files.h"
#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"

#define ABOVE_MODE     0700u /* of a directory that is made again, and of which nothing is known */
#define ABOVE_LOOK_MAX 32u   /* such directories whose originals are looked for */
/* A search for a removal may take so many steps. Each record costs the depth of the path. */
#define REMOVAL_STEPS_MAX 10000u
#define SKIPS_PER_LOOK    16u /* skipping so many records costs less than evicting one */
/* Each lifetime keeps this share of the limit, so that a trash full of old files still takes a new
 * one. */
#define RESERVE_SHARE 16u
static_assert(RESERVE_SHARE > PAST_LIVED_LONG,
              "above the limit, some lifetime exceeds its reserve");

/* ---- leaving ------------------------------------------------------------------------------- */
/* Room for RECORD_INODE + RECORD_CHUNK + RECORD_NAME. */
static void forget(struct namespace *ns, struct past *past, int64_t now_ms, struct changes *changes)
{
    struct dentry *dentry = past->holds ? past_dentry(ns, past) : NULL;
    record_delete_past(past, changes);
    past_drop(&trash_state(ns)->past, past);
    if (dentry != NULL) {
        dentry_set_kept(ns, dentry, false);
        (void)ns_release_dentry(ns, dentry, now_ms, changes);
    }
    const struct past_totals *totals = &trash_state(ns)->past.totals;
    assert_slow(totals->entries > 0 || (totals->files | totals->directories | totals->bytes) == 0);
}

static enum gfs_err reserve_forget(struct changes *changes)
{
    return changes_reserve(changes, 2 * RECORD_INODE_MAX_BYTES + RECORD_CHUNK_MAX_BYTES +
                                        2 * RECORD_NAME_MAX_BYTES);
}

/* A short-lived file leaves a gap only in its own directory's history, so the history of all the
 * others goes on while there are records. */
static void evict(struct namespace *ns, struct past *past, int64_t now_ms, struct changes *changes)
{
    if (past->lifetime == PAST_LIVED_LONG || trash_state(ns)->past.slab.used_count == 1) {
        ns_history_ends(ns, past, now_ms, changes);
    } else {
        ns_dir_forgets(ns, past, now_ms, changes);
    }
    forget(ns, past, now_ms, changes);
}

enum gfs_err ns_evict_past(struct namespace *ns, struct past *past, int64_t now_ms,
                           struct changes *changes)
{
    enum gfs_err err = reserve_forget(changes);
    if (err == GFS_OK) {
        evict(ns, past, now_ms, changes);
    }
    return err;
}

bool ns_trash_is_over_limit(const struct namespace *ns)
{
    return trash_state(ns)->past.slab.used_count > trash_state(ns)->past.limit;
}

uint32_t ns_trash_trim(struct namespace *ns, uint32_t look, int64_t now_ms, struct changes *changes)
{
    uint32_t done = 0, steps = look * SKIPS_PER_LOOK;
    for (; done < look && ns_trash_is_over_limit(ns) && reserve_forget(changes) == GFS_OK; done++) {
        struct past *past = past_victim(&trash_state(ns)->past,
                                        trash_state(ns)->past.limit / RESERVE_SHARE, &steps);
        if (past == NULL) {
            break;
        }
        evict(ns, past, now_ms, changes);
    }
    return done;
}

void ns_trash_expire(struct namespace *ns, uint32_t keep_s, uint32_t look, int64_t now_ms,
                     struct changes *changes)
{
    for (; look > 0; look--) {
        struct past *past = past_round(&trash_state(ns)->past);
        if (past == NULL || reserve_forget(changes) != GFS_OK) {
            return;
        }
        int64_t keep_ms = (int64_t)(past->keep_s != 0 ? past->keep_s : keep_s) * 1000;
        if (past->uptime_ms == 0 || (int64_t)past->uptime_ms > ns_uptime_ms(ns)) {
            /* An older release wrote it, or the uptime fell back: its age counts from here. */
            past->uptime_ms = (uint64_t)ns_uptime_ms(ns);
            if (changes_reserve(changes, RECORD_PAST_MAX_BYTES) == GFS_OK) {
                record_put_past(past, changes);
            }
        }
        if (ns_past_age_ms(ns, past) >= keep_ms) {
            if (past->keep_s == 0) {
                ns_history_ends(ns, past, now_ms, changes);
            } else {
                ns_dir_forgets(ns, past, now_ms, changes);
            }
            forget(ns, past, now_ms, changes);
        }
    }
}

uint64_t ns_trash_give_back(struct namespace *ns, uint64_t bytes, uint32_t look, int64_t now_ms,
                            struct changes *changes)
{
    uint64_t given = 0;
    uint32_t steps = look * SKIPS_PER_LOOK;
    for (; look > 0 && given < bytes; look--) {
        struct past *past = past_victim(&trash_state(ns)->past, 0, &steps);
        if (past == NULL || reserve_forget(changes) != GFS_OK) {
            break;
        }
        if (past->holds) {
            const struct inode *inode = inode_find(ns, past->inode);
            uint32_t goal = ns_goal_of(ns, inode);
            given += inode_use(ns, inode).bytes * goal;
        }
        evict(ns, past, now_ms, changes);
    }
    return given;
}

/* Is the text that path, plain, or below it? */
static bool is_at_or_below(const struct past *past, const uint8_t *path, size_t path_bytes)
{
    return past->text_bytes >= path_bytes && memcmp(past->text, path, path_bytes) == 0 &&
           (past->text_bytes == path_bytes || past->text[path_bytes] == '/');
}

/* What the rest of the path leads to from here; NULL: nothing. */
static struct inode *walk_down(const struct namespace *ns, struct inode *inode, struct path rest)
{
    struct path_name name;
    while (inode != NULL && path_next(&rest, &name)) {
        inode = inode->is_dir ? entries_find(ns, inode, &name) : NULL;
    }
    return inode;
}

/* What had the plain path inside the tree that the record holds; NULL: nothing. A step down counts
 * as a look at a record, but the last look is left to the caller. */
static struct inode *find_inside(const struct namespace *ns, const struct past *past,
                                 const uint8_t *path, size_t path_bytes, size_t *inout_look)
{
    struct path rest;
    size_t top_bytes = past->text_bytes;
    if (!past->holds || top_bytes >= path_bytes || path[top_bytes] != '/' ||
        memcmp(past->text, path, top_bytes) != 0 ||
        path_init(&rest, path + top_bytes, path_bytes - top_bytes) != GFS_OK) {
        return NULL;
    }
    *inout_look = *inout_look > rest.depth ? *inout_look - rest.depth : 1;
    return walk_down(ns, inode_find(ns, past->inode), rest);
}

void ns_purge_init(const struct namespace *ns, struct ns_purge *ret_purge)
{
    *ret_purge = (struct ns_purge){.until = trash_state(ns)->past.next_seq};
}

static bool may_purge(const struct namespace *ns, const struct ns_purge *purge,
                      const struct past *past)
{
    return purge->user == NULL ||
           (ns_owns(ns, purge->user, inode_find(ns, past->inode)) &&
            ns_confine_has_path(purge->user->ids, past->text, past->text_bytes));
}

enum gfs_err ns_trash_purge(struct namespace *ns, struct ns_purge *purge, const void *path_data,
                            size_t path_bytes, size_t look, struct changes *changes, bool *ret_more)
{
    uint8_t plain[GFS_PATH_MAX_BYTES];
    struct path path;
    enum gfs_err err = path_init(&path, path_data, path_bytes);
    if (err != GFS_OK) {
        return err;
    }
    size_t plain_bytes = path_plain(&path, plain);
    struct past_place place = {purge->place.seq, purge->place.ref};
    struct past *past = past_behind(&trash_state(ns)->past, &place);
    for (; past != NULL && past->seq < purge->until && look > 0; look--) {
        struct past *next = past_next(&trash_state(ns)->past, past);
        if (past->holds && is_at_or_below(past, plain, plain_bytes) && may_purge(ns, purge, past)) {
            err = reserve_forget(changes);
            if (err != GFS_OK) {
                return err;
            }
            struct dir_use use = inode_use(ns, inode_find(ns, past->inode));
            purge->entries++;
            purge->files += use.inodes - use.directories;
            purge->directories += use.directories;
            purge->bytes += use.bytes;
            forget(ns, past, CHUNK_AT_ONCE_MS, changes);
        } else {
            const struct inode *inner = find_inside(ns, past, plain, plain_bytes, &look);
            if (inner != NULL && (purge->user == NULL || ns_may_see(ns, purge->user, inner))) {
                snprintf(purge->holder, sizeof(purge->holder), "%.*s", (int)past->text_bytes,
                         (const char *)past->text);
            }
            place = past_place_of(&trash_state(ns)->past, past);
        }
        past = next;
    }
    purge->place = (struct ns_trash_place){place.seq, place.ref};
    *ret_more = past != NULL && past->seq < purge->until;
    return GFS_OK;
}

/* ---- looking ------------------------------------------------------------------------------- */
static void fill_entry(const struct namespace *ns, const struct past *past,
                       struct ns_trash_entry *ret_entry)
{
    struct inode *inode = inode_find(ns, past->inode);
    struct dir_use use = inode_use(ns, inode);
    *ret_entry = (struct ns_trash_entry){
        .path = past->text,
        .path_bytes = past->text_bytes,
        .by = past->text + past->text_bytes,
        .by_bytes = past->by_bytes,
        .inode = inode,
        .removed_ms = past->to_ms,
        .age_ms = ns_past_age_ms(ns, past),
        .keep_s = past->keep_s,
        .files = use.inodes - use.directories,
        .directories = use.directories,
        .bytes = use.bytes,
    };
}

enum gfs_err ns_trash_list(const struct namespace *ns, const void *path_data, size_t path_bytes,
                           struct ns_trash_place *inout_place, size_t look,
                           struct ns_trash_entry *ret_entries, size_t count, size_t *ret_count,
                           bool *ret_more)
{
    uint8_t plain[GFS_PATH_MAX_BYTES];
    struct path path;
    enum gfs_err err = path_init(&path, path_data, path_bytes);
    if (err != GFS_OK) {
        return err;
    }
    size_t plain_bytes = path_plain(&path, plain);
    size_t found = 0;
    struct past_place place = {inout_place->seq, inout_place->ref};
    const struct past *past = past_behind(&trash_state(ns)->past, &place);
    for (; past != NULL && look > 0 && found < count; look--) {
        const struct inode *inner = find_inside(ns, past, plain, plain_bytes, &look);
        if (inner != NULL || (past->holds && is_at_or_below(past, plain, plain_bytes))) {
            fill_entry(ns, past, &ret_entries[found]);
            ret_entries[found++].inner = inner;
        }
        place = past_place_of(&trash_state(ns)->past, past);
        past = past_next(&trash_state(ns)->past, past);
    }
    *inout_place = (struct ns_trash_place){place.seq, place.ref};
    *ret_count = found;
    *ret_more = past != NULL;
    return GFS_OK;
}

/* Finds the newest removal of the path, or of a directory above it that had it. It looks at the
 * removals of all these paths from the newest on, and says TOO_LARGE when the steps run out. */
static enum gfs_err find_removal(const struct namespace *ns, const struct path *path,
                                 size_t *inout_steps, struct past **ret_past,
                                 struct inode **ret_inode)
{
    uint8_t plain[GFS_PATH_MAX_BYTES];
    (void)path_plain(path, plain);
    struct past *heads[GFS_PATH_MAX_BYTES / 2];
    struct path rest = *path;
    struct path_name name;
    size_t bytes = 0, count = 0;
    while (*inout_steps >= path->depth && path_next(&rest, &name)) {
        bytes += 1 + name.len_bytes;
        heads[count] = past_of_path(&trash_state(ns)->past, plain, bytes, NULL);
        count += heads[count] != NULL;
    }
    while (*inout_steps >= path->depth) {
        *inout_steps -= path->depth;
        if (count == 0) {
            return GFS_ERR_NOT_FOUND;
        }
        size_t newest = 0;
        for (size_t i = 1; i < count; i++) {
            newest = heads[i]->seq > heads[newest]->seq ? i : newest;
        }
        struct past *past = heads[newest];
        struct inode *inode = past->text_bytes == bytes
                                  ? inode_find(ns, past->inode)
                                  : find_inside(ns, past, plain, bytes, &(size_t){0});
        if (inode != NULL) {
            *ret_past = past;
            *ret_inode = inode;
            return GFS_OK;
        }
        past = past_of_path(&trash_state(ns)->past, plain, past->text_bytes, past);
        heads[newest] = past != NULL ? past : heads[--count];
    }
    return GFS_ERR_TOO_LARGE;
}

enum gfs_err ns_trash_find(const struct namespace *ns, const void *path_data, size_t path_bytes,
                           struct ns_trash_entry *ret_entry, struct inode **ret_inode)
{
    struct path path;
    enum gfs_err err = path_init(&path, path_data, path_bytes);
    if (err != GFS_OK) {
        return err;
    }
    struct past *past;
    size_t steps = REMOVAL_STEPS_MAX;
    err = find_removal(ns, &path, &steps, &past, ret_inode);
    if (err == GFS_OK) {
        fill_entry(ns, past, ret_entry);
    }
    return err;
}

/* ---- coming back --------------------------------------------------------------------------- */
/* Whether the quotas of the directory count this file's bytes although it is in the trash: it is
 * open, or has another name. */
static bool is_charged(const struct namespace *ns, const struct inode *inode,
                       const struct inode *dir)
{
    if (inode->orphan) {
        return orphan_quota_dir(ns, inode) == quota_root(ns, dir);
    }
    const struct dentry *live = inode->has_links ? inode_live_dentry(ns, inode, NULL) : NULL;
    return live != NULL && quota_root(ns, inode_at(ns, live->parent)) == quota_root(ns, dir);
}

/* Is the name free, or can be made so with directories above it, and is there room for it?
 * *ret_dir: the last directory on its way that is there; *ret_missing: how many are not. */
static enum gfs_err check_target(struct namespace *ns, const struct path *to,
                                 const struct inode *inode, struct inode **ret_dir,
                                 uint32_t *ret_missing)
{
    struct path walk = *to;
    struct path_name name;
    struct inode *dir = ns_root(ns);
    struct dir_use use = inode_use(ns, inode);
    uint32_t depth = 0;
    for (; depth + 1 < to->depth; depth++) {
        path_next(&walk, &name);
        struct inode *next = entries_find(ns, dir, &name);
        if (next == NULL) {
            break;
        }
        if (!next->is_dir) {
            return GFS_ERR_NOT_DIR;
        }
        dir = next;
    }
    uint32_t missing = to->depth - 1 - depth;
    if (missing == 0 && entries_find(ns, dir, &to->last) != NULL) {
        return GFS_ERR_EXISTS;
    }
    use.bytes = is_charged(ns, inode, dir) ? 0 : use.bytes;
    struct quota_growth growth = {.bytes = (int64_t)use.bytes,
                                  .inodes = (int64_t)(use.inodes + missing)};
    enum gfs_err err = quota_check(ns, dir, NULL, &growth);
    if (err == GFS_OK) {
        *ret_dir = dir;
        *ret_missing = missing;
    }
    return err;
}

/* The entry that had the path inside the tree that the record holds. REQUIRES: there is one. */
static struct dentry *entry_inside(const struct namespace *ns, const struct past *past,
                                   struct path path)
{
    struct dentry *dentry = inode_dentry(ns, inode_find(ns, past->inode));
    struct path_name name;
    for (size_t bytes = 0; path_next(&path, &name);) {
        bytes += 1 + name.len_bytes;
        if (bytes > past->text_bytes) {
            dentry = entries_lookup(ns, dentry_inode(ns, dentry), &name);
        }
    }
    return dentry;
}

/* Moves a removed entry to a free name. If it is inside a removed tree, the memo remembers its name
 * there. Room for 3 RECORD_INODE + 2 RECORD_NAME + 2 RECORD_PAST. */
static void take_out(struct namespace *ns, struct dentry *dentry, struct ns_memo *take_memo,
                     struct inode *dir, const struct path_name *name, int64_t now_ms,
                     struct changes *changes)
{
    struct inode *inode = dentry_inode(ns, dentry);
    struct inode *from = inode_at(ns, dentry->parent);
    orphan_end(ns, inode);
    if (from != NULL) {
        ns_take_name(ns, dentry, take_memo, false, now_ms, changes);
        ns_dir_changed(ns, from, now_ms, changes);
        link_sweep_request(ns, inode);
        link_moved(ns, dentry);
    } else if (dentry->kept) {
        struct past *past = dentry_past(ns, dentry);
        assert(past->holds && past->inode == inode->id);
        dentry_set_kept(ns, dentry, false);
        if (inode->has_links) {
            link_set_order(ns, dentry, link_next_order(ns, inode));
        }
        past_let_go(&trash_state(ns)->past, past);
        record_put_past(past, changes);
    } else if (inode->trash) {
        ns_cancel_freeing(ns, inode);
    }
    ns_give_name(ns, dentry, dir, name, now_ms, changes);
    (void)link_refresh(ns, inode);
    if (inode->is_dir && ns_has_links(ns, inode)) {
        link_sweep(ns, now_ms, changes);
    }
}

static enum gfs_err prepare_take_out(struct namespace *ns, const struct dentry *dentry,
                                     const struct inode *dir, struct path_name name,
                                     struct changes *changes)
{
    const struct inode *from = inode_at(ns, dentry->parent);
    enum gfs_err err =
        from != NULL ? ns_save_name(ns, from, dentry_name(ns, dentry), dir, changes) : GFS_OK;
    if (err == GFS_OK) {
        err = ns_save_arrival(ns, dir, name, dentry_inode(ns, dentry), changes);
    }
    if (err == GFS_OK) {
        err = entries_reserve(ns, name.len_bytes, 1);
    }
    if (err != GFS_OK) {
        return err;
    }
    return changes_reserve(changes, 3 * RECORD_INODE_MAX_BYTES + 2 * RECORD_NAME_MAX_BYTES +
                                        2 * RECORD_PAST_MAX_BYTES);
}

enum gfs_err ns_take_back(struct namespace *ns, struct inode *inode, struct inode *dir,
                          struct path_name name, int64_t now_ms, struct changes *changes)
{
    assert(ns_has_lost_names(ns, inode));
    struct dentry *dentry = inode_dentry(ns, inode);
    enum gfs_err err = prepare_take_out(ns, dentry, dir, name, changes);
    if (err == GFS_OK) {
        take_out(ns, dentry, &(struct ns_memo){.forgets = true}, dir, &name, now_ms, changes);
    }
    return err;
}

/* A new directory gets the rights and the policy of the removed one that had its path, if any. */
static enum gfs_err make_alike(struct namespace *ns, struct inode *dir, const void *path_data,
                               size_t path_bytes, size_t *inout_steps, struct changes *changes)
{
    struct path path;
    struct past *past;
    struct inode *was;
    if (path_init(&path, path_data, path_bytes) != GFS_OK ||
        find_removal(ns, &path, inout_steps, &past, &was) != GFS_OK || !was->is_dir) {
        return GFS_OK;
    }
    enum gfs_err err = changes_reserve(changes, RECORD_INODE_MAX_BYTES + RECORD_POLICY_MAX_BYTES);
    if (err != GFS_OK) {
        return err;
    }
    dir->mode = was->mode;
    dir->implied = was->implied;
    ns_set_owner(ns, dir, was->owner);
    dir->goal = was->goal;
    inode_mark(ns, dir);
    err = policy_copy(ns, was, dir, changes);
    record_put_inode(ns, dir, changes);
    return err;
}

/* Makes the missing directories above the target. At the old place they are what kept others from
 * the inode: they come back as they were, or else closed to all but its owner. */
static enum gfs_err make_above(struct namespace *ns, const struct ns_undelete_args *args,
                               const struct path *to, const struct inode *inode, uint32_t missing,
                               int64_t now_ms, struct changes *changes, struct inode **ret_dir)
{
    bool in_place = args->to == NULL;
    const struct ns_mkdir_args above = {
        .mode = in_place ? ABOVE_MODE : 0,
        .uid = in_place ? inode_owner(ns, inode)->uid : args->uid,
        .gid = in_place ? inode_owner(ns, inode)->gid : args->gid,
        .parents = true,
    };
    struct ns_resolved at;
    ns_resolve(ns, to->data, (size_t)(to->last.data - to->data), &at);
    enum gfs_err err = ns_mkdir(ns, &at, &above, now_ms, changes, ret_dir);
    struct inode *dir = ns_root(ns);
    struct path walk = *to;
    struct path_name name;
    size_t steps = REMOVAL_STEPS_MAX;
    uint32_t first = to->depth - 1 - missing;
    uint32_t end = first + (missing < ABOVE_LOOK_MAX ? missing : ABOVE_LOOK_MAX);
    for (uint32_t depth = 0; err == GFS_OK && in_place && depth < end; depth++) {
        path_next(&walk, &name);
        dir = entries_find(ns, dir, &name);
        if (depth >= first) {
            err = make_alike(ns, dir, to->data, (size_t)(name.data - to->data) + name.len_bytes,
                             &steps, changes);
        }
    }
    return err;
}

static enum gfs_err undelete(struct namespace *ns, struct past *past, struct inode *inode,
                             const struct path *from, const struct path *to,
                             const struct ns_undelete_args *args, int64_t now_ms,
                             struct changes *changes)
{
    struct inode *parent;
    uint32_t missing;
    enum gfs_err err = check_target(ns, to, inode, &parent, &missing);
    if (err == GFS_OK && missing > 0) {
        err = make_above(ns, args, to, inode, missing, now_ms, changes, &parent);
    }
    struct dentry *dentry =
        inode->id != past->inode ? entry_inside(ns, past, *from) : past_dentry(ns, past);
    if (err == GFS_OK) {
        err = prepare_take_out(ns, dentry, parent, to->last, changes);
    }
    struct ns_memo memo = {0};
    if (err == GFS_OK && inode->id != past->inode) {
        const struct ns_bin bin = {.by = "", .keep_s = past->keep_s};
        err = ns_memo_init(ns, &bin, from, false, 1, &memo);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (args->to != NULL) {
        ns_arrive(ns, inode, parent);
    }
    take_out(ns, dentry, &memo, parent, &to->last, now_ms, changes);
    return GFS_OK;
}

enum gfs_err ns_undelete(struct namespace *ns, const struct ns_undelete_args *args, int64_t now_ms,
                         struct changes *changes, struct inode **ret_inode)
{
    struct path path;
    struct path to;
    struct inode *inode;
    enum gfs_err err = path_init(&path, args->path, args->path_bytes);
    if (err == GFS_OK) {
        err = args->to != NULL ? path_init(&to, args->to, args->to_bytes)
                               : path_init(&to, args->path, args->path_bytes);
    }
    if (err == GFS_OK && (path.depth == 0 || to.depth == 0)) {
        err = path.depth == 0 ? GFS_ERR_PERM : GFS_ERR_EXISTS;
    }
    if (err != GFS_OK) {
        return err;
    }
    struct past *past;
    size_t steps = REMOVAL_STEPS_MAX;
    err = find_removal(ns, &path, &steps, &past, &inode);
    if (err != GFS_OK) {
        return err;
    }
    if (inode->is_dir && !args->recursive) {
        return GFS_ERR_IS_DIR;
    }
    err = undelete(ns, past, inode, &path, &to, args, now_ms, changes);
    if (err == GFS_OK) {
        *ret_inode = inode;
    }
    return err;
}
