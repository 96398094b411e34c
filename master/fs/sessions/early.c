/* Decides which replies are early, and holds other clients back until a replay. Layer 6. */
#include "early.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <utlist.h>

#include "replay.h"
#include "sessions.h"
#include "sessions_module.h"

#define REQUEST_MAX_BYTES 6000U /* so that its receipt fits GFS_RECEIPT_MAX_BYTES */
#define PROOF_BYTES       16U
#define TICK_SESSIONS_MAX 256U
#define TICK_CHANGES_MAX  4096U

/* ---- the directories of a request ---- */

/* The inode if it is a directory, or else that of its primary name; NULL: it has none. */
static const struct inode *dir_of(const struct namespace *ns, const struct inode *inode)
{
    return ns_file_format(inode) == NS_FORMAT_DIR ? inode : ns_parent(ns, inode);
}

/* ---- holding back ---- */

static bool awaits_replay(const struct service *service, const struct replay_session *replay)
{
    const struct session *session = sessions_find(service_sessions(service), replay->id);
    /* Until its end is durable, a later leader would accept its replay. */
    return session != NULL && session->unknown && session->state <= SESSION_ENDING;
}

bool service_awaits_replays(const struct service *service)
{
    return sessions_in_grace(service_sessions(service)) && module_replay(service)->mark_count > 0;
}

/* After the reclaim, a later leader would accept its receipts until their numbers are skipped. */
static bool holds_back(const struct service *service, const struct replay_session *replay,
                       const struct request *request)
{
    const struct session *session = sessions_find(service_sessions(service), replay->id);
    return session != NULL && session->state <= SESSION_ENDING &&
           (session->unknown || session != request->session);
}

static bool is_dirty(const struct replay_session *replay, const struct inode *dir)
{
    return dir != NULL && replay_has_mark(replay, inode_id(dir));
}

static bool has_dirty_below(const struct namespace *ns, const struct replay_session *replay,
                            const struct inode *top)
{
    for (uint32_t i = 0; i < replay->mark_count; i++) {
        struct inode *dir = NULL;
        if (ns_inode(ns, replay->marks[i].dir, &dir) == GFS_OK &&
            ns_is_below(ns, dir, inode_id(top))) {
            return true;
        }
    }
    return false;
}

static bool path_conflicts(const struct request *request, const struct request_path *path,
                           const struct replay_session *replay)
{
    const struct namespace *ns = request->ns;
    const struct ns_resolved *at = &path->at;
    if (path->effect == REQUEST_READS) {
        return false;
    }
    if (is_dirty(replay, at->dir) ||
        (at->inode != NULL && is_dirty(replay, dir_of(ns, at->inode)))) {
        return true;
    }
    if (ns_is_key(&path->address)) { /* it may delete the directories that it empties */
        for (const struct inode *dir = at->dir; dir != NULL && dir != at->base;
             dir = ns_parent(ns, dir)) {
            if (is_dirty(replay, dir)) {
                return true;
            }
        }
    }
    return request->recursive && at->inode != NULL && has_dirty_below(ns, replay, at->inode);
}

static bool conflicts(const struct request *request, const struct replay_session *replay)
{
    for (uint32_t i = 0; i < request->path_count; i++) {
        if (path_conflicts(request, &request->paths[i], replay)) {
            return true;
        }
    }
    const struct request_file *file = &request->file;
    return file->changes && file->inode != NULL &&
           is_dirty(replay, dir_of(request->ns, file->inode));
}

/* A change must wait for another session's replay. */
static bool early_admit(struct op *op, const struct request *request)
{
    const struct service *service = op->service;
    const struct replay_session *replay;
    if (module_replay(service)->inherited_count == 0) {
        return true;
    }
    DL_FOREACH (module_replay(service)->sessions, replay) {
        if (replay->mark_count > 0 && replay_is_inherited(replay) &&
            holds_back(service, replay, request) && conflicts(request, replay)) {
            op_set_detail(
                op,
                "session %016llx has yet to replay its changes of the directory; see gfsctl "
                "sessions",
                (unsigned long long)replay->id);
            op_fail(op, GFS_ERR_BUSY, 0, op->detail);
            return false;
        }
    }
    return true;
}

