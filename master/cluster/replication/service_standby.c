/* The module of replication: keeps standbys read-only, lets the other cluster read a pair's
 * snapshots, and limits what those hold. Layer 6. */
#include <inttypes.h>

#include "master/chunks/placement/placing.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/snapshots/snapshots.h"
#include "service_pairs.h"

#define HELD_SHARE 20U /* of the disks, by default */

/* ---- who may change what ---- */

static bool is_standby(const struct service *service, const struct inode *inode)
{
    return service_pairing(service, inode) >= SERVICE_STANDBY;
}

/* mkdir -p must find the directories that exist. */
static bool changes_path(const struct request *request, const struct request_path *path)
{
    const struct request_change *change = &request->change;
    if (change->source == REQUEST_NEW_DIR && path->at.inode != NULL && !change->adds_version &&
        !ns_is_key(&path->address)) {
        return false;
    }
    return path->effect != REQUEST_READS || path->access == NS_ACCESS_REPLACE ||
           path->access == NS_ACCESS_WRITE || change->source == REQUEST_LINKED ||
           change->adds_version || change->removed_version != NULL;
}

static enum gfs_err check_change(const struct service *service, const struct request *request,
                                 const char **ret_why)
{
    struct inode *file = NULL;
    if (request->file.access == REQUEST_FILE_WRITE &&
        ns_inode(request->ns, request->file.id, &file) == GFS_OK && is_standby(service, file)) {
        return GFS_ERR_STANDBY;
    }
    for (uint32_t i = 0; !request_has(request, REQUEST_READ_ONLY) && i < request->path_count; i++) {
        const struct request_path *path = &request->paths[i];
        const struct inode *inode = path->at.inode;
        if (!changes_path(request, path)) {
            continue;
        }
        if (request_changes_name(path) && path->access != NS_ACCESS_CREATE &&
            service_holds_pair(service, inode)) {
            *ret_why = "it or a directory below it is replicated; see gfsctl replication";
            return GFS_ERR_PERM;
        }
        if (is_standby(service, inode != NULL && path->effect != REQUEST_REMOVES_NAME
                                    ? inode
                                    : path->at.dir) ||
            (request->recursive && service_holds_standby(service, inode))) {
            return GFS_ERR_STANDBY;
        }
    }
    return GFS_OK;
}

/* A writer that has lost its claim changes nothing, even where others now may. */
static enum gfs_err identify_writer(const struct service *service, struct request *request,
                                    uint64_t writer, const char **ret_why)
{
    const struct service_pairs *pairs = module_pairs(service);
    for (size_t i = 0; i < pairs->count && request_is_privileged(request); i++) {
        const Gfs__PairState *state = pairs->list[i].record->state;
        if (state->writer == writer && !state->is_primary) {
            return GFS_OK;
        }
    }
    *ret_why = "this process no longer replicates the directory";
    return GFS_ERR_PERM;
}

static void identify_peer(struct request *request, const Gfs__PairRecord *record)
{
    const uint64_t held[] = {record->state->common, record->state->next};
    uint32_t number = request->path_count == 0 ? ns_view_number(request->file.id) : 0;
    request->peer_dir = record->dir;
    for (size_t i = 0; number != 0 && i < sizeof(held) / sizeof(*held); i++) {
        if (ns_view_number(service_pairs_view(request->ns, record->dir, held[i])) == number) {
            request->user = (struct ns_user){0};
        }
    }
}

static enum gfs_err identify(struct service *service, struct request *request, const char **ret_why)
{
    uint64_t writer = rpc_standby_writer(request->rpc->peer_id);
    if (writer != 0) {
        return identify_writer(service, request, writer, ret_why);
    }
    if (module_pairs(service)->count == 0) {
        return GFS_OK;
    }
    const struct pair *pair = service_pairs_find_peer(service, request->rpc);
    if (pair != NULL) {
        if (!service_pairs_present(service, pair).state.lost_history) { /* or it reads nothing */
            identify_peer(request, pair->record);
        }
        bool is_gone =
            ns_view_number(request->file.id) != 0 && !ns_view_exists(request->ns, request->file.id);
        return is_gone ? GFS_ERR_STALE_HANDLE : GFS_OK;
    }
    return request_has(request, REQUEST_NOT_REPLICATED) ? GFS_OK
                                                        : check_change(service, request, ret_why);
}

/* ---- life ---- */

static uint64_t held_bytes(const struct service *service, uint64_t dir, uint64_t snapshot)
{
    uint32_t number = ns_view_number(service_pairs_view(service_ns(service), dir, snapshot));
    return number != 0 ? service_histories_held_bytes(service, number) : 0;
}

static void limit_held_space(struct service *service, const struct pair *pair)
{
    struct pair_draft draft = service_pairs_draft(pair);
    uint64_t bytes = held_bytes(service, draft.dir, draft.state.common) +
                     held_bytes(service, draft.dir, draft.state.next);
    uint64_t limit = service_options(service)->replication_max_held_bytes;
    if (limit == 0) {
        limit = space_count(service_registry(service), NULL).capacity_bytes / HELD_SHARE;
    }
    if (limit == 0 || bytes <= limit) {
        return;
    }
    struct op op;
    op_init(&op, service_ns(service), NULL);
    op.service = service;
    pair_drop_snapshots(&draft.state);
    if (service_pairs_store(&op, &draft) == GFS_OK) {
        service_event(service, EVENT_REPLICATION_DROPPED, "path=\"%s\" bytes=%" PRIu64,
                      service_pairs_path(&op, draft.dir), bytes);
    }
    service_end_change(service);
    msg_arena_release(&op.arena);
}

/* A standby that keeps up frees the space by itself, even after a large deletion. */
static void each_second(struct service *service)
{
    const struct service_pairs *pairs = module_pairs(service);
    int64_t late_ms = (int64_t)service_options(service)->replication_max_lag_s * 1000;
    for (size_t i = 0; i < pairs->count; i++) {
        const Gfs__PairState *state = pairs->list[i].record->state;
        if (state->is_primary && service_wall_ms() - state->synced_ms > late_ms &&
            !service_is_outdated(service) && !service_is_starting(service) &&
            !journal_full(service_journal(service))) {
            limit_held_space(service, &pairs->list[i]);
        }
    }
}

static enum gfs_err load(struct service *service, const struct change *stored)
{
    struct service_pairs *pairs = module_pairs(service);
    Gfs__PairRecord *record = gfs__pair_record__unpack(NULL, stored->value_bytes, stored->value);
    if (record == NULL || record->state == NULL || pairs->count == PAIRS_MAX) {
        gfs__pair_record__free_unpacked(record, NULL);
        return GFS_ERR_CORRUPT;
    }
    /* A rebuild may have lost a snapshot. */
    uint64_t *const held[] = {&record->state->common, &record->state->next, &record->state->own};
    for (size_t i = 0; i < sizeof(held) / sizeof(*held); i++) {
        if (service_pairs_view(service_ns(service), record->dir, *held[i]) == 0) {
            *held[i] = 0;
        }
    }
    pairs->list[pairs->count++] = (struct pair){.record = record, .claimed_ms = loop_now_ms()};
    return GFS_OK;
}

static void release(struct service *service)
{
    const struct service_pairs *pairs = module_pairs(service);
    for (size_t i = 0; i < pairs->count; i++) {
        gfs__pair_record__free_unpacked(pairs->list[i].record, NULL);
    }
}

const struct master_module pairs_module = {
    .state_bytes = sizeof(struct service_pairs),
    .load = load,
    .each_second = each_second,
    .release = release,
    .identify = identify,
};
