/*
 * Appends that do not wait for the master's disk. Decision 70.
 *
 * The journal has a list of chunks that are being appended to. The length of a listed chunk is
 * journaled lazily, after the acknowledgement. A master that finds a chunk in the list at its start
 * takes the length from the replicas, and refuses to show or truncate the file until then.
 *
 *   COUNTING --- many appends in a row ---> LISTED --- idle, a new version, a quota ---> (gone)
 *                                             | crash
 *                                             v
 *                                         RECOVERING --- reports, or a round ----------> (gone)
 *
 * Invariants:
 * - An acknowledged record is on every good replica of its chunk. So any one of them is long
 * enough, and one that is no longer than the recorded length proves that nothing is missing.
 * - The journal keeps its order: once a chunk is durably off the list, its length is durable.
 */
#include <assert.h>

#include "lease_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/wait/wait.h"
#include "store.pb-c.h"

#define LAZY_CHUNKS_MAX 64U
#define LAZY_IDLE_MS    500U

enum lazy_state {
    LAZY_COUNTING,   /* its appends wait for the journal */
    LAZY_LISTED,     /* it is in the journal's list */
    LAZY_RECOVERING, /* it was in the list at the start: its replicas may be longer than recorded */
};

struct lazy_chunk {
    uint64_t handle;
    uint32_t version;
    enum lazy_state state;
    uint64_t run; /* appends in a row */
    uint64_t used_ms;

    /* RECOVERING */
    uint64_t inode;
    uint32_t shortest_bytes; /* of the replicas that were reported */
    bool is_certain;         /* shortest_bytes is on all replicas that count */
    uint8_t report_count;
    uint16_t reporters[LAYOUT_SERVERS_MAX];
};

struct service_lazy {
    uint32_t count;
    uint32_t recovering; /* how many of them */
    bool unsaved;        /* the list has changed since it went to the journal */
    struct lazy_chunk chunks[LAZY_CHUNKS_MAX];
};

static const uint8_t LIST_KEY[] = {RECORD_PREFIX(APPENDING)};

static struct lazy_chunk *find(struct service_lazy *lazy, uint64_t handle)
{
    for (uint32_t i = 0; i < lazy->count; i++) {
        if (lazy->chunks[i].handle == handle) {
            return &lazy->chunks[i];
        }
    }
    return NULL;
}

/* The last entry takes its place. */
static void forget(struct service_lazy *lazy, struct lazy_chunk *entry)
{
    lazy->unsaved |= entry->state != LAZY_COUNTING;
    lazy->recovering -= entry->state == LAZY_RECOVERING;
    *entry = lazy->chunks[--lazy->count];
}

/* Adds the list to service_changes if it has changed. Without memory it stays unsaved. */
static void put_list(struct service *service)
{
    struct service_lazy *lazy = module_lazy(service);
    if (!lazy->unsaved) {
        return;
    }
    uint64_t handles[LAZY_CHUNKS_MAX];
    uint32_t versions[LAZY_CHUNKS_MAX];
    Gfs__AppendingRecord record = GFS__APPENDING_RECORD__INIT;
    record.handles = handles;
    record.versions = versions;
    for (uint32_t i = 0; i < lazy->count; i++) {
        if (lazy->chunks[i].state != LAZY_COUNTING) {
            handles[record.n_handles++] = lazy->chunks[i].handle;
            versions[record.n_versions++] = lazy->chunks[i].version;
        }
    }
    if (record_store(service_changes(service), LIST_KEY, sizeof(LIST_KEY), &record.base) ==
        GFS_OK) {
        lazy->unsaved = false;
    }
}

static void save(struct service *service)
{
    put_list(service);
    service_save_if_changed(service);
}

/* ---- appends ------------------------------------------------------------------------------- */

/* Not in a group, whose followers answer reads and may be of an older release. Not under a quota,
 * which a recovery could exceed. */
static bool may_be_listed(const struct service *service, const struct chunk *chunk)
{
    uint64_t room = 0;
    const struct namespace *ns = service_ns(service);
    return service_options(service)->lazy_lengths_after > 0 &&
           service_parts(service)->group.leads == NULL &&
           !ns_room(ns, ns_chunk_owner(ns, chunk), POLICY_QUOTA_BYTES, &room);
}

