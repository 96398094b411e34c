/* The rooms put together: start, dispatch, stop. See the header. */
#include "chunkserver.h"

#include <errno.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "chunkserver/build/build.h"
#include "chunkserver/chain/push.h"
#include "chunkserver/control/control.h"
#include "chunkserver/facts/facts.h"
#include "chunkserver/mutation/mutation.h"
#include "chunkserver/read/read.h"
#include "chunkserver/repair/repair.h"
#include "chunkserver/store/store.h"
#include "chunkserver/write/write.h"
#include "common/audit/audit.h"
#include "common/base/base.h"
#include "common/kv/kv.h"
#include "common/metrics/metrics.h"
#include "common/process/process.h"
#include "common/seal/seal.h"
#include "control.pb-c.h"
#include "rpc.pb-c.h"

#define CS_TICK_MS         100u
#define CS_DRAIN_POLL_MS   10u
#define CS_WINDOW_MAX      256u
#define CS_HOLD_MAX        256u
#define CS_SESSION_IDLE_MS 10000u
#define CS_PUSH_ENTRIES    65536u
#define CS_PUSH_EVICT_MS   10000u
#define CS_CONN_BYTES      (16u << 20)
#define CS_REASON_BYTES    256u

/* ---- dispatch ---- */

static const struct cs_part *const parts[] = {&control_part, &chain_part, &write_part, &read_part,
                                              &repair_part,  &facts_part, &build_part};

#define PARTS_COUNT (sizeof parts / sizeof parts[0])

static const struct cs_handler *handler_of(enum gfs_msg type)
{
    for (size_t i = 0; i < PARTS_COUNT; i++)
        for (size_t j = 0; j < parts[i]->handler_count; j++)
            if (parts[i]->handlers[j].type == type)
                return &parts[i]->handlers[j];
    return NULL;
}

static void control_dispatch(struct chunkserver *cs, struct rpc_request *request)
{
    const struct cs_handler *handler = handler_of(request->type);

    if (cs->closed)
        cs_reply_error(cs, request, GFS_ERR_STOPPING, NULL);
    else if (handler)
        handler->serve(cs, request);
    else
        cs_reply_error(cs, request, GFS_ERR_PROTO, "not a chunkserver's message");
}

static void control_task(struct loop_task *task)
{
    struct rpc_request *request = container_of(task, struct rpc_request, task);

    control_dispatch(request->arg, request);
}

/* Not from the leader with whom we are registered. */
static bool is_old_order(const struct chunkserver *cs, const struct rpc_request *request)
{
    return request->peer_role == GFS_ROLE_MASTER && request->term != atomic_load(&cs->term);
}

static void on_request(void *arg, struct rpc_request *take_request)
{
    struct chunkserver *cs = arg;
    const struct cs_handler *handler = handler_of(take_request->type);
    enum gfs_err right =
        rights_check(cs->tokens, rights_who(cs->options->auth, take_request), take_request);

    atomic_fetch_add(&cs->in_service, 1);
    if (right != GFS_OK) {
        cs_reply_error(cs, take_request, right, NULL);
    } else if (is_old_order(cs, take_request)) {
        cs_reply_error(cs, take_request, GFS_ERR_OLD_TERM, NULL);
    } else if (atomic_load(&cs->stopping) && handler && handler->is_new_work) {
        cs_reply_error(cs, take_request, GFS_ERR_STOPPING, NULL);
    } else if (atomic_load(&cs->hangs) && handler && !handler->is_diskless) {
        cs_reply_error(cs, take_request, GFS_ERR_IO, "the disk does not answer");
    } else if (handler && handler->on_any_loop) {
        handler->serve(cs, take_request);
    } else if (loop_is_current(cs->control.loop)) {
        control_dispatch(cs, take_request);
    } else {
        take_request->arg = cs;
        take_request->task.fn = control_task;
        loop_post(cs->control.loop, &take_request->task);
    }
}

