#include "call.h"

#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "acks.h"
#include "chunk.pb-c.h"
#include "client/lib/retry/retry.h"
#include "common/loop/loop.h"
#include "failure.h"
#include "inode.pb-c.h"
#include "long_call.h"
#include "master.pb-c.h"
#include "object.pb-c.h"

#define CALL_SHADOW_MS  2000u /* timeout per follower */
#define CALL_SEEK_MS    500u
#define CALL_TRY_MIN_MS 200u /* a shorter last try would hide the reason behind a timeout */

enum gfs_err call_failed(struct gfs *fs, const char *what, const char *path, enum gfs_err err,
                         const char *detail)
{
    const char *space = path != NULL ? " " : "";
    const char *colon = detail[0] != '\0' ? ": " : "";
    char masters[MASTERS_TEXT_BYTES];
    path = path != NULL ? path : "";
    if (masters_is_fault(err) && err != GFS_ERR_CREDENTIAL && leader_is_list(&fs->leader)) {
        leader_text(&fs->leader, masters);
        /* A question about one master is a better hint than the general one. */
        bool needs_hint = err == GFS_ERR_NOT_LEADER && strchr(masters, '?') == NULL;
        return failure_set(err, "%s%s%s: no master leads: %s%s", what, space, path, masters,
                           needs_hint ? "; are most of them running?" : "");
    }
    /* These details name the address and the cause. */
    if (err == GFS_ERR_CONN && detail[0] != '\0') {
        return failure_set(err, "%s%s%s: master: %s; is gfs-master running there?", what, space,
                           path, detail);
    }
    if (err == GFS_ERR_CREDENTIAL && strstr(detail, "authentication") != NULL) {
        return failure_set(err, "%s%s%s: %s", what, space, path, detail);
    }
    if (err == GFS_ERR_CONN || err == GFS_ERR_TIMEOUT) {
        leader_addr(&fs->leader, masters);
        bool is_named = strstr(detail, masters) != NULL;
        return failure_set(err, "%s%s%s: master%s%s: %s%s%s; is gfs-master running there?", what,
                           space, path, is_named ? "" : " ", is_named ? "" : masters,
                           gfs_err_text(err), colon, detail);
    }
    return failure_set(err, "%s%s%s: %s%s%s", what, space, path, gfs_err_text(err), colon, detail);
}

void call_two_paths(const char *from, const char *to, char ret_text[CALL_TWO_PATHS_BYTES])
{
    snprintf(ret_text, CALL_TWO_PATHS_BYTES, "%.*s%s to %.*s%s", CALL_SHOWN_BYTES, from,
             strlen(from) > CALL_SHOWN_BYTES ? "..." : "", CALL_SHOWN_BYTES, to,
             strlen(to) > CALL_SHOWN_BYTES ? "..." : "");
}

enum gfs_err call_check_path(const char *what, const char *path)
{
    if (path == NULL)
        return failure_set(GFS_ERR_INVAL, "%s: no path given", what);
    if (strlen(path) > GFS_PATH_MAX_BYTES)
        return failure_set(GFS_ERR_NAME_TOO_LONG, "%s %.64s...: the path is longer than %u bytes",
                           what, path, GFS_PATH_MAX_BYTES);
    return GFS_OK;
}

ProtobufCBinaryData call_bytes(const char *text)
{
    return (ProtobufCBinaryData){.len = strlen(text), .data = (uint8_t *)text};
}

void call_sleep_ms(uint32_t ms)
{
    clock_sleep_us((uint64_t)ms * 1000);
}

/* 1 if it counts against a rate limit. Requests that only accompany file data do not. */
static uint64_t request_cost(enum gfs_msg type)
{
    switch (type) {
    case GFS_MSG_CHUNKS:
    case GFS_MSG_LEASE:
    case GFS_MSG_COMMIT:
    case GFS_MSG_RESERVE:
    case GFS_MSG_STRIPES_RESERVE:
    case GFS_MSG_STRIPES_COMMIT:
    case GFS_MSG_ABANDON:
        return 0;
    default:
        return gfs_msg_right(type) == GFS_RIGHT_FILE;
    }
}

/* ---- one call ------------------------------------------------------------------------------ */