bool service_lazy_note_append(struct service *service, uint64_t handle, enum gfs_err err)
{
    struct service_lazy *lazy = module_lazy(service);
    struct lazy_chunk *entry = find(lazy, handle);
    const struct chunk *chunk = chunkmap_find(ns_chunkmap(service_ns(service)), handle);
    if (entry != NULL && entry->state == LAZY_RECOVERING) {
        return false;
    }
    bool counts = err == GFS_OK && may_be_listed(service, chunk);
    if (entry != NULL && (!counts || entry->version != chunk->version)) {
        forget(lazy, entry);
        entry = NULL;
    }
    if (!counts || (entry == NULL && lazy->count == LAZY_CHUNKS_MAX)) {
        return false;
    }
    if (entry == NULL) {
        entry = &lazy->chunks[lazy->count++];
        *entry = (struct lazy_chunk){.handle = handle, .version = chunk->version};
    }
    entry->used_ms = loop_now_ms();
    if (entry->state == LAZY_COUNTING &&
        ++entry->run >= service_options(service)->lazy_lengths_after) {
        entry->state = LAZY_LISTED;
        lazy->unsaved = true;
    }
    return entry->state == LAZY_LISTED;
}

void service_lazy_commit(struct op *take_op, bool all_listed)
{
    struct service *service = take_op->service;
    struct journal *journal = service_journal(service);
    /* The list must be durable, and so must whatever else made the appends acceptable. */
    bool list_is_durable =
        !module_lazy(service)->unsaved && journal_durable(journal) >= journal_told(journal);
    if (all_listed && list_is_durable) {
        service_save_as(service, service_changes(service), SAVE_LAZILY, NULL);
        op_finish(take_op);
    } else {
        put_list(service);
        op_commit(take_op);
    }
}

/* ---- recovery ------------------------------------------------------------------------------ */

bool service_lazy_recovers_any(const struct service *service)
{
    return module_lazy(service)->recovering > 0;
}

bool service_lazy_recovers(const struct service *service, uint64_t inode)
{
    const struct service_lazy *lazy = module_lazy(service);
    for (uint32_t i = 0; i < lazy->count; i++) {
        if (lazy->chunks[i].state == LAZY_RECOVERING && lazy->chunks[i].inode == inode) {
            return true;
        }
    }
    return false;
}

bool service_lazy_recovers_chunk(const struct service *service, uint64_t handle)
{
    const struct lazy_chunk *entry =
        module_lazy(service)->recovering > 0 ? find(module_lazy(service), handle) : NULL;
    return entry != NULL && entry->state == LAZY_RECOVERING;
}

/* The chunk of an entry, if it is still as the appends left it. */
static struct chunk *chunk_of(const struct service *service, const struct lazy_chunk *entry)
{
    struct chunk *chunk = chunkmap_find(ns_chunkmap(service_ns(service)), entry->handle);
    bool is_same = chunk != NULL && ns_chunk_owner(service_ns(service), chunk) != NULL &&
                   chunk->references == 1 && !chunk->truncating && chunk->version <= entry->version;
    return is_same ? chunk : NULL;
}

/* Commits the recovered length and forgets the entry. False: it has to wait, as in the trash. */
static bool finish(struct service *service, struct lazy_chunk *entry, const struct chunk *chunk)
{
    uint64_t inode = 0;
    uint32_t length_bytes = entry->shortest_bytes;
    if (chunk != NULL && length_bytes > chunk->length_bytes &&
        service_append_recover(service, chunk, length_bytes, &inode) != GFS_OK) {
        return false;
    }
    forget(module_lazy(service), entry);
    save(service);
    if (inode != 0) {
        service_wait_wake(service, inode);
        service_event(service, EVENT_APPENDS_RECOVERED, "handle=%016llx length=%u",
                      (unsigned long long)chunk->handle, length_bytes);
    }
    return true;
}

void service_lazy_note_report(struct service *service, const struct chunk *chunk, uint16_t slot,
                              uint32_t length_bytes)
{
    struct lazy_chunk *entry =
        module_lazy(service)->recovering > 0 ? find(module_lazy(service), chunk->handle) : NULL;
    if (entry == NULL || entry->state != LAZY_RECOVERING || entry->is_certain) {
        return;
    }
    if (entry->report_count == 0 || length_bytes < entry->shortest_bytes) {
        entry->shortest_bytes = length_bytes;
    }
    if (entry->report_count < LAYOUT_SERVERS_MAX &&
        !lease_lists_slot(entry->reporters, entry->report_count, slot)) {
        entry->reporters[entry->report_count++] = slot;
    }
    entry->is_certain =
        entry->report_count >= chunk_copies(chunk) || length_bytes <= chunk->length_bytes;
}

