/*
 * The requests about pairs. Layer 6.
 *
 * Each plans the pair's next state. If that has a new snapshot, the directory's leases are ended
 * first, and the plan is made again in the turn that stores it.
 */
#include <string.h>
#include <time.h>

#include "master/cluster/ca/ca_module.h"
#include "master/cluster/format/format_module.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/fs/snapshots/snapshots.h"
#include "master/objects/keys/keys.h"
#include "master/objects/watch/watch_module.h"
#include "service_pairs.h"

#define NOT_PAIRED "the directory is not replicated; see gfsctl replication"

struct pair_op {
    enum gfs_err (*plan)(struct op *op, struct pair_draft *ret_draft);
    enum gfs_err (*answer)(struct op *op, const struct pair_draft *draft);
    uint64_t fresh; /* the id for a new snapshot */
    uint64_t dir;
    Gfs__PairOffer offer;
    char keep[48];
};

static enum gfs_err refuse_if(struct op *op, const char *why)
{
    return why != NULL ? op_refuse(op, GFS_ERR_PERM, "%s", why) : GFS_OK;
}

static bool is_changed(struct op *op, const struct pair_draft *draft)
{
    uint64_t base = service_pairs_view(op->ns, draft->dir, draft->state.common);
    return base == 0 || ns_view_is_outdated(service_ns(op->service), base);
}

static enum gfs_err step(struct op *op, struct ns_walk *walk, struct ns_snapshot *copy,
                         bool *ret_more)
{
    const struct pair_op *state = op->state;
    struct pair_draft draft;
    enum gfs_err err = state->plan(op, &draft);
    if (err == GFS_OK) {
        err = service_pairs_store(op, &draft);
    }
    if (err == GFS_OK) {
        err = state->answer(op, &draft);
    }
    if (err != GFS_OK) {
        service_end_change(op->service);
    }
    *ret_more = false;
    return err;
}

static void done(struct op *op)
{
    (changes_empty(service_changes(op->service)) ? op_finish : op_commit)(op);
}

static void failed(struct op *op, enum gfs_err err, const char *detail)
{
    op_fail(op, err, 0, detail != NULL ? detail : op->detail);
}

static void start(struct op *op, struct pair_op state)
{
    static const struct service_hold HOLD = {.step = step,
                                             .done = done,
                                             .failed = failed,
                                             .is_instant = true};
    uint8_t random[GFS_UUID_BYTES];
    uuid_make(random);
    state.fresh = le64_get(random) | 1;
    op->state = op_alloc(op, 1, sizeof(state));
    if (op->state == NULL) {
        failed(op, GFS_ERR_NO_MEMORY, NULL);
        return;
    }
    *(struct pair_op *)op->state = state;
    struct pair_draft draft;
    struct inode *dir = NULL;
    enum gfs_err err = state.plan(op, &draft);
    if (err == GFS_OK && (draft.keep || service_pairs_new_snapshot(op->service, &draft) != 0)) {
        err = ns_inode_live(op->ns, draft.dir, &dir);
        err = err == GFS_OK ? service_histories_check_now(op, dir) : err;
    } else if (err == GFS_OK) {
        err = step(op, NULL, NULL, &(bool){false});
    }
    if (err != GFS_OK) {
        failed(op, err, NULL);
    } else if (dir != NULL) {
        service_hold_begin(op, dir, 0, &HOLD);
    } else {
        done(op);
    }
}

/* ---- REPLICATION_CHANGE ---- */

static void parse_change(struct request *request)
{
    const Gfs__ReplicationChangeRequest *msg = request->msg;
    request_add_path(request, msg->path, NS_ACCESS_OWNER, REQUEST_READS);
    request->op_id = msg->op_id;
}

static enum gfs_err check_new(struct op *op, const struct inode *dir)
{
    const struct service_pairs *pairs = module_pairs(op->service);
    if (ns_file_format(dir) != NS_FORMAT_DIR) {
        return GFS_ERR_NOT_DIR;
    }
    for (size_t i = 0; i < pairs->count; i++) {
        uint64_t id = pairs->list[i].record->dir;
        struct inode *other = NULL;
        if (ns_inode(op->ns, id, &other) == GFS_OK &&
            (ns_is_below(op->ns, dir, id) || ns_is_below(op->ns, other, inode_id(dir)))) {
            return op_refuse(op, GFS_ERR_PERM, "%s is replicated already; see gfsctl replication",
                             service_pairs_path(op, id));
        }
    }
    if (pairs->count == PAIRS_MAX) {
        return op_refuse(op, GFS_ERR_RANGE, "a cluster replicates at most %u directories",
                         PAIRS_MAX);
    }
    const struct path_name name = {(const uint8_t *)GFS_PAIR_SNAPSHOT_PREFIX,
                                   strlen(GFS_PAIR_SNAPSHOT_PREFIX)};
    const char *why = NULL;
    enum gfs_err err = history_check_new(service_ns(op->service), dir, name, &why);
    if (err == GFS_ERR_EXISTS || err == GFS_ERR_RANGE) {
        return op_refuse(op, GFS_ERR_PERM, "it cannot have a snapshot: %s", why);
    }
    return service_upgrade_check(op->service, RECORD_FORMAT_4, "replication", op->detail);
}

