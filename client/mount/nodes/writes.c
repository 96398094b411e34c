/* What a write does to the kernel's pages, until node_end_write gives it its size. Layer 5. */
#include "table.h"

void node_announce_write(struct node_table *table, const struct node_task *task)
{
    const struct node_invalidation *invalidation = &task->node->invalidation;
    struct node_page_write *write = &task->node->page_write;
    write->next_ms = nodes_kernel_ms(table);
    write->next_thread = task->thread;
    nodes_replied(table, task->thread);
    write->next_at = table->clock;
    write->refilled_page = UINT64_MAX;
    write->is_next_dropped = invalidation->is_running && invalidation->offset != NODE_NO_PAGES;
}

void node_expect_page_write(const struct node_task *task, uint64_t offset, uint64_t end)
{
    struct node_page_write *write = &task->node->page_write;
    /* While it waited for a later page, an earlier one may have been dropped and read again. */
    bool is_overwritten = write->next_at != 0 && write->next_thread == task->thread &&
                          write->refilled_page < (end - 1) / PAGE_MIN_BYTES;
    *write = (struct node_page_write){.task = task,
                                      .offset = offset,
                                      .end = end,
                                      .is_overwritten = is_overwritten};
}

void node_begin_write(struct node_task *task, uint64_t end, bool fills_pages)
{
    struct node *node = task->node;
    assert(!task->is_writing);
    task->is_writing = true;
    node->writes++;
    task->fills_pages = fills_pages;
    node->write_end = max_u64(node->write_end, end);
}

bool node_write_awaits_readers(const struct node_task *task)
{
    struct node *node = task->node;
    bool has_dropped = node->cache.has_shrunk || (node->invalidation.is_running &&
                                                  node->invalidation.offset != NODE_NO_PAGES);
    bool extends = node->write_end > node->cache.size;
    /* One that bypasses the pages waits for a drop of its own, and so for the readers. */
    if (extends && task->fills_pages) {
        has_dropped |= node->cache.was_bypassed && node->cache.has_pages;
        node->cache.was_bypassed = false;
    }
    assert(task->is_writing);
    /* A drop that the core does not see, such as a predecessor's, may still wait for a page. */
    node->cache.has_shrunk &= !extends || task->is_resent || node->page_reads != NULL;
    return has_dropped && extends;
}

/* node->attr may include earlier writes, which would count twice in the blocks of a sparse file. */
void node_wrote_pages(struct node_task *task, uint64_t offset)
{
    const struct node *node = task->node;
    task->keeps_attr =
        node->attr.allocated_bytes == node->attr.size_bytes && offset <= node->cache.size;
}

bool node_wrote_directly(struct node_table *table, struct node_task *task, uint64_t meant,
                         uint64_t offset, uint64_t len_bytes, bool appends)
{
    const struct node *node = task->node;
    struct node_cache *cache = &task->node->cache;
    bool is_at_end = appends && meant == cache->size; /* by the kernel's size */
    bool has_pages =
        cache->has_pages || node->running[NODE_READS] > 0 || node->invalidation.is_running;
    cache->was_bypassed = true;
    cache->has_size |= is_at_end;
    cache->is_size_assumed &= !is_at_end;
    if ((appends ? is_at_end && offset >= meant : !has_pages) &&
        cache->size_limit >= meant + len_bytes && node->resizers == NULL) {
        return false;
    }
    node_want(table, task->node, false, (int64_t)min_u64(offset, meant));
    return true;
}
