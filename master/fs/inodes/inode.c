/* Inodes in memory: found by id, what is below them counted, in lists. Nothing here is a record. */
#include "inode.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "exemptions.h"
#include "links.h"
#include "pending_table.h"

static uint64_t hash_id(const struct namespace *ns, uint64_t id)
{
    return index_mix_number(ns->options.seed, id);
}

uint64_t inode_hash_item(const void *arg, const void *item)
{
    return hash_id(arg, ((const struct inode *)item)->id);
}

void inode_prefetch(const struct namespace *ns, uint64_t id)
{
    index_prefetch(&ns->by_id, hash_id(ns, id));
}

static uint64_t id_of(const void *inode)
{
    return ((const struct inode *)inode)->id;
}

void inode_prefetch_all(const struct namespace *ns, const uint64_t *ids, size_t count)
{
    uint64_t hashes[INDEX_PREFETCH_MAX] = {0};
    for (size_t i = 0; i < count; i++) {
        hashes[i] = hash_id(ns, ids[i]);
    }
    uint32_t refs[INDEX_PREFETCH_MAX];
    index_find_all(&ns->by_id, id_of, ids, hashes, count, refs);
    for (size_t i = 0; i < count; i++) {
        if (refs[i] != 0) {
            __builtin_prefetch(inode_dentry(ns, inode_at(ns, refs[i])));
        }
    }
}

static struct inode *find_view(const struct namespace *ns, uint64_t id)
{
    struct inode *view = inode_at(ns, ns->saved.views);
    while (view != NULL && inode_id(view) != id) {
        view = inode_at(ns, inode_dentry(ns, view)->right);
    }
    return view;
}

struct inode *inode_find(const struct namespace *ns, uint64_t id)
{
    if (id > NS_ID_MAX) {
        return find_view(ns, id);
    }
    uint32_t ref = index_first(&ns->by_id, hash_id(ns, id));
    while (ref != 0 && inode_at(ns, ref)->id != id) {
        ref = index_next(&ns->by_id, ref);
    }
    return inode_at(ns, ref);
}

uint64_t inode_id(const struct inode *inode)
{
    static_assert(NS_ID_MAX == (1ULL << GFS_SNAPSHOTS_SHIFT) - 1, "the upper bits are free");
    return inode->is_view ? (uint64_t)inode->id_next << GFS_SNAPSHOTS_SHIFT | inode->id : inode->id;
}

struct inode *ns_chunk_holder(const struct namespace *ns, uint64_t inode_id)
{
    struct inode *inode = inode_find(ns, inode_id);
    return inode != NULL && !inode->trash ? inode : NULL;
}

enum gfs_err ns_inode(const struct namespace *ns, uint64_t inode_id, struct inode **ret_inode)
{
    struct inode *inode = inode_find(ns, inode_id);
    if (inode == NULL || inode->trash || inode->saved) {
        return GFS_ERR_STALE_HANDLE;
    }
    *ret_inode = inode;
    return GFS_OK;
}

enum gfs_err ns_reserve_slots(struct namespace *ns, uint32_t count)
{
    enum gfs_err err = slab_reserve(&ns->inodes, count);
    if (err == GFS_OK) {
        err = slab_reserve(&ns->uses, count);
    }
    if (err == GFS_OK) {
        err = slab_reserve(&ns->dentries, count);
    }
    return err == GFS_OK ? index_reserve(&ns->by_id, count) : err;
}

int64_t ns_since(const struct namespace *ns, const struct inode *inode)
{
    return (int64_t)inode_dentry(ns, inode)->since_ms;
}

void ns_set_since(struct namespace *ns, const struct inode *inode, int64_t since_ms)
{
    dentry_set_since(inode_dentry(ns, inode), since_ms);
}

void dentry_set_since(struct dentry *dentry, int64_t since_ms)
{
    dentry->since_ms = since_ms > 0 ? (uint64_t)ns_clamp_time(since_ms) : 0;
}

