/*
 * How sessions begin, pass to a new leader, and end.
 *
 *   ENDING: journal the end --durable--> FENCING --no write can succeed--> RELEASING: in slices,
 *   close its files and drop its locks; then delete its record
 *
 * The record stays until the writes are fenced. A leader that finds it does not know the session's
 * files, so it fences for all of them, and stays in the grace period meanwhile.
 */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <utlist.h>

#include "common/process/process.h"
#include "master/fs/wait/wait.h"
#include "sessions_impl.h"
#include "sessions_shell.h"

#define SWEEP_SLICE         500U /* sessions in one tick, or more to keep up with the next two */
#define SWEEP_MAX_MS        1000U
#define SWEEPS_IN_A_TIMEOUT 30U
#define RETURNING_TIMEOUTS  4ULL /* the longest silence, while other sessions are returning */
#define EXPIRE_SLICE        100U /* in one tick */
#define ENDING_SLICE        64U  /* sessions in one turn */
#define FILES_SLICE         1000U
#define WATCHES_SLICE       4000U

static struct sessions_limits limits_of(const struct master_options *options)
{
    return (struct sessions_limits){
        .sessions = (uint32_t)options->sessions_max,
        .user_sessions = (uint32_t)options->user_sessions_max,
        .open_files = (uint32_t)options->open_files_max,
        .user_open_files = (uint32_t)(options->open_files_max / 2),
        .session_open_files = (uint32_t)options->session_open_files_max,
        .watches = (uint32_t)options->cached_inodes_max,
    };
}

static void apply_options(struct service *service)
{
    const struct sessions_limits limits = limits_of(service_options(service));
    sessions_set_limits(service_sessions(service), &limits);
}

static bool may_journal(const struct service *service)
{
    return !service_is_outdated(service) && !journal_full(service_journal(service));
}

enum gfs_err session_begin(struct op *op, const struct session_record *record)
{
    struct service *service = op->service;
    struct session *session = NULL;
    bool of_user = false;
    struct session_shell *shell = calloc(1, sizeof(*shell));
    enum gfs_err err = shell != NULL
                           ? changes_reserve(service_changes(service), SESSION_RECORD_MAX_BYTES)
                           : GFS_ERR_NO_MEMORY;
    apply_options(service);
    sessions_advance(service_sessions(service), loop_now_ms());
    if (err == GFS_OK) {
        err = sessions_open(service_sessions(service), record, &of_user, &session);
    }
    if (err == GFS_ERR_BUSY) {
        op_set_detail(op, "too many sessions; see gfsctl sessions and the master's option %s",
                      of_user ? "user_sessions_max" : "sessions_max");
    }
    if (err != GFS_OK) {
        free(shell);
        return err;
    }
    shell->session = session;
    shell->narrowed_ms = session->heard_ms;
    session->shell = shell;
    session_record_put(record, service_changes(service));
    return GFS_OK;
}

/* ---- the grace period ---------------------------------------------------------------------- */

static void begin_grace(struct service *service)
{
    module_sessions(service)->in_grace = true;
    ns_hold_all(service_ns(service), true);
    service_event(service, EVENT_GRACE_BEGUN, "sessions=%u",
                  sessions_counters(service_sessions(service))->sessions);
}

static void end_grace(struct service *service)
{
    const struct sessions_counters *counters = sessions_counters(service_sessions(service));
    module_sessions(service)->in_grace = false;
    ns_hold_all(service_ns(service), false);
    service_wait_check(service);
    service_event(service, EVENT_GRACE_ENDED, "sessions=%u open_files=%u", counters->sessions,
                  counters->open_files);
}

void session_check_grace(struct service *service)
{
    if (module_sessions(service)->in_grace && !sessions_in_grace(service_sessions(service))) {
        end_grace(service);
    }
}

/* ---- the end ------------------------------------------------------------------------------- */