static void on_control_close(void *arg, struct rpc_conn *conn)
{
    struct chunkserver *cs = arg;

    if (strcmp(rpc_conn_peer_addr(conn), cs->master_addr) == 0)
        cs_master_conn_closed(cs);
}

/* ---- tick and end ---- */

/* While the disk hangs, queued jobs fail at once; running ones stay with their threads. */
static void watch_disk(struct chunkserver *cs, const struct store_stat *stat)
{
    struct disk_lane lanes[DISK_WATCH_LANES] = {
        {.begun = stat->submitted, .ended = stat->completed},
    };
    bool hung = atomic_load(&cs->hangs), hangs;
    uint64_t now_ms = loop_now_ms();

    storepool_progress(cs->pool, &lanes[1]);
    disk_watch_tick(&cs->disk, now_ms);
    hangs = disk_watch_hangs(&cs->disk, lanes, now_ms);
    atomic_store(&cs->hangs, hangs);
    if (hangs)
        storepool_drop(cs->pool);
    if (hangs != hung)
        log_event(hangs ? LOG_ERROR : LOG_WARN, hangs ? "disk_hangs" : "disk_answers",
                  "dir=\"%s\" disk_hang_ms=%llu", cs->dir->path,
                  (unsigned long long)cs->options->disk_hang_ms);
}

static void watch_vitals(struct chunkserver *cs, const struct store_stat *stat)
{
    char before[VITALS_REASON_BYTES], reason[VITALS_REASON_BYTES];
    uint64_t refused = atomic_load(&cs->reads.refused);
    struct vitals_sums sums = {
        .reads = atomic_load(&cs->reads.count),
        .reads_us = atomic_load(&cs->reads.took_us),
        .commits = stat->commits,
        .commits_us = stat->commits_us,
        .errors = refused > stat->lost_pages ? refused : stat->lost_pages,
        .failed = stat->failed,
        .hangs = atomic_load(&cs->hangs),
    };

    vitals_failing(&cs->vitals, before);
    vitals_see(&cs->vitals, &sums, loop_now_ms());
    vitals_failing(&cs->vitals, reason);
    if (!before[0] && reason[0])
        log_event(LOG_ERROR, "disk_failing", "dir=\"%s\" reason=\"%s\"", cs->dir->path, reason);
}

static void watch_store(struct chunkserver *cs)
{
    struct cs_master *master = &cs->master;
    struct store_stat stat;

    store_stat(cs->store, &stat);
    atomic_store(&cs->read_only, stat.read_only || stat.failed);
    if (stat.failed && !master->was_failed)
        log_event(LOG_ERROR, "store_failed",
                  "dir=\"%s\" err=%s hint=\"the disk refused a write; reads continue\"",
                  cs->dir->path, gfs_err_name(stat.failure));
    else if (stat.read_only != master->was_read_only)
        log_event(LOG_WARN, stat.read_only ? "read_only" : "writable",
                  "free_bytes=%llu free_min=%llu", (unsigned long long)stat.free_bytes,
                  (unsigned long long)cs->options->free_min);
    if (stat.lost_pages >= 2 * master->lost_pages_told && stat.lost_pages > 0) {
        char name[KV_FAULT_NAME_BYTES];

        kv_fault_last(name);
        log_event(LOG_ERROR, "page_lost", "pages=%llu table=\"%s\" dir=\"%s\"",
                  (unsigned long long)stat.lost_pages, name, cs->dir->path);
        master->lost_pages_told = stat.lost_pages;
    }
    if (stat.late_databases > master->late_databases_told)
        cs_store_tell_damage(stat.late_databases, stat.late_chunks);
    master->late_databases_told = stat.late_databases;
    watch_disk(cs, &stat);
    watch_vitals(cs, &stat);
    master->was_failed = stat.failed;
    master->was_read_only = stat.read_only;
}