static bool is_owner(const struct ns_owner *owner, uint32_t uid, uint32_t gid,
                     const struct acl *acl)
{
    if (owner->uid != uid || owner->gid != gid || owner->acl == NULL || acl == NULL) {
        return owner->uid == uid && owner->gid == gid && owner->acl == acl;
    }
    return owner->acl->count == acl->count &&
           memcmp(owner->acl->entries, acl->entries, acl->count * sizeof(acl->entries[0])) == 0;
}

static uint16_t *owner_bucket(struct namespace *ns, uint32_t uid, uint32_t gid,
                              const struct acl *acl)
{
    uint64_t hash = index_mix(ns->options.seed ^ ((uint64_t)uid << 32 | gid));
    if (acl != NULL) {
        hash = index_hash_bytes(hash, acl->entries, acl->count * sizeof(acl->entries[0]));
    }
    return &ns->owner_buckets[hash % NS_OWNERS_MAX];
}

enum gfs_err ns_intern_owner(struct namespace *ns, uint32_t uid, uint32_t gid,
                             const struct acl *acl, uint16_t *ret_owner)
{
    acl = acl != NULL && acl->count > 0 ? acl : NULL;
    uint16_t *bucket = owner_bucket(ns, uid, gid, acl);
    uint32_t i = *bucket;
    while (i != 0 && !is_owner(&ns->owners[i], uid, gid, acl)) {
        i = ns->owner_next[i];
    }
    if (!is_owner(&ns->owners[i], uid, gid, acl)) {
        i = ns->owner_free != 0 ? ns->owner_free : ns->owner_count;
        struct ns_owner owner = {.uid = uid, .gid = gid};
        enum gfs_err err = ns_limit_check(ns, LIMIT_OWNERS, 1);
        if (err == GFS_OK && acl != NULL) {
            err = ns_limit_check(ns, LIMIT_ACLS, 1);
        }
        if (err != GFS_OK) {
            return err;
        }
        if (acl != NULL && (owner.acl = malloc(sizeof(*acl))) == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
        if (acl != NULL) {
            *owner.acl = *acl;
            ns->acl_count++;
        }
        if (ns->owner_free != 0) {
            ns->owner_free = ns->owner_next[i];
            ns->owner_free_count--;
        } else {
            ns->owner_count++;
        }
        ns->owners[i] = owner;
        ns->owner_next[i] = *bucket;
        *bucket = (uint16_t)i;
    }
    *ret_owner = (uint16_t)i;
    return GFS_OK;
}

static void free_owner(struct namespace *ns, uint16_t i)
{
    struct ns_owner *owner = &ns->owners[i];
    assert(i != 0 && owner->inode_count == 0);
    uint16_t *link = owner_bucket(ns, owner->uid, owner->gid, owner->acl);
    while (*link != i) {
        assert(*link != 0);
        link = &ns->owner_next[*link];
    }
    *link = ns->owner_next[i];
    ns->acl_count -= owner->acl != NULL;
    free(owner->acl);
    *owner = (struct ns_owner){0};
    ns->owner_next[i] = ns->owner_free;
    ns->owner_free = i;
    ns->owner_free_count++;
}

void ns_hold_owner(struct namespace *ns, uint16_t owner)
{
    assert(owner < ns->owner_count);
    ns->owners[owner].inode_count += owner != 0;
}

void ns_release_owner(struct namespace *ns, uint16_t owner)
{
    if (owner != 0) {
        assert(ns->owners[owner].inode_count > 0);
        if (--ns->owners[owner].inode_count == 0) {
            free_owner(ns, owner);
        }
    }
}

void ns_set_owner(struct namespace *ns, struct inode *inode, uint16_t owner)
{
    ns_hold_owner(ns, owner);
    ns_release_owner(ns, inode->owner);
    inode->owner = owner;
}

struct inode *ns_add_inode(struct namespace *ns, uint64_t id, bool is_dir)
{
    assert(id != 0);
    assert_slow(inode_find(ns, id) == NULL);
    uint32_t ref = slab_alloc(&ns->inodes);
    struct inode *inode = inode_at(ns, ref);
    inode->id = id;
    inode->is_dir = is_dir;
    inode->dentry = slab_alloc(&ns->dentries);
    inode_dentry(ns, inode)->inode = ref;
    index_insert(&ns->by_id, hash_id(ns, id), ref);
    ns->root = id == NS_ROOT_INODE ? ref : ns->root;
    if (is_dir) {
        inode->length_bytes = slab_alloc(&ns->uses);
        ns->directories++;
    } else {
        ns->files++;
    }
    return inode;
}

void inode_set_saved(struct namespace *ns, struct inode *inode, uint64_t ref)
{
    *(inode->is_dir ? &ns->directories : &ns->files) -= !inode->saved;
    inode->saved = 1;
    inode_dentry(ns, inode)->since_ms = ref;
}

void ns_set_length(struct namespace *ns, struct inode *file, uint64_t length_bytes)
{
    assert(!file->is_dir && !file->is_view);
    ns->length_bytes += file->saved ? 0 : length_bytes - file->length_bytes;
    const struct dir_use more = {.bytes = length_bytes - file->length_bytes};
    dentry_use_add(ns, inode_dentry(ns, file), &more);
    if (file->orphan) {
        orphan_charge(ns, file, more.bytes);
    }
    file->length_bytes = length_bytes;
}

struct dir_use inode_use(const struct namespace *ns, const struct inode *inode)
{
    struct dir_use use = {inode->length_bytes, 1, 0, inode->has_links, inode->retained};
    if (inode->is_dir) {
        use = *dir_use_at(ns, inode);
        use.inodes++;
        use.directories++;
    }
    return use;
}

struct dir_use dentry_use(const struct namespace *ns, const struct dentry *dentry)
{
    const struct inode *inode = dentry_inode(ns, dentry);
    struct dir_use use = inode_use(ns, inode);
    use.bytes = inode_dentry(ns, inode) == dentry ? use.bytes : 0;
    return use;
}

static void trash_use_add(struct namespace *ns, const struct dir_use *more)
{
    ns->trash.past.totals.bytes += more->bytes;
    ns->trash.past.totals.files += more->inodes - more->directories;
    ns->trash.past.totals.directories += more->directories;
}

static struct dir_use negated(const struct dir_use *use)
{
    return (struct dir_use){-use->bytes, -use->inodes, -use->directories, -use->linked,
                            -use->retained};
}

void dentry_set_kept(struct namespace *ns, struct dentry *dentry, bool kept)
{
    assert(dentry->parent == 0 && dentry->kept != kept);
    struct dir_use use = dentry_use(ns, dentry);
    use = kept ? use : negated(&use);
    trash_use_add(ns, &use);
    dentry->kept = kept;
    if (!kept) {
        dentry->past = 0;
    }
    link_sweep_request(ns, dentry_inode(ns, dentry));
}

void dentry_use_add(struct namespace *ns, const struct dentry *dentry, const struct dir_use *more)
{
    if (dentry->parent != 0) {
        dir_use_add(ns, inode_at(ns, dentry->parent), more);
    } else if (dentry->kept) {
        trash_use_add(ns, more);
    }
}

void dir_use_add(struct namespace *ns, struct inode *dir, const struct dir_use *more)
{
    for (const struct dentry *dentry; dir != NULL; dir = inode_at(ns, dentry->parent)) {
        dentry = inode_dentry(ns, dir);
        if (dentry->kept) {
            trash_use_add(ns, more);
        }
        struct dir_use *use = dir_use_at(ns, dir);
        if (more->bytes != 0) {
            pending_mark_id(ns->pending, PENDING_USAGE, dir->id);
        }
        use->bytes += more->bytes;
        use->inodes += more->inodes;
        use->directories += more->directories;
        use->linked += more->linked;
        use->retained += more->retained;
        assert_slow(use->directories <= use->inodes && use->inodes <= UINT32_MAX);
        if (ns->recounted != NULL && ns->recounted->dir == inode_ref(ns, dir)) {
            ns->recounted->changed = true;
        }
    }
}

void dir_use_watch(struct namespace *ns, struct ns_recounted *watch)
{
    ns->recounted = watch;
}

void dir_use_take(struct namespace *ns, struct inode *dir, const struct dir_use *less)
{
    const struct dir_use more = negated(less);
    dir_use_add(ns, dir, &more);
}

int64_t ns_clamp_time(int64_t time_ms)
{
    if (time_ms > NS_TIME_MAX_MS) {
        return NS_TIME_MAX_MS;
    }
    return time_ms < -NS_TIME_MAX_MS ? -NS_TIME_MAX_MS : time_ms;
}

struct inode *ns_list_first(const struct namespace *ns, const struct ns_inode_list *list)
{
    return list->first != 0 ? dentry_inode(ns, dentry_at(ns, list->first)) : NULL;
}

void ns_list_append(struct namespace *ns, struct ns_inode_list *list, struct inode *inode)
{
    struct dentry *dentry = inode_dentry(ns, inode);
    uint32_t ref = dentry_ref(ns, dentry);
    assert(dentry->parent == 0);
    assert(dentry->left == 0 && dentry->right == 0 && list->first != ref); /* in no list */
    assert((list->count == 0) == (list->last == 0));
    dentry->left = list->last;
    dentry->right = 0;
    if (list->last != 0) {
        dentry_at(ns, list->last)->right = ref;
    } else {
        list->first = ref;
    }
    list->last = ref;
    list->count++;
}

void ns_list_remove(struct namespace *ns, struct ns_inode_list *list, struct inode *inode)
{
    struct dentry *dentry = inode_dentry(ns, inode);
    assert(dentry->parent == 0 && list->count > 0);
    assert((dentry->left == 0) == (dentry == dentry_at(ns, list->first)));
    assert((dentry->right == 0) == (dentry == dentry_at(ns, list->last)));
    if (dentry->left != 0) {
        dentry_at(ns, dentry->left)->right = dentry->right;
    } else {
        list->first = dentry->right;
    }
    if (dentry->right != 0) {
        dentry_at(ns, dentry->right)->left = dentry->left;
    } else {
        list->last = dentry->left;
    }
    dentry->left = dentry->right = 0;
    list->count--;
}

uint32_t inode_dentry_count(const struct namespace *ns, const struct inode *inode)
{
    return inode->has_links ? inode_links(ns, inode)->count : 1;
}

struct dentry *inode_dentry_at(const struct namespace *ns, const struct inode *inode, uint32_t i)
{
    assert(i < inode_dentry_count(ns, inode));
    return inode->has_links ? dentry_at(ns, inode_links(ns, inode)->links[i].dentry)
                            : inode_dentry(ns, inode);
}

bool dentry_is_live(const struct namespace *ns, const struct dentry *dentry, uint32_t *inout_steps)
{
    for (; dentry->parent != 0; ++*inout_steps) {
        dentry = dentry_above(ns, dentry);
    }
    const struct inode *top = dentry_inode(ns, dentry);
    return !dentry->kept && !top->trash && !top->orphan && !top->saved;
}

struct dentry *inode_live_dentry(const struct namespace *ns, const struct inode *inode,
                                 const struct dentry *except)
{
    uint32_t steps = 0;
    struct dentry *primary = inode_dentry(ns, inode);
    if (primary != except && dentry_is_live(ns, primary, &steps)) {
        return primary;
    }
    uint32_t removed_dir = 0;
    for (uint32_t i = 0; inode->has_links && i < inode_dentry_count(ns, inode); i++) {
        struct dentry *dentry = inode_dentry_at(ns, inode, i);
        if (dentry == except || (dentry->parent != 0 && dentry->parent == removed_dir)) {
            continue;
        }
        if (dentry_is_live(ns, dentry, &steps)) {
            return dentry;
        }
        removed_dir = dentry->parent;
    }
    return NULL;
}

void link_sweep_request(struct namespace *ns, const struct inode *dir)
{
    if (dir->is_dir && dir_use_at(ns, dir)->linked > 0) {
        ns->links.sweep_rounds = ns->links.sweep_at == 0 ? 1 : 2;
    }
}

uint32_t ns_name_count(const struct namespace *ns, const struct inode *inode)
{
    return inode_dentry_count(ns, inode);
}

bool ns_has_links(const struct namespace *ns, const struct inode *inode)
{
    return inode_use(ns, inode).linked > 0;
}

const struct inode *ns_parent(const struct namespace *ns, const struct inode *inode)
{
    return inode_parent(ns, inode);
}

const struct inode *ns_dentry_dir(const struct namespace *ns, const struct dentry *dentry)
{
    return inode_at(ns, dentry->parent);
}

struct inode *orphan_quota_dir(const struct namespace *ns, const struct inode *file)
{
    assert(file->orphan);
    struct inode *dir = inode_find(ns, orphan_quota_id(inode_dentry(ns, file)));
    return dir != NULL && dir->is_dir ? dir : NULL;
}

void orphan_charge(struct namespace *ns, const struct inode *file, uint64_t more_bytes)
{
    struct inode *dir = orphan_quota_dir(ns, file);
    if (dir != NULL) {
        dir_more_at(ns, dir)->orphan_bytes += more_bytes;
        dir_use_add(ns, dir, &(struct dir_use){.bytes = more_bytes});
    }
}

bool dentry_is_below(const struct namespace *ns, const struct dentry *dentry, uint64_t above_id)
{
    while (dentry_inode(ns, dentry)->id != above_id) {
        if (dentry->parent == 0) {
            return false;
        }
        dentry = dentry_above(ns, dentry);
    }
    return true;
}

bool ns_is_below(const struct namespace *ns, const struct inode *inode, uint64_t above_id)
{
    if (inode == NULL || !inode->has_links) {
        return inode != NULL && dentry_is_below(ns, inode_dentry(ns, inode), above_id);
    }
    const struct inode *above = inode_find(ns, above_id);
    if (above == NULL || !above->is_dir || !ns_has_links(ns, above)) {
        return above == inode;
    }
    uint32_t last_parent = 0;
    for (uint32_t i = 0; i < inode_dentry_count(ns, inode); i++) {
        const struct dentry *dentry = inode_dentry_at(ns, inode, i);
        if (dentry->parent != last_parent && dentry_is_below(ns, dentry, above_id)) {
            return true;
        }
        last_parent = dentry->parent;
    }
    return false;
}

bool ns_next_parent_below(const struct namespace *ns, const struct inode *inode, uint64_t top_id,
                          uint32_t *inout_at, const struct inode **ret_dir)
{
    while (*inout_at < inode_dentry_count(ns, inode)) {
        const struct dentry *dentry = inode_dentry_at(ns, inode, (*inout_at)++);
        if (dentry_is_below(ns, dentry, top_id)) {
            *ret_dir = ns_dentry_dir(ns, dentry);
            return true;
        }
    }
    return false;
}

bool ns_is_removed(const struct namespace *ns, const struct inode *inode)
{
    bool may_be_open = inode->held || (inode->orphan && ns->open_files.holds_all);
    return !may_be_open && inode_live_dentry(ns, inode, NULL) == NULL;
}

bool ns_has_lost_names(const struct namespace *ns, const struct inode *inode)
{
    return !inode->anonymous && inode_live_dentry(ns, inode, NULL) == NULL;
}

bool ns_is_kept(const struct namespace *ns, const struct inode *inode)
{
    const struct dentry *top = inode_dentry(ns, inode);
    while (top->parent != 0) {
        top = dentry_above(ns, top);
    }
    if (inode->saved) {
        return top->inode == ns->saved.top;
    }
    return top->kept && (!inode->has_links || inode_live_dentry(ns, inode, NULL) == NULL);
}

unsigned ns_add_exemptions(struct namespace *ns, unsigned exemptions)
{
    unsigned former = ns->exemptions;
    ns->exemptions |= exemptions;
    return former;
}

void ns_reset_exemptions(struct namespace *ns, unsigned former)
{
    ns->exemptions = former;
}

bool ns_is_exempt(const struct namespace *ns, enum exemption exemption)
{
    return (ns->exemptions & exemption) != 0;
}
