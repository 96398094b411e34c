/*
 * A snapshot first waits for the files that mounts have closed early (decision 84). Their syncs
 * need leases, so nothing is held yet. Until it is taken the tree gets no new close locks, and
 * mounts sync in close. Layer 6.
 *
 * A long wait fails with the file's name, and the client or the schedule tries again. Any writer
 * can keep a close lock for ever. So once a tree's snapshots have failed for longer than a dead
 * mount's lock would last, the tree is overdue, and the next try goes on after its wait.
 */
#include <stdio.h>
#include <utlist.h>

#include "common/process/process.h"
#include "master/fs/sessions/sessions_module.h"
#include "service_snapshot.h"
#include "snapshots.h"

#define POLL_MS     5U
#define WAIT_MAX_MS 10000U  /* of one try */
#define FORGET_MS   600000U /* without a try; a schedule with many delayed trees is slow */
#define PATH_BYTES  200U

/* The open of a range's source has waited already. */
static bool needs_closes(const struct service_snapshot *snapshot)
{
    return snapshot->hold != NULL ? snapshot->hold->is_instant : !snapshot->is_range;
}

bool service_snapshot_is_pending(const struct service *service, const struct inode *file)
{
    const struct service_snapshot *snapshot;
    DL_FOREACH (module_snapshots(service)->list, snapshot) {
        if (!snapshot->copying && needs_closes(snapshot) &&
            ns_is_below(service_ns(service), file, snapshot->root)) {
            return true;
        }
    }
    return false;
}

/* The tree's entry, or else the one that was used least recently. */
static struct delayed_tree *find_delayed(const struct service_snapshot *snapshot)
{
    struct delayed_tree *trees = module_snapshots(snapshot->service)->delayed, *found = trees;
    for (size_t i = 0; i < SNAPSHOT_DELAYED_MAX && found->top != snapshot->root; i++) {
        if (trees[i].top == snapshot->root || trees[i].last_ms < found->last_ms) {
            found = &trees[i];
        }
    }
    return found;
}

/* Records that the tree is delayed now. */
static bool is_overdue(const struct service_snapshot *snapshot)
{
    const struct service *service = snapshot->service;
    uint64_t max_ms =
        service_options(service)->session_timeout_ms + service_options(service)->lease_ms;
    uint64_t now_ms = loop_now_ms();
    struct delayed_tree *tree = find_delayed(snapshot);
    if (tree->top != snapshot->root || now_ms - tree->last_ms > FORGET_MS) {
        *tree = (struct delayed_tree){.top = snapshot->root, .first_ms = now_ms};
    }
    tree->last_ms = now_ms;
    return now_ms - tree->first_ms > max_ms;
}

static const struct inode *find_closing(const struct service_snapshot *snapshot)
{
    const struct inode *file = NULL;
    FOR_MODULES_WITH (closing_below) {
        file = file != NULL ? file : module->closing_below(snapshot->service, snapshot->root);
    }
    return file;
}

/* A new leader learns the locks from the sessions. */
static bool must_wait(const struct service_snapshot *snapshot)
{
    return needs_closes(snapshot) && !snapshot->is_overdue &&
           (service_awaits_locks(snapshot->service, 0) || find_closing(snapshot) != NULL);
}

/* The snapshot fails, unless its tree is overdue. */
static void give_up(struct service_snapshot *snapshot)
{
    const struct inode *file = find_closing(snapshot);
    char path[PATH_BYTES] = "", detail[RPC_DETAIL_MAX_BYTES];
    if (file == NULL) {
        snapshot_fail(snapshot, GFS_ERR_STARTING, "a mount has yet to reclaim its locks");
        return;
    }
    if (ns_path(service_ns(snapshot->service), file, path, PATH_BYTES - 1) >= PATH_BYTES) {
        (void)snprintf(path, sizeof(path), "inode %llu", (unsigned long long)inode_id(file));
    }
    snapshot->is_overdue = is_overdue(snapshot);
    if (snapshot->is_overdue) {
        log_event(LOG_WARN, "snapshot_lacks_file", "path=\"%s\"", path);
        return;
    }
    (void)snprintf(detail, sizeof(detail),
                   "a mount with async_close is still writing %s; see gfsctl locks", path);
    snapshot_fail(snapshot, GFS_ERR_BUSY, detail);
}

void snapshot_begin(struct service_snapshot *snapshot)
{
    const struct rpc_request *request = snapshot->op->request;
    uint64_t now_ms = loop_now_ms();
    if (snapshot->closes_until_ms == 0) { /* the refusal names the cause, so it must be in time */
        uint64_t half_ms = request != NULL ? now_ms / 2 + request->deadline_ms / 2 : UINT64_MAX;
        snapshot->closes_until_ms = min_u64(now_ms + WAIT_MAX_MS, half_ms);
    } else if (now_ms >= snapshot->closes_until_ms && must_wait(snapshot)) {
        give_up(snapshot);
    }
    if (snapshot->op == NULL) {
        return;
    }
    if (must_wait(snapshot)) {
        loop_timer_arm(&snapshot->timer, POLL_MS);
        return;
    }
    snapshot->closes_until_ms = 0;
    snapshot_more_time(snapshot);
    snapshot_works(snapshot, snapshot_begin_look(snapshot));
}

bool snapshot_has_closes(struct service_snapshot *snapshot)
{
    if (must_wait(snapshot)) {
        give_up(snapshot);
    }
    if (snapshot->op != NULL && find_delayed(snapshot)->top == snapshot->root) {
        *find_delayed(snapshot) = (struct delayed_tree){0};
    }
    return snapshot->op != NULL;
}
