/*
 * Before a snapshot is copied: scans its source in slices for chunks that may have a lease or be in
 * doubt, and settles them. See service_snapshot.c.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "history.h"
#include "master/chunks/lease/lease_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "service_snapshot.h"
#include "snapshots.h"

#define SNAPSHOT_SETTLES_MAX 64u  /* at once */
#define SNAPSHOT_BUSY_MAX    256u /* chunks found busy before the next pause */
#define SNAPSHOT_LOOKS_MAX   16u
#define SNAPSHOT_SLACK_MS    5000u /* added to the lease time for the deadline */
#define SNAPSHOT_LOOK_SLICE  1000u
#define SNAPSHOT_LOOK_CHUNKS 4096u /* of one slice */
#define SNAPSHOT_ENTERS_MAX  1024u /* a file moved in with more chunks forces a new scan */

#define SNAPSHOT_PREPARES_MAX 6u /* scans during which writers go on */
#define SNAPSHOT_SMALL_INODES 1000u
#define SNAPSHOT_SMALL_BYTES  (64ull << 30)

/* A settle round's waiter: an op without a request. */
struct settle {
    struct op op;
    struct service_snapshot *snapshot;
    uint64_t handle;
};

void service_snapshot_server_down(struct service *service, const struct registry_server *server)
{
    const void *cursor = NULL;
    uint64_t handle;
    while (lease_next_of(service_leases(service), server->slot, &cursor, &handle)) {
        struct chunk *chunk = chunkmap_find(ns_chunkmap(service_ns(service)), handle);
        if (chunk != NULL) {
            chunk_doubt(ns_chunkmap(service_ns(service)), chunk, true);
            module_servers(service)->doubted_ms = loop_now_ms();
        }
    }
    if (server->up || service_is_young(service)) {
        module_servers(service)->unheard[server->slot] = true; /* until it has reported */
    }
    module_servers(service)->server_changes++;
}

/* ---- what to settle ------------------------------------------------------------------------ */

static bool may_have_lease(const struct service *service, const struct chunk *chunk)
{
    return chunk->truncating || service_is_young(service) ||
           lease_is_known(service_leases(service), chunk->handle);
}

/* True if a replica may hold an unacknowledged write that the others lack: either the chunk is
 * marked so, or its last lease came from a previous master and a replica may be on a server that
 * has not reported. Such a write must not show up in the snapshot later. */
static bool may_be_in_doubt(const struct service_snapshot *snapshot, const struct chunk *chunk)
{
    const struct service *service = snapshot->service;
    if (chunk->doubted || !snapshot->look_unheard ||
        chunk->version >> LEASE_EPOCH_SHIFT >= module_lineage(service)->first_epoch) {
        return chunk->doubted;
    }
    return service_good_replicas(service, chunk, SERVICE_NO_SLOT) < chunk_copies(chunk);
}

static bool wants_settling(const struct service_snapshot *snapshot, const struct chunk *chunk)
{
    if (!chunk_has_replicas(ns_chunkmap(service_ns(snapshot->service)), chunk)) {
        return false;
    }
    /* Once it is shared, its length cannot be recovered. A round while its file was in the trash
     * has not done that. */
    if (chunk->references == 1 && service_lazy_recovers_chunk(snapshot->service, chunk->handle)) {
        return true;
    }
    const struct settled_chunk *settled;
    HASH_FIND(hh, snapshot->settled, &chunk->handle, sizeof(chunk->handle), settled);
    return chunk->references <= 1 && (settled == NULL || settled->version != chunk->version) &&
           (may_have_lease(snapshot->service, chunk) || may_be_in_doubt(snapshot, chunk));
}

static void add_todo(struct service_snapshot *snapshot, uint64_t handle)
{
    if (!ARRAY_RESERVE(snapshot->todo, snapshot->todo_cap, snapshot->todo_count + 1)) {
        snapshot->no_memory = true;
        return;
    }
    snapshot->todo[snapshot->todo_count++] = handle;
}