/* From now on its requests are refused. */
static void begin_end(struct service *service, struct session *session)
{
    session_end(service_sessions(service), session, SESSION_ENDING);
    DL_APPEND(module_sessions(service)->ending, shell_of(session));
    session_poll_fail(service, session, GFS_ERR_SESSION_EXPIRED);
    session_work_soon(service);
}

static bool needs_fence(const struct session *session)
{
    return session->unknown || session->open_count > 0;
}

/* The caller journals service_changes next. Room for SESSION_RECORD_MAX_BYTES. */
static void put_end(struct service *service, struct session *session)
{
    assert(session->state == SESSION_ENDING);
    if (needs_fence(session)) {
        session_record_put(&session->record, service_changes(service));
    } else {
        session_record_delete(session->record.id, service_changes(service));
    }
    shell_of(session)->has_record = needs_fence(session);
    shell_of(session)->end_journaled = true;
    shell_of(session)->end_sequence = journal_appended(service_journal(service)) + 1;
}

enum gfs_err session_end_by_request(struct service *service, struct session *session)
{
    enum gfs_err err = changes_reserve(service_changes(service), SESSION_RECORD_MAX_BYTES);
    if (err != GFS_OK) {
        return err;
    }
    if (session->state < SESSION_ENDING) {
        begin_end(service, session);
    }
    if (!shell_of(session)->end_journaled) {
        put_end(service, session);
    }
    return GFS_OK;
}

static void fenced(struct service *service, uint64_t id)
{
    struct session *session = sessions_find(service_sessions(service), id);
    assert(session != NULL && session->state == SESSION_FENCING);
    session_end(service_sessions(service), session, SESSION_RELEASING);
    DL_APPEND(module_sessions(service)->ending, shell_of(session));
    session_work_soon(service);
}

