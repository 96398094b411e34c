#include "entries.h"

#include <assert.h>
#include <string.h>

/* A treap of 2^31 entries is deeper than this with a chance far below that of a broken machine. */
#define ENTRIES_DEPTH_MAX 512u

static uint64_t entries_hash(const struct namespace *ns, uint32_t parent,
                             const struct path_name *name)
{
    uint64_t seed = ns->options.seed ^ (parent * 0x9e3779b97f4a7c15u);
    return index_hash_bytes(seed, name->data, name->len_bytes);
}

uint32_t entries_name_class(uint32_t name_bytes)
{
    return (name_bytes - 1) / 8;
}

struct path_name dentry_name(const struct namespace *ns, const struct dentry *dentry)
{
    if (dentry->parent == 0) {
        return (struct path_name){0};
    }
    uint32_t class = entries_name_class(dentry->name_bytes);
    return (struct path_name){slab_at(&ns->names[class], dentry->name), dentry->name_bytes};
}

struct path_name entries_name(const struct namespace *ns, const struct inode *inode)
{
    return dentry_name(ns, inode_dentry(ns, inode));
}

uint64_t entries_hash_item(const void *arg, const void *item)
{
    const struct namespace *ns = arg;
    const struct dentry *dentry = item;
    struct path_name name = dentry_name(ns, dentry);
    return entries_hash(ns, dentry->parent, &name);
}

static uint64_t entries_priority(const struct namespace *ns, uint32_t ref)
{
    return index_mix(ref ^ ns->options.seed);
}

static int entries_compare(const struct namespace *ns, const struct path_name *name,
                           const struct dentry *dentry)
{
    struct path_name other = dentry_name(ns, dentry);
    return path_name_compare(name, &other);
}

struct dentry *entries_lookup(const struct namespace *ns, const struct inode *dir,
                              const struct path_name *name)
{
    uint32_t parent = inode_ref(ns, dir);
    uint32_t ref = index_first(&ns->by_name, entries_hash(ns, parent, name));
    for (; ref != 0; ref = index_next(&ns->by_name, ref)) {
        struct dentry *dentry = dentry_at(ns, ref);
        if (dentry->parent == parent && dentry->name_bytes == name->len_bytes &&
            memcmp(dentry_name(ns, dentry).data, name->data, name->len_bytes) == 0) {
            return dentry;
        }
    }
    return NULL;
}

struct inode *entries_find(const struct namespace *ns, const struct inode *dir,
                           const struct path_name *name)
{
    const struct dentry *dentry = entries_lookup(ns, dir, name);
    return dentry != NULL ? dentry_inode(ns, dentry) : NULL;
}

enum gfs_err entries_reserve(struct namespace *ns, uint32_t name_bytes, uint32_t count)
{
    enum gfs_err err = slab_reserve(&ns->names[entries_name_class(name_bytes)], count);
    return err == GFS_OK ? index_reserve(&ns->by_name, count) : err;
}

/* Splits the tree at `ref` into names below and above `name`. */
static void entries_split(struct namespace *ns, uint32_t ref, const struct path_name *name,
                          uint32_t *below, uint32_t *above)
{
    while (ref != 0) {
        struct dentry *dentry = dentry_at(ns, ref);
        if (entries_compare(ns, name, dentry) > 0) {
            *below = ref;
            below = &dentry->right;
            ref = dentry->right;
        } else {
            *above = ref;
            above = &dentry->left;
            ref = dentry->left;
        }
    }
    *below = 0;
    *above = 0;
}

/* Joins two trees, all of `below` before all of `above`. */
static void entries_join(struct namespace *ns, uint32_t below, uint32_t above, uint32_t *link)
{
    while (below != 0 && above != 0) {
        struct dentry *low = dentry_at(ns, below);
        struct dentry *high = dentry_at(ns, above);
        if (entries_priority(ns, below) > entries_priority(ns, above)) {
            *link = below;
            link = &low->right;
            below = low->right;
        } else {
            *link = above;
            link = &high->left;
            above = high->left;
        }
    }
    *link = below != 0 ? below : above;
}

/* All but its place in the tree. */
static uint32_t entries_adopt(struct namespace *ns, struct inode *dir, const struct path_name *name,
                              struct dentry *dentry)
{
    assert(dir->is_dir && dentry->parent == 0 && !dentry->kept);
    assert(name->len_bytes > 0 && name->len_bytes <= GFS_NAME_MAX_BYTES);
    assert_slow(ns->loads || entries_lookup(ns, dir, name) == NULL);
    assert_slow(!dentry_is_below(ns, inode_dentry(ns, dir), dentry_inode(ns, dentry)->id));
    struct slab *names = &ns->names[entries_name_class(name->len_bytes)];
    uint32_t ref = dentry_ref(ns, dentry);
    uint32_t name_ref = slab_alloc(names);
    memcpy(slab_at(names, name_ref), name->data, name->len_bytes);
    dentry->name = name_ref;
    dentry->name_bytes = name->len_bytes;
    dentry->parent = inode_ref(ns, dir);
    if (!ns->loads) {
        index_insert(&ns->by_name, entries_hash(ns, dentry->parent, name), ref);
    }
    dir->count++;
    dir_more_at(ns, dir)->subdirectories += dentry_inode(ns, dentry)->is_dir;
    struct dir_use use = dentry_use(ns, dentry);
    dir_use_add(ns, dir, &use);
    return ref;
}

void entries_append(struct namespace *ns, struct inode *dir, const struct path_name *name,
                    struct dentry *dentry)
{
    uint32_t ref = entries_adopt(ns, dir, name, dentry);
    uint64_t priority = entries_priority(ns, ref);
    uint32_t *link = &dir->first;
    while (*link != 0 && entries_priority(ns, *link) >= priority) {
        link = &dentry_at(ns, *link)->right;
    }
    dentry->left = *link;
    dentry->right = 0;
    *link = ref;
}