/* ---- looking ------------------------------------------------------------------------------- */

/* Scans the file's chunks from *inout_index. False: the slice's budget ran out first. */
static bool look_at_chunks(struct service_snapshot *snapshot, const struct inode *inode,
                           uint32_t *inout_index)
{
    const struct namespace *ns = service_ns(snapshot->service);
    struct inode_attr attr;
    ns_attr(ns, inode, &attr);
    for (; *inout_index < attr.chunk_count; (*inout_index)++) {
        if (snapshot->look_left == 0) {
            return false;
        }
        snapshot->look_left--;
        const struct chunk *chunk = ns_chunk_at(ns, inode, *inout_index);
        if (chunk != NULL && wants_settling(snapshot, chunk)) {
            add_todo(snapshot, chunk->handle);
        }
    }
    return true;
}

static enum ns_visit look_visit(void *arg, struct inode *inode)
{
    struct service_snapshot *snapshot = arg;
    if (snapshot->todo_count - snapshot->todo_next >= SNAPSHOT_TODO_MAX) {
        return NS_VISIT_STOP;
    }
    if (snapshot->look_file != inode_id(inode)) {
        snapshot->look_file = inode_id(inode);
        snapshot->look_chunk = 0;
    }
    return look_at_chunks(snapshot, inode, &snapshot->look_chunk) ? NS_VISIT_ON : NS_VISIT_STOP;
}

bool service_hold_may_walk(const struct service *service, const struct inode *top)
{
    uint64_t bytes = 0;
    uint64_t inodes = 0;
    ns_use(service_ns(service), top, &bytes, &inodes);
    return inodes <= SNAPSHOT_SMALL_INODES && bytes <= SNAPSHOT_SMALL_BYTES;
}

/* Lists the chunks that have a lease or are in doubt, unless only a walk finds them all. In a large
 * tree, a server that has not reported is no reason to settle each chunk that it may have. */
static void list_leased(struct service_snapshot *snapshot)
{
    const struct service *service = snapshot->service;
    const struct chunk_doubts *doubts = &ns_chunkmap(service_ns(service))->doubts;
    struct inode *top = NULL;
    free(snapshot->leased);
    snapshot->leased = NULL;
    /* Writers have gone on, and a lease that is being granted has not raised the version yet. */
    for (struct settled_chunk *at = snapshot->settled; at != NULL && snapshot->is_preparing;
         at = at->hh.next) {
        at->version = 0;
    }
    snapshot->is_preparing = false;
    if (service_is_young(service) || doubts->has_overflowed ||
        ns_inode(service_ns(service), snapshot->root, &top) != GFS_OK ||
        (snapshot->look_unheard && service_hold_may_walk(service, top))) {
        return;
    }
    size_t count = lease_count(service_leases(service)) + doubts->count;
    snapshot->leased = calloc(count + 1, sizeof(uint64_t));
    if (snapshot->leased == NULL) {
        return;
    }
    memcpy(snapshot->leased, doubts->handles, doubts->count * sizeof(uint64_t));
    lease_list(service_leases(service), snapshot->leased + doubts->count);
    snapshot->leased_count = count;
    snapshot->is_preparing =
        snapshot->looks <= SNAPSHOT_PREPARES_MAX &&
        history_has_many_leases(snapshot->looks == 1 ? count : snapshot->found);
    snapshot->look_again = snapshot->is_preparing;
    snapshot->found = 0;
}

/* True: there are more. */
static bool look_at_leased(struct service_snapshot *snapshot)
{
    struct namespace *ns = service_ns(snapshot->service);
    for (uint32_t i = 0; i < SNAPSHOT_LOOK_SLICE && snapshot->leased_count > 0; i++) {
        const struct chunk *chunk =
            chunkmap_find(ns_chunkmap(ns), snapshot->leased[--snapshot->leased_count]);
        if (chunk != NULL && ns_is_below(ns, ns_chunk_owner(ns, chunk), snapshot->root) &&
            wants_settling(snapshot, chunk)) {
            add_todo(snapshot, chunk->handle);
            snapshot->found++;
        }
    }
    return snapshot->leased_count > 0;
}

