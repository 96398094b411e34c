#include "meter.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>
#include <uthash.h>

#include "tenant.pb-c.h"

#define ACCOUNTS_MAX      16384U /* further tenants are neither counted nor limited */
#define IDLE_MS           10000U /* then an unlimited tenant is forgotten */
#define REPORT_MS         1000U
#define REPORT_TIMEOUT_MS 5000U
#define FLUSH_MS          250U
#define PAUSE_MIN_MS      5U
#define PAUSE_MAX_MS      250U
#define NEVER             UINT64_MAX

struct account {
    struct tenant tenant;
    uint64_t counts[TENANT_COUNTERS]; /* not reported yet */
    bool is_used;                     /* since the last report */
    uint64_t report_ms;               /* the next periodic one is not earlier */
    struct rate_queue queues[RATE_UNITS];
    UT_hash_handle hh;
};

struct meter {
    struct loop_task task; /* first */
    struct loop_timer timer;
    struct loop *loop;
    struct leader *leader;
    struct tenant user; /* of the process; the master goes by the credential, if there is one */
    uint64_t began_ms;
    atomic_bool exempts_calls;

    pthread_mutex_t lock; /* guards the rest */
    pthread_cond_t flushed;
    struct account *accounts;
    struct account *reported[TENANT_REPORTS_MAX]; /* by the one request in flight */
    size_t reported_count;
    uint64_t wake_ms; /* when `run` runs next */
    bool is_posted, is_flushing, is_stopped;
};

/* ---- accounts; lock held ---- */

static struct account *find(const struct meter *meter, const struct tenant *tenant)
{
    struct account *account = NULL;
    size_t key_bytes = tenant_key_bytes(tenant);
    HASH_FIND(hh, meter->accounts, tenant, key_bytes, account);
    return account;
}

static struct account *find_or_add(struct meter *meter, const struct tenant *tenant)
{
    struct account *account = find(meter, tenant);
    if (account != NULL || HASH_COUNT(meter->accounts) == ACCOUNTS_MAX) {
        return account;
    }
    account = calloc(1, sizeof(*account));
    if (account != NULL) {
        size_t key_bytes = tenant_key_bytes(tenant);
        memcpy(&account->tenant, tenant, key_bytes);
        HASH_ADD(hh, meter->accounts, tenant, key_bytes, account);
    }
    return account;
}

static bool is_limited(const struct account *account)
{
    return account->queues[RATE_REQUESTS].per_s != 0 || account->queues[RATE_BYTES].per_s != 0;
}

/* A queue that waits reports too, to learn whether its limit was lifted. */
static uint64_t report_due_ms(const struct account *account)
{
    bool is_active = account->is_used;
    for (size_t unit = 0; unit < RATE_UNITS; unit++) {
        const struct rate_queue *queue = &account->queues[unit];
        if (rate_queue_must_report(queue)) {
            return 0;
        }
        is_active |= queue->asked > queue->reported;
    }
    return is_active ? account->report_ms : NEVER;
}

/* Admits what the limits allow. Returns when the account next needs the loop. */
static uint64_t advance(struct account *account)
{
    uint64_t due_ms = NEVER;
    for (size_t unit = 0; unit < RATE_UNITS; unit++) {
        struct rate_queue *queue = &account->queues[unit];
        if (queue->admitted < queue->asked) {
            rate_queue_admit(queue, loop_now_ms());
        }
        if (queue->admitted < queue->asked) {
            due_ms = MIN(due_ms, queue->resume_ms);
        }
    }
    uint64_t report_ms = report_due_ms(account);
    return MIN(due_ms, report_ms);
}

static void wake_by(struct meter *meter, uint64_t due_ms)
{
    if (due_ms < meter->wake_ms && !meter->is_posted && !meter->is_stopped) {
        meter->is_posted = true;
        loop_post(meter->loop, &meter->task);
    }
}

/* ---- reports; on the loop ---- */

static void on_answer(void *arg, const struct rpc_answer *answer);

