/*
 * The size that the kernel has of a file, and the version of its pages. Layer 5.
 *
 * The kernel fills a page with zeros behind the end of the file, and keeps it when the size grows.
 * So the size is shown only up to size_limit, which a drop of that page lifts.
 */
#include "table.h"

#define UNKNOWN_THREAD UINT32_MAX

void node_limit_size(struct node_cache *cache, uint64_t size_bytes)
{
    cache->size_limit = min_u64(cache->size_limit, size_bytes);
    cache->next_limit = min_u64(cache->next_limit, size_bytes);
}

static void set_size(struct node_table *table, struct node_cache *cache, uint64_t size_bytes)
{
    if (size_bytes > cache->size) {
        cache->grown_at = ++table->clock;
    } else if (size_bytes < cache->size) {
        cache->shrunk_ms = nodes_kernel_ms(table);
        cache->has_shrunk = cache->is_shrinking = true;
    }
    cache->size = size_bytes;
    cache->size_min = min_u64(cache->size_min, size_bytes);
    cache->size_max = max_u64(cache->size_max, size_bytes);
    cache->size_limit = max_u64(cache->size_limit, size_bytes);
    cache->next_limit = max_u64(cache->next_limit, size_bytes);
}

void node_note_touch(const struct node_table *table, struct node_cache *cache)
{
    cache->touched_ms = nodes_kernel_ms(table);
    cache->is_touched_anew = true;
}

void node_note_size_reply(struct node_table *table, struct node_cache *cache, uint32_t thread)
{
    bool is_alone = cache->replies_end_ms == 0 || cache->replied_thread == thread;
    cache->replied_thread = is_alone ? thread : 0;
    cache->replies_end_ms = nodes_kernel_ms(table) + NODE_REPLY_MS;
}

/* The size differs from the kernel's only because of this mount's own writes. */
static bool is_own(const struct node *node, const struct node_task *task, uint64_t size_bytes)
{
    return (node->writes > 0 || node->written_at > task->ticket) &&
           size_bytes <= max_u64(node->cache.size, node->write_end);
}

static bool is_fresh(const struct node_cache *cache, const struct node_task *task)
{
    return task->thread != 0 && task->thread == cache->fresh_thread;
}

/* By an invalidation, a write or a reply with another size, since the request arrived. Any of them
 * may have crossed a request that a predecessor had. */
static bool is_reply_crossed(const struct node *node, const struct node_task *task)
{
    return node->invalidation.is_running || node->writes > 0 || node->truncations > 0 ||
           node->written_at > task->ticket || task->began_ms < node->cache.old_size_end_ms ||
           task->is_resent;
}

/* Nor has anything come between the making of the request and its arrival. */
static bool is_accepted(const struct node *node, const struct node_task *task)
{
    return !is_reply_crossed(node, task) &&
           (is_fresh(&node->cache, task) ||
            task->began_ms >= node->invalidation.ended_ms + NODE_REPLY_MS);
}

/* The kernel made the request before the last invalidation. */
static bool is_ignored(const struct node *node, const struct node_task *task)
{
    return !node->invalidation.is_running && task->began_ms < node->invalidation.began_ms;
}

uint64_t node_give_size(struct node_table *table, const struct node_task *task, struct node *node,
                        uint64_t size_bytes)
{
    struct node_cache *cache = &node->cache;
    if (node != task->node) {
        node_confirm_replies(table, node, task->thread); /* as the task's beginning did for that */
    }
    uint64_t old_size_end_ms =
        cache->is_touched_anew ? cache->touched_ms + NODE_REPLY_MS : cache->old_size_end_ms;
    bool is_alone = nodes_kernel_ms(table) >= cache->given_ms + NODE_REPLY_MS ||
                    cache->given_thread == task->thread;
    cache->given_thread = is_alone ? task->thread : 0;
    cache->given_ms = nodes_kernel_ms(table);
    node_note_touch(table, cache);
    cache->dropped_at = 0;
    if (is_own(node, task, size_bytes)) {
        size_bytes = cache->size;
    }
    if (size_bytes > cache->size_limit) {
        size_bytes = cache->size_limit;
        node_drop_pages(table, node, size_bytes);
    }
    if (size_bytes != cache->size) {
        set_size(table, cache, size_bytes);
        cache->has_size = cache->is_size_sent = false;
        cache->old_size_end_ms = old_size_end_ms;
    }
    if (!cache->has_size && !cache->is_size_given && !is_ignored(node, task)) {
        /* A hold that has run out lasts until the kernel has handled this reply. */
        uint64_t end_ms = max_u64(node->invalidation.wanted_ms + NODE_HOLD_MS,
                                  nodes_kernel_ms(table) + NODE_REPLY_MS);
        node->invalidation.wanted_ms = end_ms - NODE_HOLD_MS;
        cache->is_size_given = true;
    }
    cache->is_shrinking &=
        is_reply_crossed(node, task) || task->began_ms < node->invalidation.ended_ms;
    bool may_resize = !cache->has_size || cache->is_size_assumed;
    if (!cache->has_size) {
        node_note_size_reply(table, cache, task->thread);
    }
    if (!cache->has_size && is_accepted(node, task)) {
        /* Any other thread may have lost its processor between making and sending the request. */
        bool is_certain = is_fresh(cache, task) && cache->fresh_ms >= cache->old_size_end_ms;
        cache->is_size_assumed = !is_certain && (cache->is_size_assumed || !cache->is_size_sent);
        cache->is_size_sent = true;
    }
    /* The kernel may handle this reply before the one to its own write. */
    may_resize |= nodes_kernel_ms(table) < cache->extended_ms + NODE_REPLY_MS;
    if (may_resize) {
        node_add_resizer(table, node, task->thread);
    }
    if (may_resize && node_is_in_use(node)) {
        node_limit_size(cache, size_bytes);
    }
    assert(cache->size <= cache->size_limit && cache->size <= cache->size_max);
    return size_bytes;
}

