/*
 * When a node's attributes and pages are dropped from the kernel. Layer 5.
 *
 * An invalidation makes the kernel ignore the replies that it has not handled yet. And a reply that
 * changes the size zeroes the rest of the last page whenever the kernel gets to it, even of a page
 * that was read anew. So while the size is changing, an invalidation waits for those replies. After
 * NODE_HOLD_MS, further replies wait for it instead.
 */
#include "table.h"

#define SLOW_HOLD_MS    10000U
#define RESTORED_MISSES 20U
#define MISSES_MAX      200U
#define ALL_DROPS_MS    (NODE_HOLD_MS + 2 * NODE_REPLY_MS) /* one that takes longer is stuck */

bool node_wants_any(const struct node *node)
{
    return node->invalidation.wants_attrs || node->invalidation.wanted_offset != NODE_NO_PAGES;
}

static void relist(struct node_table *table, struct node *node)
{
    struct node_invalidation *self = &node->invalidation;
    if (self->listed_at != 0) {
        DL_DELETE2(table->dropping, node, invalidation.prev, invalidation.next);
        self->listed_at = 0;
        table->dropping_count--;
    }
    if (node_wants_any(node) && node_is_file(node)) {
        self->listed_at = ++table->clock;
        self->listed_ms = nodes_kernel_ms(table);
        table->dropping_count++;
        DL_APPEND2(table->dropping, node, invalidation.prev, invalidation.next);
    }
}

/* Refused reads put a drop off, and that time does not make it stuck. */
static uint64_t stuck_ms(const struct node_invalidation *self)
{
    uint64_t free_ms = self->wanted_offset != NODE_NO_PAGES ? self->not_before_ms : 0;
    return min_u64(max_u64(self->listed_ms, free_ms) + ALL_DROPS_MS,
                   self->listed_ms + NODE_WALK_MS);
}

bool nodes_have_dropped(struct node_table *table, uint64_t ticket)
{
    for (const struct node *node = table->dropping;
         node != NULL && node->invalidation.listed_at <= ticket; node = node->invalidation.next) {
        const struct node_invalidation *self = &node->invalidation;
        bool may_resize = !node->cache.has_size || self->wanted_offset != NODE_NO_PAGES ||
                          (self->is_running && self->offset != NODE_NO_PAGES);
        if (may_resize && !nodes_is_kernel_due(table, stuck_ms(self))) {
            return false;
        }
    }
    return true;
}

void node_want(struct node_table *table, struct node *node, bool attrs, int64_t offset)
{
    struct node_invalidation *self = &node->invalidation;
    if (!node_wants_any(node)) {
        self->wanted_ms = nodes_kernel_ms(table);
    }
    self->wants_attrs |= attrs;
    if (offset != NODE_NO_PAGES) {
        /* Every drop includes the page that may end with zeros. */
        self->wanted_offset = (int64_t)min_u64(min_u64((uint64_t)offset, node->cache.size),
                                               (uint64_t)self->wanted_offset);
    }
    if (self->listed_at == 0) {
        relist(table, node);
    }
    node_touch(table, node);
}

void node_drop_pages(struct node_table *table, struct node *node, uint64_t offset)
{
    node_want(table, node, true, (int64_t)offset);
}

bool node_write_back(struct node_table *table, struct node *node)
{
    if (node->mappable_count > 0) {
        node_want(table, node, false, 0);
    }
    return node->mappable_count > 0;
}

bool node_is_in_use(const struct node *node)
{
    return node->cache.has_pages || node->handles != NULL;
}

void node_confirm_replies(struct node_table *table, struct node *node, uint32_t thread)
{
    struct node_cache *cache = &node->cache;
    bool is_back = thread != 0 && thread == cache->replied_thread;
    if (cache->replies_end_ms == 0 || node->resizers != NULL ||
        (nodes_kernel_ms(table) < cache->replies_end_ms && !is_back)) {
        return;
    }
    cache->replies_end_ms = 0;
    if (cache->is_size_sent || cache->has_size) {
        cache->has_size = true;
        cache->is_shrinking = false;
        cache->size_max = cache->size;
    }
}

bool node_is_held(struct node_table *table, struct node *node)
{
    if (node->cache.holds > 0 && node_is_kernel_due(table, node, node->cache.holds_end_ms)) {
        node->cache.holds = 0;
    }
    return node->cache.holds > 0;
}

static bool may_begin(struct node_table *table, struct node *node)
{
    const struct node_invalidation *self = &node->invalidation;
    const struct node_cache *cache = &node->cache;
    node_confirm_replies(table, node, 0);
    if (!node_is_kernel_due(table, node, self->not_before_ms)) {
        return false;
    }
    /* However slow the cluster is, one reply must set the size. */
    uint64_t since_ms = max_u64(self->wanted_ms, self->ended_ms);
    bool awaits_size = node_is_file(node) && !cache->has_size && !cache->is_size_given &&
                       node->running[NODE_QUERIES] > 0;
    bool is_refilled = node->repeated_reads > 0 && node->stalled_reads == 0;
    if ((awaits_size || is_refilled) && !node_is_kernel_due(table, node, since_ms + SLOW_HOLD_MS)) {
        return false;
    }
    if (node_is_kernel_due(table, node, since_ms + NODE_HOLD_MS)) {
        return true;
    }
    if (node_is_held(table, node)) {
        return false;
    }
    if (!node_is_file(node) || !node_is_in_use(node)) {
        return true;
    }
    return (cache->has_size || node->running[NODE_QUERIES] == 0) &&
           node_is_kernel_due(table, node, cache->replies_end_ms);
}