static void send_report(struct meter *meter, uint64_t now_ms)
{
    Gfs__TenantReport reports[TENANT_REPORTS_MAX], *list[TENANT_REPORTS_MAX];
    uint64_t charges[TENANT_REPORTS_MAX][RATE_UNITS];
    Gfs__TenantReportRequest msg = GFS__TENANT_REPORT_REQUEST__INIT;
    msg.reports = list;
    msg.n_reports = meter->reported_count;
    for (size_t i = 0; i < msg.n_reports; i++) {
        struct account *account = meter->reported[i];
        for (size_t unit = 0; unit < RATE_UNITS; unit++) {
            charges[i][unit] = rate_queue_report(&account->queues[unit]);
        }
        list[i] = &reports[i];
        gfs__tenant_report__init(list[i]);
        list[i]->kind = account->tenant.kind;
        list[i]->name = account->tenant.name;
        list[i]->counts = account->counts;
        list[i]->n_counts = TENANT_COUNTERS;
        list[i]->charges = charges[i];
        list[i]->n_charges = RATE_UNITS;
    }
    leader_call(meter->leader, &(struct rpc_call_args){.type = GFS_MSG_TENANT_REPORT,
                                                       .msg = &msg.base,
                                                       .timeout_ms = REPORT_TIMEOUT_MS,
                                                       .done = on_answer,
                                                       .arg = meter,
                                                       .features = GFS_FEATURE_TENANTS});
    for (size_t i = 0; i < msg.n_reports; i++) {
        struct account *account = meter->reported[i];
        memset(account->counts, 0, sizeof(account->counts));
        account->is_used = false;
        /* All busy accounts become due together, and share a request. */
        account->report_ms = now_ms + REPORT_MS - (now_ms - meter->began_ms) % REPORT_MS;
    }
}

/* Lock held. */
static void run(struct meter *meter)
{
    if (meter->is_stopped || meter->reported_count > 0) {
        return;
    }
    uint64_t now_ms = loop_now_ms();
    struct account *account, *next;
    meter->wake_ms = NEVER;
    HASH_ITER (hh, meter->accounts, account, next) {
        uint64_t due_ms = advance(account);
        bool is_due = report_due_ms(account) <= now_ms || (meter->is_flushing && account->is_used);
        meter->wake_ms = MIN(meter->wake_ms, due_ms);
        if (is_due && meter->reported_count < TENANT_REPORTS_MAX) {
            meter->reported[meter->reported_count++] = account;
        } else if (due_ms == NEVER && !is_limited(account) &&
                   now_ms > account->report_ms + IDLE_MS) {
            HASH_DEL(meter->accounts, account); /* NOLINT(clang-analyzer-unix.Malloc) */
            free(account);
        }
    }
    if (meter->reported_count > 0) {
        meter->wake_ms = 0;
        send_report(meter, now_ms);
        return;
    }
    meter->is_flushing = false;
    pthread_cond_broadcast(&meter->flushed);
    if (meter->wake_ms != NEVER) {
        loop_timer_arm(&meter->timer, MAX(meter->wake_ms, now_ms + 1) - now_ms);
    }
}

static void on_answer(void *arg, const struct rpc_answer *answer)
{
    struct meter *meter = arg;
    const Gfs__TenantReportReply *reply = (const Gfs__TenantReportReply *)answer->msg;
    uint64_t now_ms = loop_now_ms();
    pthread_mutex_lock(&meter->lock);
    for (size_t i = 0; i < meter->reported_count; i++) {
        const Gfs__TenantPace *pace =
            answer->err == GFS_OK && i < reply->n_paces ? reply->paces[i] : NULL;
        for (size_t unit = 0; unit < RATE_UNITS; unit++) {
            struct rate_queue *queue = &meter->reported[i]->queues[unit];
            if (pace != NULL && unit < pace->n_limits && unit < pace->n_waits_ms) {
                rate_queue_answer(queue, pace->limits[unit], pace->waits_ms[unit], now_ms);
            } else {
                rate_queue_fail(queue, now_ms);
            }
        }
    }
    meter->reported_count = 0;
    run(meter);
    pthread_mutex_unlock(&meter->lock);
}

static void on_task(struct loop_task *task)
{
    struct meter *meter = (struct meter *)task;
    pthread_mutex_lock(&meter->lock);
    meter->is_posted = false;
    run(meter);
    pthread_mutex_unlock(&meter->lock);
}

static void on_timer(struct loop_timer *timer)
{
    struct meter *meter = container_of(timer, struct meter, timer);
    pthread_mutex_lock(&meter->lock);
    run(meter);
    pthread_mutex_unlock(&meter->lock);
}

/* ---- life ---- */

