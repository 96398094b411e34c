/*
 * The queues of a node, and all that a task can wait for. Layer 5.
 *
 * The kernel drops a page only once its read or write has been answered. A task that waits for a
 * drop therefore holds no place that those need.
 */
#include "table.h"

void node_task_begin(struct node_table *table, struct node_task *task, uint64_t inode,
                     uint32_t thread)
{
    *task = (struct node_task){.node = node_ref(table, inode),
                               .ticket = ++table->clock,
                               .began_ms = nodes_kernel_ms(table),
                               .walked_ms = nodes_walked_ms(table, thread),
                               .thread = thread};
    node_confirm_replies(table, task->node, thread);
    node_touch(table, task->node);
}

void node_task_renew(struct node_table *table, struct node_task *task)
{
    task->ticket = ++table->clock;
}

void node_task_leave(struct node_table *table, struct node_task *task)
{
    struct node *node = task->node;
    if (task->has_place) {
        assert(node->running[task->queue] > 0);
        node->running[task->queue]--;
        node->stalled_tasks -= task->is_stalled;
        node->stalled_reads -= task->is_stalled && task->queue == NODE_READS;
        task->has_place = task->is_stalled = false;
        node_touch(table, node);
    }
}

static struct node *awaited_by(const struct node_task *task)
{
    return task->awaited != NULL ? task->awaited : task->node;
}

static struct node_task **list_of(struct node_table *table, const struct node_task *task)
{
    switch (task->wait) {
    case NODE_FOR_PLACE:
        return &task->node->queues[task->queue];
    case NODE_FOR_MEMORY:
        return &table->memory_waiting;
    case NODE_FOR_ALL_DROPS:
    case NODE_FOR_CLOSES:
    case NODE_FOR_LOG:
    case NODE_FOR_GRANT:
        return &table->waiting;
    default:
        return &awaited_by(task)->waiting;
    }
}

static struct node_task *end_wait(struct node_table *table, struct node_task *task)
{
    struct node_task **list = list_of(table, task);
    assert(task->wait != NODE_NO_WAIT && *list != NULL);
    DL_DELETE(*list, task);
    task->node->stalled_tasks -= task->wait == NODE_FOR_RATE;
    task->wait = NODE_NO_WAIT;
    if (task->awaited != NULL) {
        node_unref(table, task->awaited);
        task->awaited = NULL;
    }
    return task;
}

/* Further writes may begin before the reads that lack these bytes have ended. */
static void end_page_write(struct node_table *table, struct node *node)
{
    struct node_page_write *write = &node->page_write;
    write->task = NULL;
    table->clock++;
    for (struct node_task *task = node->page_reads; task != NULL; task = task->read.next) {
        if (task->read.offset < write->end && write->offset < task->read.end) {
            task->read.written_at = table->clock;
        }
    }
}

void node_task_end(struct node_table *table, struct node_task *task)
{
    if (task->wait != NODE_FOR_MEMORY) {
        node_add_memory(table, task->node, -(int64_t)task->memory_bytes);
    }
    if (task->wait != NODE_NO_WAIT) {
        end_wait(table, task);
    }
    if (task->is_writing) {
        node_end_write(table, task, 0);
    }
    if (task->node->page_write.task == task) {
        end_page_write(table, task->node);
    }
    if (task->read.prev != NULL) {
        DL_DELETE2(task->node->page_reads, task, read.prev, read.next);
    }
    if (task->repeats_read) {
        /* The caller may go on to the next page. */
        task->node->repeated_reads--;
        task->node->invalidation.not_before_ms = nodes_kernel_ms(table) + NODE_REPLY_MS;
    }
    if (task->is_retry) {
        node_end_retry(table, task);
    }
    task->node->truncations -= task->is_truncating;
    node_task_leave(table, task);
    node_unref(table, task->node);
}

void node_interrupt(struct node_table *table, struct node *node, bool begins)
{
    assert(begins || node->interrupted > 0);
    node->interrupted += begins ? 1U : -1U;
    node_touch(table, node);
}

/* ---- waits ---- */

static void begin_wait(struct node_table *table, struct node_task *task, enum node_wait wait,
                       uint64_t until)
{
    assert(task->wait == NODE_NO_WAIT);
    if (wait != NODE_FOR_TIME) {
        node_task_leave(table, task);
    }
    task->wait = wait;
    task->until = until;
    struct node_task **list = list_of(table, task);
    DL_APPEND(*list, task);
    node_touch(table, task->node);
}

void node_wait_place(struct node_table *table, struct node_task *task, enum node_queue queue)
{
    node_task_leave(table, task);
    task->queue = queue;
    begin_wait(table, task, NODE_FOR_PLACE, 0);
}

void node_pause(struct node_table *table, struct node_task *task, uint32_t pause_ms)
{
    assert(task->has_place);
    begin_wait(table, task, NODE_FOR_TIME, table->now_ms + pause_ms);
}

void node_stall(struct node_table *table, struct node_task *task, uint32_t pause_ms)
{
    task->node->stalled_tasks += !task->is_stalled;
    task->node->stalled_reads += !task->is_stalled && task->queue == NODE_READS;
    task->is_stalled = true;
    node_count_stuck(table, task->node);
    node_pause(table, task, pause_ms);
}

void node_wait_rate(struct node_table *table, struct node_task *task, uint32_t pause_ms)
{
    task->node->stalled_tasks++;
    node_count_stuck(table, task->node);
    begin_wait(table, task, NODE_FOR_RATE, table->now_ms + pause_ms);
}

