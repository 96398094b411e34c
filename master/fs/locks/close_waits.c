/*
 * Opens that wait for the data of a file that a mount has closed early (decision 84). That mount
 * holds the file's close lock until the data is committed. If the file's contents are kept, a
 * request that takes its name or opens it for writing waits too, even if it is that mount's own,
 * and for each such file in turn.
 *
 * Files that are rewritten all the time cannot starve a request. An ordinary open goes on at the
 * first release, even if the lock has been taken again by then. The other requests would lose that
 * data, so their files get no new close locks until they have run; mounts then sync in close.
 *
 * If the release takes long, the request gets BUSY and the client repeats it. That also covers a
 * lock that ends with its session.
 */
#include "close_waits.h"

#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

#include "gfs_inode.h"
#include "master/chunks/placement/placement_module.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"
#include "master/fs/snapshots/snapshots.h"
#include "master/objects/buckets/buckets.h"

#define WAITS_MAX   1024U
#define WAIT_MAX_MS 1000U
#define RETRY_MS    2000U /* within which a client repeats a refused request */

struct close_wait {
    struct rpc_request *request; /* NULL: refused; `taken` stays in force for its retry */
    uint64_t inode;
    uint64_t taken[1 + REQUEST_PATHS_MAX]; /* kept files and trees that it replaces or removes */
    uint32_t taken_count;
    uint64_t until_ms;
    bool is_released;
    struct close_wait *prev, *next;
};

static void refuse(struct rpc_request *take_request)
{
    service_refuse(take_request, GFS_ERR_BUSY,
                   "a mount with async_close is still writing the file; see gfsctl locks, "
                   "and gfsctl sessions evict if it has died");
}

/* The file that the request opens or truncates; 0: none. */
static uint64_t opened_file(const struct request *request)
{
    if (!request_has(request, REQUEST_OPENS_FILE)) {
        return 0;
    }
    if (request->file.access != REQUEST_NO_FILE) {
        return request->file.id;
    }
    const struct inode *inode = request->path_count > 0 ? request->paths[0].at.inode : NULL;
    return inode != NULL ? inode_id(inode) : 0;
}

/* The lock counts only if its holder may write, since it blocks more than other locks. That of the
 * session `asker` does not count. */
static bool is_closing(const struct close_waits *waits, uint64_t asker, uint64_t inode)
{
    const struct service *service = waits->service;
    const struct lock_request test = {
        .inode = inode,
        .range = {.owner = {.session = asker, .id = GFS_LOCK_OWNER_CLOSE, .flock = true},
                  .end = LOCK_LAST_END,
                  .mode = LOCK_MODE_EXCLUSIVE},
    };
    struct lock_range held;
    return lock_table_test(waits->table, &test, &held) != GFS_OK &&
           service_session_writes(service,
                                  sessions_find(service_sessions(service), held.owner.session),
                                  inode);
}

static bool takes_name(const struct request *request, uint32_t index)
{
    const struct request_change *change = &request->change;
    enum request_effect effect = request->paths[index].effect;
    bool is_last = index == request->path_count - 1;
    bool replaces =
        change->if_taken == REQUEST_REPLACES_IT || change->if_taken == REQUEST_EXCHANGES_IT;
    return effect == REQUEST_REMOVES_NAME || (effect == REQUEST_ADDS_NAME && replaces) ||
           (is_last && change->adds_version);
}

static bool is_awaited(const struct close_waits *waits, struct inode *file)
{
    return is_closing(waits, 0, inode_id(file)) &&
           ns_keeps_versions(service_ns(waits->service), file);
}

struct inode *close_waits_below(const struct close_waits *waits, uint64_t top_id, bool only_kept)
{
    struct namespace *ns = service_ns(waits->service);
    for (uint64_t id = 0; (id = lock_table_next_closing(waits->table, id)) != 0;) {
        struct inode *file;
        if (ns_inode_live(ns, id, &file) == GFS_OK && ns_is_below(ns, file, top_id) &&
            (only_kept ? is_awaited(waits, file) : is_closing(waits, 0, id))) {
            return file;
        }
    }
    return NULL;
}

/* A closing file at or below `top` whose contents are kept; 0: none. */
static uint64_t awaited_at(const struct close_waits *waits, struct inode *top)
{
    if (!ns_is_populated(top)) {
        return is_awaited(waits, top) ? inode_id(top) : 0;
    }
    const struct inode *file = close_waits_below(waits, inode_id(top), true);
    return file != NULL ? inode_id(file) : 0;
}

/* A mount syncs before it truncates, and could not while its own truncation waited. */
static void plan_open(const struct close_waits *waits, const struct request *request,
                      struct close_wait *wait)
{
    const struct request_change *change = &request->change;
    uint64_t id = opened_file(request);
    uint64_t asker = request->session != NULL ? request->session->record.id : 0;
    bool writes = change->write != REQUEST_NO_WRITE || change->if_taken == REQUEST_OPENS_IT;
    struct inode *file;
    if (id != 0 && writes && ns_inode_live(request->ns, id, &file) == GFS_OK &&
        ns_keeps_versions(service_ns(waits->service), file)) {
        wait->taken[wait->taken_count++] = id;
        asker = change->write == REQUEST_TRUNCATES ? asker : 0;
    } else if (id == 0 || request->has_waited) {
        return;
    }
    wait->inode = is_closing(waits, asker, id) ? id : 0;
}

