/* The module of read-only snapshots: takes and removes them, follows the directories' schedules,
 * and frees and measures them in the background. Layer 6. */
#include "snapshots.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "master/cluster/format/format_module.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/pairs/pairs.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/sessions/sessions_module.h"

#define MERGE_SLICE     1000U
#define SWEEP_SLICE     1000U
#define SCHEDULES_SLICE 32U
#define ROUND_PAUSE_MS  1000U
#define RETRY_MS        10000U /* between rounds, while a scheduled snapshot fails */
#define NAME_BYTES      48U
#define PATH_BYTES      256U /* in an event */

struct service_histories {
    struct history_sweep *sweep; /* NULL until the first snapshot */
    uint64_t sweep_due_ms;
    uint64_t swept_sequence; /* of the journal, when its round began */
    bool is_sweeping;

    uint64_t schedule_at, schedule_due_ms;
    struct op op; /* without a request; op.inode is the directory that is held, or 0 */
    uint32_t round_failures;
    uint32_t failures; /* of the last round */
};

static const char *path_of(const struct namespace *ns, const struct inode *dir,
                           char buffer[PATH_BYTES])
{
    size_t bytes = ns_path(ns, dir, buffer, PATH_BYTES - 1);
    buffer[bytes < PATH_BYTES ? bytes : 0] = '\0';
    return buffer;
}

/* The journal has no record of the names in DIR/.snapshots, so it invalidates none. */
static void announce(struct service *service, enum event_kind kind, const struct inode *dir,
                     struct path_name name)
{
    uint64_t entrance = ns_view_id(NS_VIEW_ENTRANCE, inode_id(dir));
    struct inode_change changes[] = {
        {.inode = inode_id(dir),
         .name = (const uint8_t *)GFS_SNAPSHOTS_DIR,
         .name_bytes = strlen(GFS_SNAPSHOTS_DIR)},
        {.inode = entrance, .name = name.data, .name_bytes = (uint16_t)name.len_bytes},
        {.inode = entrance},
    };
    const Gfs__SnapshotRecord *records[GFS_SNAPSHOTS_MAX];
    size_t count = ns_snapshots_of(service_ns(service), inode_id(dir), records);
    bool entrance_stays = count > (kind == EVENT_SNAPSHOT_TAKEN);
    for (size_t i = entrance_stays; i < sizeof(changes) / sizeof(changes[0]); i++) {
        changes[i].sequence = journal_appended(service_journal(service)) + 1;
        if (sessions_is_watched(service_sessions(service), changes[i].inode)) {
            sessions_changed(service_sessions(service), &changes[i]);
        }
    }
    if (history_is_of_pair(name)) {
        return;
    }
    service_event(service, kind, "path=\"%s\" name=\"%.*s\"",
                  path_of(service_ns(service), dir, (char[PATH_BYTES]){""}), (int)name.len_bytes,
                  (const char *)name.data);
}

/* ---- taking and removing ---- */

/* Samba's shadow_copy2 reads the time from it. */
static struct path_name name_or_time(struct path_name name, char buffer[NAME_BYTES])
{
    if (name.len_bytes > 0) {
        return name;
    }
    struct tm parts = {0};
    const time_t now_s = service_wall_ms() / 1000;
    (void)gmtime_r(&now_s, &parts);
    size_t bytes = strftime(buffer, NAME_BYTES, "auto-" GFS_SNAPSHOTS_TIME, &parts);
    return (struct path_name){(const uint8_t *)buffer, (uint32_t)bytes};
}

enum gfs_err service_histories_check(struct op *op, const struct inode *dir, struct path_name name)
{
    struct service *service = op->service;
    enum gfs_err err =
        service_upgrade_check(service, RECORD_FORMAT_4, "read-only snapshots", op->detail);
    if (err != GFS_OK) {
        return err;
    }
    const char *why = "";
    err = history_check_new(service_ns(service), dir, name_or_time(name, (char[NAME_BYTES]){""}),
                            &why);
    if (err != GFS_OK) {
        return op_refuse(op, err, "%s", why);
    }
    err = history_is_of_pair(name) ? GFS_OK : service_check_moment(op, dir);
    return err == GFS_OK ? service_histories_check_now(op, dir) : err;
}

enum gfs_err service_histories_check_now(struct op *op, const struct inode *dir)
{
    struct service *service = op->service;
    if (service_is_outdated(service)) {
        return GFS_ERR_OUTDATED;
    }
    if (ns_rollback_overlaps(op->ns, dir)) {
        return op_refuse(op, GFS_ERR_STARTING, REQUEST_AWAITS_ROLLBACK);
    }
    /* Their new directories would have numbers below the snapshot's. */
    if (!service_recall_for_snapshot(service, dir)) {
        return op_refuse(op, GFS_ERR_STARTING, SESSION_WRITE_RECALL_TEXT);
    }
    if (service_is_young(service) && !service_hold_may_walk(service, dir)) {
        return op_refuse(op, GFS_ERR_STARTING,
                         "leases from before the master's start may be in use for up to %llu s",
                         (unsigned long long)service_options(service)->lease_ms / 1000);
    }
    return GFS_OK;
}