/* False: the snapshot has failed. */
bool snapshot_begin_look(struct service_snapshot *snapshot)
{
    if (snapshot->looks++ >= SNAPSHOT_LOOKS_MAX) {
        snapshot_fail(snapshot, GFS_ERR_BUSY, "chunkservers keep changing state");
        return false;
    }
    ns_walk_release(&snapshot->look);
    ns_walk_init(&snapshot->look, snapshot->root);
    snapshot->look_file = 0;
    snapshot->looked = snapshot->look_again = false;
    snapshot->look_servers = module_servers(snapshot->service)->server_changes;
    snapshot->look_unheard = service_is_somebody_unheard(snapshot->service);
    if (snapshot->hold != NULL && snapshot->hold->is_instant) {
        list_leased(snapshot);
    }
    return true;
}

/* Goes on looking. False: the snapshot has failed. */
bool snapshot_look_slice(struct service_snapshot *snapshot)
{
    bool more = true;
    snapshot->look_left = SNAPSHOT_LOOK_CHUNKS;
    enum gfs_err err = GFS_OK;
    if (snapshot->leased != NULL) {
        more = look_at_leased(snapshot);
    } else {
        err = ns_walk_run(service_ns(snapshot->service), &snapshot->look, SNAPSHOT_LOOK_SLICE,
                          look_visit, snapshot, &more);
    }
    if (snapshot->no_memory) {
        err = GFS_ERR_NO_MEMORY;
    }
    if (err != GFS_OK) {
        snapshot_fail(snapshot, err, snapshot_detail(err));
        return false;
    }
    snapshot->looked = !more;
    snapshot_more_time(snapshot); /* the deadline is for leases, and a scan may take longer */
    return true;
}

void snapshot_enters(struct service_snapshot *snapshot, const struct inode *inode)
{
    const struct namespace *ns = service_ns(snapshot->service);
    if (snapshot->copying) {
        ns_snapshot_enters(ns, &snapshot->copy, inode);
    } else if (!snapshot->is_preparing && ns_is_below(ns, inode, snapshot->root)) {
        uint32_t index = 0;
        snapshot->look_left = SNAPSHOT_ENTERS_MAX;
        /* The directories that are made for a new file need no new scan. */
        while (ns_only_entry(ns, inode) != NULL) {
            inode = ns_only_entry(ns, inode);
        }
        if (ns_is_populated(inode) || !look_at_chunks(snapshot, inode, &index)) {
            snapshot->look_again = true;
        }
    }
}

void service_snapshot_chunk_event(struct service *service, const struct chunk_event *event)
{
    if (event->kind != CHUNK_EVENT_IN_DOUBT || module_snapshots(service)->list == NULL) {
        return;
    }
    struct service_snapshot *snapshot;
    const struct inode *owner = service_chunk_owner(service, event->handle);
    DL_FOREACH (module_snapshots(service)->list, snapshot) {
        if (!snapshot->copying && owner != NULL &&
            ns_is_below(service_ns(service), owner, snapshot->root)) {
            add_todo(snapshot, event->handle);
        }
    }
}

/* ---- settling ------------------------------------------------------------------------------ */

static void fail_chunk(struct service_snapshot *snapshot, enum gfs_err err, uint64_t handle)
{
    struct namespace *ns = service_ns(snapshot->service);
    const struct chunk *chunk = chunkmap_find(ns_chunkmap(ns), handle);
    const struct inode *owner = chunk != NULL ? ns_chunk_owner(ns, chunk) : NULL;
    char path[120] = "";
    size_t bytes = owner != NULL ? ns_path(ns, owner, path, sizeof(path)) : 0;
    char detail[300];
    snprintf(detail, sizeof(detail),
             "%.*s (chunk %016llx) was being written, and too few of its replicas are reachable to "
             "end the lease; bring its servers back, or let the lease expire",
             (int)(bytes < sizeof(path) ? bytes : 0), path, (unsigned long long)handle);
    snapshot_fail(snapshot, err, detail);
}

