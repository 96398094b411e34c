#include "link_table.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define LINK_SCAN_STEP 64U /* entries that are scanned or moved for the cost of one step */

_Static_assert(NS_LINKS_MAX <= UINT16_MAX, "a table counts in 16 bits");

void link_tables_release(struct namespace *ns)
{
    struct slab *tables = &ns->links.tables;
    for (uint32_t ref = slab_next_used(tables, 1); ref != 0;
         ref = slab_next_used(tables, ref + 1)) {
        free(((struct link_table *)slab_at(tables, ref))->links);
    }
    slab_release(tables);
}

/* ---- reading ------------------------------------------------------------------------------- */

struct dentry *past_dentry(const struct namespace *ns, const struct past *past)
{
    assert(past->holds);
    const struct inode *inode = inode_find(ns, past->inode);
    uint32_t i = inode_dentry_count(ns, inode);
    struct dentry *dentry = NULL;
    do {
        dentry = inode_dentry_at(ns, inode, --i);
        assert(dentry->kept);
    } while (dentry->past != slab_ref(&ns->trash.past.slab, past));
    return dentry;
}

uint32_t inode_nlink(const struct namespace *ns, const struct inode *inode)
{
    if (inode->is_dir) {
        return 2 + dir_more_at(ns, inode)->subdirectories;
    }
    if (inode->held && inode_live_dentry(ns, inode, NULL) == NULL) {
        return 0;
    }
    return inode->has_links ? inode_links(ns, inode)->nlink : inode_parent(ns, inode) != NULL;
}

/* From both ends, because the oldest and the newest names are the likeliest. */
static uint32_t position_of(const struct link_table *table, uint32_t ref)
{
    for (uint32_t low = 0, end = table->count; low < end; low++, end--) {
        if (table->links[end - 1].dentry == ref) {
            return end - 1;
        }
        if (table->links[low].dentry == ref) {
            return low;
        }
    }
    return table->count;
}

static struct link *link_of(const struct link_table *table, uint32_t ref)
{
    uint32_t at = position_of(table, ref);
    assert(at < table->count);
    return &table->links[at];
}

uint32_t link_position(const struct namespace *ns, const struct dentry *dentry)
{
    const struct inode *inode = dentry_inode(ns, dentry);
    uint32_t ref = dentry_ref(ns, dentry);
    return inode->has_links ? position_of(inode_links(ns, inode), ref) : inode->dentry != ref;
}

uint64_t link_order(const struct namespace *ns, const struct dentry *dentry)
{
    const struct inode *inode = dentry_inode(ns, dentry);
    if (!inode->has_links) {
        return 0;
    }
    return link_of(inode_links(ns, inode), dentry_ref(ns, dentry))->order;
}

/* The number of entries whose order is at most this. */
static uint32_t count_up_to(const struct link_table *table, uint64_t order)
{
    uint32_t low = 0;
    for (uint32_t end = table->count; low < end;) {
        uint32_t middle = (low + end) / 2;
        if (table->links[middle].order <= order) {
            low = middle + 1;
        } else {
            end = middle;
        }
    }
    return low;
}

bool link_order_is_taken(const struct namespace *ns, const struct inode *inode, uint64_t order)
{
    if (!inode->has_links) {
        return order == 1 && inode_parent(ns, inode) != NULL;
    }
    const struct link_table *table = inode_links(ns, inode);
    uint32_t count = count_up_to(table, order);
    return count > 0 && table->links[count - 1].order == order;
}

uint64_t link_next_order(const struct namespace *ns, const struct inode *file)
{
    if (!file->has_links) {
        return 2;
    }
    const struct link_table *table = inode_links(ns, file);
    uint32_t connected = count_up_to(table, LINK_ORDER_KEPT - 1);
    return connected > 0 ? table->links[connected - 1].order + 1 : 1;
}

/* ---- changing ------------------------------------------------------------------------------ */

static uint16_t grown(uint32_t cap)
{
    return (uint16_t)(2 * cap < NS_LINKS_MAX ? 2 * cap : NS_LINKS_MAX);
}

enum gfs_err link_reserve(struct namespace *ns, const struct inode *file, struct link **ret_room)
{
    assert(!file->is_dir);
    uint32_t count = inode_dentry_count(ns, file);
    if (count >= NS_LINKS_MAX) {
        return GFS_ERR_TOO_MANY_LINKS;
    }
    enum gfs_err err = slab_reserve(&ns->dentries, 1);
    if (err == GFS_OK) {
        err = slab_reserve(&ns->links.tables, 1);
    }
    *ret_room = NULL;
    if (err == GFS_OK && (!file->has_links || count == inode_links(ns, file)->cap)) {
        *ret_room = calloc(grown(count), sizeof(**ret_room));
        err = *ret_room != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    }
    return err;
}

