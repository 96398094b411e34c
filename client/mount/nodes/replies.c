/*
 * The replies that the kernel may not have handled yet. Layer 5.
 *
 * The kernel handles a reply when its caller runs again, which can take any time. The caller's next
 * request shows that it has, or else the shell looks at the thread. Until then the kernel's clock
 * stops short of NODE_REPLY_MS after the reply. By that clock, every reply is handled in time.
 *
 * A thread that has changed a file's size may then wait for the last page, to zero the rest of it.
 * That stops no clock, but counts in the node's `resizers`.
 */
#include "table.h"

#define LATE_MS  (NODE_REPLY_MS - 10U)
#define CHECK_MS 10U /* after which a thread is looked at, and again */
#define CPU_MS   10U /* that handle any reply */

struct node_caller {
    uint32_t thread;
    uint64_t first_replied_at, replied_at;
    uint64_t replied_ms; /* by the kernel's clock; 0: it is not in `runnable` */
    uint64_t check_ms;   /* 0: it is not in `unchecked` */
    uint64_t cpu_ms;     /* at the first check that told */
    struct node_resizer *resizers;
    void *copy;
    struct node_caller *prev, *next;
    struct node_caller *prev_unchecked, *next_unchecked;
    UT_hash_handle hh;
};

void nodes_set_time(struct node_table *table, uint64_t now_ms)
{
    table->lag_ms += table->is_restoring ? now_ms - table->now_ms : 0;
    table->now_ms = now_ms;
    if (table->runnable != NULL && nodes_kernel_ms(table) > table->runnable->replied_ms + LATE_MS) {
        table->lag_ms = now_ms - (table->runnable->replied_ms + LATE_MS);
    }
}

static struct node_caller *find(const struct node_table *table, uint32_t thread)
{
    struct node_caller *caller;
    HASH_FIND(hh, table->callers, &thread, sizeof(thread), caller);
    return caller;
}

static void set_runnable(struct node_table *table, struct node_caller *caller, bool is_runnable)
{
    if (is_runnable && caller->replied_ms == 0) {
        caller->replied_ms = nodes_kernel_ms(table);
        DL_APPEND(table->runnable, caller);
    } else if (!is_runnable && caller->replied_ms != 0) {
        caller->replied_ms = 0;
        DL_DELETE(table->runnable, caller);
    }
}

static void set_unchecked(struct node_table *table, struct node_caller *caller, bool is_unchecked)
{
    if (caller->check_ms != 0) {
        DL_DELETE2(table->unchecked, caller, prev_unchecked, next_unchecked);
    }
    caller->check_ms = is_unchecked ? table->now_ms + CHECK_MS : 0;
    if (is_unchecked) {
        DL_APPEND2(table->unchecked, caller, prev_unchecked, next_unchecked);
    }
}

static struct node_caller *note_reply(struct node_table *table, uint32_t thread)
{
    struct node_caller *caller = find(table, thread);
    if (caller == NULL) {
        caller = need_memory(sizeof(*caller));
        *caller = (struct node_caller){.thread = thread, .first_replied_at = table->clock + 1};
        caller->copy = nodes_copy(table, SAVED_CALLER, thread, NULL);
        HASH_ADD(hh, table->callers, thread, sizeof(caller->thread), caller);
    }
    caller->replied_at = ++table->clock;
    caller->cpu_ms = 0;
    set_runnable(table, caller, true);
    set_unchecked(table, caller, true);
    return caller;
}

void nodes_replied(struct node_table *table, uint32_t thread)
{
    if (thread != 0) {
        note_reply(table, thread);
    }
}

bool nodes_is_in_call(const struct node_table *table, uint32_t thread, uint64_t replied_at)
{
    const struct node_caller *caller = find(table, thread);
    return caller != NULL && caller->first_replied_at <= replied_at;
}

void node_add_resizer(struct node_table *table, struct node *node, uint32_t thread)
{
    if (thread == 0) {
        return;
    }
    struct node_caller *caller = note_reply(table, thread);
    struct node_resizer *resizer = need_memory(sizeof(*resizer));
    *resizer = (struct node_resizer){.node = node, .replied_at = caller->replied_at};
    const uint64_t number = thread;
    nodes_copy_numbers(table, SAVED_RESIZER, node->inode, &number, 1, &resizer->copy);
    node->refs++;
    DL_APPEND(node->resizers, resizer);
    LL_PREPEND2(caller->resizers, resizer, next_of_caller);
}

bool nodes_restore_caller(struct node_table *table, uint32_t thread, void *copy)
{
    if (thread == 0 || find(table, thread) != NULL) {
        return false;
    }
    note_reply(table, thread)->copy = copy;
    return true;
}

bool node_restore_resizer(struct node_table *table, struct node *node, const char *text, void *copy)
{
    uint32_t thread = (uint32_t)nodes_next_number(&text);
    if (find(table, thread) == NULL) {
        return false;
    }
    node_add_resizer(table, node, thread);
    node->resizers->prev->copy = copy;
    return true;
}

static void forget(struct node_table *table, struct node_caller *take_caller)
{
    struct node_caller *caller = take_caller;
    while (caller->resizers != NULL) {
        struct node_resizer *resizer = caller->resizers;
        caller->resizers = resizer->next_of_caller;
        DL_DELETE(resizer->node->resizers, resizer);
        node_unref(table, resizer->node);
        nodes_drop_copy(table, &resizer->copy);
        free(resizer);
    }
    set_runnable(table, caller, false);
    set_unchecked(table, caller, false);
    assert(table->callers != NULL);
    HASH_DEL(table->callers, caller);
    nodes_drop_copy(table, &caller->copy);
    free(caller);
}

void nodes_thread_returned(struct node_table *table, uint32_t thread)
{
    struct node_caller *caller = find(table, thread);
    if (caller != NULL) {
        forget(table, caller);
    }
}

void nodes_free_callers(struct node_table *table)
{
    while (table->callers != NULL) {
        forget(table, table->callers);
    }
}

bool nodes_next_check(struct node_table *table, struct node_effect *ret_effect)
{
    struct node_caller *caller = table->unchecked;
    if (caller == NULL || !nodes_is_due(table, caller->check_ms)) {
        return false;
    }
    set_unchecked(table, caller, false);
    *ret_effect = (struct node_effect){.kind = NODE_CHECK_THREAD, .thread = caller->thread};
    return true;
}

void nodes_thread_checked(struct node_table *table, const struct node_task *check,
                          enum node_thread_state state, uint64_t cpu_ms)
{
    struct node_caller *caller = find(table, check->thread);
    if (caller == NULL || caller->replied_at > check->ticket) {
        return;
    }
    if (caller->cpu_ms == 0) {
        caller->cpu_ms = cpu_ms;
    }
    if (state == NODE_THREAD_RETURNED || cpu_ms >= caller->cpu_ms + CPU_MS) {
        forget(table, caller);
        return;
    }
    set_runnable(table, caller, state == NODE_THREAD_RUNNABLE);
    set_unchecked(table, caller, true);
}
