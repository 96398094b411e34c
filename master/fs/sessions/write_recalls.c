/*
 * Recalls write delegations, and holds other clients back until they are returned. Layer 6.
 *
 * Invariant: while a directory is delegated, no other client learns of its names or changes them,
 * opens or changes a file in it, or does anything to a tree that contains it. It may only learn the
 * attributes of directories, so that paths through the directory stay usable.
 */
#include "master/chunks/placement/placement_module.h"
#include "sessions_impl.h"
#include "sessions_shell.h"

#define TICK_HOLDERS_MAX 256U
#define LIST_WAIT_MS     1000U
#define REMIND_MS        500U /* the process that got the recall may have been replaced */

struct write_delegations *service_write_delegations(const struct service *service)
{
    return module_delegations(service);
}

void service_recall_write(struct service *service, struct write_delegation *delegation)
{
    struct sessions *table = service_sessions(service);
    struct session *holder = sessions_find(table, delegation->holder->session);
    /* One that has yet to reclaim returns all of them afterwards. */
    if (holder != NULL && holder->state == SESSION_ACTIVE &&
        (!delegation->is_recalled || table->clock_ms >= delegation->reminded_ms + REMIND_MS)) {
        session_recall_write(table, holder, delegation->inode);
        write_delegation_recall(delegation, table->clock_ms);
        session_polls_wake(service);
    }
}

bool service_recall_locks(struct service *service)
{
    bool waits = false;
    for (struct write_delegation *at = module_delegations(service)->by_inode; at != NULL;
         at = at->hh.next) {
        if (at->kind == WRITE_DELEGATION_FILE) {
            service_recall_write(service, at);
            waits |= at->is_recalled &&
                     service_sessions(service)->clock_ms < at->recalled_ms + LIST_WAIT_MS;
        }
    }
    return !waits;
}

/* ---- what a request waits for ---- */

/* NULL: the inode is not a directory that another session holds. `inode` may be NULL. */
static struct write_delegation *foreign(const struct service *service,
                                        const struct request *request, const struct inode *inode)
{
    struct write_delegation *delegation =
        inode != NULL ? write_delegation_find(module_delegations(service), inode_id(inode)) : NULL;
    bool is_foreign = delegation != NULL && delegation->kind != WRITE_DELEGATION_FILE &&
                      delegation->holder->session != request->session_id;
    return is_foreign ? delegation : NULL;
}

/* True: there was one to wait for. */
static bool recall(struct service *service, struct write_delegation *delegation)
{
    if (delegation != NULL) {
        service_recall_write(service, delegation);
    }
    return delegation != NULL;
}

static bool recall_below(struct service *service, uint64_t top, uint64_t spared_session)
{
    struct write_delegations *all = module_delegations(service);
    bool waits = false;
    for (struct write_delegation *at = all->by_inode; at != NULL; at = at->hh.next) {
        struct inode *dir = NULL;
        if (at->kind != WRITE_DELEGATION_FILE && at->holder->session != spared_session &&
            ns_inode(service_ns(service), at->inode, &dir) == GFS_OK &&
            (top == NS_ROOT_INODE || ns_is_below(service_ns(service), dir, top))) {
            waits |= recall(service, at);
        }
    }
    if (waits) {
        write_delegations_bar(all, top, service_sessions(service)->clock_ms + NAME_LEASE_BAR_MS);
    }
    return waits;
}

/* A live holder may be waiting for chunkservers, or keep its own revocation off. So this waits no
 * longer than for a dead one. Its late changes then meet the new permissions. */
static bool recall_for_accounts(struct service *service)
{
    const struct sessions *table = service_sessions(service);
    bool waits = false;
    if (!recall_below(service, NS_ROOT_INODE, 0)) {
        return false;
    }
    for (const struct write_delegation *at = module_delegations(service)->by_inode; at != NULL;
         at = at->hh.next) {
        const struct session *holder = sessions_find(table, at->holder->session);
        waits |= at->kind != WRITE_DELEGATION_FILE &&
                 (holder == NULL || !at->is_recalled ||
                  table->clock_ms <= at->recalled_ms + holder->record.timeout_ms);
    }
    return waits;
}

bool service_recall_for_snapshot(struct service *service, const struct inode *dir)
{
    if (recall_below(service, inode_id(dir), 0)) {
        return false;
    }
    module_delegations(service)->min_inode = ns_inode_next(service_ns(service));
    return true;
}

static bool is_about_tree(const struct request *request, const struct request_path *path)
{
    if (request->recursive || request_has(request, REQUEST_LISTS_TREE)) {
        return true;
    }
    if (request_has(request, REQUEST_READ_ONLY) || request->change.source == REQUEST_NEW_DIR) {
        return false;
    }
    return path->effect != REQUEST_READS || path->access == NS_ACCESS_OWNER ||
           request_has(request, REQUEST_ROLLS_BACK);
}

static bool recall_for_path(struct service *service, const struct request *request,
                            const struct request_path *path)
{
    const struct ns_resolved *at = &path->at;
    bool is_dir = at->inode != NULL && ns_file_format(at->inode) == NS_FORMAT_DIR;
    struct write_delegation *above = foreign(service, request, at->dir);
    struct write_delegation *itself = foreign(service, request, at->inode);
    if (at->inode != NULL && !is_dir && at->dir == NULL && !at->base_is_open) {
        above = foreign(service, request, ns_parent(request->ns, at->inode));
    }
    if (is_dir && path->effect == REQUEST_READS) {
        /* The holder can have removed it only if it holds both. */
        above = itself != NULL ? above : NULL;
        bool is_stat =
            path->access == NS_ACCESS_STAT || request_has(request, REQUEST_READS_POLICIES);
        itself = is_stat ? NULL : itself;
    }
    bool waits = recall(service, above);
    waits |= recall(service, itself);
    if (is_dir && is_about_tree(request, path)) {
        /* A moved tree may come under a snapshot, so even its mover must have returned it. */
        uint64_t spared = request->change.source != REQUEST_MOVED ? request->session_id : 0;
        waits |= recall_below(service, inode_id(at->inode), spared);
    }
    return waits;
}

