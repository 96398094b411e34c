#include "saved_table.h"

#include <assert.h>
#include <string.h>

#include "entries.h"
#include "rare.h"

/* ---- the hidden tree ---- */

struct path_name saved_key(uint64_t key, uint8_t buffer[SAVED_KEY_BYTES])
{
    for (uint32_t i = SAVED_KEY_BYTES; i > 0; i--, key >>= 4) {
        buffer[i - 1] = (uint8_t) "0123456789abcdef"[key & 15];
    }
    return (struct path_name){buffer, SAVED_KEY_BYTES};
}

uint64_t saved_key_of(const struct namespace *ns, const struct inode *saved)
{
    const struct path_name name = entries_name(ns, saved);
    uint64_t key = 0;
    for (uint32_t i = 0; i < name.len_bytes; i++) {
        key = key << 4 | (uint8_t)(name.data[i] - (name.data[i] > '9' ? 'a' - 10 : '0'));
    }
    return key;
}

struct inode *saved_child(const struct namespace *ns, const struct inode *dir, uint64_t key)
{
    if (dir == NULL || dir->count == 0) {
        return NULL;
    }
    const struct path_name name = SAVED_KEY(key);
    return entries_find(ns, dir, &name);
}

struct inode *saved_child_after(const struct namespace *ns, const struct inode *dir,
                                struct path_name after)
{
    struct dentry *next = NULL;
    if (dir == NULL || entries_list(ns, dir, after.len_bytes > 0 ? &after : NULL, &next, 1) == 0) {
        return NULL;
    }
    return dentry_inode(ns, next);
}

struct inode *saved_next_child(const struct namespace *ns, const struct inode *dir,
                               const struct inode *child)
{
    return saved_child_after(ns, dir,
                             child != NULL ? entries_name(ns, child) : (struct path_name){0});
}

struct inode *saved_section(const struct namespace *ns, enum saved_section section)
{
    return saved_child(ns, inode_at(ns, ns->saved.top), section);
}

struct inode *saved_history(const struct namespace *ns, uint64_t dir)
{
    return saved_child(ns, saved_section(ns, SAVED_HISTORIES), dir);
}

struct inode *saved_by_number(const struct namespace *ns, uint32_t number)
{
    const struct inode *entry = saved_child(ns, saved_section(ns, SAVED_NUMBERS), number);
    struct inode *snapshot = entry != NULL ? inode_find(ns, saved_ref(ns, entry)) : NULL;
    bool is_intact = snapshot != NULL && snapshot->saved && rare_of(ns, snapshot)->snapshot != NULL;
    return is_intact ? snapshot : NULL; /* a rebuild may have lost a part */
}

struct inode *saved_by_name(const struct namespace *ns, uint64_t dir, struct path_name name)
{
    const struct inode *history = saved_history(ns, dir);
    struct inode *snapshot = NULL;
    while ((snapshot = saved_next_child(ns, history, snapshot)) != NULL) {
        const Gfs__SnapshotRecord *record = rare_of(ns, snapshot)->snapshot;
        if (record != NULL && record->name.len == name.len_bytes &&
            memcmp(record->name.data, name.data, name.len_bytes) == 0) {
            break;
        }
    }
    return snapshot;
}

bool ns_has_had_snapshots(const struct namespace *ns)
{
    return saved_is_in_use(ns);
}

size_t ns_snapshots_of(const struct namespace *ns, uint64_t dir,
                       const Gfs__SnapshotRecord *ret_records[GFS_SNAPSHOTS_MAX])
{
    const struct inode *history = saved_history(ns, dir);
    const struct inode *snapshot = NULL;
    size_t count = 0;
    while (count < GFS_SNAPSHOTS_MAX &&
           (snapshot = saved_next_child(ns, history, snapshot)) != NULL) {
        ret_records[count] = rare_of(ns, snapshot)->snapshot;
        count += ret_records[count] != NULL;
    }
    return count;
}

/* ---- what a snapshot shows ---- */

bool saved_span_init(struct saved_span *span, const struct namespace *ns,
                     const struct inode *history, uint64_t newest)
{
    struct inode *snapshot = NULL;
    span->count = 0;
    while (span->count < GFS_SNAPSHOTS_MAX &&
           (snapshot = saved_next_child(ns, history, snapshot)) != NULL) {
        span->snapshots[span->count++] = snapshot;
        if (snapshot->id <= newest && snapshot->has_rare) {
            return true;
        }
    }
    return false;
}