enum gfs_err service_histories_take(struct op *op, uint64_t dir, struct path_name name)
{
    struct namespace *ns = service_ns(op->service);
    struct inode *inode = NULL;
    char buffer[NAME_BYTES];
    if (ns_inode_live(ns, dir, &inode) != GFS_OK) {
        return GFS_ERR_NOT_FOUND;
    }
    uint32_t periods = name.len_bytes == 0 ? history_due(ns, inode) : 0;
    if (name.len_bytes == 0 && periods == 0) {
        return GFS_OK;
    }
    name = name_or_time(name, buffer);
    enum gfs_err err = service_histories_check(op, inode, name);
    if (err == GFS_OK) {
        err =
            history_take(ns, inode, name, periods, service_wall_ms(), service_changes(op->service));
    }
    if (err == GFS_OK) {
        announce(op->service, EVENT_SNAPSHOT_TAKEN, inode, name);
    }
    return err;
}

enum gfs_err service_histories_remove(struct service *service, const struct inode *dir,
                                      struct path_name name)
{
    enum gfs_err err = history_remove(service_ns(service), inode_id(dir), name, service_wall_ms(),
                                      service_changes(service));
    if (err == GFS_OK) {
        announce(service, EVENT_SNAPSHOT_REMOVED, dir, name);
    }
    return err;
}

/* ---- schedules ---- */

static enum gfs_err scheduled_step(struct op *op, struct ns_walk *walk, struct ns_snapshot *copy,
                                   bool *ret_more)
{
    enum gfs_err err = service_histories_take(op, walk->top, (struct path_name){0});
    service_save(op->service);
    *ret_more = false;
    return err;
}

static void scheduled_done(struct op *op)
{
    op->inode = 0;
}

static void scheduled_failed(struct op *op, enum gfs_err err, const char *detail)
{
    struct service_histories *state = module_histories(op->service);
    struct inode *dir = NULL;
    bool passes = err == GFS_ERR_STARTING || err == GFS_ERR_STOPPING;
    if (!passes && ns_inode_live(op->ns, op->inode, &dir) == GFS_OK &&
        state->round_failures++ >= state->failures) {
        service_event(op->service, EVENT_SNAPSHOT_FAILED, "path=\"%s\" err=%s why=\"%s\"",
                      path_of(op->ns, dir, (char[PATH_BYTES]){""}), gfs_err_name(err),
                      detail != NULL ? detail : op->detail);
    }
    op->inode = 0;
}

static void follow_schedule(struct service *service, const struct inode *dir)
{
    static const struct service_hold HOLD = {.step = scheduled_step,
                                             .done = scheduled_done,
                                             .failed = scheduled_failed,
                                             .is_instant = true};
    struct namespace *ns = service_ns(service);
    if (history_due(ns, dir) != 0) { /* until it succeeds, none expires */
        struct op *op = &module_histories(service)->op;
        *op = (struct op){.service = service, .ns = ns, .inode = inode_id(dir)};
        enum gfs_err err = service_histories_check(op, dir, (struct path_name){0});
        if (err == GFS_OK) {
            service_hold_begin(op, dir, 0, &HOLD);
        } else {
            scheduled_failed(op, err, NULL);
        }
        return;
    }
    const Gfs__SnapshotRecord *expired = history_expired(ns, dir);
    if (expired != NULL && service_may_delete(service) && !ns_rollback_overlaps(ns, dir)) {
        uint8_t buffer[GFS_NAME_MAX_BYTES]; /* the record goes */
        const struct path_name name = {memcpy(buffer, expired->name.data, expired->name.len),
                                       (uint32_t)expired->name.len};
        module_histories(service)->round_failures +=
            service_histories_remove(service, dir, name) != GFS_OK;
        service_save(service);
    }
}

static void follow_schedules(struct service *service)
{
    struct service_histories *state = module_histories(service);
    for (uint32_t i = 0;
         i < SCHEDULES_SLICE && state->op.inode == 0 && loop_now_ms() >= state->schedule_due_ms;
         i++) {
        const struct inode *dir = history_next_scheduled(service_ns(service), &state->schedule_at);
        if (dir != NULL) {
            follow_schedule(service, dir);
        } else if (state->schedule_at == 0) {
            state->failures = state->round_failures;
            state->round_failures = 0;
            state->schedule_due_ms =
                loop_now_ms() + (state->failures > 0 ? RETRY_MS : ROUND_PAUSE_MS);
        }
    }
}

/* ---- upkeep ---- */

static void sweep(struct service *service)
{
    struct service_histories *state = module_histories(service);
    uint64_t sequence = journal_appended(service_journal(service)) + 1;
    if (!state->is_sweeping) {
        if (sequence == state->swept_sequence || loop_now_ms() < state->sweep_due_ms) {
            return;
        }
        state->swept_sequence = sequence;
    }
    if (state->sweep == NULL) {
        state->sweep = calloc(1, sizeof(*state->sweep));
    }
    state->is_sweeping =
        state->sweep == NULL || history_sweep_run(state->sweep, service_ns(service), SWEEP_SLICE,
                                                  service_wall_ms(), service_changes(service));
    state->sweep_due_ms = loop_now_ms() + ROUND_PAUSE_MS;
}

