/*
 * After a restore or an accepted rollback: finds the chunks that were replaced since. Layer 6.
 *
 * A conversion deletes what the backup knows, and so does the removal of a snapshot after a copy on
 * write. Only the metadata copies on chunkservers say what took its place. So this master reads
 * them before it overwrites them:
 *
 *   a server is up --FACTS, page by page--> findings --all are read--> ns_layout_adopt
 *                                       --durable--> servers report again, and the export goes on
 *
 * The CA takes its own records among the copies at once.
 *
 * Nothing of this is stored. While orphans are kept, each start reads all copies again, and so does
 * each server's first registration.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "common/pack/pack.h"
#include "common/process/process.h"
#include "copies.h"
#include "master/chunks/lease/lease_module.h"
#include "master/cluster/ca/ca_module.h"
#include "master/cluster/format/format_module.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/cluster/signin/signin_module.h"
#include "rebuild.pb-c.h"

#define ADOPT_CALLS_MAX    4U
#define ADOPT_CALL_MS      60000U
#define ADOPT_TRIES        3U
#define ADOPT_SLICE        1000U     /* findings in one tick */
#define ADOPT_FINDINGS_MAX 50000000U /* at about 250 bytes each */
#define ADOPT_KEY_BYTES    1024U
#define SEGMENT_CHUNKS     64U

/* What the copies say about a handle, as far as it differs from the namespace. */
struct finding {
    uint64_t handle;
    Gfs__ChunkRecord record; /* without keepers; version 0: none was found */
    uint64_t inode;          /* a file that has an older handle in this place; 0: none */
    uint32_t index;
    UT_hash_handle hh;
};

/* The pages of one server. */
struct reading {
    struct service_adopt *adopt;
    bool is_used;
    uint16_t slot;
    enum gfs_err err;
    Gfs__FactsReply *page;
    uint8_t after[ADOPT_KEY_BYTES];
    size_t after_bytes;
    struct loop_task task;
};

struct service_adopt {
    struct service *service;
    struct seal *seal;
    struct finding *findings;
    struct reading readings[ADOPT_CALLS_MAX];
    uint32_t origin_epoch;
    uint8_t tries_left[REGISTRY_SERVERS_MAX]; /* 0: the server has been read */
    uint64_t adopted;                         /* since the servers last reported */
    uint64_t sequence;                        /* of the last adoption in the journal */
};

/* ---- findings ------------------------------------------------------------------------------ */

static struct finding *finding_of(struct service_adopt *adopt, uint64_t handle)
{
    struct finding *finding = NULL;
    HASH_FIND(hh, adopt->findings, &handle, sizeof(handle), finding);
    if (finding == NULL && HASH_COUNT(adopt->findings) < ADOPT_FINDINGS_MAX) {
        finding = calloc(1, sizeof(*finding));
        if (finding != NULL) {
            finding->handle = handle;
            HASH_ADD(hh, adopt->findings, handle, sizeof(handle), finding);
        }
    }
    return finding;
}

