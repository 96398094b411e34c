/*
 * Gives files their default retention once they are complete. Layer 6.
 *
 * That is when their last writer closes them. A search in slices finds the others: files that were
 * moved in, that wait for retain_after_s, or whose writer has no session and whose leases have
 * expired. Being due is durable, so a later leader goes on. service_removed.c ends the leases.
 */
#include "master/chunks/lease/lease_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"
#include "retention.h"
#include "retention_module.h"

#define RETAIN_LOOK_INODES 50000U /* in one tick */
#define RETAIN_FILE_COST   100U   /* of those, for one that is due */
#define RETAIN_LOOK_CHUNKS 256U   /* from the end of a file */

struct service_retain {
    struct ns_walk walk; /* of a directory that is due; top 0: none */
};

static bool may_have_lease(const struct service *service, const struct inode *file)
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
    /* An earlier master may have granted one. */
    return service_is_young(service);
}

static bool may_be_written(const struct service *service, const struct inode *file)
{
    return service_pairing(service, file) >= SERVICE_STANDBY ||
           sessions_in_grace(service_sessions(service)) ||
           sessions_has_writer(service_sessions(service), inode_id(file)) ||
           service_lazy_recovers(service, inode_id(file)) ||
           (ns_retention_may_have_writer(file) && may_have_lease(service, file));
}

/* After a failure the file stays due. */
static void retain(struct service *service, struct inode *file)
{
    struct namespace *ns = service_ns(service);
    int64_t now_ms = service_wall_ms();
    if (!ns_retention_is_ready(ns, file, now_ms) || may_be_written(service, file) ||
        service_is_outdated(service) || journal_full(service_journal(service)) ||
        service_before_change(service, file) != GFS_OK) {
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
    .check = service_retention_check_request,
    .describe = describe,
    .check_write = service_retention_check_write,
    .writers_closed = service_retain_closed,
};
