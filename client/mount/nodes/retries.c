/*
 * System calls that got ESTALE. The kernel repeats them once, with a lookup of every name, and must
 * not get ESTALE again. Layer 5.
 *
 * The end of a repetition is not always visible here. So the names that it looks up are not cached,
 * the last one not for other callers either, and a later call that is mistaken for it has looked
 * them up too.
 */
#include "table.h"

#define RETRIES_MAX 4096U
#define LIFETIME_MS 2000U

enum state {
    IDLE,
    REPEATING,
    MISSED, /* its last lookup found nothing */
};

/* Thread 0 stands for all callers that cannot be told apart, and repeats until the end. */
struct node_retry {
    uint32_t thread;
    enum state state;
    /* Of its pin and hold. 0: that has passed, but the caller may still be waiting for a lock in
     * the kernel. It stays until its place is needed. */
    uint64_t end_ms;
    uint64_t called_ms;      /* its next call begins later */
    uint64_t walked_ms;      /* of a slow request that an open may follow; 0: none */
    uint64_t refused, found; /* inodes */
    bool holds;              /* the refused one */
    uint64_t last_dir;       /* of its last request, if that was a lookup */
    unsigned last_hash;
    bool is_refusal_last; /* that request got ESTALE */
    bool is_file_last;    /* it has found a regular file */
    bool is_past_end;     /* as in struct node_task */
    bool is_restored;     /* from 0.4.0, so the refused one is not known */
    uint64_t refused_request;
    int open_flags;
    uint64_t last_request; /* 0: not known */
    bool has_ended;        /* its last request was the end of a repetition */
    bool is_pending;       /* that request has no reply yet, so a successor may get it again */
    void *copy;            /* until its call has ended */
    void *state_copy;
    void *pin; /* of the found one */
    struct node_retry *prev, *next;
    UT_hash_handle hh;
};

static struct node_retry *find(const struct node_table *table, uint32_t thread)
{
    struct node_retry *retry;
    HASH_FIND(hh, table->retries, &thread, sizeof(thread), retry);
    return retry;
}

static void drop(struct node_table *table, struct node_retry *take_retry)
{
    assert(table->retries != NULL && take_retry->end_ms == 0);
    assert((take_retry->hh.prev == NULL) == (take_retry == table->retries));
    HASH_DEL(table->retries, take_retry);
    nodes_drop_copy(table, &take_retry->copy);
    nodes_drop_copy(table, &take_retry->state_copy);
    free(take_retry);
}

static void prolong(struct node_table *table, struct node_retry *retry)
{
    if (retry->end_ms != 0) {
        DL_DELETE(table->timed_retries, retry);
    }
    retry->end_ms = nodes_kernel_ms(table) + LIFETIME_MS;
    DL_APPEND(table->timed_retries, retry);
}

static bool is_full(const struct node_table *table)
{
    return HASH_COUNT(table->retries) >= RETRIES_MAX && table->retries->end_ms != 0;
}

/* NULL: there are too many. */
static struct node_retry *use(struct node_table *table, uint32_t thread)
{
    struct node_retry *retry = find(table, thread);
    if (retry == NULL && is_full(table)) {
        return NULL;
    }
    if (retry != NULL) {
        HASH_DEL(table->retries, retry);
    } else {
        retry = need_memory(sizeof(*retry));
        *retry = (struct node_retry){.thread = thread};
    }
    if (HASH_COUNT(table->retries) >= RETRIES_MAX) {
        drop(table, table->retries);
    }
    HASH_ADD(hh, table->retries, thread, sizeof(retry->thread), retry);
    prolong(table, retry);
    return retry;
}

/* Likewise. */
static struct node_retry *repeat(struct node_table *table, uint32_t thread)
{
    struct node_retry *retry = use(table, thread);
    if (retry == NULL) {
        return NULL;
    }
    retry->is_past_end &= retry->state != IDLE;
    retry->state = REPEATING;
    if (retry->copy == NULL) {
        retry->copy = nodes_copy(table, SAVED_RETRY, thread, NULL);
    }
    return retry;
}

