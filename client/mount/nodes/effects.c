/* The table as a whole: invalidations from the master, the next effect, and the end. Layer 5. */
#include "table.h"

#define KEPT_MAX  4096U        /* closed files whose errors are kept; the log has all */
#define IDLE_MS   NODE_WALK_MS /* after which the times in a node no longer matter */
#define SWEEP_MAX 1024U        /* outdated files that are unpacked at once */

struct node_table *nodes_new(const struct gfs_inode_attr *root, uint32_t names_max,
                             uint64_t memory_max_bytes)
{
    struct node_table *table = memset(need_memory(sizeof(*table)), 0, sizeof(*table));
    table->names_max = names_max;
    table->memory_max_bytes = memory_max_bytes;
    table->due_ms = table->log.due_ms = UINT64_MAX;
    table->root = node_ref(table, root->inode);
    table->root->attr = *root;
    table->root->cache.has_attrs = false;
    table->all_stamp = ++table->clock; /* nobody watches those attributes yet */
    return table;
}

void nodes_free(struct node_table *table)
{
    if (table == NULL) {
        return;
    }
    assert(table->retries == NULL && table->memory_bytes == 0 && table->log.delegations == NULL);
    nodes_free_callers(table);
    struct node *node;
    for (node = table->nodes; node != NULL; node = node->hh.next) {
        node_free_names(table, node);
    }
    node = table->nodes;
    HASH_CLEAR(hh, table->nodes);
    for (struct node *next; node != NULL; node = next) {
        assert(node->refs == (node == table->root));
        next = node->hh.next;
        free(node->target);
        free(node);
    }
    HASH_FREE_ALL(table->packed);
    free(table);
}

void nodes_begin_restore(struct node_table *table)
{
    table->is_restoring = table->root->cache.has_attrs = true;
    table->root->lost_ms = nodes_kernel_ms(table); /* any name may just have been invalidated */
}

void nodes_end_restore(struct node_table *table)
{
    const struct gfs_invalidation all = {.struct_size = sizeof(all), .data = true};
    table->is_restoring = false;
    nodes_invalidate(table, &all, 0);
}

/* False: the copy is of no use. */
static bool restore_copy(struct node_table *table, enum saved_type kind, uint64_t number,
                         const char *name, void *copy)
{
    if (kind == SAVED_RETRY || kind == SAVED_RETRY_STATE) {
        return nodes_restore_retry(table, (uint32_t)number, kind == SAVED_RETRY ? NULL : name,
                                   copy);
    }
    if (kind == SAVED_CALLER) {
        return nodes_restore_caller(table, (uint32_t)number, copy);
    }
    if (kind == SAVED_LOSS) {
        struct node *lost = node_ref(table, number);
        lost->loss_copy = copy;
        node_note_loss(table, lost);
        table->has_new_loss = false;
        node_unref(table, lost);
        return true;
    }
    struct node *node = node_find(table, number);
    if (kind == SAVED_NAME && node != NULL) {
        node_restore_name(table, node, name, copy);
        return true;
    }
    if (kind == SAVED_ATTR && node != NULL && node->attr_copy == NULL) {
        node->attr_copy = copy;
        node_restore_attr(node, name);
        return true;
    }
    if (kind == SAVED_TARGET && node != NULL && node->target == NULL) {
        node->target_copy = copy;
        node->target = strdup(name);
        return true;
    }
    if (kind == SAVED_SIZE && node != NULL && node->size_copy == NULL) {
        node->size_copy = copy;
        node_restore_size(table, node, name);
        return true;
    }
    if (kind == SAVED_RESIZER && node != NULL) {
        return node_restore_resizer(table, node, name, copy);
    }
    if (kind == SAVED_INODE && node == NULL) {
        node = node_ref(table, number);
        node->copy = copy;
        node_unref(table, node);
        return true;
    }
    return false;
}