static enum gfs_err plan_new(struct op *op, const Gfs__ReplicationChangeRequest *msg,
                             struct pair_draft *ret_draft)
{
    const struct pair_op *state = op->state;
    struct inode *dir = NULL;
    enum gfs_err err = ns_inode_live(op->ns, state->dir, &dir);
    err = err == GFS_OK ? check_new(op, dir) : err;
    if (err != GFS_OK || msg->pair == 0 || service_pairs_find(op->service, msg->pair) != NULL) {
        return err != GFS_OK ? err : refuse_if(op, "the token must come from another cluster");
    }
    *ret_draft = (struct pair_draft){.state = GFS__PAIR_STATE__INIT, .dir = state->dir};
    ret_draft->state.id = msg->pair;
    ret_draft->state.recovery = ns_origin(op->ns)->recovery;
    ret_draft->state.synced_ms = service_wall_ms();
    if (msg->action == GFS__PAIR_ACTION__PAIR_ADD_PRIMARY) {
        ret_draft->state.is_primary = ret_draft->state.is_complete = true;
        ret_draft->state.allows_unencrypted = msg->allows_unencrypted;
        ret_draft->state.checks_ids = msg->checks_ids;
        ret_draft->peer = msg->peer;
        ret_draft->credential = msg->credential;
        return GFS_OK;
    }
    ret_draft->state.own = state->fresh;
    ret_draft->keep = msg->keep[0] != '\0' ? msg->keep : NULL;
    return ns_has_files(op->ns, dir) && ret_draft->keep == NULL ? GFS_ERR_NOT_EMPTY : GFS_OK;
}

static enum gfs_err plan_change(struct op *op, struct pair_draft *ret_draft)
{
    const Gfs__ReplicationChangeRequest *msg = (const void *)op->request->msg;
    const struct pair_op *state = op->state;
    const struct pair *pair = service_pairs_find(op->service, msg->pair);
    if (msg->action == GFS__PAIR_ACTION__PAIR_ADD_PRIMARY ||
        msg->action == GFS__PAIR_ACTION__PAIR_ADD_STANDBY) {
        return plan_new(op, msg, ret_draft);
    }
    if (pair == NULL) {
        return op_refuse(op, GFS_ERR_PERM, NOT_PAIRED);
    }
    *ret_draft = service_pairs_present(op->service, pair);
    switch (msg->action) {
    case GFS__PAIR_ACTION__PAIR_DEMOTE:
        ret_draft->keep = ret_draft->state.is_primary ? msg->keep : NULL;
        if (msg->keep[0] == '\0' && ret_draft->state.is_primary) {
            return GFS_ERR_INVAL;
        }
        ret_draft->state.allows_unencrypted |= msg->allows_unencrypted;
        if (msg->allows_unencrypted && !msg->is_forced && !ret_draft->state.is_primary) {
            return GFS_OK;
        }
        return refuse_if(op, pair_demote(&ret_draft->state, state->fresh, is_changed(op, ret_draft),
                                         msg->is_forced));
    case GFS__PAIR_ACTION__PAIR_PROMOTE:
        return refuse_if(op, pair_promote(&ret_draft->state, msg->writer, !msg->is_unforced,
                                          service_wall_ms()));
    case GFS__PAIR_ACTION__PAIR_REMOVE:
        ret_draft->is_removed = true;
        return GFS_OK;
    default:
        return GFS_ERR_UNSUPPORTED;
    }
}