/* ---- which replies are early ---- */

/* The reads of a writing session need not wait for the entries of its writes. */
static void enter(struct service *service, struct request *request)
{
    bool writes =
        request->change.write == REQUEST_LEASES || request->change.write == REQUEST_COMMITS;
    request->writer = writes && request->session != NULL ? request->session->replay : NULL;
}

/* Others can use up a quota, or make a directory an ancestor of its new parent. */
static bool may_fail_later(const struct request *request)
{
    const struct namespace *ns = request->ns;
    const struct ns_resolved *from = &request->paths[0].at;
    const struct request_path *last = &request->paths[request->path_count - 1];
    const struct ns_resolved *to = &last->at;
    uint64_t room = 0;
    if (last->effect != REQUEST_ADDS_NAME) {
        return false;
    }
    if (request->change.source != REQUEST_MOVED) {
        return ns_room(ns, to->dir, POLICY_QUOTA_FILES, &room);
    }
    if (from->dir == to->dir) {
        return false;
    }
    const struct ns_resolved *both[] = {from, to};
    for (size_t i = 0; i < 2; i++) {
        const struct ns_resolved *at = both[i];
        if ((at->inode != NULL && ns_file_format(at->inode) == NS_FORMAT_DIR) ||
            ns_room(ns, at->dir, POLICY_QUOTA_FILES, &room) || ns_has_byte_quota(ns, at->dir)) {
            return true;
        }
    }
    return false;
}

/* False: its path could lead elsewhere in a replay, or ends in an inode without a name. */
static bool add_dirs(const struct namespace *ns, const struct request_path *path,
                     struct early_plan *plan)
{
    const struct ns_resolved *at = &path->at;
    if (path->address.base == 0 || at->base == NULL || ns_is_key(&path->address) || at->links > 0 ||
        at->depth > 1 || (at->dir == NULL && path->effect != REQUEST_CHANGES_INODE) ||
        ns_is_removed(ns, at->base)) {
        return false;
    }
    if (at->dir != NULL) {
        plan->dirs[plan->dir_count++] = inode_id(at->dir);
    }
    if (at->inode == NULL) {
        return true;
    }
    if (ns_rare(ns, at->inode)->retention != NULL) {
        return false; /* the next leader's uptime may be before the retention's end */
    }
    const struct inode *dir = dir_of(ns, at->inode);
    if (dir != NULL) {
        plan->dirs[plan->dir_count++] = inode_id(dir);
    }
    return dir != NULL;
}

static bool reads_foreign_change(const struct request *request, const struct replay_session *replay)
{
    struct namespace *ns = request->ns;
    bool reads = false;
    ns_pending_ignore(ns, replay_owns, replay);
    for (uint32_t i = 0; i < request->path_count && !reads; i++) {
        const struct inode *inode = NULL;
        reads = ns_pending_path(ns, &request->paths[i].address, &inode) != 0 ||
                (inode != NULL &&
                 (ns_pending_attr(ns, inode_id(inode)) != 0 || ns_pending_policy(ns, inode) != 0));
    }
    ns_pending_ignore(ns, NULL, NULL);
    return reads;
}

static bool is_ready(const struct service *service, const struct request *request,
                     const struct early_plan *plan)
{
    uint64_t durable = journal_durable(service_journal(service));
    replay_advance(plan->session, durable);
    for (uint32_t i = 0; i < plan->dir_count; i++) {
        if (!replay_is_marked(plan->session, plan->dirs[i], durable)) {
            return false;
        }
    }
    return plan->session->resume_sequence <= durable && !replay_is_full(plan->session) &&
           !reads_foreign_change(request, plan->session);
}