void nodes_restore(struct node_table *table, struct saved *saved)
{
    /* A copy may need those of an earlier type. */
    static const enum saved_type TYPES[] = {SAVED_INODE, SAVED_NAME,   SAVED_ATTR,
                                            SAVED_LOSS,  SAVED_SIZE,   SAVED_RETRY_STATE,
                                            SAVED_RETRY, SAVED_CALLER, SAVED_RESIZER,
                                            SAVED_TARGET};
    for (size_t i = 0; i < sizeof(TYPES) / sizeof(TYPES[0]); i++) {
        for (struct saved_node *at = NULL; (at = saved_next(saved, TYPES[i], at)) != NULL;) {
            if (!restore_copy(table, TYPES[i], at->number, at->name, at)) {
                saved_remove(saved, at);
            }
        }
    }
    table->saved = saved;
    /* If nobody has used the mount, an invalidation would only spoil the first caller's query of
     * the root's mode. Release 0.4.0 saves no attributes, so it may have given that mode. */
    if (table->root->attr_copy == NULL && saved_next(saved, SAVED_INODE, NULL) == NULL &&
        saved_next(saved, SAVED_HAS_RETRY_STATES, NULL) != NULL) {
        table->root->cache.has_attrs = false;
    }
}

static void invalidate_contents(struct node_table *table, struct node *node)
{
    node_invalidate_names(table, node);
    node->growth.wants_follow = node_is_file(node) && node->handles != NULL;
    node_want(table, node, true, node_is_file(node) ? 0 : NODE_NO_PAGES);
}

void nodes_invalidate(struct node_table *table, const struct gfs_invalidation *what,
                      uint64_t change)
{
    if (what->inode == 0) {
        table->all_stamp = ++table->clock;
        nodes_return_all(table);
        for (struct node *node = table->nodes; node != NULL; node = node->hh.next) {
            node->cache.page_change = 0;
            invalidate_contents(table, node);
        }
        return;
    }
    struct node *node = node_find(table, what->inode);
    if (what->data || what->name != NULL) {
        nodes_recall(table, what->inode, false);
    } else if (node != NULL && node->delegation != NULL && node->delegation->grant.inode != 0) {
        return; /* for a change of this mount */
    }
    if (change != 0 && what->name == NULL && !what->data) {
        nodes_stamp_version(table, what->inode, change);
    } else {
        nodes_stamp(table, what->inode, NULL);
    }
    /* With `data`, the master may have stopped watching the inode. */
    if (!what->no_xattrs || what->data) {
        nodes_stamp_xattrs(table, what->inode);
    }
    if (what->name != NULL) {
        nodes_stamp(table, what->inode, what->name);
    }
    if (what->data) {
        nodes_stamp(table, what->inode, NODE_STAMP_NAMES);
    }
    if (node == NULL) {
        return;
    }
    if (what->name != NULL) {
        node_invalidate_name(table, node, what->name);
    }
    if (what->data) {
        node->sync.is_crossed |= node->sync.is_wanted || node->sync.is_running;
        invalidate_contents(table, node);
    }
    node_want(table, node, true, NODE_NO_PAGES);
}

bool node_may_be_lost(const struct node_table *table, const struct node *node)
{
    return node->linked_ticket < table->all_stamp;
}

static bool resume(struct node_task *task, struct node_effect *ret_effect)
{
    if (task != NULL) {
        *ret_effect = (struct node_effect){.kind = NODE_RESUME, .task = task};
    }
    return task != NULL;
}

/* Waiters come first: one that has waited for an invalidation may hold back the next. */
static bool next_of_node(struct node_table *table, struct node *node,
                         struct node_effect *ret_effect)
{
    if (node->is_outdated) {
        node->is_outdated = false;
        invalidate_contents(table, node);
    }
    if (node->lookups == 0 && !node->is_invalidating_name) {
        node_free_names(table, node);
    }
    return resume(node_next_waiter(table, node), ret_effect) ||
           node_next_sync(table, node, ret_effect) ||
           resume(node_next_in_queue(table, node), ret_effect) ||
           node_next_invalidation(table, node, ret_effect) || node_next_follow(node, ret_effect) ||
           node_next_name(table, node, ret_effect);
}