void node_wait_sync(struct node_table *table, struct node_task *task)
{
    struct node_sync *sync = &task->node->sync;
    node_sync_now(table, task->node);
    begin_wait(table, task, NODE_FOR_SYNC, sync->begun + sync->is_wanted);
}

void node_wait_drop(struct node_table *table, struct node_task *task)
{
    const struct node *node = awaited_by(task);
    begin_wait(table, task, NODE_FOR_DROP, node->invalidation.begun + node_wants_any(node));
}

void node_wait_attr_drop(struct node_table *table, struct node_task *task, uint64_t inode)
{
    task->awaited = node_ref(table, inode);
    nodes_stamp(table, inode, NULL);
    node_want(table, task->awaited, true, NODE_NO_PAGES);
    node_wait_drop(table, task);
}

void node_wait_resizers(struct node_table *table, struct node_task *task)
{
    begin_wait(table, task, NODE_FOR_RESIZERS, table->clock);
}

void node_wait_extensions(struct node_table *table, struct node_task *task)
{
    begin_wait(table, task, NODE_FOR_EXTENSIONS, 0);
}

void node_wait_all_drops(struct node_table *table, struct node_task *task)
{
    begin_wait(table, task, NODE_FOR_ALL_DROPS, table->clock);
}

void node_wait_closes(struct node_table *table, struct node_task *task)
{
    for (struct node *node = table->closed; node != NULL; node = node->sync.next) {
        if (node->sync.closed_sync > node->sync.begun) {
            node_sync_now(table, node);
        }
    }
    begin_wait(table, task, NODE_FOR_CLOSES, table->clock);
}

void node_wait_log(struct node_table *table, struct node_task *task, uint64_t position,
                   bool awaits_returns)
{
    struct node_log *log = &table->log;
    log->awaited = max_u64(log->awaited, position);
    log->due_ms = position > log->settled && !log->is_sending ? 0 : log->due_ms;
    task->awaits_returns = awaits_returns;
    node_task_renew(table, task);
    begin_wait(table, task, NODE_FOR_LOG, position);
}

void node_wait_grant(struct node_table *table, struct node_task *task)
{
    begin_wait(table, task, NODE_FOR_GRANT, 0);
}

bool node_log_has_reached(const struct node_table *table, const struct node_task *task)
{
    return table->log.settled >= task->until && !(task->awaits_returns && table->log.returns_all);
}

void node_wait_memory(struct node_table *table, struct node_task *task, uint64_t len_bytes)
{
    task->memory_bytes = GFS_BLOCK_SIZE_BYTES + len_bytes;
    begin_wait(table, task, NODE_FOR_MEMORY, 0);
}

static bool is_over(struct node_table *table, const struct node_task *task)
{
    struct node *node = awaited_by(task);
    switch (task->wait) {
    case NODE_FOR_TIME:
    case NODE_FOR_RATE:
        return node_is_due(table, node, task->until);
    case NODE_FOR_SYNC:
        return node->sync.ended >= task->until;
    case NODE_FOR_DROP:
        return node->invalidation.ended >= task->until && !node->invalidation.is_running;
    case NODE_FOR_RESIZERS:
        return node->resizers == NULL || node->resizers->replied_at > task->until;
    case NODE_FOR_EXTENSIONS:
        return node->growth.extensions == 0;
    case NODE_FOR_ALL_DROPS:
        return nodes_have_dropped(table, task->until);
    case NODE_FOR_CLOSES:
        return table->closed == NULL || table->closed->sync.closed_at > task->until;
    case NODE_FOR_GRANT:
        return !node_awaits_grant(node) || table->log.failed_at > task->ticket;
    case NODE_FOR_LOG:
        return node_log_has_reached(table, task) ||
               (table->log.failed_at > task->ticket && !table->log.is_sending);
    default:
        return node_may_take_memory(table, task);
    }
}

static struct node_task *next_of(struct node_table *table, struct node_task *list)
{
    for (struct node_task *task = list; task != NULL; task = task->next) {
        if (is_over(table, task)) {
            return end_wait(table, task);
        }
    }
    return NULL;
}

struct node_task *node_next_waiter(struct node_table *table, struct node *node)
{
    return next_of(table, node->waiting);
}

struct node_task *nodes_next_waiter(struct node_table *table)
{
    struct node_task *task = next_of(table, table->memory_waiting);
    if (task == NULL) {
        return next_of(table, table->waiting);
    }
    node_add_memory(table, task->node, (int64_t)task->memory_bytes);
    return task;
}

/* A write would make the kernel ignore the size that a caller is fetching. */
static bool has_place(struct node_table *table, struct node *node, enum node_queue queue)
{
    if (queue == NODE_CHANGES) {
        return node->running[queue] == 0 && node->interrupted == 0 && !node_is_held(table, node);
    }
    return node->running[queue] < NODE_QUEUE_MAX && (queue == NODE_READS || node->interrupted == 0);
}

struct node_task *node_next_in_queue(struct node_table *table, struct node *node)
{
    for (enum node_queue queue = 0; queue < NODE_QUEUES; queue++) {
        struct node_task *task = node->queues[queue];
        if (task != NULL && has_place(table, node, queue)) {
            node->running[queue]++;
            task->has_place = true;
            node_task_renew(table, task);
            return end_wait(table, task);
        }
    }
    return NULL;
}