static bool may_be_early(const struct service *service, const struct request *request)
{
    const struct service_group *group = &service_parts(service)->group;
    return request->session != NULL && request->session->wants_early_replies &&
           request_has(request, REQUEST_REPLAYABLE) && !service_is_copying(service) &&
           (group->replays == NULL || group->replays(group->arg));
}

static enum gfs_err early_plan(struct op *op, struct request *request)
{
    struct service *service = op->service;
    struct session *session = request->session;
    struct early_plan plan = {0};
    if (request->early != NULL) {
        assert(request->early->is_replayed);
        ns_draw_again(request->ns, &request->early->draw);
        return replay_reserve(request->early->session, 1, service_changes(service));
    }
    if (!may_be_early(service, request)) {
        return GFS_OK;
    }
    for (uint32_t i = 0; i < request->path_count; i++) {
        if (!add_dirs(request->ns, &request->paths[i], &plan)) {
            return GFS_OK;
        }
    }
    if (may_fail_later(request)) {
        return GFS_OK;
    }
    if (session->replay == NULL) {
        session->replay = replay_session_new(module_replay(service), session->record.id);
    }
    if (session->replay == NULL) {
        return GFS_OK;
    }
    plan.session = session->replay;
    plan.is_ready = is_ready(service, request, &plan);
    plan.draw = ns_next_draw(request->ns);
    request->early = (struct early_plan *)op_copy(op, &plan, sizeof(plan)).data;
    return request->early != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
}

/* ---- receipts ---- */

enum gfs_err early_sign(const struct session *session, ProtobufCBinaryData change,
                        uint8_t ret_proof[AUTH_HMAC_BYTES], size_t *ret_bytes)
{
    if (session->record.owner == 0) {
        *ret_bytes = 0;
        return GFS_OK;
    }
    struct auth_hmac *key = auth_hmac_new(session->record.secret);
    bool is_signed = key != NULL && auth_hmac(key, change.data, change.len, ret_proof);
    auth_hmac_free(key);
    if (!is_signed) {
        return GFS_ERR_NO_MEMORY;
    }
    *ret_bytes = PROOF_BYTES;
    return GFS_OK;
}

/* Empty: no memory, or it is longer than max_bytes. */
static ProtobufCBinaryData pack(struct op *op, const ProtobufCMessage *msg, size_t max_bytes)
{
    size_t len_bytes = protobuf_c_message_get_packed_size(msg);
    uint8_t *data = len_bytes <= max_bytes ? op_alloc(op, len_bytes, 1) : NULL;
    return (ProtobufCBinaryData){data != NULL ? protobuf_c_message_pack(msg, data) : 0, data};
}

static bool makes_inode(const struct request *request)
{
    return request->change.source == REQUEST_NEW_FILE || request->change.source == REQUEST_NEW_DIR;
}

/* For the session's next change. NULL: the reply cannot have one. */
static Gfs__Receipt *make_receipt(struct op *op, const struct request *request,
                                  const struct early_plan *plan)
{
    Gfs__ReplayChange change = GFS__REPLAY_CHANGE__INIT;
    change.session = plan->session->id;
    change.number = plan->session->number + 1;
    change.type = request->rpc->type;
    change.request = pack(op, request->msg, REQUEST_MAX_BYTES);
    /* What snapshots have saved first has used numbers too. */
    change.inode = makes_inode(request) ? max_u64(plan->draw.inode, request->result.inode) : 0;
    change.now_ms = request->now_ms;
    change.stamp_ms = plan->draw.stamp_ms;
    change.stamp_count = plan->draw.stamp_count;
    Gfs__Receipt *receipt = op_alloc(op, 1, sizeof(*receipt) + AUTH_HMAC_BYTES);
    if (receipt == NULL || change.request.len == 0) {
        return NULL;
    }
    gfs__receipt__init(receipt);
    receipt->number = change.number;
    receipt->change = pack(op, &change.base, GFS_RECEIPT_MAX_BYTES);
    receipt->proof.data = (uint8_t *)(receipt + 1);
    if (receipt->change.len == 0 ||
        early_sign(request->session, receipt->change, receipt->proof.data, &receipt->proof.len) !=
            GFS_OK) {
        return NULL;
    }
    return receipt;
}