static uint32_t age_of(enum gfs_msg type, const ProtobufCMessage *msg)
{
    switch (type) {
    case GFS_MSG_LOOKUP:
        return ((const Gfs__LookupReply *)msg)->age_ms;
    case GFS_MSG_READDIR:
        return ((const Gfs__ReaddirReply *)msg)->age_ms;
    case GFS_MSG_CHUNKS:
        return ((const Gfs__ChunksReply *)msg)->age_ms;
    case GFS_MSG_READLINK:
        return ((const Gfs__ReadlinkReply *)msg)->age_ms;
    case GFS_MSG_GETXATTR:
        return ((const Gfs__GetxattrReply *)msg)->age_ms;
    case GFS_MSG_LIST_OBJECTS:
        return ((const Gfs__ListObjectsReply *)msg)->age_ms;
    default:
        return 0;
    }
}

static void note_age(struct gfs *fs, uint32_t age_ms)
{
    uint32_t oldest_ms = __atomic_load_n(&fs->shadow_oldest_ms, __ATOMIC_RELAXED);
    while (age_ms > oldest_ms &&
           !__atomic_compare_exchange_n(&fs->shadow_oldest_ms, &oldest_ms, age_ms, true,
                                        __ATOMIC_RELAXED, __ATOMIC_RELAXED)) {
    }
}

struct call_wait {
    const struct call *call;
    struct gfs *fs;
    char addr[ADDR_TEXT_MAX_BYTES]; /* of the master asked */
    sem_t answered;                 /* passes the fields below from loop to caller */
    bool done;
    enum gfs_err err;
    uint32_t hint_ms;
    char detail[RPC_DETAIL_MAX_BYTES];
    struct retry retry;
};

static void begin_tries(const struct gfs *fs, const struct call *call, struct retry *ret_retry)
{
    retry_init(ret_retry, loop_now_ms(), call->budget_ms ? call->budget_ms : fs->opts.timeout_ms);
    if (call->first_sent_ms != 0) {
        ret_retry->began_ms = call->first_sent_ms;
        ret_retry->is_uncertain = true;
    }
}

/* Whether the earlier error is the more useful one to report: CONN says more than a final timeout,
 * and BEHIND more than one master being down or silent. */
static bool tells_less(enum gfs_err err, enum gfs_err before)
{
    return (err == GFS_ERR_TIMEOUT && before == GFS_ERR_CONN) ||
           ((masters_is_fault(err) || err == GFS_ERR_TIMEOUT) && before == GFS_ERR_BEHIND);
}

static enum gfs_err take_answer(const struct call *call, const struct rpc_answer *answer)
{
    return call->take != NULL ? call->take(call->arg, answer->msg) : GFS_OK;
}

static void call_end(struct call_wait *wait, const struct rpc_answer *answer, enum gfs_err err)
{
    if (err == GFS_OK)
        err = take_answer(wait->call, answer);
    if (err == GFS_OK && wait->call->ret_payload != NULL)
        *wait->call->ret_payload = answer->payload != NULL ? buf_ref(answer->payload) : NULL;
    if (err == GFS_OK)
        note_age(wait->fs, age_of(wait->call->type, answer->msg));
    if (!tells_less(err, wait->err)) {
        wait->err = err;
        snprintf(wait->detail, sizeof(wait->detail), "%s", answer->detail);
    }
    wait->hint_ms = answer->retry_after_ms;
    wait->done = true;
    sem_post(&wait->answered);
}

static void call_done(void *arg, const struct rpc_answer *answer)
{
    struct call_wait *wait = arg;
    call_end(wait, answer, leader_note(&wait->fs->leader, wait->addr, answer));
}

static bool is_answered(void *semaphore)
{
    int value = 0;
    return sem_getvalue(semaphore, &value) == 0 && value > 0;
}

/* Asks the master at wait->addr. */
static enum gfs_err call_once(struct gfs *fs, struct call_wait *wait, uint32_t timeout_ms,
                              rpc_done_fn *done)
{
    struct rpc_call_args args = {
        .type = wait->call->type,
        .msg = wait->call->msg,
        .timeout_ms = MAX(timeout_ms, MIN(CALL_TRY_MIN_MS, fs->opts.timeout_ms)),
        .done = done,
        .arg = wait,
        .features = context_features(wait->call->context),
        .retry_age_s = retry_age_s(&wait->retry, loop_now_ms()),
    };
    rpc_client_call(fs->rpc, wait->addr, &args);
    loop_await(fs->loop, is_answered, &wait->answered, UINT64_MAX);
    while (sem_wait(&wait->answered) != 0) {
        /* a signal */
    }
    return wait->err;
}

/* ---- masters that follow -------------------------------------------------------------------- */

/* Ignores the leader hint in a follower's answer. */
static void shadow_done(void *arg, const struct rpc_answer *answer)
{
    call_end(arg, answer, answer->err);
}