static void maintain(struct service *service)
{
    struct namespace *ns = service_ns(service);
    if (journal_full(service_journal(service))) {
        return;
    }
    follow_schedules(service);
    if (!ns_has_had_snapshots(ns)) {
        return;
    }
    if (!history_merge(ns, MERGE_SLICE, service_wall_ms(), service_changes(service))) {
        sweep(service);
    }
    service_end_change(service);
}

uint64_t service_histories_held_bytes(const struct service *service, uint32_t number)
{
    const struct history_sweep *measured = module_histories(service)->sweep;
    return measured != NULL ? measured->held_bytes[number % NS_VIEW_ENTRANCE] : 0;
}

struct service_histories_totals service_histories_totals(const struct service *service)
{
    const struct service_histories *state = module_histories(service);
    return (struct service_histories_totals){
        .count = history_snapshot_count(service_ns(service)),
        .held_bytes = state->sweep != NULL ? state->sweep->total_bytes : 0,
        .failing_schedules = state->failures,
    };
}

void service_histories_fill(const struct service *service, Gfs__ClusterStatus *status)
{
    const struct service_histories_totals totals = service_histories_totals(service);
    if (status != NULL) {
        status->snapshots = totals.count;
        status->snapshot_bytes = totals.held_bytes;
        status->failing_schedules = totals.failing_schedules;
    }
}

/* ---- other requests ---- */

/* Handlers copy a chunk on write if it is shared, so it must be shared before they look. */
static enum gfs_err before_change(struct service *service, const struct inode *inode)
{
    struct namespace *ns = service_ns(service);
    if (!ns_has_had_snapshots(ns)) {
        return GFS_OK;
    }
    if (!changes_empty(service_changes(service))) {
        return ns_save(ns, inode, service_changes(service));
    }
    struct changes changes;
    changes_init(&changes);
    enum gfs_err err = ns_save(ns, inode, &changes);
    if (!changes_empty(&changes)) {
        service_save_as(service, &changes, SAVE_LAZILY, NULL);
    }
    changes_release(&changes);
    return err;
}

/* The namespace refuses it too, but cannot say why. */
static enum gfs_err prepare(struct op *op, struct request *request)
{
    const struct request_path *path = &request->paths[0];
    if (request->path_count == 1 && path->effect == REQUEST_REMOVES_NAME &&
        path->at.inode != NULL && (request->recursive || request->change.only_dir) &&
        ns_has_snapshots_below(request->ns, path->at.inode)) {
        return op_refuse(op, GFS_ERR_NOT_EMPTY,
                         "it or a directory below it has snapshots; see gfsctl snapshots list -R");
    }
    return GFS_OK;
}

static void release(struct service *service)
{
    free(module_histories(service)->sweep);
}

/* Whether moving the directory would take snapshots out of the policy private_snapshots. */
static bool opens_snapshots(const struct namespace *ns, const struct inode *moved,
                            const struct inode *to)
{
    struct policy_value policy;
    if (moved == NULL || to == NULL || ns_file_format(moved) != NS_FORMAT_DIR ||
        !ns_policy_above(ns, moved, POLICY_PRIVATE_SNAPSHOTS, &policy) || policy.value == 0) {
        return false;
    }
    const struct inode *closer = policy.from;
    if (ns_policy(ns, to, POLICY_PRIVATE_SNAPSHOTS, &policy) && policy.value != 0) {
        return false;
    }
    for (uint64_t id = 0; (id = history_next_dir(ns, id)) != 0;) {
        const Gfs__SnapshotRecord *records[GFS_SNAPSHOTS_MAX];
        struct inode *dir = NULL;
        if (ns_inode(ns, id, &dir) == GFS_OK && ns_is_below(ns, dir, inode_id(moved)) &&
            ns_policy(ns, dir, POLICY_PRIVATE_SNAPSHOTS, &policy) && policy.from == closer &&
            ns_snapshots_of(ns, id, records) > 0) {
            return true;
        }
    }
    return false;
}

static enum gfs_err check(struct service *service, const struct request *request,
                          char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    const struct ns_resolved *from = &request->paths[0].at, *to = &request->paths[1].at;
    bool exchanges = request->change.if_taken == REQUEST_EXCHANGES_IT;
    if (request->change.source != REQUEST_MOVED || request_is_exempt(request, EXEMPT_STANDBY) ||
        !(opens_snapshots(request->ns, from->inode, to->dir) ||
          (exchanges && opens_snapshots(request->ns, to->inode, from->dir)))) {
        return GFS_OK;
    }
    (void)snprintf(ret_detail, RPC_DETAIL_MAX_BYTES,
                   "its snapshots would no longer be private; an administrator must first set "
                   "private_snapshots on it");
    return GFS_ERR_PERM;
}

const struct master_module histories_module = {
    .state_bytes = sizeof(struct service_histories),
    .maintain = maintain,
    .release = release,
    .check = check,
    .prepare = prepare,
    .before_change = before_change,
};