static void hold(struct node_table *table, struct node_retry *retry, struct node *node)
{
    retry->holds = true;
    node->cache.holds++;
    node->cache.holds_end_ms = nodes_kernel_ms(table) + NODE_HOLD_MS;
}

static void copy_state(struct node_table *table, struct node_retry *retry)
{
    const uint64_t values[] = {retry->state,           retry->has_ended,
                               retry->refused,         retry->found,
                               retry->last_dir,        retry->last_hash,
                               retry->is_refusal_last, (uint32_t)retry->open_flags,
                               retry->refused_request, retry->last_request};
    if (!retry->is_restored) {
        nodes_copy_numbers(table, SAVED_RETRY_STATE, retry->thread, values, 10, &retry->state_copy);
    }
}

static void restore_state(struct node_table *table, struct node_retry *retry, const char *text)
{
    retry->state = (enum state)nodes_next_number(&text);
    retry->has_ended = nodes_next_number(&text) != 0;
    retry->refused = nodes_next_number(&text);
    retry->found = nodes_next_number(&text);
    retry->last_dir = nodes_next_number(&text);
    retry->last_hash = (unsigned)nodes_next_number(&text);
    retry->is_refusal_last = nodes_next_number(&text) != 0;
    retry->open_flags = (int)nodes_next_number(&text);
    retry->refused_request = nodes_next_number(&text);
    retry->last_request = nodes_next_number(&text);
    struct node *refused = node_find(table, retry->refused);
    if (retry->state == REPEATING && retry->open_flags != 0 && refused != NULL) {
        hold(table, retry, refused);
    }
}

bool nodes_restore_retry(struct node_table *table, uint32_t thread, const char *text, void *copy)
{
    struct node_retry *retry = find(table, thread);
    if (retry != NULL && (text != NULL || retry->copy != NULL)) {
        return false;
    }
    bool is_new = retry == NULL;
    retry = is_new ? repeat(table, thread) : retry;
    if (retry != NULL && text != NULL) {
        retry->state_copy = copy;
        restore_state(table, retry, text);
    } else if (retry != NULL) {
        retry->copy = copy;
        retry->is_restored = is_new;
    }
    return retry != NULL;
}

void *nodes_restore_pin(struct node_table *table, uint32_t thread, void *pin)
{
    struct node_retry *retry = find(table, thread);
    if (retry == NULL || retry->pin != NULL) {
        return pin;
    }
    assert(retry->end_ms != 0);
    retry->pin = pin;
    return NULL;
}

static void end_hold(struct node_table *table, struct node_retry *retry)
{
    struct node *node = retry->holds ? node_find(table, retry->refused) : NULL;
    retry->holds = false;
    if (node != NULL && node->cache.holds > 0) {
        node->cache.holds--;
        node_touch(table, node);
    }
}

static void end_call(struct node_table *table, struct node_retry *retry, enum state state)
{
    end_hold(table, retry);
    if (retry->thread != 0) {
        retry->state = state;
        retry->is_restored = false;
        retry->called_ms = nodes_kernel_ms(table);
        retry->walked_ms = 0;
    }
    if (retry->state == IDLE) {
        nodes_drop_copy(table, &retry->copy);
    }
}

static unsigned hash_of(const char *name)
{
    unsigned hash = 0;
    if (name != NULL) {
        HASH_VALUE(name, strlen(name), hash);
    }
    return hash;
}