static enum gfs_err fence(struct service *service, const struct session *session)
{
    uint64_t *files = calloc(session->open_count + 1, sizeof(*files));
    if (files == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    size_t count = 0;
    for (const struct open_file *file = session->open_files; file != NULL; file = file->next) {
        if ((file->access & OPEN_WRITE) != 0) {
            files[count++] = file->inode;
        }
    }
    enum gfs_err err =
        session_fence(service, session->record.id, files, count, session->unknown, fenced);
    free(files);
    return err;
}

/* One slice. Room for SESSION_RECORD_MAX_BYTES. */
static void release(struct service *service, struct session *session)
{
    struct session_shell *shell = shell_of(session);
    struct service_sessions *state = module_sessions(service);
    uint64_t id = session->record.id;
    for (uint32_t i = 0; i < FILES_SLICE && session->open_files != NULL; i++) {
        session_close_file(service, session, session->open_files->handle);
    }
    if (session->open_files != NULL ||
        !sessions_remove(service_sessions(service), session, WATCHES_SLICE)) {
        return;
    }
    if (shell->has_record) {
        session_record_delete(id, service_changes(service));
        service_save(service);
    }
    DL_DELETE(state->ending, shell);
    free(shell);
    session_check_grace(service);
}

enum step {
    STEP_SMALL,   /* another may follow in this turn */
    STEP_LARGE,   /* the next one needs a turn of its own */
    STEP_BLOCKED, /* until the journal moves, or the next tick */
};

static bool is_large(const struct session *session)
{
    return session->open_count > FILES_SLICE / ENDING_SLICE ||
           session->watch_count > WATCHES_SLICE / ENDING_SLICE;
}

/* Takes a session of the list one step further. */
static enum step step_ending(struct service *service, struct session_shell *shell)
{
    struct service_sessions *state = module_sessions(service);
    struct session *session = shell->session;
    enum step step = is_large(session) ? STEP_LARGE : STEP_SMALL;
    if (!may_journal(service) || shell->end_sequence > journal_durable(service_journal(service)) ||
        changes_reserve(service_changes(service), SESSION_RECORD_MAX_BYTES) != GFS_OK) {
        return STEP_BLOCKED;
    }
    if (session->state == SESSION_RELEASING) {
        release(service, session);
    } else if (!shell->end_journaled) {
        put_end(service, session);
        service_save(service);
        assert(shell != state->ending || shell->next != NULL || shell->prev == shell);
        DL_DELETE(state->ending, shell);
        DL_APPEND(state->ending, shell);
    } else if (!needs_fence(session)) {
        session_end(service_sessions(service), session, SESSION_RELEASING);
    } else if (fence(service, session) == GFS_OK) {
        session_end(service_sessions(service), session, SESSION_FENCING);
        DL_DELETE(state->ending, shell);
    } else {
        return STEP_BLOCKED;
    }
    return step;
}

/* True: there is more to do at once. */
static bool run_endings(struct service *service)
{
    const struct service_sessions *state = module_sessions(service);
    enum step step = STEP_SMALL;
    for (uint32_t i = 0; i < ENDING_SLICE && step == STEP_SMALL && state->ending != NULL; i++) {
        step = step_ending(service, state->ending);
    }
    return step != STEP_BLOCKED && state->ending != NULL;
}

/* ---- timers -------------------------------------------------------------------------------- */

static void on_timer(struct loop_timer *timer)
{
    struct service_sessions *state = container_of(timer, struct service_sessions, timer);
    struct service *service = state->service;
    state->is_armed = false;
    if (journal_failed(service_journal(service))) {
        return;
    }
    bool more = session_changes_notify(service);
    more |= run_endings(service);
    session_polls_wake(service);
    if (more) {
        session_work_soon(service);
    }
}

/* Files and locks may differ after a restore, so it ends the sessions from before it. */
static const char *why_over(const struct service *service, const struct session *session)
{
    if (session->state < SESSION_ENDING &&
        session->record.origin_epoch != ns_origin(service_ns(service))->epoch) {
        return "restore";
    }
    if (!session_is_overdue(service_sessions(service), session)) {
        return NULL;
    }
    bool may_return = loop_now_ms() < module_sessions(service)->returning_until_ms &&
                      session_silent_ms(service_sessions(service), session) <
                          RETURNING_TIMEOUTS * session->record.timeout_ms;
    return may_return ? NULL : "silence";
}

static void session_expire(struct service *service, struct session *session, const char *why)
{
    const struct session_record *record = &session->record;
    service_event(service, EVENT_SESSION_EXPIRED, "session=%016llx why=%s client=%s open_files=%u",
                  (unsigned long long)record->id, why, record->addr, session->open_count);
    begin_end(service, session);
}

/* Looks at the deadlines of the next slice of sessions. */
static void sweep(struct service *service, uint64_t now_ms)
{
    struct sessions *table = service_sessions(service);
    struct service_sessions *state = module_sessions(service);
    uint64_t count = sessions_counters(table)->sessions;
    uint64_t period_ms =
        min_u64(SWEEP_MAX_MS, service_options(service)->session_timeout_ms / SWEEPS_IN_A_TIMEOUT);
    uint64_t slice = max_u64(SWEEP_SLICE, count * SERVICE_TICK_MS / max_u64(period_ms, 1));
    for (uint32_t i = 0, expired = 0; i < min_u64(slice, count); i++) {
        state->swept = state->swept + 1 < count ? state->swept + 1 : 0;
        struct session *session = sessions_at(table, state->swept);
        const struct session_shell *shell = shell_of(session);
        const char *why = expired < EXPIRE_SLICE ? why_over(service, session) : NULL;
        if (why != NULL) {
            expired++;
            session_expire(service, session, why);
        } else if (shell->poll != NULL && now_ms >= shell->poll_until_ms) {
            session_make_ready(table, session);
        }
        if (session->state < SESSION_ENDING) {
            (void)session_save_silence(service, session);
        }
        session_barrier_expire(service, session, now_ms);
        session_narrow_scopes(service, session);
    }
}

static void service_sessions_tick(struct service *service)
{
    struct sessions *table = service_sessions(service);
    const struct service_group *group = &service_parts(service)->group;
    uint32_t count = sessions_counters(table)->sessions;
    if (count == 0) {
        return;
    }
    uint64_t now_ms = loop_now_ms();
    if (group->leads != NULL && !group->leads(group->arg)) { /* clients are being sent away */
        sessions_pause(table, now_ms);
    }
    sessions_advance(table, now_ms);
    apply_options(service);
    for (struct session_shell *shell = module_sessions(service)->delayed; shell != NULL;
         shell = shell->delayed_next) {
        shell->poll_until_ms = now_ms;
        session_make_ready(table, shell->session);
    }
    sweep(service, now_ms);
    session_work_soon(service);
}

/* ---- start and stop ------------------------------------------------------------------------ */

static enum gfs_err inherit(struct service *service, const struct change *stored)
{
    struct session_record record;
    struct session *session = NULL;
    enum gfs_err err = session_record_parse(stored->key, stored->key_bytes, stored->value,
                                            stored->value_bytes, &record);
    if (err != GFS_OK) {
        log_event(LOG_ERROR, "session_record", "err=%s", gfs_err_name(err));
        return err;
    }
    struct session_shell *shell = calloc(1, sizeof(*shell));
    err = shell != NULL ? sessions_inherit(service_sessions(service), &record, &session)
                        : GFS_ERR_NO_MEMORY;
    if (err != GFS_OK) {
        free(shell);
        return err;
    }
    *shell = (struct session_shell){.session = session,
                                    .end_journaled = record.ended,
                                    .has_record = true};
    session->shell = shell;
    session_inherit_silence(service, session);
    const char *why = why_over(service, session);
    if (record.ended) {
        DL_APPEND(module_sessions(service)->ending, shell);
    } else if (why != NULL) {
        session_expire(service, session, why);
    }
    return GFS_OK;
}

static enum gfs_err service_sessions_init(struct service *service)
{
    const struct service_parts *parts = service_parts(service);
    const struct sessions_limits limits = limits_of(parts->options);
    struct service_sessions *state = module_sessions(service);
    state->service = service;
    state->leader = (uint64_t)parts->epoch + 1;
    enum gfs_err err = sessions_new(index_mix(parts->random_seed), &limits, &state->table);
    if (err == GFS_OK) {
        err = loop_timer_init(&state->timer, parts->loop, on_timer);
    }
    if (err == GFS_OK) {
        err = loop_timer_init(&state->answer_timer, parts->loop, session_polls_on_timer);
    }
    return err;
}

uint64_t session_leader(const struct service *service)
{
    return module_sessions(service)->leader;
}

static void start(struct service *service)
{
    if (sessions_in_grace(service_sessions(service))) {
        begin_grace(service);
    }
}

static void service_sessions_stop(struct service *service)
{
    if (service_sessions(service) == NULL) {
        return;
    }
    loop_timer_release(&module_sessions(service)->timer);
    loop_timer_release(&module_sessions(service)->answer_timer);
    for (uint32_t i = 0; i < sessions_counters(service_sessions(service))->sessions; i++) {
        session_poll_fail(service, sessions_at(service_sessions(service), i), GFS_ERR_STOPPING);
    }
}

static void service_sessions_free(struct service *service)
{
    if (service_sessions(service) == NULL) {
        return;
    }
    for (uint32_t i = 0; i < sessions_counters(service_sessions(service))->sessions; i++) {
        free(sessions_at(service_sessions(service), i)->shell);
    }
    sessions_free(service_sessions(service));
    struct fence *unfinished, *next;
    DL_FOREACH_SAFE (session_fences(service), unfinished, next) {
        free(unfinished);
    }
}

const struct master_module sessions_module = {
    .state_bytes = sizeof(struct service_sessions),
    .init = service_sessions_init,
    .load = inherit,
    .start = start,
    .tick = service_sessions_tick,
    .stop = service_sessions_stop,
    .release = service_sessions_free,
    .receive = session_receive,
    .identify = request_find_session,
    .enter = session_enter,
    .leave = session_leave,
    .admit = service_leases_admit,
    .describe = session_describe,
    .saving = session_changes_saving,
    .durable = session_changes_durable,
};