static bool is_packable(const struct node *node)
{
    const struct node_cache *cache = &node->cache;
    return node_is_file(node) && node->attr.mode != 0 && node->lookups > 0 && node->refs == 0 &&
           node->invalidation.listed_at == 0 && node->error == GFS_OK && cache->has_size &&
           cache->size_max == cache->size && cache->unfilled_end == 0;
}

/* It has nothing to do now. */
static void put_away(struct node_table *table, struct node *node)
{
    node_copy_size(table, node);
    table->kept_count -= node->is_kept;
    bool is_used = node->lookups > 0 || node->refs > 0 || node->invalidation.is_running ||
                   node->is_invalidating_name;
    node->is_kept = !is_used && node->error != GFS_OK && table->kept_count < KEPT_MAX;
    table->kept_count += node->is_kept;
    if (!is_used && !node->is_kept) {
        assert(node->invalidation.listed_at == 0 && node->sync.memory_bytes == 0);
        assert(node->deferred == NULL && node->names == NULL);
        node_remove(table, node);
        node_clear_error(table, node);
        nodes_drop_copy(table, &node->copy);
        nodes_drop_copy(table, &node->attr_copy);
        nodes_drop_copy(table, &node->target_copy);
        free(node->target);
        free(node);
    } else if (node->due_ms != UINT64_MAX) {
        DL_APPEND(table->timed, node);
        node->list = &table->timed;
        table->due_ms = min_u64(table->due_ms, node->due_ms);
    } else if (is_packable(node)) {
        DL_APPEND(table->idle, node);
        node->list = &table->idle;
        node->due_ms = nodes_kernel_ms(table) + IDLE_MS;
    }
}

static void wake(struct node_table *table)
{
    struct node *node, *next;
    table->due_ms = UINT64_MAX;
    DL_FOREACH_SAFE (table->timed, node, next) {
        if (nodes_is_due(table, node->due_ms)) {
            node_touch(table, node);
        }
    }
}

static void pack_idle(struct node_table *table)
{
    if (table->idle == NULL || !nodes_is_kernel_due(table, table->idle->due_ms + NODE_REPLY_MS)) {
        return;
    }
    struct node *node, *next;
    DL_FOREACH_SAFE (table->idle, node, next) {
        if (node->due_ms > nodes_kernel_ms(table)) {
            nodes_is_kernel_due(table, node->due_ms + NODE_REPLY_MS);
            break;
        }
        DL_DELETE(table->idle, node);
        node->list = NULL;
        if (is_packable(node)) {
            node_pack(table, node);
        }
    }
}

static bool next_of_table(struct node_table *table, struct node_effect *ret_effect)
{
    pack_idle(table);
    if (table->packed != NULL && table->packed->packed_at < table->all_stamp &&
        table->dropping_count < SWEEP_MAX) {
        node_find(table, table->packed->attr.inode);
    }
    nodes_expire_names(table);
    void *pin = nodes_expire_retries(table);
    if (pin != NULL) {
        *ret_effect = (struct node_effect){.kind = NODE_CLOSE_PIN, .pin = pin};
        return true;
    }
    return resume(nodes_next_waiter(table), ret_effect) || nodes_next_batch(table, ret_effect) ||
           nodes_next_check(table, ret_effect);
}

bool nodes_next(struct node_table *table, struct node_effect *ret_effect)
{
    if (table->due_ms <= table->now_ms) {
        wake(table);
    }
    do {
        while (table->ready != NULL) {
            struct node *node = table->ready;
            DL_DELETE(table->ready, node);
            node->list = NULL;
            node->due_ms = UINT64_MAX;
            if (next_of_node(table, node, ret_effect)) {
                node_touch(table, node);
                return true;
            }
            if (node->list == NULL) {
                put_away(table, node);
            }
        }
        if (next_of_table(table, ret_effect)) {
            return true;
        }
    } while (table->ready != NULL);
    return false;
}