int node_begin_request(struct node_table *table, struct node_task *task, enum node_request kind,
                       const char *name)
{
    struct node_retry *retry = find(table, task->thread);
    task->name_hash = kind == NODE_WALKS ? hash_of(name) : 0;
    if (retry == NULL) {
        return 0;
    }
    /* The refusal was lost with the predecessor, so this is still the first attempt. */
    if (task->is_resent && task->thread != 0 && task->request == retry->refused_request) {
        end_hold(table, retry);
        nodes_drop_copy(table, &retry->copy);
        retry->state = IDLE;
    }
    uint64_t inode = task->node->inode;
    bool asks_again =
        task->name_hash != 0 && inode == retry->last_dir && task->name_hash == retry->last_hash;
    /* The kernel asks twice for a name that it had cached, also if the first answer was ESTALE. Any
     * further question then belongs to a new call. */
    task->repeats_refused = asks_again && retry->is_refusal_last;
    if (retry->state == MISSED && asks_again) {
        retry->state = REPEATING;
    }
    retry->is_past_end |= retry->is_file_last && !asks_again;
    task->is_past_end = retry->is_past_end;
    retry->is_refusal_last = retry->is_file_last = false;
    retry->last_dir = task->repeats_refused ? 0 : inode;
    retry->last_hash = task->name_hash;
    bool fits = kind != NODE_OPENS || task->thread == 0 || inode == retry->refused ||
                inode == retry->found || retry->is_restored;
    task->is_retry =
        retry->state == REPEATING ? fits : retry->state == MISSED && kind == NODE_CHANGES_NAME;
    task->is_retry |= task->is_resent && retry->has_ended &&
                      (retry->last_request == task->request || retry->last_request == 0);
    retry->last_request = task->request;
    retry->has_ended = task->is_retry && kind != NODE_WALKS;
    retry->is_pending = retry->has_ended && task->thread != 0;
    task->earliest_ms = retry->called_ms;
    if (kind != NODE_WALKS) {
        end_call(table, retry, IDLE);
    } else if (retry->state == MISSED) {
        retry->state = IDLE;
        nodes_drop_copy(table, &retry->copy);
    }
    copy_state(table, retry);
    return task->is_retry ? retry->open_flags : 0;
}

void node_end_retry(struct node_table *table, const struct node_task *task)
{
    struct node_retry *retry = find(table, task->thread);
    if (retry != NULL) {
        retry->is_pending = false;
    }
}

bool nodes_is_name_repeated(const struct node_table *table, const struct node *dir,
                            const char *name)
{
    unsigned hash = table->timed_retries != NULL ? hash_of(name) : 0;
    for (const struct node_retry *retry = table->timed_retries; retry != NULL;
         retry = retry->next) {
        if (retry->state == REPEATING && retry->last_dir == dir->inode &&
            retry->last_hash == hash) {
            return true;
        }
    }
    return false;
}

static bool has_lost_name(const struct node *node, const struct node_task *task)
{
    return node->lost_names > 0 || (task->walked_ms < node->lost_ms + NODE_WALK_MS &&
                                    node->lost_ms != 0 && task->earliest_ms <= node->lost_ms);
}

bool node_is_path_outdated(const struct node_table *table, const struct node_task *task)
{
    /* Without the wait, the invalidations for this mount's own renames would refuse its calls. */
    bool has_waited = nodes_kernel_ms(table) > task->walked_ms + NODE_REPLY_MS;
    return has_lost_name(task->node, task) || has_lost_name(table->root, task) ||
           (has_waited && task->walked_ms < table->doubted_ms);
}

uint64_t nodes_walked_ms(const struct node_table *table, uint32_t thread)
{
    const struct node_retry *retry = find(table, thread);
    bool goes_on = retry != NULL && retry->walked_ms != 0 && retry->end_ms != 0;
    return goes_on ? retry->walked_ms : nodes_kernel_ms(table);
}

static bool was_slow(const struct node_table *table, const struct node_task *task)
{
    return nodes_kernel_ms(table) > task->began_ms + NODE_HOLD_MS;
}

void node_end_query(struct node_table *table, const struct node_task *task)
{
    struct node_retry *retry = find(table, task->thread);
    if (retry != NULL && retry->state == MISSED && task->name_hash == 0) {
        retry->is_past_end = true;
    }
    if (task->thread == 0 || !was_slow(table, task) || !node_is_path_outdated(table, task)) {
        return;
    }
    retry = use(table, task->thread);
    if (retry != NULL) {
        retry->walked_ms = task->walked_ms;
    }
}