/* NULL: out of memory. */
static struct settled_chunk *note_settled(struct service_snapshot *snapshot,
                                          const struct chunk *chunk)
{
    struct settled_chunk *settled;
    HASH_FIND(hh, snapshot->settled, &chunk->handle, sizeof(chunk->handle), settled);
    if (settled == NULL) {
        settled = calloc(1, sizeof(*settled));
        if (settled == NULL) {
            return NULL; /* harmless: it is settled again */
        }
        settled->handle = chunk->handle;
        HASH_ADD(hh, snapshot->settled, handle, sizeof(settled->handle), settled);
    }
    settled->version = chunk->version;
    return settled;
}

/* An empty chunk needs no settling: nothing can be committed to it once it is shared, and the
 * copy's file cuts it before writing there (ns_chunk_claim). */
static bool is_empty(const struct chunk *chunk)
{
    return chunk->length_bytes == 0;
}

/* Its lease goes on, so it may still get data before the snapshot shares it. */
static void skip_empty(struct service_snapshot *snapshot, const struct chunk *chunk)
{
    struct settled_chunk *settled = note_settled(snapshot, chunk);
    if (settled == NULL) {
        snapshot->look_again = true;
    } else if (!settled->is_listed) {
        settled->is_listed = true;
        LL_PREPEND2(snapshot->empty, settled, next_empty);
    }
}

void snapshot_recheck_empty(struct service_snapshot *snapshot)
{
    struct chunkmap *chunks = ns_chunkmap(service_ns(snapshot->service));
    for (struct settled_chunk **at = &snapshot->empty; *at != NULL;) {
        struct settled_chunk *settled = *at;
        const struct chunk *chunk = chunkmap_find(chunks, settled->handle);
        if (chunk == NULL || is_empty(chunk)) {
            at = &settled->next_empty;
            continue;
        }
        *at = settled->next_empty;
        settled->is_listed = false;
        settled->version = 0;
        add_todo(snapshot, settled->handle);
    }
}

/* No server has it, other than forgotten ones. */
static bool is_lost(const struct service *service, const struct chunk *chunk)
{
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(ns_chunkmap(service_ns(service)), chunk, i);
        if (location.state == CHUNK_LOCATION_OK &&
            !registry_get(service_registry(service), location.server)->forgotten) {
            return false;
        }
    }
    return !registry_has_unreported(service_registry(service));
}

/* For a chunk with too few replicas for a round. A read-only snapshot takes it as it is once nobody
 * can write to it, so that one damaged file stops no backup. */
static bool may_stay_unsettled(const struct service_snapshot *snapshot, const struct chunk *chunk)
{
    const struct service *service = snapshot->service;
    bool is_read_only = snapshot->hold != NULL ? snapshot->hold->is_instant : snapshot->is_unnamed;
    if (!is_read_only || service_lazy_recovers_chunk(service, chunk->handle)) {
        return false;
    }
    /* The table forgets a lease whose primary has gone down. */
    uint64_t forgotten_until_ms =
        module_servers(service)->doubted_ms + service_options(service)->lease_ms;
    bool may_be_leased =
        service_is_young(service) ||
        lease_is_unexpired(service_leases(service), chunk->handle, loop_now_ms()) ||
        (chunk->doubted && loop_now_ms() < forgotten_until_ms);
    return !may_be_leased || is_lost(service, chunk);
}

/* Extends the deadline; called on progress. */
void snapshot_more_time(struct service_snapshot *snapshot)
{
    snapshot->until_ms =
        loop_now_ms() + service_options(snapshot->service)->lease_ms + SNAPSHOT_SLACK_MS;
}

