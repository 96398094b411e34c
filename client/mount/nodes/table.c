/*
 * The nodes by inode, the lists of those that have something to do, and the stamps. Layer 5.
 *
 * An invalidation can overtake the reply that it is about, even before there is a node. So a task
 * takes a ticket before it asks the master, and its reply may be cached only if nothing that it
 * shows has been stamped since. Names, and inodes without a node, share their stamps by hash.
 */
#include "table.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define NUMBERS_MAX 10U      /* in a copy */
#define FORMAT_MASK 0170000U /* of st_mode */
#define FORMAT_FILE 0100000U
#define FORMAT_DIR  0040000U

/* NULL: the inode has no node, not even a packed one. */
static struct node_stamps *own_stamps(const struct node_table *table, uint64_t inode)
{
    struct node *node;
    struct node_packed *packed;
    HASH_FIND(hh, table->nodes, &inode, sizeof(inode), node);
    if (node != NULL) {
        return &node->stamps;
    }
    HASH_FIND(hh, table->packed, &inode, sizeof(inode), packed);
    return packed != NULL ? &packed->stamps : NULL;
}

static struct node_stamps shared_stamps(const struct node_table *table, uint64_t inode)
{
    struct node_stamps stamps = table->inode_stamps[inode % NODE_STAMPS].stamps;
    if (table->inode_stamps[inode % NODE_STAMPS].inode != inode) {
        stamps.since = stamps.attrs;
        stamps.change = 0;
    }
    return stamps;
}

static struct node_stamps stamps_of(const struct node_table *table, uint64_t inode)
{
    const struct node_stamps *own = own_stamps(table, inode);
    return own != NULL ? *own : shared_stamps(table, inode);
}

static struct node_stamps *stamps_to_change(struct node_table *table, uint64_t inode)
{
    struct node_stamps *own = own_stamps(table, inode);
    if (own != NULL) {
        return own;
    }
    table->inode_stamps[inode % NODE_STAMPS].stamps = shared_stamps(table, inode);
    table->inode_stamps[inode % NODE_STAMPS].inode = inode;
    return &table->inode_stamps[inode % NODE_STAMPS].stamps;
}

static struct node *add(struct node_table *table, uint64_t inode, void *copy)
{
    struct node *node = need_memory(sizeof(*node));
    *node = (struct node){
        .inode = inode,
        .copy = copy,
        .stamps = shared_stamps(table, inode),
        .cache = {.size_limit = UINT64_MAX, .next_limit = UINT64_MAX},
        .invalidation.wanted_offset = NODE_NO_PAGES,
    };
    HASH_ADD(hh, table->nodes, inode, sizeof(node->inode), node);
    return node;
}

struct node *node_add(struct node_table *table, uint64_t inode)
{
    return add(table, inode, nodes_copy(table, SAVED_INODE, inode, NULL));
}

void node_remove(struct node_table *table, struct node *node)
{
    assert(table->nodes != NULL);
    HASH_DEL(table->nodes, node);
    struct node_stamps *shared = stamps_to_change(table, node->inode);
    *shared = (struct node_stamps){.attrs = max_u64(shared->attrs, node->stamps.attrs),
                                   .xattrs = max_u64(shared->xattrs, node->stamps.xattrs),
                                   .since = node->stamps.since,
                                   .change = node->stamps.change};
}

void node_pack(struct node_table *table, struct node *take_node)
{
    const struct node_cache *cache = &take_node->cache;
    struct node_packed *packed = need_memory(sizeof(*packed));
    *packed = (struct node_packed){
        .attr = take_node->attr,
        .lookups = take_node->lookups,
        .copy = take_node->copy,
        .packed_at = table->clock,
        .changed_at = max_u64(take_node->learned_at, take_node->written_at),
        .attr_ticket = take_node->attr_ticket,
        .no_xattrs_ticket = take_node->no_xattrs_ticket,
        .linked_ticket = take_node->linked_ticket,
        .attr_change = cache->attr_change,
        .page_change = cache->page_change,
        .size = cache->size,
        .size_limit = cache->size_limit,
        .stamps = take_node->stamps,
        .shown_ctime = take_node->shown_ctime,
        .has_attrs = cache->has_attrs,
        .has_pages = cache->has_pages,
        .is_size_assumed = cache->is_size_assumed,
        .is_restored = take_node->is_restored,
    };
    assert(packed->attr.inode == take_node->inode && table->nodes != NULL);
    HASH_ADD(hh, table->packed, attr.inode, sizeof(packed->attr.inode), packed);
    HASH_DEL(table->nodes, take_node);
    free(take_node);
}

static struct node *unpack(struct node_table *table, struct node_packed *take_packed)
{
    const struct node_packed *packed = take_packed;
    struct node *node = add(table, packed->attr.inode, packed->copy);
    node->attr = packed->attr;
    node->lookups = packed->lookups;
    node->stamps = packed->stamps;
    node->shown_ctime = packed->shown_ctime;
    node->is_restored = packed->is_restored;
    node->learned_at = node->written_at = packed->changed_at;
    node->attr_ticket = packed->attr_ticket;
    node->no_xattrs_ticket = packed->no_xattrs_ticket;
    node->linked_ticket = packed->linked_ticket;
    node->is_outdated = packed->packed_at < table->all_stamp;
    node->cache = (struct node_cache){
        .has_attrs = packed->has_attrs,
        .has_pages = packed->has_pages,
        .has_written_pages = packed->has_pages,
        .attr_change = packed->attr_change,
        .page_change = node->is_outdated ? 0 : packed->page_change,
        .size = packed->size,
        .size_max = packed->size,
        .size_limit = packed->size_limit,
        .next_limit = packed->size_limit,
        .has_size = true,
        .is_size_assumed = packed->is_size_assumed,
    };
    HASH_DEL(table->packed, take_packed);
    free(take_packed);
    node_touch(table, node);
    return node;
}

