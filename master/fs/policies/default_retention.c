/*
 * Gives files their default retention once they are complete. Layer 6.
 *
 * That is when their last writer closes them. A search in slices finds the others: files that were
 * moved in, that wait for retain_after_s, or whose writer has no session and whose leases have
 * expired. Being due is durable, so a later leader goes on. service_removed.c ends the leases.
 *
 * A new leader does not know at first whether a file that is due still has a writer. Meanwhile it
 * answers BUSY to what the retention would refuse.
 */
#include <stdio.h>

#include "master/chunks/lease/lease_module.h"
#include "master/cluster/pairs/pairs.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/retention/retention_module.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"
#include "policies.h"

#define RETAIN_LOOK_INODES 50000U /* in one tick */
#define RETAIN_FILE_COST   100U   /* of those, for one that is due */
#define RETAIN_LOOK_CHUNKS 256U   /* from the end of a file */
#define RETAIN_SEARCHES    2U     /* the first may have begun too early */

struct service_retain {
    struct ns_walk walk; /* of a directory that is due; top 0: none */
    uint32_t searches;   /* that have ended since all writers are known */
};

static bool has_lease(const struct service *service, const struct inode *file)
{
    const struct namespace *ns = service_ns(service);
    struct inode_attr attr;
    ns_attr(ns, file, &attr);
    for (uint32_t i = 0; i < attr.chunk_count && i < RETAIN_LOOK_CHUNKS; i++) {
        const struct chunk *chunk = ns_chunk_at(ns, file, attr.chunk_count - 1 - i);
        struct lease_grant grant;
        if (chunk != NULL &&
            (lease_find_granted(service_leases(service), chunk->handle, loop_now_ms(), &grant) ||
             lease_is_moving(service_leases(service), chunk->handle))) {
            return true;
        }
    }
    return false;
}

static bool has_writer(const struct service *service, const struct inode *file)
{
    return service_pairing(service, file) >= SERVICE_STANDBY ||
           ns_rollback_covers(service_ns(service), inode_id(file)) ||
           sessions_has_writer(service_sessions(service), inode_id(file)) ||
           (ns_retention_may_have_writer(file) && has_lease(service, file));
}

/* It may have opened the file, or got a lease, under an earlier master. */
static bool may_have_unknown_writer(const struct service *service, const struct inode *file)
{
    return sessions_in_grace(service_sessions(service)) ||
           service_lazy_recovers(service, inode_id(file)) ||
           (ns_retention_may_have_writer(file) && service_is_young(service));
}

/* After a failure the file stays due. */
static void retain(struct service *service, struct inode *file)
{
    struct namespace *ns = service_ns(service);
    int64_t now_ms = service_wall_ms();
    if (!ns_retention_is_ready(ns, file, now_ms) || has_writer(service, file) ||
        may_have_unknown_writer(service, file) || service_is_outdated(service) ||
        journal_full(service_journal(service)) || service_before_change(service, file) != GFS_OK) {
        return;
    }
    struct ns_draft draft;
    struct changes changes;
    changes_init(&changes);
    ns_draft_init(&draft, ns, file, &(struct ns_setattr_args){0});
    ns_draft_due(&draft, now_ms);
    if (ns_setattr(ns, file, &draft.args, now_ms, &changes) == GFS_OK) {
        service_save_as(service, &changes, SAVE_NOW, NULL);
    }
    changes_release(&changes);
    ns_draft_release(&draft);
}

void service_retain_closed(struct service *service, struct inode *file)
{
    ns_retention_closed(file);
    if (!service_is_stopping(service)) {
        retain(service, file);
    }
}

/* Protects a file now instead of in the next search. True: only an unknown writer prevents that.
 * Nothing counts the due files of one directory, so any of them may be below it. */