bool node_may_refuse(const struct node_table *table, const struct node_task *task)
{
    const struct node_retry *retry = find(table, task->thread);
    if (task->thread == 0 && retry != NULL) {
        return false;
    }
    return !task->is_retry && (retry != NULL || !is_full(table));
}

void node_refuse(struct node_table *table, const struct node_task *task, int open_flags)
{
    struct node *node = task->node;
    struct node_retry *retry = repeat(table, task->thread);
    if (retry == NULL) {
        return;
    }
    end_hold(table, retry);
    retry->refused = node->inode;
    retry->found = 0;
    retry->last_dir = node->inode;
    retry->last_hash = task->name_hash;
    retry->is_refusal_last = true;
    retry->is_file_last = retry->is_past_end = false;
    retry->refused_request = task->request;
    retry->open_flags = open_flags;
    if (open_flags != 0 && node_is_file(node) && !node->cache.has_size) {
        hold(table, retry, node);
    }
    copy_state(table, retry);
}

void *node_found(struct node_table *table, const struct node_task *task, uint64_t inode, void *pin)
{
    /* The master may have been slow. Any other lookup may belong to a later call. */
    struct node_retry *retry =
        was_slow(table, task) ? repeat(table, task->thread) : find(table, task->thread);
    if (retry == NULL) {
        return pin;
    }
    if (retry->end_ms == 0) {
        prolong(table, retry);
    }
    const struct node *node = inode != 0 ? node_find(table, inode) : NULL;
    retry->found = inode;
    retry->is_file_last = node != NULL && node_is_file(node);
    if (inode == 0) {
        end_call(table, retry, MISSED);
    }
    copy_state(table, retry);
    if (pin == NULL && task->thread == 0) {
        return NULL;
    }
    void *earlier = retry->pin;
    retry->pin = pin;
    return earlier;
}

void *node_take_pin(struct node_table *table, const struct node_task *task)
{
    struct node_retry *retry = find(table, task->thread);
    if (retry == NULL || !task->is_retry || task->thread == 0 ||
        retry->found != task->node->inode) {
        return NULL;
    }
    void *pin = retry->pin;
    retry->pin = NULL;
    return pin;
}

bool nodes_has_retries(const struct node_table *table)
{
    return table->timed_retries != NULL;
}

void node_keep_target(struct node_table *table, uint64_t inode, char **inout_target)
{
    struct node *node = node_find(table, inode);
    assert(node != NULL);
    if (node->target == NULL) {
        node->target = *inout_target;
        *inout_target = NULL;
        node->target_copy = nodes_copy(table, SAVED_TARGET, inode, node->target);
    }
}

void nodes_end_retries(struct node_table *table)
{
    struct node_retry *retry, *next;
    HASH_ITER (hh, table->retries, retry, next) {
        if (retry->end_ms == 0) {
            drop(table, retry);
        } else {
            retry->state = IDLE;
            retry->is_pending = false;
            retry->end_ms = 1;
        }
    }
}

void *nodes_expire_retries(struct node_table *table)
{
    void *pin = NULL;
    while (pin == NULL && table->timed_retries != NULL &&
           nodes_is_kernel_due(table, table->timed_retries->end_ms)) {
        struct node_retry *retry = table->timed_retries;
        DL_DELETE(table->timed_retries, retry);
        pin = retry->pin;
        retry->pin = NULL;
        retry->end_ms = 0;
        end_hold(table, retry);
        if (retry->state == MISSED || retry->is_restored) {
            nodes_drop_copy(table, &retry->copy);
        }
        if (retry->is_pending) {
            prolong(table, retry);
        } else if (retry->state == IDLE || retry->thread == 0) {
            drop(table, retry);
        }
    }
    return pin;
}
