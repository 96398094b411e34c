#include "cache.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <uthash.h>

#include "common/base/base.h"

#define STAMPS        16384U /* a collision costs one uncached reply */
#define NAME_MARGIN_S 60U    /* the kernel starts a name's lifetime later than the table does */
#define XATTRS        "/"    /* stamped like a name, which it cannot be */
#define AT_MASTER     "//"   /* likewise */

struct node {
    uint64_t inode;
    uint64_t lookups;
    uint64_t data_change; /* the version of the kernel's pages; 0: unknown */
    uint64_t attr_change; /* the version of all attributes given so far; 0: they differ */
    uint64_t bare_ticket; /* of a reply that showed no extended attributes; 0: none */
    bool is_dir;
    UT_hash_handle hh;
};

struct entry {
    struct cache_name *key;
    uint64_t until_s;
    UT_hash_handle hh;
};

struct cache {
    pthread_mutex_t lock;
    struct node *nodes;    /* as many as the kernel keeps */
    struct entry *entries; /* in the order of until_s */
    size_t names_max;
    uint64_t clock; /* counts changes */
    uint64_t all_stamp;
    uint64_t any_name_stamp;
    uint64_t stamps[STAMPS]; /* the clock at the last change of whatever hashes there */
};

static uint64_t *stamp_of(struct cache *cache, uint64_t inode, const char *name)
{
    unsigned hash = 0;
    if (name != NULL) {
        HASH_VALUE(name, strlen(name) + 1, hash);
    }
    return &cache->stamps[(inode + hash) % STAMPS];
}

static bool inode_is_current(struct cache *cache, uint64_t ticket, uint64_t inode)
{
    return cache->all_stamp <= ticket && *stamp_of(cache, inode, NULL) <= ticket;
}

/* The empty name stands for all entries of the directory. */
static bool name_is_current(struct cache *cache, uint64_t ticket, uint64_t dir, const char *name)
{
    return cache->all_stamp <= ticket && *stamp_of(cache, dir, name) <= ticket &&
           *stamp_of(cache, dir, "") <= ticket;
}

static struct node *find_node(struct cache *cache, uint64_t inode)
{
    struct node *node;
    HASH_FIND(hh, cache->nodes, &inode, sizeof(inode), node);
    return node;
}

static struct node *add_node(struct cache *cache, uint64_t inode, bool is_dir)
{
    struct node *node = need_memory(sizeof(*node));
    *node = (struct node){.inode = inode, .is_dir = is_dir};
    HASH_ADD(hh, cache->nodes, inode, sizeof(node->inode), node);
    return node;
}

static struct cache_name *remove_entry(struct cache *cache, struct entry *take_entry)
{
    struct cache_name *key = take_entry->key;
    assert(cache->entries != NULL && cache->entries->hh.prev == NULL);
    HASH_DEL(cache->entries, take_entry);
    assert(cache->entries != take_entry);
    free(take_entry);
    return key;
}

struct cache *cache_new(uint64_t root, size_t names_max)
{
    struct cache *cache = calloc(1, sizeof(*cache));
    if (cache != NULL) {
        pthread_mutex_init(&cache->lock, NULL);
        cache->names_max = names_max;
        cache->clock = 1;
        add_node(cache, root, true)->lookups = 1;
    }
    return cache;
}

void cache_free(struct cache *cache)
{
    if (cache == NULL) {
        return;
    }
    struct entry *entry = cache->entries;
    struct node *node = cache->nodes;
    HASH_CLEAR(hh, cache->entries);
    HASH_CLEAR(hh, cache->nodes);
    for (struct entry *next; entry != NULL; entry = next) {
        next = entry->hh.next;
        free(entry->key);
        free(entry);
    }
    for (struct node *next; node != NULL; node = next) {
        next = node->hh.next;
        free(node);
    }
    pthread_mutex_destroy(&cache->lock);
    free(cache);
}

uint64_t cache_ticket(struct cache *cache)
{
    pthread_mutex_lock(&cache->lock);
    uint64_t ticket = cache->clock;
    pthread_mutex_unlock(&cache->lock);
    return ticket;
}