bool saved_has_snapshots(const struct namespace *ns, uint64_t dir)
{
    struct saved_span span;
    return saved_span_init(&span, ns, saved_history(ns, dir), NS_ID_MAX);
}

bool saved_is_entrance(const struct namespace *ns, const struct inode *dir, struct path_name name)
{
    return name.len_bytes == strlen(GFS_SNAPSHOTS_DIR) &&
           memcmp(name.data, GFS_SNAPSHOTS_DIR, name.len_bytes) == 0 &&
           saved_has_snapshots(ns, dir->id);
}

struct inode *saved_inode(const struct namespace *ns, const struct saved_span *span, uint64_t id)
{
    struct inode *copy = NULL;
    for (uint32_t i = span->count; i > 0 && copy == NULL; i--) {
        copy = saved_child(ns, span->snapshots[i - 1], id);
    }
    return copy;
}

struct inode *saved_name(const struct namespace *ns, const struct saved_span *span, uint64_t dir,
                         struct path_name name)
{
    struct inode *entry = NULL;
    for (uint32_t i = span->count; i > 0 && entry == NULL; i--) {
        const struct inode *copy = saved_child(ns, span->snapshots[i - 1], dir);
        entry = copy != NULL ? entries_find(ns, copy, &name) : NULL;
    }
    return entry;
}

struct inode *saved_or_live(const struct namespace *ns, const struct saved_span *span, uint64_t id)
{
    struct inode *copy = saved_inode(ns, span, id);
    if (copy != NULL) {
        return copy;
    }
    struct inode *live = inode_find(ns, id);
    return live != NULL && !live->saved ? live : NULL;
}

uint64_t saved_look_up(const struct namespace *ns, const struct saved_span *span, uint64_t dir,
                       struct path_name name)
{
    const struct inode *entry = saved_name(ns, span, dir, name);
    if (entry != NULL) {
        return saved_ref(ns, entry);
    }
    const struct inode *live = inode_find(ns, dir);
    entry = live != NULL ? entries_find(ns, live, &name) : NULL;
    return entry != NULL ? entry->id : 0;
}

/* ---- which snapshots a change concerns ---- */

void saved_scope_init(struct saved_scope *scope, const struct namespace *ns,
                      const struct inode *dir)
{
    scope->top = dir != NULL && !dir->saved && saved_is_in_use(ns) ? dir : NULL;
    scope->move = NULL;
    scope->is_top_begun = false;
    scope->histories = scope->top != NULL ? saved_section(ns, SAVED_HISTORIES) : NULL;
    scope->moved = scope->top != NULL ? saved_section(ns, SAVED_MOVED) : NULL;
}

static bool enter(struct saved_scope *scope, const struct namespace *ns, uint64_t dir,
                  uint64_t newest)
{
    scope->history = saved_child(ns, scope->histories, dir);
    return scope->history != NULL && saved_span_init(&scope->span, ns, scope->history, newest);
}

bool saved_scope_next(struct saved_scope *scope, const struct namespace *ns)
{
    for (; scope->top != NULL; scope->top = inode_parent(ns, scope->top)) {
        bool was_begun = scope->is_top_begun;
        scope->is_top_begun = true;
        if (!was_begun && enter(scope, ns, scope->top->id, NS_ID_MAX)) {
            return true;
        }
        const struct inode *moves = saved_child(ns, scope->moved, scope->top->id);
        while ((scope->move = saved_next_child(ns, moves, scope->move)) != NULL) {
            if (enter(scope, ns, saved_key_of(ns, scope->move), saved_ref(ns, scope->move))) {
                return true;
            }
        }
        scope->is_top_begun = false;
    }
    return false;
}

bool saved_scope_lacks(const struct saved_scope *scope, const struct namespace *ns,
                       const struct inode *inode)
{
    return inode->id < saved_span_oldest(&scope->span)->id &&
           saved_inode(ns, &scope->span, inode->id) == NULL;
}

bool saved_scope_lacks_name(const struct saved_scope *scope, const struct namespace *ns,
                            const struct inode *dir, struct path_name name)
{
    return dir->id < saved_span_oldest(&scope->span)->id &&
           saved_name(ns, &scope->span, dir->id, name) == NULL;
}

bool saved_may_change(const struct namespace *ns, const struct inode *inode)
{
    const struct inode *last = NULL;
    for (uint32_t i = 0; i < inode_dentry_count(ns, inode); i++) {
        const struct inode *dir =
            inode->is_dir ? inode : inode_at(ns, inode_dentry_at(ns, inode, i)->parent);
        struct saved_scope scope;
        saved_scope_init(&scope, ns, dir != last ? dir : NULL);
        while (saved_scope_next(&scope, ns)) {
            if (saved_scope_lacks(&scope, ns, inode)) {
                return false;
            }
        }
        last = dir;
    }
    return !inode->is_view;
}

