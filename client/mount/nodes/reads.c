/*
 * Reads that fill the kernel's pages: when they are answered, repeated or refused. Layer 5.
 *
 * The kernel reads up to its own size, so a read that ends earlier must also lower that. If the
 * kernel would ignore that end, it would show zeros. So the shell makes it ask for the size, and
 * the read waits until it has that. If the shell cannot see or lower that size, the read is
 * refused.
 */
#include "table.h"

#define SIZE_CHECKS_MAX 6U /* a write that waits for the page keeps the kernel's size as it is */

/* The kernel may keep these pages without data, and then reads them one by one. */
static void note_unfilled(struct node_cache *cache, uint64_t offset, uint64_t end)
{
    cache->unfilled_from =
        cache->unfilled_end != 0 ? min_u64(cache->unfilled_from, offset) : offset;
    cache->unfilled_end = max_u64(cache->unfilled_end, end);
    cache->is_unfilled_anew = true;
}

static bool is_unfilled(const struct node_cache *cache, uint64_t offset)
{
    return offset >= cache->unfilled_from && offset < cache->unfilled_end;
}

void node_begin_read(struct node_task *task, uint64_t offset, uint64_t end,
                     enum node_read_kind kind)
{
    if (task->read.prev == NULL) {
        task->read.offset = offset;
        task->read.end = end;
        DL_APPEND2(task->node->page_reads, task, read.prev, read.next);
    }
    if (kind == NODE_READ_PAGE && is_unfilled(&task->node->cache, offset) && !task->repeats_read) {
        task->repeats_read = true;
        task->node->repeated_reads++;
    }
}

/* The thread of the next write may have waited for one of these pages, and goes on now. */
static void unlock_pages(struct node_table *table, const struct node_task *task, uint64_t offset)
{
    struct node_page_write *write = &task->node->page_write;
    if (!nodes_is_in_call(table, write->next_thread, write->next_at)) {
        return;
    }
    nodes_replied(table, write->next_thread);
    write->next_ms = nodes_kernel_ms(table);
    if (write->is_next_dropped) {
        write->refilled_page = min_u64(write->refilled_page, offset / PAGE_MIN_BYTES);
    }
}

void node_fail_read(struct node_table *table, const struct node_task *task, uint64_t offset,
                    uint64_t end)
{
    unlock_pages(table, task, offset);
    task->node->cache.has_pages = true;
    task->node->cache.refused_ms = task->began_ms;
    note_unfilled(&task->node->cache, offset, end);
}

/* An extension may have added this page without data. The kernel would then read it alone. */
static bool may_be_empty(const struct node *node, uint64_t offset)
{
    return offset + PAGE_MIN_BYTES == node->growth.empty_end;
}

/* The kernel may have touched the attributes since it made such a read. */
static bool may_have_crossed(const struct node_task *task)
{
    const struct node *node = task->node;
    const struct node_cache *cache = &node->cache;
    bool follows_reply = task->thread != 0 && task->thread == cache->given_thread &&
                         cache->touched_ms == cache->given_ms && cache->is_touched_anew;
    bool follows_extension = cache->touched_ms <= node->growth.ended_ms &&
                             cache->given_ms + NODE_REPLY_MS <= node->growth.ended_ms;
    return node->invalidation.is_running || node->writes > 0 ||
           !(follows_reply || follows_extension);
}

/* The kernel repeats a failed read-ahead, and fails the caller of any other read. The read of a
 * page that this mount has written in part may be either. If another mount has just truncated the
 * file, EINTR is still better than zeros, even for a repetition that something has crossed. */