/* Nobody sees a new directory before the entry that marks it is durable. */
static void mark_new_dir(struct service *service, const struct request *request,
                         struct replay_session *session, bool may_evict)
{
    if (request->change.source == REQUEST_NEW_DIR) {
        const struct replay_mark mark = {.dir = request->result.inode, .used_ms = loop_now_ms()};
        replay_mark(module_replay(service), session, &mark, may_evict, service_changes(service));
    }
}

/* NULL: the request has no session that has had early replies. */
static struct replay_session *replay_of(const struct op *op)
{
    const struct session *session =
        module_replay(op->service)->sessions != NULL ? op_session(op) : NULL;
    return session != NULL ? session->replay : NULL;
}

/* A late reply also says what has become durable, which spares an fsync its SYNC. */
static void reply_with_receipt(struct op *op, struct replay_session *replay)
{
    Gfs__Receipt receipt = GFS__RECEIPT__INIT;
    if (op->receipt != NULL) {
        receipt = *op->receipt;
    }
    if (replay != NULL) {
        uint64_t told = replay->told_number;
        receipt.durable = replay_tell(replay, journal_durable(service_journal(op->service)));
        if (receipt.number == 0 && receipt.durable == told) {
            rpc_reply(op->request, op->reply, NULL);
            return;
        }
    }
    uint8_t *bytes = malloc(gfs__receipt__get_packed_size(&receipt));
    if (bytes == NULL) {
        service_refuse(op->request, GFS_ERR_NO_MEMORY, NULL);
        return;
    }
    const struct rpc_piece piece = {bytes, gfs__receipt__pack(&receipt, bytes)};
    const struct rpc_payload payload = {&piece, 1, free, bytes};
    rpc_reply(op->request, op->reply, &payload);
}

static bool op_overwrites_foreign(struct service *service, const struct replay_session *session,
                                  const struct changes *changes)
{
    ns_pending_ignore(service_ns(service), replay_owns, session);
    uint64_t sequence = ns_pending_overwritten(service_ns(service), changes);
    ns_pending_ignore(service_ns(service), NULL, NULL);
    return sequence != 0;
}

static void early_commit_again(struct service *service, const struct request *request,
                               struct replay_session *session)
{
    replay_unhold(1, service_changes(service));
    mark_new_dir(service, request, session, false);
    replay_add_change(session, journal_appended(service_journal(service)) + 1,
                      service_changes(service));
}

/* Marks the directories, and sets op->receipt if the reply is early. */
static void early_commit(struct op *op, const struct request *request)
{
    const struct early_plan *plan = request->early;
    if (plan == NULL) {
        return;
    }
    struct service *service = op->service;
    struct replay_session *session = plan->session;
    struct changes *changes = service_changes(service);
    if (plan->is_replayed) {
        early_commit_again(service, request, session);
        return;
    }
    if (changes_empty(changes) || replay_reserve(session, plan->dir_count + 1, changes) != GFS_OK) {
        return;
    }
    replay_unhold(plan->dir_count + 1, changes);
    struct replay_mark mark = {.sequence = journal_appended(service_journal(service)) + 1,
                               .used_ms = loop_now_ms()};
    for (uint32_t i = 0; i < plan->dir_count; i++) {
        mark.dir = plan->dirs[i];
        replay_mark(module_replay(service), session, &mark, true, changes);
    }
    mark_new_dir(service, request, session, true);
    if (!plan->is_ready || op_overwrites_foreign(service, session, changes)) {
        return;
    }
    op->receipt = make_receipt(op, request, plan);
    if (op->receipt != NULL) {
        replay_add_change(session, mark.sequence, changes);
    }
    if (session->entry_count >= GFS_EARLY_CHANGES_MAX / 2) {
        journal_hurry(service_journal(service));
    }
}