static void end(struct node_table *table, struct node *node)
{
    struct node_invalidation *self = &node->invalidation;
    table->stuck_count -= self->is_stuck;
    self->is_running = self->is_stuck = false;
    self->ended += !self->is_partial;
    if (self->offset != NODE_NO_PAGES) {
        node->cache.size_limit = node->cache.next_limit;
    }
    node->cache.page_change = max_u64(node->cache.page_change, self->change);
    relist(table, node);
    node_touch(table, node);
}

static void take_wanted(struct node *node)
{
    struct node_invalidation *self = &node->invalidation;
    self->wants_attrs = false;
    self->offset = NODE_NO_PAGES;
    self->change = 0;
    if (!self->is_partial) {
        self->begun++;
        self->offset = self->wanted_offset;
        self->change = self->wanted_change;
        self->wanted_offset = NODE_NO_PAGES;
        self->wanted_change = 0;
        node->cache.next_limit = UINT64_MAX;
    }
}

bool node_next_invalidation(struct node_table *table, struct node *node,
                            struct node_effect *ret_effect)
{
    struct node_invalidation *self = &node->invalidation;
    struct node_cache *cache = &node->cache;
    /* The kernel would make the thread wait for a page of a stalled read. */
    bool is_partial = self->wanted_offset != NODE_NO_PAGES && node->stalled_reads > 0;
    bool awaits_resizers =
        self->wanted_offset != NODE_NO_PAGES && !is_partial && node->resizers != NULL;
    if (self->is_running || !(is_partial ? self->wants_attrs : node_wants_any(node)) ||
        awaits_resizers || (node->lookups > 0 && !may_begin(table, node))) {
        return false;
    }
    bool drops_attrs = self->wants_attrs && cache->has_attrs;
    self->is_partial = is_partial;
    take_wanted(node);
    bool drops_pages = self->offset != NODE_NO_PAGES &&
                       (cache->has_pages || node->running[NODE_READS] > 0 || node->writes > 0);
    if (node->lookups == 0 || (!drops_attrs && !drops_pages)) {
        end(table, node);
        return false;
    }
    self->is_running = true;
    self->began_ms = nodes_kernel_ms(table);
    node_count_stuck(table, node);
    cache->has_attrs = cache->is_size_sent = false;
    cache->has_pages &= self->offset != 0 || node->mappable_count > 0;
    node->page_write.is_next_dropped |= drops_pages;
    node->growth.is_empty_stale = drops_pages && node->growth.extensions == 0 &&
                                  (uint64_t)self->offset < node->growth.empty_end;
    cache->fresh_thread = 0;
    cache->dropped_at = drops_pages ? ++table->clock : 0;
    cache->old_size_end_ms = 0;
    cache->is_unfilled_anew = cache->is_size_given = false;
    *ret_effect = (struct node_effect){.kind = NODE_INVALIDATE_INODE,
                                       .node = node,
                                       .offset = drops_pages ? self->offset : NODE_NO_PAGES};
    return true;
}

void node_invalidated(struct node_table *table, struct node *node, bool was_cached)
{
    struct node_invalidation *self = &node->invalidation;
    assert(self->is_running);
    self->ended_ms = node->cache.touched_ms = nodes_kernel_ms(table);
    node->cache.is_touched_anew = false;
    if (self->offset != NODE_NO_PAGES && !node->cache.is_unfilled_anew) {
        uint64_t end = min_u64(node->cache.unfilled_end, (uint64_t)self->offset);
        node->cache.unfilled_end = end > node->cache.unfilled_from ? end : 0;
        node->cache.has_written_pages &= self->offset != 0;
    }
    node->growth.empty_end = node->growth.is_empty_stale ? 0 : node->growth.empty_end;
    end(table, node);
    /* The kernel installs an inode when the process that asked for it runs again. Or it has dropped
     * the inode, and will say so. */
    self->misses = was_cached ? 0 : self->misses + 1;
    /* The reply or the FORGET may have been lost with a predecessor. */
    if (node->is_restored && self->misses >= RESTORED_MISSES &&
        nodes_kernel_ms(table) >= node->cache.given_ms + NODE_WALK_MS) {
        node->lookups = self->misses = 0;
    } else if (!was_cached && self->misses < MISSES_MAX) {
        node->cache.has_attrs = true;
        node->cache.attr_change = 0;
        self->not_before_ms = nodes_kernel_ms(table) + min_u64(self->misses, NODE_REPLY_MS);
        node_want(table, node, true, NODE_NO_PAGES);
    }
}