static enum gfs_err note_chunk(struct service_adopt *adopt, uint64_t handle,
                               const Gfs__ChunkRecord *record)
{
    const struct namespace *ns = service_ns(adopt->service);
    const struct chunk *chunk = chunkmap_find(ns_chunkmap(service_ns(adopt->service)), handle);
    if (chunk != NULL ? record->codings == 0 || !ns_chunk_is_outdated(ns, chunk, record)
                      : record->family == 0) {
        return GFS_OK;
    }
    struct finding *finding = finding_of(adopt, handle);
    if (finding == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    bool is_newer =
        record->version > finding->record.version ||
        (record->version == finding->record.version && record->length > finding->record.length);
    if (finding->record.version == 0 || ns_layout_is_later(record, &finding->record) ||
        (is_newer && !ns_layout_is_later(&finding->record, record))) {
        finding->record = *record;
        finding->record.keepers = NULL;
        finding->record.n_keepers = 0;
    }
    return GFS_OK;
}

static struct chunk *chunk_in(struct namespace *ns, uint64_t inode, uint64_t index,
                              struct inode **ret_file)
{
    struct inode_attr attr;
    if (index >= NS_FILE_CHUNKS_MAX || ns_inode(ns, inode, ret_file) != GFS_OK) {
        return NULL;
    }
    ns_attr(ns, *ret_file, &attr);
    return attr.type == INODE_FILE ? ns_chunk_at(ns, *ret_file, (uint32_t)index) : NULL;
}

static enum gfs_err note_place(struct service_adopt *adopt, uint64_t inode, uint64_t index,
                               uint64_t handle)
{
    struct inode *file = NULL;
    const struct chunk *chunk = chunk_in(service_ns(adopt->service), inode, index, &file);
    if (chunk == NULL || handle <= chunk->handle) {
        return GFS_OK;
    }
    struct finding *finding = finding_of(adopt, handle);
    if (finding == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    finding->inode = inode;
    finding->index = (uint32_t)index;
    return GFS_OK;
}

static enum gfs_err note_segment(struct service_adopt *adopt, const uint8_t *key,
                                 const Gfs__ChunkSegmentRecord *record)
{
    uint64_t first = (uint64_t)be32_get(key + RECORD_NAME_KEY_BYTES) * SEGMENT_CHUNKS;
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < record->n_handles; i++) {
        err = note_place(adopt, be64_get(key + 1), first + i, record->handles[i]);
    }
    return err;
}

static const ProtobufCMessageDescriptor *descriptor_of(const ProtobufCBinaryData *key)
{
    if (key->len == RECORD_SEGMENT_KEY_BYTES && key->data[0] == RECORD_KIND_SEGMENT) {
        return &gfs__chunk_segment_record__descriptor;
    }
    if (key->len == RECORD_NAME_KEY_BYTES && key->data[0] == RECORD_KIND_CHUNK) {
        return &gfs__chunk_record__descriptor;
    }
    if (key->len == RECORD_NAME_KEY_BYTES && key->data[0] == RECORD_KIND_INODE) {
        return &gfs__inode_record__descriptor;
    }
    return NULL;
}

static enum gfs_err note_fact(struct service_adopt *adopt, const Gfs__Fact *fact)
{
    const ProtobufCMessageDescriptor *descriptor = fact->gone ? NULL : descriptor_of(&fact->key);
    void *record = descriptor != NULL ? protobuf_c_message_unpack(descriptor, NULL, fact->value.len,
                                                                  fact->value.data)
                                      : NULL;
    if (record == NULL) {
        return GFS_OK;
    }
    uint64_t id = be64_get(fact->key.data + 1);
    enum gfs_err err = GFS_OK;
    if (fact->key.data[0] == RECORD_KIND_CHUNK) {
        err = note_chunk(adopt, id, record);
    } else if (fact->key.data[0] == RECORD_KIND_INODE) {
        err = note_place(adopt, id, 0, ((const Gfs__InodeRecord *)record)->first_handle);
    } else {
        err = note_segment(adopt, fact->key.data, record);
    }
    protobuf_c_message_free_unpacked(record, NULL);
    return err;
}

/* With credentials, a fact that the masters have not sealed is ignored. */
static enum gfs_err note_sealed(struct service_adopt *adopt, const Gfs__Fact *fact)
{
    Gfs__Fact opened;
    if (adopt->seal == NULL) {
        return note_fact(adopt, fact);
    }
    enum gfs_err err = tell_seal_open(adopt->seal, fact, &opened);
    if (err != GFS_OK) {
        return err == GFS_ERR_CORRUPT ? GFS_OK : err;
    }
    const struct change record = {true, opened.key.data, opened.key.len, opened.value.data,
                                  opened.value.len};
    int kind = !opened.gone && opened.key.len > 0 ? opened.key.data[0] : 0;
    if (kind == RECORD_KIND_CA) {
        err = service_ca_adopt(adopt->service, &record);
    } else if (kind == RECORD_KIND_ACCOUNT) {
        err = service_signin_adopt(adopt->service, &record);
    } else {
        err = note_fact(adopt, &opened);
    }
    free(opened.key.data);
    return err;
}

/* ---- reading the copies -------------------------------------------------------------------- */

static void page_arrived(struct loop_task *task);

static void page_done(void *arg, const struct rpc_answer *answer)
{
    struct reading *reading = arg;
    reading->err = answer->err;
    if (answer->err == GFS_OK) { /* the answer lives only during this call, on another thread */
        reading->page = (Gfs__FactsReply *)pack_copy(answer->msg);
        reading->err = reading->page != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    }
    reading->task.fn = page_arrived;
    loop_post(service_loop(reading->adopt->service), &reading->task);
}

static void ask(struct reading *reading)
{
    const struct service *service = reading->adopt->service;
    const struct registry_server *server = registry_get(service_registry(service), reading->slot);
    Gfs__FactsRequest msg = GFS__FACTS_REQUEST__INIT;
    msg.after.data = reading->after;
    msg.after.len = reading->after_bytes;
    reading->is_used = server->up && !service_is_stopping(service);
    if (reading->is_used) {
        rpc_call(server->link, &(struct rpc_call_args){.type = GFS_MSG_FACTS,
                                                       .msg = &msg.base,
                                                       .timeout_ms = ADOPT_CALL_MS,
                                                       .done = page_done,
                                                       .arg = reading});
    }
}

static enum gfs_err take_page(struct reading *reading, bool *ret_more)
{
    const Gfs__FactsReply *page = reading->page;
    for (size_t i = 0; i < page->n_facts; i++) {
        const ProtobufCBinaryData *key = &page->facts[i]->key;
        if (key->len == 0 || key->len > sizeof(reading->after)) {
            return GFS_ERR_CORRUPT;
        }
        enum gfs_err err = note_sealed(reading->adopt, page->facts[i]);
        if (err != GFS_OK) {
            return err;
        }
        memcpy(reading->after, key->data, key->len);
        reading->after_bytes = key->len;
    }
    *ret_more = page->more && page->n_facts > 0;
    return GFS_OK;
}

static void page_arrived(struct loop_task *task)
{
    struct reading *reading = container_of(task, struct reading, task);
    struct service_adopt *adopt = reading->adopt;
    bool more = false;
    enum gfs_err err = service_is_stopping(adopt->service) ? GFS_ERR_CONN : reading->err;
    if (err == GFS_OK) {
        err = take_page(reading, &more);
    }
    gfs__facts_reply__free_unpacked(reading->page, NULL);
    reading->page = NULL;
    reading->is_used = false;
    if (more) {
        ask(reading);
    } else if (err == GFS_OK) {
        adopt->tries_left[reading->slot] = 0;
    } else if (err != GFS_ERR_CONN) { /* two other servers have the same copies */
        adopt->tries_left[reading->slot]--;
        log_event(LOG_WARN, "facts_refused", "addr=%s error=%s",
                  registry_get(service_registry(adopt->service), reading->slot)->addr,
                  gfs_err_name(err));
    }
}

static bool is_unread(const struct service_adopt *adopt, uint16_t slot)
{
    const struct registry_server *server = registry_get(service_registry(adopt->service), slot);
    return server->up && server->knows_coding && adopt->tries_left[slot] > 0;
}

static bool has_unread(const struct service_adopt *adopt)
{
    for (size_t slot = 0; slot < service_registry(adopt->service)->count; slot++) {
        if (is_unread(adopt, (uint16_t)slot)) {
            return true;
        }
    }
    return false;
}

static void begin_reading(struct service_adopt *adopt, uint16_t slot)
{
    struct reading *unused = NULL;
    for (struct reading *at = adopt->readings; at < adopt->readings + ADOPT_CALLS_MAX; at++) {
        if (at->is_used && at->slot == slot) {
            return;
        }
        unused = at->is_used ? unused : at;
    }
    if (unused != NULL) {
        *unused = (struct reading){.adopt = adopt, .slot = slot};
        ask(unused);
    }
}

/* ---- adopting ------------------------------------------------------------------------------ */

static bool is_found(const struct chunkmap *map, const struct chunk *chunk)
{
    return chunk->length_bytes == 0 || chunk_count_locations(map, chunk, CHUNK_LOCATION_OK) > 0;
}

static bool is_readable(const struct chunkmap *map, const struct chunk *chunk)
{
    const struct stripe_set *set = chunk_stripe_set(map, chunk);
    uint32_t found = 0;
    for (uint32_t i = 0; set != NULL && i < code_parts(set->code); i++) {
        found += is_found(map, stripe_set_part(map, set, i));
    }
    return (set == NULL || found >= set->code.data) &&
           (!chunk_has_replicas(map, chunk) || is_found(map, chunk));
}

/* As with replicas, the later version of a chunk wins, unless it is of a fork. A copy is needed
 * only if the chunk is gone. */
static bool is_wanted(const struct service *service, const struct chunk *chunk,
                      const struct finding *finding)
{
    const struct namespace *ns = service_ns(service);
    const Gfs__ChunkRecord *record = &finding->record;
    bool readable = is_readable(ns_chunkmap(service_ns(service)), chunk);
    if (chunk->handle != finding->handle) {
        return !readable;
    }
    bool misses_writes = chunk->version > record->version && record_layout(record).replicas == 0;
    bool is_ours = chunk->version >> LEASE_EPOCH_SHIFT >= ns_origin(ns)->epoch;
    const struct lineage_run *origin = service_lineage_origin(service);
    return ns_chunk_is_outdated(ns, chunk, record) &&
           (!readable || !(misses_writes || is_ours || (origin != NULL && origin->forked)));
}

static void drop_leases(struct service *service, const struct chunk *chunk)
{
    const struct layout layout = chunk_layout(ns_chunkmap(service_ns(service)), chunk);
    lease_drop(service_leases(service), chunk->handle, GFS_ERR_STALE_VERSION);
    for (uint32_t i = 0; i < code_parts(layout.striping.code); i++) {
        lease_drop(service_leases(service), layout.first_part + i, GFS_ERR_STALE_VERSION);
    }
}

/* False: try again later. */
static bool adopt_one(struct service_adopt *adopt, const struct finding *finding)
{
    struct service *service = adopt->service;
    struct namespace *ns = service_ns(service);
    struct inode *file = NULL;
    char detail[RPC_DETAIL_MAX_BYTES];
    struct chunk *chunk = chunkmap_find(ns_chunkmap(ns), finding->handle);
    if (chunk == NULL && finding->inode != 0) {
        chunk = chunk_in(ns, finding->inode, finding->index, &file);
    }
    if (chunk == NULL || chunk_released(chunk) || finding->record.version == 0 ||
        !is_wanted(service, chunk, finding)) {
        return true;
    }
    /* The parts prove that the format was raised, even if this metadata is from before that. */
    bool was_coded = finding->record.codings > 0;
    if (lease_is_moving(service_leases(service), chunk->handle) ||
        (file != NULL && service_before_change(service, file) != GFS_OK) ||
        (was_coded && service_upgrade_reserve(service, RECORD_FORMAT_CODING, detail) != GFS_OK)) {
        service_end_change(service);
        return false;
    }
    drop_leases(service, chunk);
    enum gfs_err err = file != NULL
                           ? ns_layout_adopt_copy(ns, file, finding->index, finding->handle,
                                                  &finding->record, service_changes(service))
                           : ns_layout_adopt(ns, chunk, &finding->record, service_changes(service));
    if (err != GFS_OK) {
        service_end_change(service);
        return err == GFS_ERR_INVAL;
    }
    if (was_coded) {
        service_format_raise(service, RECORD_FORMAT_CODING);
    }
    chunk = chunkmap_find(ns_chunkmap(ns), finding->handle);
    chunk_clear_locations(ns_chunkmap(ns), chunk);
    uint64_t inode = 0;
    if (finding->record.length > chunk->length_bytes && chunk->references == 1) {
        /* If this fails, the chunk keeps the length that it has in the backup. */
        err = service_append_recover(service, chunk, finding->record.length, &inode);
        (void)err;
    }
    service_save(service);
    adopt->sequence = journal_appended(service_journal(service));
    adopt->adopted++;
    return true;
}

static void adopt_slice(struct service_adopt *adopt)
{
    struct service *service = adopt->service;
    struct finding *finding = NULL;
    struct finding *next = NULL;
    uint32_t count = 0;
    HASH_ITER (hh, adopt->findings, finding, next) {
        if (count++ == ADOPT_SLICE || journal_full(service_journal(service)) ||
            !adopt_one(adopt, finding)) {
            return;
        }
        assert(finding->hh.prev == NULL);
        HASH_DEL(adopt->findings, finding);
        free(finding);
    }
}

/* ---- life ---------------------------------------------------------------------------------- */

static bool is_needed(const struct service *service)
{
    const struct ns_origin *origin = ns_origin(service_ns(service));
    return origin->kind == NS_ORIGIN_BACKUP && origin->keeps_unknown &&
           service_parts(service)->export_log != NULL;
}

bool service_adopt_is_busy(const struct service *service)
{
    const struct service_adopt *adopt = module_adopt(service);
    return is_needed(service) &&
           (adopt->origin_epoch != ns_origin(service_ns(service))->epoch ||
            adopt->findings != NULL || adopt->adopted > 0 || has_unread(adopt));
}

bool service_adopt_tick(struct service *service)
{
    struct service_adopt *adopt = module_adopt(service);
    if (!service_adopt_is_busy(service)) {
        return false;
    }
    if (adopt->origin_epoch != ns_origin(service_ns(service))->epoch) {
        adopt->origin_epoch = ns_origin(service_ns(service))->epoch;
        memset(adopt->tries_left, ADOPT_TRIES, sizeof(adopt->tries_left));
    }
    for (size_t slot = 0; slot < service_registry(service)->count; slot++) {
        if (is_unread(adopt, (uint16_t)slot)) {
            begin_reading(adopt, (uint16_t)slot);
        }
    }
    if (has_unread(adopt) || !service_may_export(service)) {
        return false;
    }
    adopt_slice(adopt);
    if (adopt->findings != NULL || adopt->adopted == 0 ||
        journal_durable(service_journal(service)) < adopt->sequence) {
        return false;
    }
    service_event(service, EVENT_LATER_LAYOUTS_FOUND, "chunks=%llu",
                  (unsigned long long)adopt->adopted);
    adopt->adopted = 0;
    return true;
}

static enum gfs_err service_adopt_init(struct service *service)
{
    if (service_parts(service)->export_log == NULL) {
        return GFS_OK;
    }
    module_adopt(service)->service = service;
    return tell_seal_new(service_options(service)->auth, &module_adopt(service)->seal);
}

static void service_adopt_free(struct service *service)
{
    struct service_adopt *adopt = module_adopt(service);
    HASH_FREE_ALL(adopt->findings);
    for (uint32_t i = 0; i < ADOPT_CALLS_MAX; i++) {
        gfs__facts_reply__free_unpacked(adopt->readings[i].page, NULL);
    }
    seal_free(adopt->seal);
}

const struct master_module adopt_module = {
    .state_bytes = sizeof(struct service_adopt),
    .init = service_adopt_init,
    .release = service_adopt_free,
};
