/* What a name stood for is remembered when it goes: see trash.h and past.h. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "master/fs/files/files.h"
#include "master/fs/inodes/internal.h"
#include "resolve.h"

enum gfs_err ns_memo_init(struct namespace *ns, const struct ns_bin *bin, const struct path *path,
                          bool whole, uint32_t count, struct ns_memo *ret_memo)
{
    if (bin == NULL || bin->forgets) {
        *ret_memo = (struct ns_memo){.forgets = bin != NULL};
        return GFS_OK;
    }
    enum gfs_err err = ns_limit_check(ns, LIMIT_TRASH_RECORDS, count);
    if (err == GFS_OK) {
        err = past_reserve(&trash_state(ns)->past, count);
    }
    if (err != GFS_OK) {
        return err;
    }
    struct ns_memo memo = {
        .name_bytes = (uint8_t)path->last.len_bytes,
        .by_bytes = (uint8_t)strnlen(bin->by, PAST_BY_MAX_BYTES),
        .keep_s = bin->keep_s,
    };
    memo.text = malloc(path->len_bytes + memo.by_bytes);
    if (memo.text == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    if (whole) {
        memo.text_bytes = (uint16_t)path_plain(path, memo.text);
    } else {
        memcpy(memo.text, path->last.data, path->last.len_bytes);
        memo.text_bytes = (uint16_t)path->last.len_bytes;
    }
    memcpy(memo.text + memo.text_bytes, bin->by, memo.by_bytes);
    *ret_memo = memo;
    return GFS_OK;
}

enum gfs_err ns_memo_init_at(struct namespace *ns, const struct ns_bin *bin,
                             const struct ns_resolved *at, uint32_t count, struct ns_memo *ret_memo)
{
    uint8_t whole[GFS_PATH_MAX_BYTES];
    struct path path = at->path;
    if (bin != NULL && !bin->forgets && (at->address.base != 0 || at->links > 0)) {
        enum gfs_err err = path_init(&path, whole, ns_resolved_path(ns, at, whole));
        if (err != GFS_OK) {
            return err;
        }
    }
    return ns_memo_init(ns, bin, &path, true, count, ret_memo);
}

void ns_memo_release(struct ns_memo *memo)
{
    free(memo->text);
    memo->text = NULL;
}

/* A rename does not make a file young. A whole tree may hold old files, however new its top is. */
static enum past_lifetime lifetime_of(const struct past *past, const struct inode *held,
                                      enum past_lifetime earlier)
{
    if (held != NULL && held->is_dir && held->count > 0) {
        return PAST_LIVED_LONG;
    }
    enum past_lifetime lifetime = past_lifetime_of(past);
    return lifetime > earlier ? lifetime : earlier;
}

void ns_take_name(struct namespace *ns, struct dentry *dentry, struct ns_memo *take_memo, bool keep,
                  int64_t now_ms, struct changes *changes)
{
    assert(dentry->parent != 0 && !dentry->kept && (!keep || take_memo->text != NULL));
    if (take_memo->text != NULL && !keep) { /* only the name is remembered, not the path */
        memmove(take_memo->text, take_memo->text + take_memo->text_bytes - take_memo->name_bytes,
                (size_t)take_memo->name_bytes + take_memo->by_bytes);
        take_memo->text_bytes = take_memo->name_bytes;
    }
    int64_t since_ms = (int64_t)dentry->since_ms;
    struct past past = {
        .parent = inode_at(ns, dentry->parent)->id,
        .inode = dentry_inode(ns, dentry)->id,
        .from_ms = since_ms,
        .to_ms = now_ms > since_ms ? ns_clamp_time(now_ms) : since_ms,
        .text = take_memo->text,
        .text_bytes = take_memo->text_bytes,
        .name_bytes = take_memo->name_bytes,
        .by_bytes = take_memo->by_bytes,
        .keep_s = take_memo->keep_s,
        .uptime_ms = (uint64_t)ns_uptime_ms(ns),
        .holds = keep,
        .linked = keep && dentry_inode(ns, dentry)->has_links,
    };
    past.lifetime = lifetime_of(&past, keep ? dentry_inode(ns, dentry) : NULL, dentry->lifetime);
    dentry->lifetime = past.lifetime;
    take_memo->text = NULL;
    record_delete_name(ns, dentry, changes);
    entries_remove(ns, dentry);
    if (past.text == NULL) {
        static_assert(RECORD_INODE_MAX_BYTES <= RECORD_PAST_MAX_BYTES,
                      "it takes the record's room");
        if (take_memo->forgets) {
            ns_dir_forgets(ns, &past, now_ms, changes);
        }
        return;
    }
    struct past *added = past_add(&trash_state(ns)->past, &past);
    record_put_past(added, changes);
    if (keep) {
        dentry->past = slab_ref(&trash_state(ns)->past.slab, added);
        dentry_set_kept(ns, dentry, true);
    }
}

void ns_restore_past(struct namespace *ns, const struct past *past, struct dentry *held)
{
    struct past restored = *past;
    struct path_name name = {restored.text, restored.text_bytes};
    struct path path;
    if (restored.holds && path_init(&path, restored.text, restored.text_bytes) == GFS_OK) {
        name = path.last;
    }
    restored.name_bytes = (uint8_t)name.len_bytes;
    if (restored.lifetime == PAST_LIVED_UNKNOWN) {
        restored.lifetime =
            lifetime_of(past, past->holds ? dentry_inode(ns, held) : NULL, PAST_LIVED_UNKNOWN);
    }
    const struct past *added = past_add(&trash_state(ns)->past, &restored);
    if (restored.holds) {
        held->past = slab_ref(&trash_state(ns)->past.slab, added);
        dentry_set_kept(ns, held, true);
    }
}

void ns_unhold_past(struct namespace *ns, struct past *past)
{
    struct inode *inode = inode_find(ns, past->inode);
    if (past->holds && inode != NULL) {
        struct dentry *dentry = past_dentry(ns, past);
        dentry_set_kept(ns, dentry, false);
        link_remove(ns, dentry);
    }
}