static enum gfs_err answer_change(struct op *op, const struct pair_draft *draft)
{
    const Gfs__ReplicationChangeRequest *msg = (const void *)op->request->msg;
    struct pair *pair = service_pairs_find(op->service, msg->pair);
    const char *role = draft->state.is_primary ? "primary" : "standby";
    if (pair != NULL) {
        pair->error[0] = pair->peer_error[0] = '\0';
        pair->peer_own = 0;
    }
    if (msg->action == GFS__PAIR_ACTION__PAIR_PROMOTE ||
        (draft->is_removed && !draft->state.is_primary)) {
        bool may_lack = draft->is_removed || draft->state.was_forced || msg->is_forced;
        service_watch_take_over(op->service, draft->state.peer_event,
                                may_lack ? service_pairs_path(op, draft->dir) : NULL);
    }
    if (msg->action == GFS__PAIR_ACTION__PAIR_DEMOTE && draft->keep != NULL) {
        service_watch_hand_over(op->service, draft->dir);
    }
    if (opwindow_reserve(service_changes(op->service)) == GFS_OK) {
        op_record_done(op, msg->op_id, &(struct opwindow_result){.kind = op->request->type});
    }
    service_event(op->service, EVENT_REPLICATION_ROLE, "path=\"%s\" role=%s",
                  service_pairs_path(op, draft->dir), draft->is_removed ? "none" : role);
    return GFS_OK;
}

static void start_change(struct op *op, struct request *request)
{
    const Gfs__ReplicationChangeRequest *msg = request->msg;
    const struct ns_resolved *at = &request->paths[0].at;
    bool only_checks = msg->action == GFS__PAIR_ACTION__PAIR_CHECK;
    enum gfs_err err = request_is_privileged(request) ? at->err : GFS_ERR_ACCESS;
    if (err == GFS_OK && only_checks) {
        err = check_new(op, at->inode);
    }
    if (err != GFS_OK) {
        failed(op, err, NULL);
    } else if (only_checks) {
        op_finish(op);
    } else {
        start(op, (struct pair_op){.plan = plan_change,
                                   .answer = answer_change,
                                   .dir = inode_id(at->inode)});
    }
}

const struct request_type request_replication_change = {
    .flags = REQUEST_SHOWS_LENGTHS,
    .parse = parse_change,
    .start = start_change,
};

/* ---- REPLICATION_STEP ---- */

static bool is_claim(const Gfs__ReplicationStepRequest *msg)
{
    return msg->step == GFS__PAIR_STEP__STEP_CLAIM || msg->step == GFS__PAIR_STEP__STEP_TAKE_OVER;
}

static const char *name_kept_state(struct pair_op *state)
{
    const time_t now_s = service_wall_ms() / 1000;
    (void)strftime(state->keep, sizeof(state->keep), "before-recovery-" GFS_SNAPSHOTS_TIME,
                   gmtime_r(&now_s, &(struct tm){0}));
    return state->keep;
}

static enum gfs_err plan_step(struct op *op, struct pair_draft *ret_draft)
{
    const Gfs__ReplicationStepRequest *msg = (const void *)op->request->msg;
    const struct pair *pair = service_pairs_find(op->service, msg->pair);
    if (pair == NULL) {
        return op_refuse(op, GFS_ERR_PERM, NOT_PAIRED);
    }
    *ret_draft = service_pairs_present(op->service, pair);
    Gfs__PairState *state = &ret_draft->state;
    if (msg->step == GFS__PAIR_STEP__STEP_TAKE_OVER ||
        (is_claim(msg) && !service_pairs_is_served(op->service, pair))) {
        state->writer = msg->writer;
    }
    if (msg->writer == 0 || state->writer != msg->writer) {
        return refuse_if(op, "another process replicates the directory");
    }
    if (msg->step == GFS__PAIR_STEP__STEP_BEGIN && msg->offer != NULL) {
        if (state->applying == 0 && msg->offer->snapshot != 0 && loop_now_ms() < pair->awaited_ms) {
            return op_refuse(op, GFS_ERR_STARTING, "a snapshot of the standby comes first");
        }
        ret_draft->keep = pair_must_keep(state, msg->offer) ? name_kept_state(op->state) : NULL;
        return refuse_if(op,
                         pair_begin(state, msg->offer, ns_inode_next(op->ns), service_wall_ms()));
    }
    if (msg->step == GFS__PAIR_STEP__STEP_COMMIT && msg->offer != NULL) {
        return refuse_if(op, pair_commit(state, msg));
    }
    if (msg->peer != NULL) {
        pair_hear(state, msg->peer);
    }
    ret_draft->credential = msg->credential[0] != '\0' ? msg->credential : NULL;
    return GFS_OK;
}

static enum gfs_err answer_step(struct op *op, const struct pair_draft *draft)
{
    const Gfs__ReplicationStepRequest *msg = (const void *)op->request->msg;
    struct pair *pair = service_pairs_find(op->service, msg->pair);
    Gfs__PairInfo *reply = op->reply;
    pair->claimed_ms = loop_now_ms();
    if (msg->step == GFS__PAIR_STEP__STEP_REPORT) {
        COPY_TEXT(pair->error, msg->error);
    }
    service_pairs_describe(op, pair, false, reply);
    return is_claim(msg) ? service_pairs_credential(op, pair, &reply->credential) : GFS_OK;
}