void entries_insert(struct namespace *ns, struct inode *dir, const struct path_name *name,
                    struct dentry *dentry)
{
    uint32_t ref = entries_adopt(ns, dir, name, dentry);
    uint64_t priority = entries_priority(ns, ref);
    uint32_t *link = &dir->first;
    inode_mark(ns, dentry_inode(ns, dentry));
    while (*link != 0) {
        struct dentry *at = dentry_at(ns, *link);
        if (entries_priority(ns, *link) < priority) {
            break;
        }
        link = entries_compare(ns, name, at) < 0 ? &at->left : &at->right;
    }
    uint32_t below;
    uint32_t above;
    entries_split(ns, *link, name, &below, &above);
    dentry->left = below;
    dentry->right = above;
    *link = ref;
}

enum gfs_err entries_reserve_index(struct namespace *ns, uint32_t count)
{
    return index_reserve(&ns->by_name, count);
}

enum gfs_err entries_begin_load(struct namespace *ns, uint32_t inodes)
{
    ns->loads = true;
    return index_presize(&ns->by_id, inodes);
}

/* The hash of the item that comes ENTRIES_AHEAD later is made early, so that its bucket is in the
 * cache when it is its turn. */
enum gfs_err entries_index(struct namespace *ns)
{
    enum { ENTRIES_AHEAD = 16 };
    struct {
        uint64_t hash;
        uint32_t ref;
    } ahead[ENTRIES_AHEAD] = {{0}};
    ns->loads = false;
    enum gfs_err err = index_presize(&ns->by_name, ns->dentries.used_count);
    if (err != GFS_OK) {
        return err;
    }
    uint32_t ref = slab_next_used(&ns->dentries, 1);
    for (uint32_t i = 0, left = ENTRIES_AHEAD; left > 0; i = (i + 1) % ENTRIES_AHEAD) {
        if (ahead[i].ref != 0) {
            index_insert(&ns->by_name, ahead[i].hash, ahead[i].ref);
            ahead[i].ref = 0;
        }
        while (ref != 0 && dentry_at(ns, ref)->parent == 0) {
            ref = slab_next_used(&ns->dentries, ref + 1);
        }
        if (ref == 0) {
            left--;
            continue;
        }
        ahead[i].hash = entries_hash_item(ns, dentry_at(ns, ref));
        ahead[i].ref = ref;
        index_prefetch(&ns->by_name, ahead[i].hash);
        ref = slab_next_used(&ns->dentries, ref + 1);
    }
    return GFS_OK;
}

void entries_remove(struct namespace *ns, struct dentry *dentry)
{
    assert(dentry->parent != 0);
    struct path_name name = dentry_name(ns, dentry);
    struct inode *dir = inode_at(ns, dentry->parent);
    uint32_t ref = dentry_ref(ns, dentry);
    uint32_t *link = &dir->first;
    inode_mark(ns, dentry_inode(ns, dentry));
    while (*link != ref) {
        assert(*link != 0);
        struct dentry *at = dentry_at(ns, *link);
        link = entries_compare(ns, &name, at) < 0 ? &at->left : &at->right;
    }
    entries_join(ns, dentry->left, dentry->right, link);
    index_remove(&ns->by_name, entries_hash(ns, dentry->parent, &name), ref);
    slab_free(&ns->names[entries_name_class(dentry->name_bytes)], dentry->name);
    dentry->left = dentry->right = 0;
    dentry->name = dentry->name_next = 0;
    dentry->name_bytes = 0;
    dentry->parent = 0;
    dir->count--;
    dir_more_at(ns, dir)->subdirectories -= dentry_inode(ns, dentry)->is_dir;
    struct dir_use use = dentry_use(ns, dentry);
    dir_use_take(ns, dir, &use);
    assert((dir->count == 0) == (dir->first == 0));
    assert_slow(dir_more_at(ns, dir)->subdirectories <= dir->count);
    assert_slow(dir->count > 0 || dir_use_at(ns, dir)->inodes == 0);
}

size_t entries_list(const struct namespace *ns, const struct inode *dir,
                    const struct path_name *after, struct dentry **ret_entries, size_t max)
{
    /* Entries that are still to be given out, each before its right subtree. */
    uint32_t stack[ENTRIES_DEPTH_MAX];
    uint32_t depth = 0;
    size_t count = 0;
    for (uint32_t ref = dir->first; ref != 0;) {
        const struct dentry *at = dentry_at(ns, ref);
        if (after != NULL && entries_compare(ns, after, at) >= 0) {
            ref = at->right;
        } else {
            assert(depth < ENTRIES_DEPTH_MAX);
            stack[depth++] = ref;
            ref = at->left;
        }
    }
    while (depth > 0 && count < max) {
        struct dentry *at = dentry_at(ns, stack[--depth]);
        ret_entries[count++] = at;
        for (uint32_t ref = at->right; ref != 0; ref = dentry_at(ns, ref)->left) {
            assert(depth < ENTRIES_DEPTH_MAX);
            stack[depth++] = ref;
        }
    }
    return count;
}

/* Not the root: a directory that is emptied from there frees its references in the order of their
 * priorities. Names that are then created in order would get them back, and form one long chain. */
struct dentry *entries_any(const struct namespace *ns, const struct inode *dir)
{
    struct dentry *first = dentry_at(ns, dir->first);
    while (first != NULL && first->left != 0) {
        first = dentry_at(ns, first->left);
    }
    return first;
}