static void tick(struct loop_timer *timer)
{
    struct chunkserver *cs = container_of(timer, struct chunkserver, tick);
    uint64_t now_ms = loop_now_ms();
    bool draining = cs->drain_until_ms > 0;

    if (cs->closed)
        return;
    for (size_t i = 0; i < PARTS_COUNT; i++)
        if (parts[i]->tick)
            parts[i]->tick(cs);
    watch_store(cs);
    if (draining && (atomic_load(&cs->in_service) == 0 || now_ms >= cs->drain_until_ms)) {
        cs_stop(cs);
        return;
    }
    loop_timer_arm(timer, draining ? CS_DRAIN_POLL_MS : CS_TICK_MS);
}

struct control_job {
    struct loop_task task;
    struct chunkserver *cs;
};

static void drain_run(struct loop_task *task)
{
    struct chunkserver *cs = ((struct control_job *)task)->cs;

    free(task);
    if (cs->drain_until_ms)
        return;
    log_event(LOG_INFO, "stopping", "in_service=%u", atomic_load(&cs->in_service));
    cs->drain_until_ms = loop_now_ms() + cs->options->drain_ms + 1;
    /* Not at once: the last answers are on their way out of the sockets. */
    loop_timer_arm(&cs->tick, CS_DRAIN_POLL_MS);
}

void chunkserver_drain(struct chunkserver *cs)
{
    struct control_job *drain = need_memory(sizeof *drain);

    atomic_store(&cs->stopping, true);
    drain->task.fn = drain_run;
    drain->cs = cs;
    loop_post(cs->control.loop, &drain->task);
}

struct option_job {
    struct loop_task task;
    struct chunkserver *cs;
    struct cs_options *options;
    char name[64];
    char text[CONFIG_VALUE_TEXT_BYTES];
};

static void take_options(struct chunkserver *cs)
{
    log_set_level(cs->options->log_level);
    log_set_json(cs->options->log_format);
    atomic_store(&cs->slow.least_ms, (uint32_t)cs->options->slow_request_ms);
    audit_set_mode(cs->audit, (enum audit_mode)cs->options->audit);
}

static void option_run(struct loop_task *task)
{
    struct option_job *job = (struct option_job *)task;
    char why[CONFIG_REASON_BYTES];

    if (config_set_live(&cs_options_program, job->options, job->name, job->text, why) == GFS_OK)
        take_options(job->cs);
    free(job);
}

void chunkserver_set_option(struct chunkserver *cs, struct cs_options *options, const char *name,
                            const char *text)
{
    struct option_job *job = need_memory(sizeof *job);

    job->task.fn = option_run;
    job->cs = cs;
    job->options = options;
    snprintf(job->name, sizeof job->name, "%s", name);
    snprintf(job->text, sizeof job->text, "%s", text);
    loop_post(cs->control.loop, &job->task);
}

int chunkserver_exit_code(const struct chunkserver *cs)
{
    return atomic_load(&cs->exit_code);
}

/* ---- construction ---- */

static enum gfs_err make_cores(struct chunkserver *cs)
{
    const struct cs_options *options = cs->options;
    struct pushbuf_limits push_limits = {
        .bytes_max = options->push_buffer_bytes,
        .entries_max = CS_PUSH_ENTRIES,
        .evict_ms = CS_PUSH_EVICT_MS,
        .expire_ms = options->push_ttl_s * 1000,
    };
    struct mutation_limits limits = {
        .chunks_max = CS_SESSIONS_MAX,
        .window_max = CS_WINDOW_MAX,
        .hold_max = CS_HOLD_MAX,
        .gap_ms = (uint32_t)options->gap_timeout_ms,
        .idle_ms = CS_SESSION_IDLE_MS,
        .unsettled_ms = (uint32_t)options->apply_timeout_ms + CS_UNSETTLED_EXTRA_MS,
    };