static void start_step(struct op *op, struct request *request)
{
    if (request_is_privileged(request)) {
        start(op, (struct pair_op){.plan = plan_step, .answer = answer_step});
    } else {
        failed(op, GFS_ERR_ACCESS, NULL);
    }
}

const struct request_type request_replication_step = {
    .flags = REQUEST_SHOWS_LENGTHS,
    .start = start_step,
};

/* ---- REPLICATION_PULL ---- */

static enum gfs_err plan_pull(struct op *op, struct pair_draft *ret_draft)
{
    const Gfs__ReplicationPullRequest *msg = (const void *)op->request->msg;
    const struct pair *pair = service_pairs_find_peer(op->service, op->request);
    struct pair_op *state = op->state;
    if (pair == NULL) {
        return op_refuse(op, GFS_ERR_ACCESS,
                         "the other cluster has stopped; run gfsctl replication stop here too");
    }
    *ret_draft = service_pairs_present(op->service, pair);
    if (msg->state == NULL) { /* a primary that is about to join */
        return refuse_if(op, pair->record->credential.len > 0 ? "it has a primary already" : NULL);
    }
    if (msg->credential[0] != '\0' && pair->record->credential.len == 0) {
        ret_draft->credential = msg->credential;
        ret_draft->state.synced_ms = service_wall_ms();
    }
    if (msg->wants_offer && service_may_be_outdated(op->service)) {
        return op_refuse(op, GFS_ERR_STARTING, "chunkservers are reporting");
    }
    ret_draft->peer = msg->peer[0] != '\0' ? msg->peer : NULL;
    pair_hear(&ret_draft->state, msg->state);
    const char *why = msg->wants_offer ? pair_check_offer(&ret_draft->state, msg->state) : NULL;
    if (msg->wants_offer && why == NULL) {
        state->offer = pair_offer(&ret_draft->state, msg, is_changed(op, ret_draft), state->fresh,
                                  service_wall_ms());
    }
    return refuse_if(op, why);
}

static enum gfs_err answer_pull(struct op *op, const struct pair_draft *draft)
{
    const Gfs__ReplicationPullRequest *msg = (const void *)op->request->msg;
    struct pair *pair = service_pairs_find(op->service, draft->state.id);
    struct pair_op *state = op->state;
    Gfs__ReplicationPullReply *reply = op->reply;
    if (!msg->wants_offer) {
        COPY_TEXT(pair->peer_error, msg->error);
    }
    pair->peer_own = msg->state != NULL && msg->state->is_complete ? msg->state->own : 0;
    reply->state = service_pairs_state(op, pair);
    reply->path = service_pairs_path(op, draft->dir);
    const char *why = msg->state != NULL ? pair_check_promotion(&draft->state, msg->state) : NULL;
    reply->objection = why != NULL ? (char *)why : reply->objection;
    state->offer.last_event = service_watch_durable(op->service);
    reply->offer = &state->offer;
    reply->snapshot_inode = service_pairs_view(op->ns, draft->dir, state->offer.snapshot);
    reply->common_inode = service_pairs_view(op->ns, draft->dir, state->offer.common);
    reply->keys_version = ((uint64_t)service_parts(op->service)->epoch << 32) +
                          module_keys(op->service)->change_count +
                          module_accounts(op->service)->change_count +
                          service_ca_names_version(op->service);
    reply->bytes_per_s = service_options(op->service)->replication_bytes_per_s;
    return GFS_OK;
}

static void start_pull(struct op *op, struct request *request)
{
    start(op, (struct pair_op){.plan = plan_pull,
                               .answer = answer_pull,
                               .offer = GFS__PAIR_OFFER__INIT});
}

const struct request_type request_replication_pull = {
    .flags = REQUEST_SHOWS_LENGTHS,
    .start = start_pull,
};

/* ---- REPLICATION_LIST ---- */

static enum gfs_err apply_list(struct op *op, struct request *request)
{
    Gfs__ReplicationListReply *reply = op->reply;
    reply->n_pairs = service_pairs_list(op, !request_is_privileged(request), &reply->pairs);
    reply->interval_ms = service_options(op->service)->replication_interval_ms;
    reply->bytes_per_s = service_options(op->service)->replication_bytes_per_s;
    return GFS_OK;
}

const struct request_type request_replication_list = {.flags = REQUEST_STATUS, .apply = apply_list};