/* Tries the followers. True: one gave a definite answer, even if an error such as NOT_FOUND. */
static bool call_others(struct gfs *fs, struct call_wait *wait, const struct retry *retry,
                        enum gfs_err *ret_err)
{
    char addrs[MASTERS_MAX][ADDR_TEXT_MAX_BYTES];
    uint32_t count = leader_others(&fs->leader, fs_random(fs) % MASTERS_MAX, addrs);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t left_ms = retry_left_ms(retry, loop_now_ms());
        strcpy(wait->addr, addrs[i]);
        enum gfs_err err =
            call_once(fs, wait, left_ms < CALL_SHADOW_MS ? left_ms : CALL_SHADOW_MS, shadow_done);
        if (err == GFS_OK || gfs_err_class(err) == GFS_ERR_CLASS_FINAL) {
            *ret_err = err;
            return true;
        }
    }
    return false;
}

/* Tries the followers, then the leader. Without a leader, returns the last follower's error. */
static enum gfs_err call_any(struct gfs *fs, struct call_wait *wait, const struct retry *retry)
{
    struct retry brief;
    enum gfs_err err;
    if (call_others(fs, wait, retry, &err))
        return err;
    retry_init(&brief, loop_now_ms(), CALL_SEEK_MS);
    if (!leader_seek(&fs->leader, &brief) && wait->done)
        return wait->err;
    leader_addr(&fs->leader, wait->addr);
    return call_once(fs, wait, retry_left_ms(retry, loop_now_ms()), call_done);
}

/* Asks the leader, or any master if there is no leader. */
static enum gfs_err call_first(struct gfs *fs, struct call_wait *wait, const struct retry *retry)
{
    struct retry brief;
    enum gfs_err err;
    retry_init(&brief, loop_now_ms(), CALL_SEEK_MS);
    if (!leader_seek(&fs->leader, &brief) && call_others(fs, wait, retry, &err))
        return err;
    leader_addr(&fs->leader, wait->addr);
    return call_once(fs, wait, retry_left_ms(retry, loop_now_ms()), call_done);
}

enum gfs_err call_master(struct gfs *fs, const struct call *call)
{
    enum gfs_err err = fs_check_process(fs);
    if (err != GFS_OK) {
        return err;
    }
    meter_call(fs->meter, call->context, TENANT_REQUESTS, request_cost(call->type));
    struct call_wait wait = {.call = call, .fs = fs};
    sem_init(&wait.answered, 0, 0);
    struct retry *retry = &wait.retry;
    begin_tries(fs, call, retry);
    uint32_t wait_ms;
    for (;;) {
        if (context_has_expired(call->context)) {
            err = GFS_ERR_SESSION_EXPIRED;
        } else if (call->reads && fs->opts.shadow_reads) {
            err = call_any(fs, &wait, retry);
        } else if (call->any) {
            err = call_first(fs, &wait, retry);
        } else {
            leader_seek(&fs->leader, retry);
            leader_addr(&fs->leader, wait.addr);
            err = call_once(fs, &wait, long_call_try_ms(call->type, retry, fs->opts.timeout_ms),
                            call_done);
            long_call_note(err, wait.detail, retry, fs->opts.timeout_ms);
        }
        if (err == GFS_OK || !fs_retry(fs, retry, err, wait.hint_ms, &wait_ms))
            break;
        if (!leader_moved(&fs->leader, wait.addr))
            call_sleep_ms(wait_ms);
    }
    context_note(call->context, err);
    if (err == GFS_OK) {
        acks_add_request(fs, call->msg);
    } else if (!call->is_quiet) {
        call_failed(fs, call->what, call->path, err, wait.detail);
    }
    sem_destroy(&wait.answered);
    return err;
}

/* ---- without waiting ------------------------------------------------------------------------ */

static void async_answered(void *arg, const struct rpc_answer *answer);

static void async_send(struct call_async *async)
{
    struct gfs *fs = async->fs;
    uint32_t left_ms = retry_left_ms(&async->retry, loop_now_ms());
    const struct rpc_call_args args = {
        .type = async->call->type,
        .msg = async->call->msg,
        .timeout_ms = MAX(left_ms, MIN(CALL_TRY_MIN_MS, fs->opts.timeout_ms)),
        .done = async_answered,
        .arg = async,
        .features = context_features(async->call->context),
        .retry_age_s = retry_age_s(&async->retry, loop_now_ms()),
    };
    leader_addr(&fs->leader, async->addr);
    leader_call(&fs->leader, &args);
}

static void async_begin(struct call_async *async)
{
    async->ticket.position = 0;
    begin_tries(async->fs, async->call, &async->retry);
    async_send(async);
}