struct node *node_find(struct node_table *table, uint64_t inode)
{
    struct node *node;
    struct node_packed *packed = NULL;
    HASH_FIND(hh, table->nodes, &inode, sizeof(inode), node);
    if (node == NULL) {
        HASH_FIND(hh, table->packed, &inode, sizeof(inode), packed);
    }
    return packed != NULL ? unpack(table, packed) : node;
}

size_t nodes_count(const struct node_table *table)
{
    return HASH_COUNT(table->nodes) + HASH_COUNT(table->packed);
}

/* An inode that is not known here was given to the kernel by an earlier daemon. */
struct node *node_ref(struct node_table *table, uint64_t inode)
{
    struct node *node = node_find(table, inode);
    if (node == NULL) {
        node = node_add(table, inode);
        node->lookups = 1;
        node->is_restored = true;
        node->cache.given_ms = nodes_kernel_ms(table);
        node->cache.has_attrs = node->cache.has_pages = true;
    }
    node->refs++;
    return node;
}

void node_unref(struct node_table *table, struct node *node)
{
    assert(node->refs > 0);
    node->refs--;
    node_touch(table, node);
}

bool node_mode_is_file(uint32_t mode)
{
    return (mode & FORMAT_MASK) == FORMAT_FILE || mode == 0;
}

bool node_is_dir(const struct node *node)
{
    return (node->attr.mode & FORMAT_MASK) == FORMAT_DIR;
}

bool node_is_file(const struct node *node)
{
    return node_mode_is_file(node->attr.mode);
}

void node_touch(struct node_table *table, struct node *node)
{
    if (node->list != NULL && node->list != &table->ready) {
        DL_DELETE(*node->list, node);
    }
    if (node->list != &table->ready) {
        DL_APPEND(table->ready, node);
        node->list = &table->ready;
    }
}

bool nodes_is_due(struct node_table *table, uint64_t due_ms)
{
    if (due_ms > table->now_ms) {
        table->due_ms = min_u64(table->due_ms, due_ms);
    }
    return due_ms <= table->now_ms;
}

bool node_is_due(struct node_table *table, struct node *node, uint64_t due_ms)
{
    if (due_ms > table->now_ms) {
        node->due_ms = min_u64(node->due_ms, due_ms);
    }
    return due_ms <= table->now_ms;
}

static size_t name_index(uint64_t dir, const char *name)
{
    unsigned hash;
    HASH_VALUE(name, strlen(name) + 1, hash);
    return (dir + hash) % NODE_STAMPS;
}

void nodes_stamp(struct node_table *table, uint64_t inode, const char *name)
{
    if (name != NULL) {
        table->name_stamps[name_index(inode, name)] = ++table->clock;
        return;
    }
    struct node_stamps *stamps = stamps_to_change(table, inode);
    stamps->since = stamps->attrs = ++table->clock;
    stamps->change = 0;
}

void nodes_stamp_version(struct node_table *table, uint64_t inode, uint64_t change)
{
    struct node_stamps *stamps = stamps_to_change(table, inode);
    stamps->change = max_u64(stamps->change, change);
    stamps->attrs = ++table->clock;
}

void nodes_stamp_xattrs(struct node_table *table, uint64_t inode)
{
    stamps_to_change(table, inode)->xattrs = ++table->clock;
}

bool nodes_is_latest(const struct node_table *table, uint64_t ticket, uint64_t inode,
                     uint64_t change)
{
    const struct node_stamps stamps = stamps_of(table, inode);
    return table->all_stamp <= ticket &&
           (stamps.attrs <= ticket || (stamps.since <= ticket && stamps.change <= change));
}

bool nodes_is_unchanged(const struct node_table *table, uint64_t ticket, uint64_t inode,
                        const char *name)
{
    uint64_t stamp =
        name != NULL ? table->name_stamps[name_index(inode, name)] : stamps_of(table, inode).attrs;
    return max_u64(table->all_stamp, stamp) <= ticket;
}

/* ---- copies, for a successor ---- */

void nodes_copy_numbers(const struct node_table *table, enum saved_type kind, uint64_t number,
                        const uint64_t *values, size_t count, void **inout_copy)
{
    char text[NUMBERS_MAX * sizeof("18446744073709551615 ")];
    size_t used = 0;
    assert(count > 0 && count <= NUMBERS_MAX);
    if (table->saved == NULL) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        used += (size_t)snprintf(text + used, sizeof(text) - used, "%" PRIu64 " ", values[i]);
    }
    void *earlier = *inout_copy;
    *inout_copy = nodes_copy(table, kind, number, text);
    nodes_drop_copy(table, &earlier);
}

uint64_t nodes_next_number(const char **inout_text)
{
    char *end;
    uint64_t value = strtoull(*inout_text, &end, 10);
    *inout_text = end;
    return value;
}