static bool recall_for_file(struct service *service, const struct request *request)
{
    struct inode *file = NULL;
    if (request->file.access == REQUEST_NO_FILE ||
        ns_inode(request->ns, request->file.id, &file) != GFS_OK) {
        return false;
    }
    struct write_delegation *above = foreign(service, request, ns_parent(request->ns, file));
    bool precedes_replay =
        above != NULL && above->kind == WRITE_DELEGATION_EARLY && request->file.changes;
    return (request->open_file == NULL || precedes_replay) && recall(service, above);
}

static bool recall_for_request(struct service *service, const struct request *request)
{
    bool waits = recall_for_file(service, request);
    if (request_has(request, REQUEST_CHANGES_USERS)) {
        waits |= recall_for_accounts(service);
    }
    for (uint32_t i = 0; i < request->path_count; i++) {
        waits |= recall_for_path(service, request, &request->paths[i]);
    }
    return waits;
}

static void guard(struct service *service, struct request *request)
{
    bool waits = module_delegations(service)->dir_count > 0 && recall_for_request(service, request);
    /* Such a request does not pass service_leases_admit. */
    if (request->type->serve != NULL && request_has(request, REQUEST_CHANGES_USERS)) {
        waits |= !sessions_recall_delegations_below(service_sessions(service), 0, NULL);
    }
    if (!waits) {
        pipeline_proceed(service, request);
        return;
    }
    struct op *op = op_new(service, request->rpc);
    if (op != NULL) {
        op_set_failure(op, GFS_ERR_BUSY, SESSION_RECALL_RETRY_MS, SESSION_WRITE_RECALL_TEXT);
        op_finish_after(op, 0);
    }
}

static bool recall_above(struct service *service, const struct request *request,
                         const struct inode *inode)
{
    bool waits = false;
    for (; inode != NULL; inode = ns_parent(request->ns, inode)) {
        waits |= recall(service, foreign(service, request, inode));
    }
    return waits;
}

static bool doubts_denial(struct service *service, const struct request *request)
{
    struct inode *file = NULL;
    if (module_delegations(service)->dir_count == 0 || request->refuses_caller) {
        return false;
    }
    bool waits = request->file.access != REQUEST_NO_FILE &&
                 ns_inode(request->ns, request->file.id, &file) == GFS_OK &&
                 recall_above(service, request, file);
    for (uint32_t i = 0; i < request->path_count; i++) {
        const struct ns_resolved *at = &request->paths[i].at;
        waits |= recall_above(service, request, at->inode != NULL ? at->inode : at->dir);
    }
    return waits;
}

/* ---- their end ---- */

/* Its replay is over, and no receipt that it may have kept counts any more. */
static void end_early(struct service *service, struct write_holder *holder)
{
    for (struct write_delegation *at = holder->delegations, *next; at != NULL; at = next) {
        next = at->next;
        if (at->kind == WRITE_DELEGATION_EARLY) {
            write_delegation_end(module_delegations(service), at, service_changes(service));
        }
    }
}

static void maintain(struct service *service)
{
    struct write_delegations *all = module_delegations(service);
    if (all->holders == NULL || journal_full(service_journal(service))) {
        return;
    }
    /* Their holders have files in stock whose close would not ask for space. */
    if (all->dir_count > 0 && service_is_nearly_full(service)) {
        recall_below(service, NS_ROOT_INODE, 0);
    }
    uint32_t left = TICK_HOLDERS_MAX;
    for (struct write_holder *at = all->holders, *next; at != NULL && left > 0; at = next) {
        next = at->hh.next;
        const struct session *session = sessions_find(service_sessions(service), at->session);
        /* Until its end is durable, a later leader would accept its changes. */
        if (session == NULL || session->state > SESSION_ENDING ||
            (at->count == 0 && at->number == 0 && at->sequence == 0)) {
            left = write_holder_remove(all, at, service_changes(service)) == GFS_OK ? left - 1 : 0;
        } else if (session->state == SESSION_ACTIVE && at->early_count > 0) {
            end_early(service, at);
            left--;
        }
    }
    if (!changes_empty(service_changes(service))) {
        service_save(service);
    }
}

static void file_closed(struct service *service, uint64_t session, uint64_t inode)
{
    struct write_delegation *delegation = write_delegation_find(module_delegations(service), inode);
    if (delegation != NULL && delegation->kind == WRITE_DELEGATION_FILE &&
        delegation->holder->session == session) {
        write_delegation_end(module_delegations(service), delegation, NULL);
    }
}

static enum gfs_err load(struct service *service, const struct change *record)
{
    return write_delegations_load(module_delegations(service), record);
}

static void start(struct service *service)
{
    module_delegations(service)->min_inode = ns_inode_next(service_ns(service));
}

static void release(struct service *service)
{
    write_delegations_release(module_delegations(service));
}

const struct master_module delegations_module = {
    .state_bytes = sizeof(struct write_delegations),
    .load = load,
    .start = start,
    .maintain = maintain,
    .release = release,
    .guard = guard,
    .doubts_denial = doubts_denial,
    .commit = session_count_change,
    .file_closed = file_closed,
};
