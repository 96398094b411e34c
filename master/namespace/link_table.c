#include "link_table.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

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
    const struct inode *inode = inode_find(ns, past->inode);
    uint32_t i = inode_dentry_count(ns, inode);
    struct dentry *dentry = NULL;
    do {
        dentry = inode_dentry_at(ns, inode, --i);
        assert(dentry->kept);
    } while (dentry->past != slab_ref(&ns->past.slab, past));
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

static uint32_t position_of(const struct link_table *table, uint32_t ref)
{
    uint32_t i = table->count;
    do {
        assert(i > 0);
    } while (table->links[--i].dentry != ref);
    return i;
}

uint64_t link_order(const struct namespace *ns, const struct dentry *dentry)
{
    const struct inode *inode = dentry_inode(ns, dentry);
    if (!inode->has_links) {
        return 0;
    }
    const struct link_table *table = inode_links(ns, inode);
    return table->links[position_of(table, dentry_ref(ns, dentry))].order;
}

/* The number of entries whose order is at most this. */
static uint32_t count_up_to(const struct link_table *table, uint64_t order)
{
    uint32_t i = table->count;
    while (i > 0 && table->links[i - 1].order > order) {
        i--;
    }
    return i;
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
        *ret_room = calloc(2 * (size_t)count, sizeof(**ret_room));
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
}

static void erase(struct link_table *table, uint32_t ref)
{
    uint32_t at = position_of(table, ref);
    table->count--;
    memmove(&table->links[at], &table->links[at + 1], (table->count - at) * sizeof(struct link));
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
        ns->links.bytes += full->cap * sizeof(struct link);
        full->cap *= 2;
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

static void set_primary(struct namespace *ns, struct link_table *table, uint32_t ref)
{
    uint64_t bytes = inode_at(ns, table->inode)->length_bytes;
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

uint32_t link_refresh(struct namespace *ns, struct inode *inode)
{
    if (!inode->has_links) {
        return 0;
    }
    struct link_table *table = inode_links(ns, inode);
    uint32_t steps = table->count;
    uint32_t primary = 0;
    uint32_t last_parent = 0;
    uint16_t live = 0;
    uint16_t connected = 0;
    bool last_is_live = false;
    for (uint32_t i = 0; i < table->count; i++) {
        const struct dentry *dentry = dentry_at(ns, table->links[i].dentry);
        assert(dentry->inode == table->inode && (dentry->parent != 0) != dentry->kept);
        if (dentry->parent != last_parent) {
            last_parent = dentry->parent;
            last_is_live = dentry_is_live(ns, dentry, &steps);
        }
        primary = primary == 0 && last_is_live ? table->links[i].dentry : primary;
        live += last_is_live;
        connected += dentry->parent != 0;
    }
    set_primary(ns, table, primary != 0 ? primary : table->links[0].dentry);
    table->nlink = live > 0 ? live : connected;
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
}