unsigned cache_give_attr(struct cache *cache, uint64_t ticket, const struct gfs_inode_attr *attr,
                         unsigned lookups)
{
    pthread_mutex_lock(&cache->lock);
    struct node *node = find_node(cache, attr->inode);
    if (node == NULL && lookups > 0) {
        node = add_node(cache, attr->inode, S_ISDIR(attr->mode));
        node->attr_change = attr->change;
    }
    if (node != NULL) {
        node->lookups += lookups;
        node->attr_change = node->attr_change == attr->change ? attr->change : 0;
        node->bare_ticket = attr->has_xattrs ? 0 : ticket;
    }
    bool is_current = inode_is_current(cache, ticket, attr->inode);
    pthread_mutex_unlock(&cache->lock);
    return is_current ? CACHE_LIFETIME_S : 0;
}

/* False: the table is full. */
static bool track_name(struct cache *cache, struct cache_name *take_key, size_t key_bytes,
                       uint64_t now_s)
{
    struct entry *entry;
    HASH_FIND(hh, cache->entries, take_key, key_bytes, entry);
    if (entry == NULL && cache->entries != NULL && cache->entries->until_s < now_s) {
        entry = cache->entries;
    }
    if (entry != NULL) {
        free(remove_entry(cache, entry));
    }
    if (HASH_COUNT(cache->entries) >= cache->names_max) {
        free(take_key);
        return false;
    }
    entry = need_memory(sizeof(*entry));
    *entry = (struct entry){.key = take_key, .until_s = now_s + CACHE_LIFETIME_S + NAME_MARGIN_S};
    HASH_ADD_KEYPTR(hh, cache->entries, take_key, key_bytes, entry);
    return true;
}

unsigned cache_give_name(struct cache *cache, uint64_t ticket, uint64_t dir, const char *name,
                         uint64_t now_s)
{
    size_t name_bytes = strlen(name) + 1;
    struct cache_name *key = need_memory(sizeof(*key) + name_bytes);
    key->dir = dir;
    memcpy(key->name, name, name_bytes);
    pthread_mutex_lock(&cache->lock);
    bool is_tracked = track_name(cache, key, sizeof(*key) + name_bytes, now_s);
    bool is_current = name_is_current(cache, ticket, dir, name);
    pthread_mutex_unlock(&cache->lock);
    if (!is_current) {
        return 0;
    }
    return is_tracked ? CACHE_LIFETIME_S : CACHE_UNTRACKED_S;
}

bool cache_is_current(struct cache *cache, uint64_t ticket, uint64_t dir, const char *name,
                      uint64_t inode)
{
    pthread_mutex_lock(&cache->lock);
    bool is_current =
        name_is_current(cache, ticket, dir, name) && inode_is_current(cache, ticket, inode);
    pthread_mutex_unlock(&cache->lock);
    return is_current;
}

void cache_forget(struct cache *cache, uint64_t inode, uint64_t lookups)
{
    pthread_mutex_lock(&cache->lock);
    struct node *node = find_node(cache, inode);
    assert(node != NULL && node->lookups >= lookups);
    node->lookups -= lookups;
    if (node->lookups == 0) {
        HASH_DEL(cache->nodes, node);
        free(node);
    }
    pthread_mutex_unlock(&cache->lock);
}

static void stamp(struct cache *cache, uint64_t *at)
{
    pthread_mutex_lock(&cache->lock);
    *at = ++cache->clock;
    pthread_mutex_unlock(&cache->lock);
}

void cache_inode_changed(struct cache *cache, uint64_t inode)
{
    stamp(cache, stamp_of(cache, inode, XATTRS));
    cache_attr_changed(cache, inode);
}

void cache_attr_changed(struct cache *cache, uint64_t inode)
{
    stamp(cache, stamp_of(cache, inode, AT_MASTER));
    cache_attr_deferred(cache, inode);
}

void cache_attr_deferred(struct cache *cache, uint64_t inode)
{
    stamp(cache, stamp_of(cache, inode, NULL));
}

void cache_name_changed(struct cache *cache, uint64_t dir, const char *name)
{
    stamp(cache, &cache->any_name_stamp);
    stamp(cache, stamp_of(cache, dir, name));
}