static bool stays_undecided(struct service *service, struct inode *inode)
{
    const struct namespace *ns = service_ns(service);
    struct inode_attr attr;
    if (inode == NULL || service_pairing(service, inode) >= SERVICE_STANDBY) {
        return false;
    }
    ns_attr(ns, inode, &attr);
    if (attr.type != INODE_FILE) {
        return module_retention(service)->searches < RETAIN_SEARCHES &&
               (ns_retention_has_default(ns, inode) ||
                ns_retention_may_have_default_below(ns, inode));
    }
    if (attr.length_bytes == 0) {
        return false;
    }
    retain(service, inode);
    return ns_retention_is_ready(ns, inode, service_wall_ms()) &&
           may_have_unknown_writer(service, inode) && !has_writer(service, inode);
}

static bool must_wait(struct service *service, const struct request *request)
{
    /* The grace period waits for replays. */
    if (!ns_retention_is_any_due(request->ns) || request->is_replayed) {
        return false;
    }
    bool stays_due = request->change.source == REQUEST_MOVED &&
                     ns_retention_has_default(request->ns, request->paths[1].at.dir);
    for (uint32_t i = stays_due ? 1 : 0; i < request->path_count; i++) {
        if (service_retention_guards_name(request, i) &&
            stays_undecided(service, request->paths[i].at.inode)) {
            return true;
        }
    }
    /* A writer that goes on asks only for leases and commits. */
    if (request->change.write != REQUEST_OPENS_TO_WRITE &&
        request->change.write != REQUEST_TRUNCATES) {
        return false;
    }
    struct inode *file = request->path_count > 0 ? request->paths[0].at.inode : NULL;
    return (file != NULL || ns_inode(request->ns, request->file.id, &file) == GFS_OK) &&
           stays_undecided(service, file);
}

static enum gfs_err check(struct service *service, const struct request *request,
                          char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    bool waits = must_wait(service, request);
    enum gfs_err err = service_retention_check_request(request, ret_detail);
    if (err == GFS_OK && waits) {
        (void)snprintf(ret_detail, RPC_DETAIL_MAX_BYTES,
                       "a new master is finding out whether a default retention has begun");
        return GFS_ERR_BUSY;
    }
    return err;
}

static void mark_tree(struct service *service, struct ns_walk *walk)
{
    bool more = true;
    enum gfs_err err =
        ns_retention_mark_tree(service_ns(service), walk, service_changes(service), &more);
    service_save(service);
    if (err != GFS_OK || !more) {
        ns_walk_release(walk);
        ns_walk_init(walk, 0);
    }
}

static void service_retain_tick(struct service *service)
{
    struct namespace *ns = service_ns(service);
    struct ns_walk *walk = &module_retention(service)->walk;
    uint32_t look = RETAIN_LOOK_INODES;
    ns_retention_expire(ns, service_wall_ms());
    for (struct inode *inode; (inode = ns_retention_next_due(ns, &look)) != NULL;) {
        look -= look < RETAIN_FILE_COST ? look : RETAIN_FILE_COST;
        if (ns_file_format(inode) != NS_FORMAT_DIR) {
            retain(service, inode);
        } else if (walk->top == 0 && ns_retention_is_ready(ns, inode, 0)) {
            ns_walk_init(walk, inode_id(inode));
        }
    }
    bool knows_writers =
        !sessions_in_grace(service_sessions(service)) && !service_is_young(service);
    if (knows_writers && look > 0 && module_retention(service)->searches < RETAIN_SEARCHES) {
        module_retention(service)->searches++;
    }
    if (walk->top != 0 && !journal_full(service_journal(service))) {
        mark_tree(service, walk);
    }
}

static void service_retain_free(struct service *service)
{
    ns_walk_release(&module_retention(service)->walk);
}

static void describe(const struct op *op, const struct inode *inode, Gfs__Attr *inout_attr)
{
    if (ns_rare(op->ns, inode)->retention != NULL) {
        ns_retention_show(op->ns, inode, service_wall_ms(), inout_attr);
    }
}

const struct master_module retention_module = {
    .state_bytes = sizeof(struct service_retain),
    .maintain = service_retain_tick,
    .release = service_retain_free,
    .check = check,
    .describe = describe,
    .writers_closed = service_retain_closed,
};