static void settle_ended(struct op *op, enum gfs_err err, const struct lease_grant *grant)
{
    struct settle *settle = container_of(op, struct settle, op);
    struct service_snapshot *snapshot = settle->snapshot;
    uint64_t handle = settle->handle;
    free(settle);
    const struct chunk *chunk = chunkmap_find(ns_chunkmap(service_ns(snapshot->service)), handle);
    snapshot->settling--;
    if (chunk != NULL && !chunk_released(chunk)) {
        if (err == GFS_ERR_NO_REPLICA && is_empty(chunk)) {
            skip_empty(snapshot, chunk);
            snapshot_more_time(snapshot);
        } else if (err == GFS_OK ||
                   (err == GFS_ERR_NO_REPLICA && may_stay_unsettled(snapshot, chunk))) {
            note_settled(snapshot, chunk);
            snapshot_more_time(snapshot);
        } else if (err == GFS_ERR_BUSY) {
            add_todo(snapshot, handle);
        } else {
            fail_chunk(snapshot, err, handle);
        }
    }
    snapshot->on_settled(snapshot);
}

/* A snapshot is more patient than a writer: it would make the replicas of a whole tree stale. */
static bool awaits_registration(const struct service *service, const struct chunk *chunk)
{
    return service_is_young(service) && service_is_starting(service) &&
           service_has_late_replica(service, chunk, SERVICE_COMES_BACK_MS);
}

/* BUSY: later. Another error: the snapshot fails. */
static enum gfs_err settle_one(struct service_snapshot *snapshot, uint64_t handle)
{
    struct service *service = snapshot->service;
    const struct chunk *chunk = service_live_chunk(service, handle);
    if (chunk == NULL || !wants_settling(snapshot, chunk)) {
        return GFS_OK;
    }
    struct lease_chunk state;
    service_lease_chunk(service, chunk, NULL, 0, &state);
    if (service_awaits_replicas(service, &state) || awaits_registration(service, chunk) ||
        journal_full(service_journal(service))) {
        return GFS_ERR_BUSY;
    }
    if (state.count == 0 && is_empty(chunk)) {
        skip_empty(snapshot, chunk);
        return GFS_OK;
    }
    struct settle *settle = calloc(1, sizeof(*settle));
    if (settle == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    settle->snapshot = snapshot;
    settle->handle = handle;
    settle->op.service = service;
    settle->op.leased = settle_ended;
    enum gfs_err err = lease_settle(service_leases(service), &state, &settle->op.waiter);
    if (err == GFS_OK) {
        snapshot->settling++;
        return GFS_OK;
    }
    free(settle);
    if (err == GFS_ERR_NO_REPLICA && is_empty(chunk)) {
        skip_empty(snapshot, chunk);
        return GFS_OK;
    }
    if (err == GFS_ERR_NO_REPLICA && may_stay_unsettled(snapshot, chunk)) {
        note_settled(snapshot, chunk);
        return GFS_OK;
    }
    /* Only a previous master can have granted this lease: wait for it to expire. */
    bool ends = err == GFS_ERR_NO_REPLICA && service_is_young(service) &&
                !may_be_in_doubt(snapshot, chunk) &&
                !lease_is_known(service_leases(service), handle);
    return ends ? GFS_ERR_BUSY : err;
}

void snapshot_settle_some(struct service_snapshot *snapshot)
{
    uint32_t busy = 0;
    for (size_t i = snapshot->todo_next; i < snapshot->todo_count && busy < SNAPSHOT_BUSY_MAX &&
                                         snapshot->settling < SNAPSHOT_SETTLES_MAX;
         i++) {
        uint64_t handle = snapshot->todo[i];
        enum gfs_err err = settle_one(snapshot, handle);
        if (err == GFS_ERR_BUSY) {
            busy++;
        } else if (err != GFS_OK) {
            fail_chunk(snapshot, err, handle);
            return;
        } else {
            snapshot->todo[i] = snapshot->todo[snapshot->todo_next];
            snapshot->todo[snapshot->todo_next++] = handle;
        }
    }
}