static bool may_refuse(const struct node_task *task, uint64_t offset, uint64_t got_end,
                       enum node_read_kind kind)
{
    const struct node_cache *cache = &task->node->cache;
    if (kind == NODE_READ_AHEAD) {
        return true;
    }
    /* The kernel may have ignored a reply with the smaller size. */
    bool is_repeated = is_unfilled(cache, offset);
    if (!is_repeated && got_end >= cache->size && may_be_empty(task->node, offset)) {
        return cache->is_shrinking && may_have_crossed(task);
    }
    uint64_t made_ms = is_repeated ? min_u64(cache->refused_ms, task->began_ms) : task->began_ms;
    const struct node_invalidation *drop = &task->node->invalidation;
    bool may_precede_drop = !is_repeated && drop->is_running && (uint64_t)drop->offset <= offset;
    /* It reads no page behind its size, so such a read shows that it had a larger one. */
    bool had_larger = offset >= cache->size || cache->shrunk_ms >= drop->began_ms;
    bool is_smaller = cache->shrunk_ms > made_ms || (may_precede_drop && had_larger);
    bool has_shrunk = got_end < cache->size || (is_smaller && !cache->is_size_sent);
    if (is_repeated) {
        bool may_be_unhandled =
            cache->given_thread != task->thread && cache->given_ms + NODE_REPLY_MS > made_ms;
        bool is_overtaken = cache->lowered_ms >= task->began_ms && cache->lowered_to > got_end;
        bool is_touched = cache->touched_ms > made_ms || may_be_unhandled || drop->is_running;
        return is_overtaken || (has_shrunk && is_touched);
    }
    return !cache->has_written_pages || has_shrunk || (task->is_resent && cache->refuses_resent);
}

/* The kernel may ignore the end of the file in the reply. A request does not tell when it was made.
 * But its pages were locked by then, so it is later than the last drop of them. */
static bool is_crossed(const struct node *node, uint64_t offset)
{
    const struct node_invalidation *last = &node->invalidation;
    bool follows_drop =
        node->cache.dropped_at > node->written_at && (uint64_t)last->offset <= offset;
    return last->is_running || node->writes > 0 || !follows_drop;
}

uint64_t node_begin_size_check(const struct node_table *table, struct node_task *task)
{
    task->read.size_seen_ms = nodes_kernel_ms(table);
    task->read.seen_size = UINT64_MAX;
    return task->node->cache.size_max;
}

/* The kernel's size does not exceed the end of the read, and no reply is left that would raise it.
 * So it makes no difference whether the kernel ignores that end. */
static bool has_seen_size(const struct node_task *task, uint64_t got_end)
{
    const struct node *node = task->node;
    uint64_t larger_ms = max_u64(node->cache.shrunk_ms, node->cache.lowered_ms);
    return task->read.size_seen_ms >= larger_ms + NODE_REPLY_MS &&
           task->read.seen_size <= got_end && node->cache.size <= got_end && node->writes == 0;
}

/* The kernel keeps its size until it has handled the reply with the smaller one. A truncation does
 * not begin during an extension, which may be waiting for the page of this read. */
static bool is_truncating(const struct node_table *table, const struct node *node)
{
    uint64_t replied_ms = max_u64(node->cache.truncated_ms, node->cache.shrunk_ms);
    return (node->truncations > 0 && node->growth.extensions == 0) ||
           nodes_kernel_ms(table) < replied_ms + NODE_REPLY_MS;
}

/* A read that lowers the size makes the kernel ignore the end of the others, so the one with the
 * lowest offset goes first, also among those that wait. But a drop may be waiting for this one's
 * page, and lower ones are refused until it has ended. */
static bool follows_lower_read(struct node_table *table, struct node_task *task, uint64_t offset)
{
    struct node_cache *cache = &task->node->cache;
    uint64_t now_ms = nodes_kernel_ms(table);
    bool follows = offset > cache->early_offset && now_ms < cache->early_ms + 2 * NODE_REPLY_MS;
    for (const struct node_task *at = task->node->page_reads; at != NULL; at = at->read.next) {
        follows |= offset > at->read.offset && now_ms < at->read.waits_until_ms;
    }
    if (follows && !(task->node->invalidation.is_running && cache->refused_ms > task->began_ms)) {
        task->read.waits_until_ms = now_ms + 2 * NODE_REPLY_MS;
        return true;
    }
    cache->early_offset = offset;
    cache->early_ms = now_ms;
    return false;
}

/* For a read that ends below a size that the kernel may have. Before it is refused, it waits for
 * the replies with that size, and for an invalidation to reach the kernel. So nothing crosses its
 * repetition. */