bool saved_may_change_name(const struct namespace *ns, const struct dentry *dentry)
{
    const struct inode *dir = inode_at(ns, dentry->parent);
    struct saved_scope scope;
    saved_scope_init(&scope, ns, dir);
    while (saved_scope_next(&scope, ns)) {
        if (saved_scope_lacks_name(&scope, ns, dir, dentry_name(ns, dentry))) {
            return false;
        }
    }
    return true;
}

/* ---- a rollback that is under way ---- */

const struct ns_rollback *ns_rollback(const struct namespace *ns)
{
    return ns->saved.rollback.dir != 0 ? &ns->saved.rollback : NULL;
}

bool ns_rollback_covers(const struct namespace *ns, uint64_t id)
{
    const struct ns_rollback *rollback = ns_rollback(ns);
    if (rollback == NULL) {
        return false;
    }
    const struct inode *inode = inode_find(ns, id & NS_ID_MAX);
    if (inode != NULL && !ns_has_lost_names(ns, inode)) {
        return ns_is_below(ns, inode, rollback->dir);
    }
    /* What it has removed, or will bring back, was saved when its tree lost its name. */
    while (inode != NULL && inode_parent(ns, inode) != NULL) {
        inode = inode_parent(ns, inode);
    }
    const struct inode *snapshot = saved_by_number(ns, rollback->snapshot);
    struct saved_span span;
    return snapshot != NULL &&
           saved_span_init(&span, ns, inode_parent(ns, snapshot), snapshot->id) &&
           saved_inode(ns, &span, inode != NULL ? inode->id : id & NS_ID_MAX) != NULL;
}

bool ns_rollback_overlaps(const struct namespace *ns, const struct inode *inode)
{
    return ns_rollback(ns) != NULL && inode != NULL &&
           (ns_rollback_covers(ns, inode->id) ||
            ns_is_below(ns, inode_find(ns, ns->saved.rollback.dir), inode->id));
}

/* ---- views ---- */

enum gfs_err view_new(struct namespace *ns, const struct inode *source, uint64_t id,
                      struct path_name name, struct inode **ret_view)
{
    struct slab *names = &ns->names[entries_name_class(name.len_bytes)];
    if (ns_reserve_slots(ns, 1) != GFS_OK || slab_reserve(names, 1) != GFS_OK) {
        return GFS_ERR_NO_MEMORY;
    }
    uint32_t ref = slab_alloc(&ns->inodes);
    struct inode *view = slab_at(&ns->inodes, ref);
    *view = *source;
    view->id = id & NS_ID_MAX;
    view->id_next = (uint32_t)(id >> GFS_SNAPSHOTS_SHIFT);
    view->is_view = 1;
    view->saved = view->has_links = view->held = view->goal_due = view->retention_due = 0;
    view->dentry = slab_alloc(&ns->dentries);
    if (view->is_dir) {
        view->length_bytes = slab_alloc(&ns->uses);
        view->first = view->count = 0;
        view->has_policy = 1; /* today's, if there is one */
    }
    struct dentry *dentry = inode_dentry(ns, view);
    dentry->inode = ref;
    dentry->left = inode_ref(ns, source);
    dentry->right = ns->saved.views;
    dentry->name = slab_alloc(names);
    dentry->name_bytes = name.len_bytes;
    memcpy(slab_at(names, dentry->name), name.data, name.len_bytes);
    ns->saved.views = ref;
    *ret_view = view;
    return GFS_OK;
}

uint32_t ns_views_mark(const struct namespace *ns)
{
    return ns->saved.views;
}

void ns_views_release(struct namespace *ns, uint32_t mark)
{
    while (ns->saved.views != mark) {
        uint32_t ref = ns->saved.views;
        const struct inode *view = slab_at(&ns->inodes, ref);
        const struct dentry *dentry = inode_dentry(ns, view);
        assert(view->is_view);
        ns->saved.views = dentry->right;
        if (view->is_dir) {
            slab_free(&ns->uses, (uint32_t)view->length_bytes);
        }
        slab_free(&ns->names[entries_name_class(dentry->name_bytes)], dentry->name);
        slab_free(&ns->dentries, view->dentry);
        slab_free(&ns->inodes, ref);
    }
}
