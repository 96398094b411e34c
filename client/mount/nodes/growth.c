/*
 * Raises the kernel's size of an open file, instead of relying on a reply. Layer 5.
 *
 * mmap, sendfile and splice use that size without asking. And fstat shows the size in its reply
 * even if the kernel ignores that. The shell can raise the kernel's size, but never lower it.
 */
#include "table.h"

bool node_next_follow(struct node *node, struct node_effect *ret_effect)
{
    if (!node->growth.wants_follow || node->growth.is_following || node_wants_any(node) ||
        node->invalidation.is_running) {
        return false;
    }
    node->growth.wants_follow = false;
    node->growth.is_following = node->handles != NULL;
    *ret_effect = (struct node_effect){.kind = NODE_FOLLOW, .node = node};
    return node->growth.is_following;
}

enum node_follow node_follow(struct node_table *table, struct node_task *task,
                             const struct gfs_inode_attr *attr)
{
    struct node *node = task->node;
    if (attr->size_bytes <= node->cache.size && node->cache.has_size) {
        return NODE_FOLLOW_END;
    }
    /* No caller would correct an outdated size. */
    if (node->written_at > task->ticket || !node_is_latest(table, task, attr)) {
        node->growth.wants_follow = true;
        return NODE_FOLLOW_END;
    }
    if (attr->size_bytes > node->cache.size_limit) {
        node_drop_pages(table, node, attr->size_bytes);
        return NODE_FOLLOW_AFTER_DROP;
    }
    return NODE_FOLLOW_EXTEND;
}

uint64_t node_begin_extension(struct node_table *table, const struct node_task *task,
                              struct gfs_inode_attr *inout_attr)
{
    struct node *node = task->node;
    const struct node_cache *cache = &node->cache;
    /* The kernel would make it wait for the page of a stalled task. */
    if (!node_is_file(node) || node->handles == NULL || node->truncations > 0 ||
        node->stalled_tasks > 0) {
        return 0;
    }
    node_learn(table, task, node, inout_attr);
    uint64_t size_bytes = node_size_to_show(node, task, inout_attr->size_bytes);
    bool may_lack = size_bytes > cache->size || !cache->has_size || cache->is_size_assumed ||
                    nodes_is_in_call(table, node->growth.writer, node->growth.written_at);
    if (!may_lack || size_bytes < cache->size || size_bytes <= cache->size_min) {
        return 0;
    }
    node->growth.extensions++;
    node->growth.end = max_u64(node->growth.end, size_bytes);
    node->growth.empty_end = ((size_bytes - 1) | (PAGE_MIN_BYTES - 1)) + 1;
    node->growth.is_empty_stale = false;
    node_note_extension(table, node, size_bytes);
    return size_bytes;
}

void node_end_extension(struct node_table *table, const struct node_task *task, uint64_t size_bytes)
{
    struct node *node = task->node;
    assert(node->growth.extensions > 0);
    node->growth.end = --node->growth.extensions > 0 ? node->growth.end : 0;
    node->growth.ended_ms = nodes_kernel_ms(table);
    node_touch(table, node);
    node_note_extension(table, node, 0);
    if (size_bytes <= node->cache.size) {
        node->cache.size_min = max_u64(node->cache.size_min, size_bytes);
    }
}