static void async_await_ticket(struct call_async *async)
{
    uint32_t pause_ms = meter_call_pause_ms(async->fs->meter, async->call->context, async->ticket);
    if (pause_ms > 0 && async->has_timer) {
        loop_timer_arm(&async->timer, pause_ms);
    } else {
        async_begin(async);
    }
}

static void async_timer_fired(struct loop_timer *timer)
{
    struct call_async *async = container_of(timer, struct call_async, timer);
    if (async->ticket.position != 0) {
        async_await_ticket(async);
    } else {
        async_send(async);
    }
}

static void async_delay(struct loop_task *task)
{
    struct call_async *async = container_of(task, struct call_async, task);
    async->has_timer = loop_timer_init(&async->timer, async->fs->loop, async_timer_fired) == GFS_OK;
    async_await_ticket(async);
}

/* False: the call has failed. */
static bool async_retry(struct call_async *async, enum gfs_err err, uint32_t hint_ms)
{
    struct gfs *fs = async->fs;
    uint32_t wait_ms;
    if (masters_is_fault(err) && leader_is_list(&fs->leader)) {
        /* Each try also searches for the new leader. */
        async->retry.tries = MIN(async->retry.tries, RETRY_FREQUENT_TRIES - 1);
    }
    if (!fs_retry(fs, &async->retry, err, hint_ms, &wait_ms)) {
        return false;
    }
    if (context_has_expired(async->call->context)) {
        async->err = GFS_ERR_SESSION_EXPIRED;
        return false;
    }
    if (!async->has_timer) {
        async->has_timer = loop_timer_init(&async->timer, fs->loop, async_timer_fired) == GFS_OK;
    }
    if (async->has_timer) {
        loop_timer_arm(&async->timer, leader_moved(&fs->leader, async->addr) ? 0 : wait_ms);
    }
    return async->has_timer;
}

static void async_answered(void *arg, const struct rpc_answer *answer)
{
    struct call_async *async = arg;
    const struct call *call = async->call;
    enum gfs_err err = answer->err == GFS_OK ? take_answer(call, answer) : answer->err;
    if (!tells_less(err, async->err)) {
        async->err = err;
        snprintf(async->detail, sizeof(async->detail), "%s", answer->detail);
    }
    if (err != GFS_OK && async_retry(async, err, answer->retry_after_ms)) {
        return;
    }
    if (async->has_timer) {
        loop_timer_release(&async->timer);
    }
    if (err == GFS_OK) {
        acks_add_request(async->fs, call->msg);
    }
    context_note(call->context, async->err);
    async->done(async);
}

void call_master_async(struct gfs *fs, struct call_async *async)
{
    const struct call *call = async->call;
    async->fs = fs;
    async->err = GFS_OK;
    async->has_timer = false;
    loop_hurry(fs->loop);
    async->ticket =
        meter_add_call(fs->meter, call->context, TENANT_REQUESTS, request_cost(call->type));
    if (async->ticket.position == 0) {
        async_begin(async);
        return;
    }
    async->task = (struct loop_task){.fn = async_delay};
    loop_post(fs->loop, &async->task);
}

/* ---- many calls ---------------------------------------------------------------------------- */

#define CALL_MANY_WINDOW 512

struct many_wait;

struct many_slot {
    struct many_wait *wait;
    size_t i;
    char addr[ADDR_TEXT_MAX_BYTES]; /* of the master asked */
    struct many_slot *next;         /* free ones */
};

struct many_wait {
    const struct call_many *many;
    struct gfs *fs;
    pthread_mutex_t lock;
    pthread_cond_t changed;
    /* under lock */
    struct many_slot *free;
    size_t in_flight;
    bool waiting; /* the user's thread sleeps until in_flight falls to wake_at */
    size_t wake_at;
    char detail[RPC_DETAIL_MAX_BYTES]; /* of the last failure */
    struct many_slot slots[CALL_MANY_WINDOW];
};

static void many_done(void *arg, const struct rpc_answer *answer)
{
    struct many_slot *slot = arg;
    struct many_wait *wait = slot->wait;
    const struct call_many *many = wait->many;
    enum gfs_err err = leader_note(&wait->fs->leader, slot->addr, answer);
    if (err == GFS_OK && many->take != NULL)
        err = many->take(many->arg, slot->i, answer->msg);
    many->ret_errs[slot->i] = err;
    pthread_mutex_lock(&wait->lock);
    if (err != GFS_OK)
        snprintf(wait->detail, sizeof(wait->detail), "%s", answer->detail);
    slot->next = wait->free;
    wait->free = slot;
    wait->in_flight--;
    if (wait->waiting && wait->in_flight <= wait->wake_at) {
        wait->waiting = false;
        pthread_cond_signal(&wait->changed);
    }
    pthread_mutex_unlock(&wait->lock);
}