enum gfs_err meter_new(struct loop *loop, struct leader *leader, struct meter **ret_meter)
{
    struct meter *meter = malloc(sizeof(*meter));
    if (meter == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    *meter = (struct meter){.task.fn = on_task,
                            .loop = loop,
                            .leader = leader,
                            .began_ms = loop_now_ms(),
                            .wake_ms = NEVER};
    tenant_init_user(&meter->user, geteuid());
    pthread_mutex_init(&meter->lock, NULL);
    clock_cond_init(&meter->flushed);
    enum gfs_err err = loop_timer_init(&meter->timer, loop, on_timer);
    if (err != GFS_OK) {
        meter_free(meter);
        return err;
    }
    *ret_meter = meter;
    return GFS_OK;
}

/* Lock held. */
static void flush(struct meter *meter)
{
    uint64_t now_ms = loop_now_ms(), until_ms = now_ms + FLUSH_MS;
    meter->is_flushing = true;
    wake_by(meter, 0);
    for (; meter->is_flushing && now_ms < until_ms; now_ms = loop_now_ms()) {
        clock_cond_wait_ms(&meter->flushed, &meter->lock, until_ms - now_ms);
    }
    meter->is_flushing = false;
}

void meter_start(struct meter *meter)
{
    pthread_mutex_lock(&meter->lock);
    struct account *account = find_or_add(meter, &meter->user);
    if (account != NULL) {
        account->is_used = true;
        flush(meter);
    }
    pthread_mutex_unlock(&meter->lock);
}

void meter_stop(struct meter *meter)
{
    if (meter == NULL) {
        return;
    }
    pthread_mutex_lock(&meter->lock);
    if (meter->wake_ms != NEVER || meter->is_posted) {
        flush(meter);
    }
    meter->is_stopped = true;
    pthread_mutex_unlock(&meter->lock);
}

void meter_free(struct meter *meter)
{
    if (meter == NULL) {
        return;
    }
    HASH_FREE_ALL(meter->accounts);
    loop_timer_release(&meter->timer);
    pthread_cond_destroy(&meter->flushed);
    pthread_mutex_destroy(&meter->lock);
    free(meter);
}

/* ---- callers ---- */

struct meter_ticket meter_add(struct meter *meter, const struct tenant *tenant,
                              enum tenant_counter counter, uint64_t amount)
{
    struct meter_ticket ticket = {.unit = counter == TENANT_REQUESTS ? RATE_REQUESTS : RATE_BYTES};
    if (amount == 0) {
        return ticket;
    }
    pthread_mutex_lock(&meter->lock);
    struct account *account = find_or_add(meter, tenant);
    if (account != NULL) {
        struct rate_queue *queue = &account->queues[ticket.unit];
        uint64_t position = rate_queue_add(queue, amount);
        account->counts[counter] += amount;
        account->is_used = true;
        wake_by(meter, advance(account));
        if (queue->admitted < position) {
            ticket.position = position;
            account->counts[TENANT_DELAYS]++;
        }
    }
    pthread_mutex_unlock(&meter->lock);
    return ticket;
}

uint32_t meter_pause_ms(struct meter *meter, const struct tenant *tenant,
                        struct meter_ticket ticket)
{
    struct rate_queue queues[RATE_UNITS];
    if (ticket.position == 0 || !meter_limits(meter, tenant, queues)) {
        return 0;
    }
    uint64_t wait_ms = rate_queue_wait_ms(&queues[ticket.unit], ticket.position, loop_now_ms());
    return wait_ms == 0 ? 0 : (uint32_t)MIN(MAX(wait_ms, PAUSE_MIN_MS), PAUSE_MAX_MS);
}

bool meter_limits(struct meter *meter, const struct tenant *tenant,
                  struct rate_queue ret_queues[RATE_UNITS])
{
    pthread_mutex_lock(&meter->lock);
    const struct account *account = find(meter, tenant);
    bool has_limit = account != NULL && is_limited(account);
    if (has_limit) {
        memcpy(ret_queues, account->queues, sizeof(account->queues));
    }
    pthread_mutex_unlock(&meter->lock);
    return has_limit;
}

void meter_exempt_calls(struct meter *meter)
{
    meter->exempts_calls = true;
}

static const struct tenant *user_of(const struct meter *meter, const struct context *context,
                                    struct tenant *storage)
{
    if (context == NULL || context->msg.caller == NULL) {
        return &meter->user;
    }
    tenant_init_user(storage, context->msg.caller->uid);
    return storage;
}

struct meter_ticket meter_add_call(struct meter *meter, const struct context *context,
                                   enum tenant_counter counter, uint64_t amount)
{
    struct tenant storage;
    if (meter->exempts_calls) {
        return (struct meter_ticket){0};
    }
    return meter_add(meter, user_of(meter, context, &storage), counter, amount);
}

uint32_t meter_call_pause_ms(struct meter *meter, const struct context *context,
                             struct meter_ticket ticket)
{
    struct tenant storage;
    if (ticket.position == 0) {
        return 0;
    }
    return meter_pause_ms(meter, user_of(meter, context, &storage), ticket);
}

void meter_call(struct meter *meter, const struct context *context, enum tenant_counter counter,
                uint64_t amount)
{
    const struct meter_ticket ticket = meter_add_call(meter, context, counter, amount);
    uint64_t pause_ms;
    while ((pause_ms = meter_call_pause_ms(meter, context, ticket)) > 0) {
        clock_sleep_us(pause_ms * 1000);
    }
}