    snprintf(cs->labels, sizeof(cs->labels), "%s%s%s", seal_installed() ? LABEL_ENCRYPTED_WORD : "",
             seal_installed() && options->labels[0] ? "," : "", options->labels);
    delta_init(&cs->delta, CS_DELTA_MAX);
    disk_watch_init(&cs->disk, options->disk_hang_ms, loop_now_ms());
    vitals_init(&cs->vitals, loop_now_ms());
    heat_init(&cs->reads.heat, loop_now_ms());
    cs->pushbuf = pushbuf_new(&push_limits);
    cs->mutations = mutation_new(&limits);
    cs->delay = debug_delay_new();
    if (!cs->pushbuf || !cs->mutations || !cs->delay || token_ring_new(&cs->tokens) != GFS_OK)
        return GFS_ERR_NO_MEMORY;
    if (options->auth && seal_box_new(&cs->key_box) != GFS_OK)
        return GFS_ERR_NO_MEMORY;
    return storepool_new(options->store_threads, options->store_queue, &cs->pool);
}

static void identity_of(const struct chunkserver *cs, struct rpc_identity *ret_identity)
{
    ret_identity->role = GFS_ROLE_CHUNKSERVER;
    ret_identity->auth = cs->options->auth;
    memcpy(ret_identity->cluster_id, cs->dir->cluster_id, GFS_UUID_BYTES);
    memcpy(ret_identity->peer_id, cs->dir->server_id, GFS_UUID_BYTES);
}

static enum gfs_err net_init(struct chunkserver *cs, struct cs_net *net, const char *name,
                             bool control)
{
    struct rpc_identity identity = {0}; /* nobody runs it */
    struct rpc_limits limits = {.request_bytes = CS_CONN_BYTES,
                                .reply_bytes = CS_CONN_BYTES,
                                .silence_ms = (uint32_t)cs->options->peer_silence_ms,
                                .moves = &cs->moves,
                                .stats = cs->stats,
                                .slow = &cs->slow,
                                .congestion = cs->congestion};
    struct rpc_events events = {.on_request = on_request,
                                .on_close = control ? on_control_close : NULL,
                                .arg = cs};
    enum gfs_err err;

    net->cs = cs;
    err = loop_new(name, &net->loop);
    if (err != GFS_OK)
        return err;
    identity_of(cs, &identity);
    return rpc_client_new(net->loop, &identity, &limits, &events, &net->client);
}

/* If the requested algorithm is missing, the server still works, only slower on busy links. */
static void choose_congestion(struct chunkserver *cs)
{
    const char *name = cs->options->tcp_congestion;

    if (strcmp(name, "system") == 0)
        return;
    cs->congestion = name;
    if (!rpc_has_congestion(name))
        log_event(LOG_WARN, "tcp_congestion",
                  "name=%s hint=\"not available to this user, so the system default is used; add "
                  "it to net.ipv4.tcp_allowed_congestion_control\"",
                  name);
}

static enum gfs_err make_nets(struct chunkserver *cs)
{
    enum gfs_err err = cs->options->http[0] ? rpc_stats_new(&cs->stats) : GFS_OK;

    choose_congestion(cs);
    if (err == GFS_OK)
        err = net_init(cs, &cs->control, "gfs-control", true);

    cs->nets = calloc(cs->options->net_threads + 1, sizeof *cs->nets);
    if (!cs->nets)
        return GFS_ERR_NO_MEMORY;
    for (size_t i = 0; err == GFS_OK && i < cs->options->net_threads; i++) {
        cs->net_count = i + 1;
        err = net_init(cs, &cs->nets[i], "gfs-net", false);
    }
    return err;
}

/* The descriptor limit is known only after the store has opened its files. */
static void keep_reserve(struct chunkserver *cs)
{
    if (cs->conn_below == 0)
        return;
    rpc_client_keep_below(cs->control.client, cs->conn_below);
    for (size_t i = 0; i < cs->net_count; i++)
        rpc_client_keep_below(cs->nets[i].client, cs->conn_below);
}