/* Waits until at most `most` are in flight. Lock held. */
static void many_wait_for(struct many_wait *wait, size_t most)
{
    while (wait->in_flight > most) {
        wait->waiting = true;
        wait->wake_at = most;
        pthread_cond_wait(&wait->changed, &wait->lock);
    }
}

/* Sends those whose err in ret_errs is of class RETRY; all answers are in when it returns. */
static void many_round(struct gfs *fs, struct many_wait *wait, const struct retry *retry)
{
    uint32_t timeout_ms = retry_left_ms(retry, loop_now_ms());
    const struct call_many *many = wait->many;
    for (size_t i = 0; i < many->count; i++) {
        if (gfs_err_class(many->ret_errs[i]) != GFS_ERR_CLASS_RETRY)
            continue;
        meter_call(fs->meter, NULL, TENANT_REQUESTS, request_cost(many->type));
        pthread_mutex_lock(&wait->lock);
        if (wait->free == NULL)
            many_wait_for(wait, CALL_MANY_WINDOW / 2);
        struct many_slot *slot = wait->free;
        wait->free = slot->next;
        wait->in_flight++;
        pthread_mutex_unlock(&wait->lock);
        slot->i = i;
        leader_addr(&fs->leader, slot->addr);
        struct rpc_call_args args = {
            .type = many->type,
            .msg = many->msg(many->arg, i),
            .timeout_ms = timeout_ms,
            .done = many_done,
            .arg = slot,
            .retry_age_s = retry_age_s(retry, loop_now_ms()),
        };
        rpc_client_call(fs->rpc, slot->addr, &args);
    }
    pthread_mutex_lock(&wait->lock);
    many_wait_for(wait, 0);
    pthread_mutex_unlock(&wait->lock);
}

static size_t many_unfinished(const struct call_many *many)
{
    size_t count = 0;
    for (size_t i = 0; i < many->count; i++) {
        count += gfs_err_class(many->ret_errs[i]) == GFS_ERR_CLASS_RETRY;
    }
    return count;
}

static enum gfs_err many_first(const struct call_many *many, enum gfs_err_class class,
                               size_t *ret_i)
{
    for (size_t i = 0; i < many->count; i++) {
        if (many->ret_errs[i] != GFS_OK &&
            (class == GFS_ERR_CLASS_OK || gfs_err_class(many->ret_errs[i]) == class)) {
            *ret_i = i;
            return many->ret_errs[i];
        }
    }
    return GFS_OK;
}

enum gfs_err call_many(struct gfs *fs, const struct call_many *many)
{
    struct many_wait *wait = calloc(1, sizeof(*wait));
    if (wait == NULL)
        return failure_set(GFS_ERR_NO_MEMORY, "%s: out of memory", many->what);
    wait->many = many;
    wait->fs = fs;
    pthread_mutex_init(&wait->lock, NULL);
    pthread_cond_init(&wait->changed, NULL);
    for (size_t i = 0; i < CALL_MANY_WINDOW; i++) {
        wait->slots[i].wait = wait;
        wait->slots[i].next = wait->free;
        wait->free = &wait->slots[i];
    }
    struct retry retry;
    retry_init(&retry, loop_now_ms(), fs->opts.timeout_ms);
    enum gfs_err err;
    size_t i = 0;
    uint32_t wait_ms;
    for (;;) {
        leader_seek(&fs->leader, &retry);
        size_t unfinished = many_unfinished(many);
        many_round(fs, wait, &retry);
        if (many_unfinished(many) < unfinished) {
            retry.deadline_ms = loop_now_ms() + fs->opts.timeout_ms;
            retry.tries = 0;
        }
        err = many_first(many, GFS_ERR_CLASS_RETRY, &i);
        if (err == GFS_OK || !fs_retry(fs, &retry, err, 0, &wait_ms))
            break;
        retry.is_uncertain = true; /* err is only the first of the errors */
        call_sleep_ms(wait_ms);
    }
    err = many_first(many, GFS_ERR_CLASS_OK, &i);
    if (err != GFS_OK)
        call_failed(fs, many->what, many->paths[i], err, wait->detail);
    pthread_cond_destroy(&wait->changed);
    pthread_mutex_destroy(&wait->lock);
    free(wait);
    return err;
}