void cache_dir_changed(struct cache *cache, uint64_t dir)
{
    stamp(cache, dir == 0 ? &cache->all_stamp : stamp_of(cache, dir, ""));
}

bool cache_has_inode(struct cache *cache, uint64_t inode)
{
    pthread_mutex_lock(&cache->lock);
    bool has = find_node(cache, inode) != NULL;
    pthread_mutex_unlock(&cache->lock);
    return has;
}

bool cache_has_dir(struct cache *cache, uint64_t inode)
{
    pthread_mutex_lock(&cache->lock);
    const struct node *node = find_node(cache, inode);
    bool has = node != NULL && node->is_dir;
    pthread_mutex_unlock(&cache->lock);
    return has;
}

bool cache_is_same_at_master(struct cache *cache, uint64_t ticket, uint64_t inode)
{
    pthread_mutex_lock(&cache->lock);
    bool is_same = cache->all_stamp <= ticket && cache->any_name_stamp <= ticket &&
                   *stamp_of(cache, inode, AT_MASTER) <= ticket;
    pthread_mutex_unlock(&cache->lock);
    return is_same;
}

bool cache_has_no_xattrs(struct cache *cache, uint64_t inode)
{
    pthread_mutex_lock(&cache->lock);
    const struct node *node = find_node(cache, inode);
    bool is_bare = node != NULL && node->bare_ticket != 0 &&
                   cache->all_stamp <= node->bare_ticket &&
                   *stamp_of(cache, inode, XATTRS) <= node->bare_ticket;
    pthread_mutex_unlock(&cache->lock);
    return is_bare;
}

bool cache_knows_only(struct cache *cache, uint64_t inode, uint64_t change)
{
    pthread_mutex_lock(&cache->lock);
    const struct node *node = find_node(cache, inode);
    bool knows = node != NULL && node->attr_change == change && change != 0;
    pthread_mutex_unlock(&cache->lock);
    return knows;
}

uint64_t cache_data_change(struct cache *cache, uint64_t inode)
{
    pthread_mutex_lock(&cache->lock);
    const struct node *node = find_node(cache, inode);
    uint64_t change = node != NULL ? node->data_change : 0;
    pthread_mutex_unlock(&cache->lock);
    return change;
}

bool cache_keeps_data(struct cache *cache, uint64_t inode, uint64_t change)
{
    return change != 0 && cache_data_change(cache, inode) == change;
}

void cache_data_written(struct cache *cache, uint64_t inode, uint64_t from, uint64_t to)
{
    pthread_mutex_lock(&cache->lock);
    struct node *node = find_node(cache, inode);
    if (node != NULL && node->data_change == from) {
        node->data_change = to;
    }
    pthread_mutex_unlock(&cache->lock);
}

void cache_data_dropped(struct cache *cache, uint64_t inode, uint64_t change)
{
    pthread_mutex_lock(&cache->lock);
    struct node *node = find_node(cache, inode);
    if (node != NULL) {
        node->data_change = change;
    }
    pthread_mutex_unlock(&cache->lock);
}

uint64_t *cache_list_inodes(struct cache *cache, size_t *ret_count)
{
    size_t count = 0;
    pthread_mutex_lock(&cache->lock);
    uint64_t *inodes = calloc(HASH_COUNT(cache->nodes) + 1, sizeof(*inodes));
    for (struct node *node = cache->nodes; inodes != NULL && node != NULL; node = node->hh.next) {
        inodes[count++] = node->inode;
    }
    pthread_mutex_unlock(&cache->lock);
    *ret_count = count;
    return inodes;
}

struct cache_name **cache_take_names(struct cache *cache, uint64_t dir, size_t *ret_count)
{
    size_t count = 0;
    pthread_mutex_lock(&cache->lock);
    struct cache_name **names = calloc(HASH_COUNT(cache->entries) + 1, sizeof(struct cache_name *));
    struct entry *entry, *next;
    HASH_ITER (hh, cache->entries, entry, next) {
        if (names != NULL && (dir == 0 || entry->key->dir == dir)) {
            names[count++] = remove_entry(cache, entry);
        }
    }
    pthread_mutex_unlock(&cache->lock);
    *ret_count = count;
    return names;
}