static enum node_read_result end_early_read(struct node_table *table, struct node_task *task,
                                            uint64_t offset, uint64_t end, uint64_t got_end,
                                            enum node_read_kind kind)
{
    struct node *node = task->node;
    if (is_truncating(table, node) || follows_lower_read(table, task, offset)) {
        return NODE_READ_LATER;
    }
    node_note_size_reply(table, &node->cache, 0);
    /* A truncation on this mount has set the size by now, and may be waiting for this page. */
    bool is_safe =
        node->cache.has_size || has_seen_size(task, got_end) || !is_crossed(node, offset);
    bool seems_safe = !may_refuse(task, offset, got_end, kind);
    bool is_seen = task->read.size_seen_ms != 0 && task->read.seen_size != UINT64_MAX;
    if (!is_safe && is_seen && kind == NODE_READ_PAGE &&
        task->read.size_checks++ < SIZE_CHECKS_MAX) {
        if (task->read.seen_size > got_end) {
            return NODE_READ_REFRESH;
        }
        if (!seems_safe) {
            return NODE_READ_LATER;
        }
    }
    if (got_end >= node->growth.end && (is_safe || seems_safe)) {
        node_note_touch(table, &node->cache);
        node->cache.dropped_at = 0;
        return NODE_READ_GOOD;
    }
    struct node_invalidation *invalidation = &node->invalidation;
    invalidation->not_before_ms = nodes_kernel_ms(table) + 2 * NODE_REPLY_MS;
    /* Replies after the read's arrival do not count, or constant stat calls would starve it. */
    uint64_t sent_ms =
        max_u64(invalidation->began_ms, min_u64(node->cache.given_ms, task->began_ms));
    if (!task->has_paused || nodes_kernel_ms(table) < sent_ms + NODE_REPLY_MS) {
        task->has_paused = true;
        return NODE_READ_LATER;
    }
    note_unfilled(&node->cache, offset, end);
    node->cache.refused_ms = nodes_kernel_ms(table);
    return NODE_READ_REFUSE;
}

static enum node_read_result end_read(struct node_table *table, struct node_task *task,
                                      uint64_t offset, uint64_t end, uint64_t got_end,
                                      enum node_read_kind kind)
{
    struct node_cache *cache = &task->node->cache;
    const struct node_page_write *write = &task->node->page_write;
    cache->has_pages = true;
    /* The kernel has dropped a page that it had already written to. */
    if (offset < write->end && write->offset < end && write->task != NULL) {
        return NODE_READ_LATER;
    }
    if (task->read.written_at > task->ticket) {
        return NODE_READ_AGAIN;
    }
    /* Or it may have, and that write is still on its way. */
    if (write->is_next_dropped && task->thread != write->next_thread &&
        nodes_kernel_ms(table) < write->next_ms + NODE_REPLY_MS) {
        return NODE_READ_LATER;
    }
    if (got_end == end && cache->unfilled_end > end) {
        node_note_size_reply(table, cache, 0); /* its caller may go on to an unfilled page */
    }
    if (got_end == end) {
        return NODE_READ_GOOD;
    }
    if (got_end < cache->size && cache->grown_at > task->ticket) {
        return NODE_READ_AGAIN;
    }
    node_confirm_replies(table, task->node, 0);
    if (got_end < cache->size_max) {
        if (got_end < cache->size) {
            cache->has_size = cache->is_size_sent = false;
            cache->is_shrinking = true;
        }
        enum node_read_result result = end_early_read(table, task, offset, end, got_end, kind);
        if (result != NODE_READ_GOOD) {
            return result;
        }
        cache->size = min_u64(cache->size, got_end);
        cache->size_min = min_u64(cache->size_min, got_end);
        cache->lowered_ms = nodes_kernel_ms(table);
        cache->lowered_to = got_end;
    }
    node_limit_size(cache, got_end);
    node_add_resizer(table, task->node, task->thread);
    return NODE_READ_GOOD;
}

enum node_read_result node_end_read(struct node_table *table, struct node_task *task,
                                    uint64_t offset, uint64_t end, uint64_t got_end,
                                    enum node_read_kind kind)
{
    enum node_read_result result = end_read(table, task, offset, end, got_end, kind);
    if (result == NODE_READ_GOOD && task->node->growth.extensions == 0 &&
        may_be_empty(task->node, offset)) {
        task->node->growth.empty_end = 0;
    }
    if (result == NODE_READ_GOOD || result == NODE_READ_REFUSE) {
        unlock_pages(table, task, offset);
    }
    return result;
}