uint64_t node_size_to_show(const struct node *node, const struct node_task *task,
                           uint64_t size_bytes)
{
    return is_own(node, task, size_bytes) ? node->cache.size
                                          : min_u64(size_bytes, node->cache.size_limit);
}

void node_note_extension(struct node_table *table, struct node *node, uint64_t size_bytes)
{
    struct node_cache *cache = &node->cache;
    node_note_touch(table, cache);
    cache->dropped_at = 0;
    cache->has_pages = true; /* the kernel adds the last one, without data */
    if (size_bytes > cache->size) {
        set_size(table, cache, size_bytes);
        cache->has_size = cache->is_size_sent = false;
        cache->is_size_assumed = true;
    }
}

/* A drop that takes long is waiting for a read, and must not hold up a stat. */
static bool would_spoil_drop(const struct node_table *table, const struct node *node,
                             uint64_t size_bytes)
{
    return node->invalidation.is_running && node->invalidation.offset != NODE_NO_PAGES &&
           nodes_kernel_ms(table) < node->invalidation.began_ms + NODE_WALK_MS &&
           max_u64(size_bytes, node->attr.size_bytes) > node->cache.size_limit;
}

/* The drop waits for a moment at which the file has no resizers. */
static bool would_starve_drop(const struct node_table *table, const struct node *node)
{
    const struct node_invalidation *self = &node->invalidation;
    return self->wanted_offset != NODE_NO_PAGES && !self->is_running && node->resizers != NULL &&
           node->stalled_tasks == 0 && nodes_kernel_ms(table) >= self->wanted_ms + NODE_HOLD_MS;
}

bool node_delays_reply(struct node_table *table, const struct gfs_inode_attr *attr)
{
    const struct node *node = node_find(table, attr->inode);
    return node != NULL &&
           (would_spoil_drop(table, node, attr->size_bytes) || would_starve_drop(table, node) ||
            (attr->size_bytes < node->growth.end && node->stalled_tasks == 0));
}

void node_begin_truncation(struct node_task *task)
{
    task->is_truncating = true;
    task->node->truncations++;
}

void node_set_size(struct node_table *table, const struct node_task *task, uint64_t inode,
                   uint64_t size_bytes)
{
    struct node *node = node_find(table, inode);
    if (node != NULL) {
        set_size(table, &node->cache, size_bytes);
        if (size_bytes < node->cache.size_max) {
            node->cache.truncated_ms = nodes_kernel_ms(table);
            node_note_size_reply(table, &node->cache, task->thread);
        }
        node_add_resizer(table, node, task->thread);
        node->cache.has_size = true;
        node->cache.is_size_assumed = false;
        node->written_at = ++table->clock;
    }
    if (node != NULL && node_is_in_use(node)) {
        node_limit_size(&node->cache, size_bytes);
    }
}

/* ---- for a successor ---- */

void node_copy_size(struct node_table *table, struct node *node)
{
    const struct node_cache *cache = &node->cache;
    bool refuses = cache->size < cache->size_max && !cache->has_size &&
                   (!cache->has_written_pages || cache->refuses_resent) &&
                   node->repeated_reads == 0;
    const uint64_t sizes[] = {cache->size, cache->size_max, cache->size_limit, refuses};
    /* An open that has taken a pin has no handle yet, and a successor has not restored its pins. */
    bool awaits_handle = node->size_copy != NULL && (node->refs > 0 || table->is_restoring);
    if (!awaits_handle && (node->handles == NULL || !node_is_file(node))) {
        nodes_drop_copy(table, &node->size_copy);
    } else if (node->size_copy == NULL || memcmp(node->copied_sizes, sizes, sizeof(sizes)) != 0) {
        memcpy(node->copied_sizes, sizes, sizeof(sizes));
        nodes_copy_numbers(table, SAVED_SIZE, node->inode, sizes, 4, &node->size_copy);
    }
}