/* The result's inode is 0 if the request need not wait. */
static struct close_wait plan_wait(const struct close_waits *waits, const struct request *request)
{
    struct close_wait wait = {.request = request->rpc};
    plan_open(waits, request, &wait);
    bool takes_trees = request->recursive || request->change.source == REQUEST_MOVED;
    for (uint32_t i = 0; i < request->path_count; i++) {
        struct inode *inode = request->paths[i].at.inode;
        if (inode != NULL && takes_name(request, i) && (takes_trees || !ns_is_populated(inode)) &&
            ns_keeps_versions(service_ns(waits->service), inode)) {
            wait.taken[wait.taken_count++] = inode_id(inode);
            wait.inode = wait.inode != 0 ? wait.inode : awaited_at(waits, inode);
        }
    }
    return wait;
}

static void arm(struct close_waits *waits)
{
    uint64_t first_ms = UINT64_MAX, now_ms = loop_now_ms();
    const struct close_wait *wait;
    DL_FOREACH (waits->list, wait) {
        first_ms = MIN(first_ms, wait->is_released ? 0 : wait->until_ms);
    }
    if (waits->list != NULL) {
        loop_timer_arm(&waits->timer, first_ms > now_ms ? first_ms - now_ms : 0);
    }
}

bool close_waits_admit(struct close_waits *waits, const struct request *request)
{
    if (lock_table_next_closing(waits->table, 0) == 0) {
        return true;
    }
    const struct close_wait planned = plan_wait(waits, request);
    if (planned.inode == 0) {
        return true;
    }
    struct rpc_request *rpc = request->rpc;
    struct close_wait *wait = waits->count < WAITS_MAX ? malloc(sizeof(*wait)) : NULL;
    if (wait == NULL) {
        refuse(rpc);
        return false;
    }
    /* The refusal names the cause, so it must reach the client before its deadline. */
    uint64_t now_ms = loop_now_ms();
    uint64_t left_ms = rpc->deadline_ms > now_ms ? rpc->deadline_ms - now_ms : 0;
    *wait = planned;
    wait->until_ms = now_ms + MIN(left_ms / 2, WAIT_MAX_MS);
    rpc->is_patient = true;
    DL_APPEND(waits->list, wait);
    waits->count++;
    arm(waits);
    return false;
}

bool close_waits_blocks_lock(const struct close_waits *waits, uint64_t inode)
{
    struct namespace *ns = service_ns(waits->service);
    struct inode *file;
    if (ns_inode_live(ns, inode, &file) != GFS_OK) {
        return false;
    }
    if (service_snapshot_is_pending(waits->service, file) ||
        service_is_nearly_full(waits->service)) {
        return true;
    }
    if (!ns_keeps_versions(service_ns(waits->service), file)) {
        return false;
    }
    /* The later stages of such a request take several turns of the loop too. */
    if (service_tree_check_covers(waits->service, file) ||
        service_hold_covers(waits->service, file, false)) {
        return true;
    }
    const struct close_wait *wait;
    DL_FOREACH (waits->list, wait) {
        for (uint32_t i = 0; i < wait->taken_count; i++) {
            if (ns_is_below(ns, file, wait->taken[i])) {
                return true;
            }
        }
    }
    return false;
}

void close_waits_released(struct close_waits *waits, uint64_t inode)
{
    struct close_wait *wait;
    DL_FOREACH (waits->list, wait) {
        wait->is_released |= wait->request != NULL && wait->inode == inode;
    }
    arm(waits);
}

static void on_timer(struct loop_timer *timer)
{
    struct close_waits *waits = container_of(timer, struct close_waits, timer);
    uint64_t now_ms = loop_now_ms();
    struct close_wait *wait = waits->list;
    waits->list = NULL;
    for (struct close_wait *next; wait != NULL; wait = next) {
        next = wait->next;
        if (wait->request != NULL && !wait->is_released && now_ms >= wait->until_ms) {
            refuse(wait->request);
            wait->request = NULL;
            wait->until_ms = wait->taken_count > 0 ? now_ms + RETRY_MS : 0;
        }
        if (!wait->is_released && now_ms < wait->until_ms) {
            DL_APPEND(waits->list, wait);
            continue;
        }
        waits->count--;
        if (wait->is_released) {
            pipeline_restart(waits->service, wait->request, true);
        }
        free(wait);
    }
    arm(waits);
}

enum gfs_err close_waits_init(struct close_waits *waits, struct service *service,
                              const struct lock_table *table)
{
    enum gfs_err err = loop_timer_init(&waits->timer, service_loop(service), on_timer);
    waits->service = err == GFS_OK ? service : NULL;
    waits->table = table;
    return err;
}

void close_waits_stop(struct close_waits *waits)
{
    if (waits->service != NULL) {
        loop_timer_release(&waits->timer);
    }
    for (struct close_wait *next; waits->list != NULL; waits->list = next) {
        next = waits->list->next;
        if (waits->list->request != NULL) {
            service_refuse(waits->list->request, GFS_ERR_STOPPING, NULL);
        }
        free(waits->list);
    }
    *waits = (struct close_waits){0};
}