static void insert(struct link_table *table, uint32_t ref, uint64_t order)
{
    assert(table->count < table->cap && order > 0);
    uint32_t at = count_up_to(table, order);
    assert(at == 0 || order == LINK_ORDER_KEPT || table->links[at - 1].order < order);
    memmove(&table->links[at + 1], &table->links[at], (table->count - at) * sizeof(struct link));
    table->links[at] = (struct link){.order = order, .dentry = ref};
    table->count++;
    table->unchecked++;
}

static void uncheck(struct link_table *table, struct link *link)
{
    table->live -= link->state == LINK_LIVE;
    table->unchecked += link->state != LINK_UNCHECKED;
    link->state = LINK_UNCHECKED;
}

static void erase(struct link_table *table, uint32_t ref)
{
    struct link *link = link_of(table, ref);
    uncheck(table, link);
    table->unchecked--;
    table->count--;
    memmove(link, link + 1, (size_t)(table->links + table->count - link) * sizeof(*link));
}

static void make_table(struct namespace *ns, struct inode *file, uint64_t order,
                       struct link *take_room)
{
    uint32_t only = file->dentry;
    file->dentry = slab_alloc(&ns->links.tables);
    file->has_links = 1;
    struct link_table *table = inode_links(ns, file);
    *table = (struct link_table){
        .links = take_room, .inode = inode_ref(ns, file), .primary = only, .cap = 2, .nlink = 1};
    ns->links.bytes += table->cap * sizeof(struct link);
    insert(table, only, order);
    dentry_use_add(ns, dentry_at(ns, only), &(struct dir_use){.linked = 1});
}

static void free_table(struct namespace *ns, struct inode *file)
{
    struct link_table *table = inode_links(ns, file);
    uint32_t only = table->primary;
    assert(table->count == 1 && table->links[0].dentry == only);
    dentry_use_add(ns, dentry_at(ns, only), &(struct dir_use){.linked = UINT64_MAX});
    ns->links.bytes -= table->cap * sizeof(struct link);
    free(table->links);
    if (ns->links.sweep_at == file->dentry) {
        ns->links.sweep_order = 0;
    }
    slab_free(&ns->links.tables, file->dentry);
    file->has_links = 0;
    file->dentry = only;
}

struct dentry *link_add(struct namespace *ns, struct inode *file, uint64_t order,
                        struct link *take_room)
{
    assert(!file->is_dir && !file->anonymous && !file->trash);
    if (!file->has_links) {
        struct dentry *only = inode_dentry(ns, file);
        bool is_unused = only->parent == 0 && !only->kept;
        uint64_t first = only->kept ? LINK_ORDER_KEPT : 1;
        make_table(ns, file, is_unused ? order : first, take_room);
        if (is_unused) {
            return only;
        }
    } else if (take_room != NULL) {
        struct link_table *full = inode_links(ns, file);
        memcpy(take_room, full->links, full->count * sizeof(struct link));
        free(full->links);
        full->links = take_room;
        ns->links.bytes += (size_t)(grown(full->cap) - full->cap) * sizeof(struct link);
        full->cap = grown(full->cap);
    }
    struct link_table *table = inode_links(ns, file);
    uint32_t ref = slab_alloc(&ns->dentries);
    dentry_at(ns, ref)->inode = table->inode;
    insert(table, ref, order);
    table->nlink++;
    assert(table->count <= NS_LINKS_MAX);
    return dentry_at(ns, ref);
}

void link_set_order(struct namespace *ns, const struct dentry *dentry, uint64_t order)
{
    struct link_table *table = inode_links(ns, dentry_inode(ns, dentry));
    erase(table, dentry_ref(ns, dentry));
    insert(table, dentry_ref(ns, dentry), order);
}

void link_moved(struct namespace *ns, const struct dentry *dentry)
{
    const struct inode *inode = dentry_inode(ns, dentry);
    if (inode->has_links) {
        struct link_table *table = inode_links(ns, inode);
        uncheck(table, link_of(table, dentry_ref(ns, dentry)));
    }
}