static bool reply(struct op *op)
{
    struct replay_session *replay = replay_of(op);
    if (replay == NULL && op->receipt == NULL) {
        return false;
    }
    reply_with_receipt(op, replay);
    return true;
}

/* ---- a session does not wait for its own entries ---- */

static void ignore_own(const struct op *op)
{
    const struct replay_session *replay = replay_of(op);
    if (replay != NULL) {
        ns_pending_ignore(service_ns(op->service), replay_owns, replay);
    }
}

static void appended(struct service *service, const struct changes *changes, uint64_t sequence,
                     bool is_early)
{
    const struct request *request = service_current_request(service);
    struct replay_session *writer = request != NULL ? request->writer : NULL;
    if (writer != NULL && !op_overwrites_foreign(service, writer, changes)) {
        replay_advance(writer, journal_durable(service_journal(service)));
        replay_add_write(writer, sequence);
    }
}

/* ---- start and timer ---- */

/* REQUIRES: the session has reclaimed, or is of this leader. */
static void tidy(struct service *service, struct replay_session *replay)
{
    const struct journal *journal = service_journal(service);
    replay_advance(replay, journal_durable(journal));
    if (replay_is_inherited(replay) &&
        (replay->durable_number < replay->number ||
         replay_resume(module_replay(service), replay, journal_appended(journal) + 1,
                       service_changes(service)) != GFS_OK)) {
        return;
    }
    replay_unmark_idle(module_replay(service), replay, loop_now_ms(), service_changes(service));
}

static void early_tick(struct service *service)
{
    struct replay_session *replay;
    struct replay_session *next;
    struct replay_session *visited = NULL;
    uint32_t count = 0;
    enum service_saving how = SAVE_LAZILY;
    if (module_replay(service)->sessions == NULL || journal_full(service_journal(service))) {
        return;
    }
    DL_FOREACH_SAFE (module_replay(service)->sessions, replay, next) {
        struct session *session = sessions_find(service_sessions(service), replay->id);
        if (service_changes(service)->count >= TICK_CHANGES_MAX || ++count > TICK_SESSIONS_MAX) {
            break;
        }
        if (session == NULL || session->state > SESSION_ENDING) {
            if (replay_session_delete(module_replay(service), replay, service_changes(service)) ==
                    GFS_OK &&
                session != NULL) {
                session->replay = NULL;
            }
            continue;
        }
        if (!awaits_replay(service, replay)) {
            if (replay_is_inherited(replay)) {
                how = SAVE_NOW; /* a reply to REPLAY reveals the skipped numbers */
            }
            tidy(service, replay);
        }
        DL_DELETE(module_replay(service)->sessions, replay);
        DL_APPEND(visited, replay);
    }
    DL_CONCAT(module_replay(service)->sessions, visited); /* the next tick begins with the others */
    service_save_as(service, service_changes(service), how, NULL);
}

static enum gfs_err load(struct service *service, const struct change *record)
{
    return replay_load(module_replay(service), record, loop_now_ms());
}

static void start(struct service *service)
{
    struct replay_session *replay;
    DL_FOREACH (module_replay(service)->sessions, replay) {
        struct session *session = sessions_find(service_sessions(service), replay->id);
        if (session != NULL) {
            session->replay = replay;
        }
    }
}

static void release(struct service *service)
{
    replay_table_release(module_replay(service));
}

const struct master_module replay_module = {
    .state_bytes = sizeof(struct replay_table),
    .load = load,
    .start = start,
    .maintain = early_tick,
    .release = release,
    .enter = enter,
    .admit = early_admit,
    .prepare = early_plan,
    .commit = early_commit,
    .read = ignore_own,
    .reply = reply,
    .appended = appended,
};