void service_lazy_note_round(struct service *service, uint64_t handle, uint32_t version,
                             uint32_t agreed_bytes)
{
    struct lazy_chunk *entry = find(module_lazy(service), handle);
    if (entry == NULL || entry->state != LAZY_RECOVERING) {
        return;
    }
    entry->shortest_bytes = agreed_bytes;
    entry->is_certain = true;
    if (!finish(service, entry, chunk_of(service, entry))) {
        entry->version = version;
        module_lazy(service)->unsaved = true;
        save(service);
    }
}

/* Some replicas may have a record that was never acknowledged and that a missing one lacks. A round
 * decides that. With too few replicas for a round, those that are there have to do. */
static bool is_decided(struct service *service, const struct lazy_chunk *entry,
                       service_round_fn *want_round)
{
    if (entry->is_certain || service_is_starting(service)) {
        return entry->is_certain;
    }
    if (entry->report_count == 0) {
        return !registry_has_unreported(service_registry(service)); /* the chunk is lost */
    }
    want_round(service, entry->handle);
    return !service_awaits_reports(service) &&
           !lease_is_moving(service_leases(service), entry->handle);
}

void service_lazy_tick(struct service *service, service_round_fn *want_round)
{
    struct service_lazy *lazy = module_lazy(service);
    if (journal_full(service_journal(service))) {
        return;
    }
    for (uint32_t i = lazy->count; i-- > 0;) {
        struct lazy_chunk *entry = &lazy->chunks[i];
        const struct chunk *chunk = chunk_of(service, entry);
        if (entry->state != LAZY_RECOVERING) {
            if (service_is_stopping(service) || loop_now_ms() - entry->used_ms >= LAZY_IDLE_MS) {
                forget(lazy, entry);
            }
        } else if (!service_is_stopping(service) &&
                   (chunk == NULL || is_decided(service, entry, want_round))) {
            (void)finish(service, entry, chunk);
        }
    }
    save(service);
}

static void restore(struct service *service, uint64_t handle, uint32_t version)
{
    struct service_lazy *lazy = module_lazy(service);
    struct lazy_chunk entry = {.handle = handle, .version = version, .state = LAZY_RECOVERING};
    struct chunk *chunk = chunk_of(service, &entry);
    if (chunk == NULL) {
        lazy->unsaved = true;
        return;
    }
    entry.inode = inode_id(ns_chunk_owner(service_ns(service), chunk));
    chunk_doubt(ns_chunkmap(service_ns(service)), chunk,
                true); /* so a snapshot begins with a round */
    assert(lazy->count < LAZY_CHUNKS_MAX);
    lazy->chunks[lazy->count++] = entry;
    lazy->recovering++;
}

static enum gfs_err load(struct service *service, const struct change *stored)
{
    Gfs__AppendingRecord *record =
        gfs__appending_record__unpack(NULL, stored->value_bytes, stored->value);
    bool is_valid = record != NULL && record->n_handles == record->n_versions &&
                    record->n_handles <= LAZY_CHUNKS_MAX;
    for (size_t i = 0; is_valid && i < record->n_handles; i++) {
        restore(service, record->handles[i], record->versions[i]);
    }
    gfs__appending_record__free_unpacked(record, NULL);
    return is_valid ? GFS_OK : GFS_ERR_CORRUPT;
}

/* After a crash, a file may have acknowledged records beyond its recorded length (decision 70). A
 * listing waits for that only during the start. */
static bool needs_unknown_length(const struct service *service, const struct request *request)
{
    if (!service_lazy_recovers_any(service) || service_is_outdated(service)) {
        return false;
    }
    if (request_has(request, REQUEST_LISTS_LENGTHS)) {
        return service_has_just_started(service);
    }
    if (!request_has(request, REQUEST_NEEDS_LENGTH)) {
        return false;
    }
    struct inode *file = request->path_count > 0 ? request->paths[0].at.inode : NULL;
    if (request->path_count == 0 && ns_inode_live(request->ns, request->file.id, &file) != GFS_OK) {
        return false;
    }
    return file != NULL && service_lazy_recovers(service, inode_id(file));
}

static void guard(struct service *service, struct request *request)
{
    if (needs_unknown_length(service, request)) {
        service_refuse(request->rpc, GFS_ERR_STARTING,
                       "the master stopped during appends and waits for the chunkservers to report "
                       "the file's length; see gfsctl servers");
    } else {
        pipeline_proceed(service, request);
    }
}

const struct master_module lazy_module = {
    .state_bytes = sizeof(struct service_lazy),
    .load = load,
    .guard = guard,
};