static void set_primary(struct namespace *ns, struct link_table *table, uint32_t ref)
{
    uint64_t bytes = inode_at(ns, table->inode)->length_bytes;
    assert(dentry_at(ns, ref)->inode == table->inode);
    if (table->primary != ref) {
        dentry_use_add(ns, dentry_at(ns, table->primary), &(struct dir_use){.bytes = -bytes});
        dentry_use_add(ns, dentry_at(ns, ref), &(struct dir_use){.bytes = bytes});
        table->primary = ref;
    }
}

void link_remove(struct namespace *ns, struct dentry *dentry)
{
    struct inode *file = dentry_inode(ns, dentry);
    uint32_t ref = dentry_ref(ns, dentry);
    assert(dentry->parent == 0 && !dentry->kept);
    if (!file->has_links) {
        return;
    }
    struct link_table *table = inode_links(ns, file);
    if (table->count == 1) {
        free_table(ns, file);
        return;
    }
    erase(table, ref);
    if (table->primary == ref) {
        set_primary(ns, table, table->links[0].dentry);
    }
    slab_free(&ns->dentries, ref);
}

/* Marks a part of the entries as unchecked. Returns the order of the next part; 0: none. */
static uint64_t link_recheck(struct link_table *table, uint64_t from_order)
{
    uint32_t at = count_up_to(table, from_order - 1);
    for (uint32_t left = LINK_CHECK_MAX; left > 0 && at < table->count; left--) {
        uncheck(table, &table->links[at++]);
    }
    return at < table->count && table->links[at].order != LINK_ORDER_KEPT ? table->links[at].order
                                                                          : 0;
}

bool link_sweep_is_due(const struct namespace *ns)
{
    return ns->links.sweep_rounds > 0;
}

struct link_table *link_sweep_next(struct namespace *ns)
{
    assert(link_sweep_is_due(ns));
    struct ns_links *links = &ns->links;
    if (links->sweep_order == 0) {
        links->sweep_at = slab_next_used(&links->tables, links->sweep_at + 1);
        links->sweep_order = links->sweep_at != 0;
    }
    if (links->sweep_at == 0) {
        links->sweep_rounds--;
        return NULL;
    }
    struct link_table *table = slab_at(&links->tables, links->sweep_at);
    links->sweep_order = link_recheck(table, links->sweep_order);
    return table;
}

/* Returns the number of steps taken. */
static uint32_t check_entries(const struct namespace *ns, struct link_table *table)
{
    uint32_t steps = table->unchecked;
    uint32_t last_parent = 0;
    bool last_is_live = false;
    for (uint32_t i = table->count; table->unchecked > 0;) {
        assert(i > 0);
        struct link *link = &table->links[--i];
        if (link->state != LINK_UNCHECKED) {
            continue;
        }
        const struct dentry *dentry = dentry_at(ns, link->dentry);
        assert(dentry->inode == table->inode && (dentry->parent != 0) != dentry->kept);
        assert(dentry->kept == (link->order == LINK_ORDER_KEPT));
        if (dentry->parent != last_parent) {
            last_parent = dentry->parent;
            last_is_live = dentry_is_live(ns, dentry, &steps);
        }
        link->state = last_is_live ? LINK_LIVE : LINK_REMOVED;
        table->live += last_is_live;
        table->unchecked--;
    }
    return steps;
}

uint32_t link_refresh(struct namespace *ns, struct inode *inode)
{
    if (!inode->has_links) {
        return 0;
    }
    struct link_table *table = inode_links(ns, inode);
    uint32_t steps = check_entries(ns, table) + table->count / LINK_SCAN_STEP;
    assert(table->unchecked == 0 && table->live <= table->count);
    uint32_t first = 0;
    while (table->live > 0 && table->links[first].state != LINK_LIVE) {
        first++;
    }
    set_primary(ns, table, table->links[first].dentry);
    table->nlink =
        table->live > 0 ? table->live : (uint16_t)count_up_to(table, LINK_ORDER_KEPT - 1);
    if (table->count == 1) {
        free_table(ns, inode);
    }
    return steps;
}

void link_refresh_all(struct namespace *ns)
{
    const struct slab *tables = &ns->links.tables;
    for (uint32_t ref = slab_next_used(tables, 1); ref != 0;
         ref = slab_next_used(tables, ref + 1)) {
        const struct link_table *table = slab_at(tables, ref);
        (void)link_refresh(ns, inode_at(ns, table->inode));
    }
    ns->links.sweep_rounds = 0;
    ns->links.sweep_order = 0;
}