static enum gfs_err make_server(struct chunkserver *cs, char *ret_detail)
{
    struct rpc_identity identity = {0}; /* nobody runs it */
    struct rpc_limits limits = {.conn_max = (uint32_t)cs->options->conn_max,
                                .conn_below = cs->conn_below,
                                .request_bytes = CS_CONN_BYTES,
                                .reply_bytes = CS_CONN_BYTES,
                                .moves = &cs->moves,
                                .stats = cs->stats,
                                .slow = &cs->slow,
                                .audit = audit_requests(cs->audit),
                                .squash = &cs->squash,
                                .local_sockets = true,
                                .congestion = cs->congestion};
    struct rpc_events events = {.on_request = on_request,
                                .on_refused = daemon_on_refused,
                                .on_connections = conn_limit_note,
                                .on_denied = metrics_log_denied,
                                .arg = cs};
    struct loop *loops[64] = {cs->control.loop}; /* without net threads */
    size_t loop_count = cs->net_count > 0 ? cs->net_count : 1;
    enum gfs_err err;

    for (size_t i = 0; i < cs->net_count; i++)
        loops[i] = cs->nets[i].loop;
    identity_of(cs, &identity);
    if (!auth_squash_parse(cs->options->root_squash, &cs->squash))
        return GFS_ERR_INVAL;
    errno = 0;
    err = rpc_server_new(cs->options->listen, loops, loop_count, &identity, &limits, &events,
                         &cs->server);
    if (err != GFS_OK)
        snprintf(ret_detail, CS_REASON_BYTES, "cannot listen on %.100s: %s", cs->options->listen,
                 errno ? strerror(errno) : gfs_err_text(err));
    return err;
}

static enum gfs_err find_masters(struct chunkserver *cs, char *ret_detail)
{
    char bad[MASTERS_TEXT_BYTES];
    enum gfs_err err = masters_parse(cs->options->master, &cs->masters.list, bad);

    if (err != GFS_OK) {
        snprintf(ret_detail, CS_REASON_BYTES, "master address %.100s: %s", cs->options->master,
                 gfs_err_text(err));
        return err;
    }
    if (bad[0])
        log_event(LOG_WARN, "masters_of_no_use", "which='%s'", bad);
    strcpy(cs->master_addr, masters_now(&cs->masters.list));
    atomic_store(&cs->term, cs->dir->term);
    return GFS_OK;
}

static enum gfs_err init_parts(struct chunkserver *cs, char *ret_detail)
{
    enum gfs_err err = make_cores(cs);

    if (err == GFS_OK)
        err = make_nets(cs);
    for (size_t i = 0; err == GFS_OK && i < PARTS_COUNT; i++)
        if (parts[i]->init)
            err = parts[i]->init(cs);
    if (err == GFS_OK)
        err = loop_timer_init(&cs->tick, cs->control.loop, tick);
    if (err != GFS_OK)
        return err;
    err = find_masters(cs, ret_detail);
    if (err != GFS_OK)
        return err;
    return cs_store_open(cs->options, cs->dir->path, &cs->store, ret_detail);
}

enum gfs_err chunkserver_new(const struct cs_options *options, struct daemon_dir *dir,
                             struct chunkserver **ret_cs, char *ret_detail)
{
    struct chunkserver *cs = calloc(1, sizeof *cs);
    enum gfs_err err;

    if (!cs)
        return GFS_ERR_NO_MEMORY;
    cs->options = options;
    cs->dir = dir;
    cs->slow.tell = metrics_log_slow;
    take_options(cs);
    atomic_store(&cs->unsettled, 1); /* reads ask the control thread until its first count */
    pthread_mutex_init(&cs->reads.lock, NULL);
    pthread_mutex_init(&cs->throttle.lock, NULL);
    snprintf(ret_detail, CS_REASON_BYTES, "cannot start");
    err = init_parts(cs, ret_detail);
    if (err != GFS_OK) {
        chunkserver_free(cs);
        return err;
    }
    *ret_cs = cs;
    return GFS_OK;
}