/* For the rest it assumes the worst: a page has been dropped under a reader and under a writer, and
 * the kernel has yet to handle the reply to a truncation. */
void node_restore_size(struct node_table *table, struct node *node, const char *text)
{
    struct node_cache *cache = &node->cache;
    cache->size = nodes_next_number(&text);
    cache->size_max = nodes_next_number(&text);
    node_limit_size(cache, nodes_next_number(&text));
    cache->refuses_resent = nodes_next_number(&text) != 0;
    cache->has_shrunk = cache->is_shrinking = cache->has_written_pages = true;
    cache->truncated_ms = nodes_kernel_ms(table);
    node->page_write = (struct node_page_write){.next_ms = nodes_kernel_ms(table),
                                                .next_thread = UNKNOWN_THREAD,
                                                .is_next_dropped = true};
    node_note_size_reply(table, cache, 0);
}

/* ---- opens and locks ---- */

bool node_revalidate(struct node_table *table, struct node_task *task,
                     const struct gfs_inode_attr *attr, uint64_t own_change)
{
    struct node *node = task->node;
    struct node_cache *cache = &node->cache;
    node_confirm_replies(table, node, task->thread);
    cache->page_change = own_change;
    bool has_pages = attr->change != 0 && cache->page_change >= attr->change;
    bool has_attrs = !cache->has_attrs || (attr->change != 0 && cache->attr_change == attr->change);
    bool differs = attr->size_bytes != cache->size && !is_own(node, task, attr->size_bytes);
    if (node_is_file(node) && (differs || (cache->is_size_assumed && task->thread != 0))) {
        cache->has_size = cache->is_size_sent = has_attrs = false;
    }
    if (!node_is_file(node) || has_pages) {
        if (!has_attrs) {
            node_want(table, node, true, NODE_NO_PAGES);
        }
        return !has_attrs || node->invalidation.is_running;
    }
    node->invalidation.wanted_change = max_u64(node->invalidation.wanted_change, attr->change);
    node_want(table, node, !has_attrs, 0);
    return true;
}

bool node_admits_size(struct node_table *table, struct node_task *task, uint64_t size_bytes)
{
    struct node *node = task->node;
    struct node_cache *cache = &node->cache;
    /* During the wait, the kernel may have been shown the size only up to the limit. */
    if (node_is_file(node) && size_bytes > cache->size && !is_own(node, task, size_bytes)) {
        cache->has_size = cache->is_size_sent = false;
    }
    if (cache->has_size || !node_is_file(node)) {
        return true;
    }
    if (size_bytes > cache->size_limit) {
        node_drop_pages(table, node, size_bytes);
        return false;
    }
    if (node->invalidation.is_running) {
        return false;
    }
    /* The caller is about to ask for the size. */
    cache->fresh_thread = task->thread;
    cache->fresh_ms = nodes_kernel_ms(table);
    node_note_size_reply(table, cache, task->thread);
    return true;
}

void node_ask_instead(struct node_table *table, const struct node_task *task, uint32_t thread)
{
    struct node_cache *cache = &task->node->cache;
    if (is_fresh(cache, task)) {
        cache->fresh_thread = thread;
    }
    if (cache->replied_thread == task->thread) {
        cache->replied_thread = thread;
    }
    node_note_size_reply(table, cache, thread);
}

void node_asked(struct node_table *table, struct node *node, uint32_t thread)
{
    nodes_thread_returned(table, thread);
    node_confirm_replies(table, node, thread);
}

/* ---- writes ---- */

void node_end_write(struct node_table *table, struct node_task *task, uint64_t end)
{
    struct node *node = task->node;
    assert(task->is_writing && node->writes > 0);
    task->is_writing = false;
    node->shown_ctime.time_ns = 0;
    if (task->fills_pages) {
        node->cache.has_pages = node->cache.has_written_pages = true;
        node->cache.is_unfilled_anew = true;
        node->cache.refuses_resent = false;
        if (node->page_write.task == task && node->page_write.is_overwritten) {
            node_drop_pages(table, node, node->page_write.offset);
        }
        if (end % PAGE_MIN_BYTES == 0) { /* the system call may go on */
            node_announce_write(table, task);
        }
        if (node->resizers != NULL) {
            node_drop_pages(table, node, node->cache.size);
        }
    } else if (end > node->cache.size) {
        node->cache.extended_ms = nodes_kernel_ms(table);
    }
    if (--node->writes == 0) {
        node->write_end = 0;
    }
    if (end > node->cache.size) {
        nodes_replied(table, task->thread);
        node->growth.writer = task->thread;
        node->growth.written_at = table->clock;
    }
    set_size(table, &node->cache, max_u64(node->cache.size, end));
    node_note_touch(table, &node->cache);
    if (task->keeps_attr) {
        nodes_stamp_version(table, node->inode, 0);
    } else {
        nodes_stamp(table, node->inode, NULL);
    }
    node->written_at = table->clock;
}