/* Runs before any request, so that unsettled chunks are known by then. */
static void first_task(struct loop_task *task)
{
    struct chunkserver *cs = ((struct control_job *)task)->cs;

    free(task);
    if (cs->closed)
        return; /* it could not be started */
    watch_store(cs);
    for (size_t i = 0; i < PARTS_COUNT; i++) {
        enum gfs_err err = parts[i]->prepare ? parts[i]->prepare(cs) : GFS_OK;

        if (err != GFS_OK) {
            log_event(LOG_ERROR, "start_failed", "error=%s", gfs_err_name(err));
            cs_give_up(cs);
            return;
        }
    }
    loop_timer_arm(&cs->tick, CS_TICK_MS);
    for (size_t i = 0; i < PARTS_COUNT; i++)
        if (parts[i]->go)
            parts[i]->go(cs);
}

enum gfs_err chunkserver_start(struct chunkserver *cs, void (*stopped)(void *arg), void *arg,
                               char *ret_detail)
{
    struct control_job *first;
    enum gfs_err err;

    cs->stopped = stopped;
    cs->stopped_arg = arg;
    snprintf(ret_detail, CS_REASON_BYTES, "cannot start");
    keep_reserve(cs);
    err = make_server(cs, ret_detail);
    if (err == GFS_OK)
        err = advertise_addr(cs->options->advertise, rpc_server_addr(cs->server), &cs->masters.list,
                             cs->advertise, ret_detail);
    first = err == GFS_OK ? malloc(sizeof *first) : NULL;
    if (!first)
        return err != GFS_OK ? err : GFS_ERR_NO_MEMORY;
    first->task.fn = first_task;
    first->cs = cs;
    loop_post(cs->control.loop, &first->task);
    for (size_t i = 0; err == GFS_OK && i < cs->net_count; i++)
        err = loop_start(cs->nets[i].loop);
    if (err == GFS_OK)
        err = loop_start(cs->control.loop);
    if (err != GFS_OK)
        cs->closed = true;
    return err;
}

/* On the control thread, or after its end. */
static void timers_release(struct loop_task *task)
{
    struct chunkserver *cs = ((struct control_job *)task)->cs;

    loop_timer_release(&cs->tick);
    for (size_t i = 0; i < PARTS_COUNT; i++)
        if (parts[i]->release)
            parts[i]->release(cs);
}

static void control_free(struct chunkserver *cs)
{
    struct control_job release = {.task.fn = timers_release, .cs = cs};

    if (cs->control.loop)
        loop_post(cs->control.loop, &release.task);
    loop_free(cs->control.loop);
}

/* Pending pool and store jobs still finish and post to the loops, so those are freed last. */
void chunkserver_free(struct chunkserver *cs)
{
    if (!cs)
        return;
    rpc_server_free(cs->server);
    for (size_t i = 0; i < cs->net_count; i++)
        rpc_client_free(cs->nets[i].client);
    rpc_client_free(cs->control.client);
    storepool_free(cs->pool);
    store_close(cs->store);
    control_free(cs);
    for (size_t i = 0; i < cs->net_count; i++)
        loop_free(cs->nets[i].loop);
    free(cs->nets);
    for (size_t i = 0; i < PARTS_COUNT; i++)
        if (parts[i]->drop)
            parts[i]->drop(cs);
    mutation_free(cs->mutations);
    pushbuf_free(cs->pushbuf);
    token_ring_free(cs->tokens);
    seal_box_free(cs->key_box);
    delta_release(&cs->delta);
    debug_delay_free(cs->delay);
    rpc_stats_free(cs->stats);
    pthread_mutex_destroy(&cs->reads.lock);
    pthread_mutex_destroy(&cs->throttle.lock);
    free(cs);
}
