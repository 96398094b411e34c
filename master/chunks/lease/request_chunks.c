/* CHUNKS: where the replicas of a file's chunks are. */

#include "chunk_viewer.h"
#include "lease_module.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/sessions/sessions.h"

#define RECENT_MS      600000 /* for which written data may stay in a page cache */
#define PAGE_PARTS_MAX 2048U  /* in one reply, so that it fits a message */

/* A handle that is open only for writing gets the locations, but no tokens to read with. */
static bool may_read(const struct request *request)
{
    return request->open_file == NULL || (request->open_file->access & OPEN_READ) != 0 ||
           ns_access_file(request->ns, &request->user, request->file.id, false) == GFS_OK;
}

enum gfs_err service_check_knows_coding(struct op *op, const struct chunk *chunk)
{
    if (chunk_stripe_set(ns_chunkmap((struct namespace *)op->ns), chunk) == NULL ||
        (rpc_conn_peer_features(op->request->conn) & GFS_FEATURE_CODING) != 0) {
        return GFS_OK;
    }
    return op_refuse(op, GFS_ERR_BAD_FORMAT,
                     "the file is erasure-coded, and this client is too old for that; upgrade it");
}

static bool lacks_locations(const struct layout *layout, const Gfs__ChunkInfo *info)
{
    const struct striping *striping = &layout->striping;
    uint32_t missing = 0;
    for (uint32_t i = 0; i < code_parts(striping->code); i++) {
        missing += info->stripes->parts[i]->n_replicas == 0 &&
                   code_part_bytes(striping->code, striping->length_bytes, i) > 0;
    }
    return missing > striping->code.parity ||
           (layout->replicas > 0 && info->n_replicas == 0 && info->length > 0);
}

static enum gfs_err fill_chunk(const struct chunk_viewer *viewer, const struct chunk *chunk,
                               Gfs__ChunkInfo *info)
{
    struct op *op = viewer->op;
    enum gfs_err err = service_check_knows_coding(op, chunk);
    if (err != GFS_OK) {
        return err;
    }
    const struct layout layout = chunk_layout(viewer->map, chunk);
    info->handle = chunk->handle;
    info->version = chunk->version;
    info->length = chunk->length_bytes;
    info->goal = chunk_copies(chunk);
    info->cuts = chunk->cuts;
    info->family = chunk_family(viewer->map, chunk);
    info->codings = chunk_codings(viewer->map, chunk);
    info->n_replicas = viewer_replicas(viewer, chunk, &info->replicas);
    info->is_first_cached = viewer_is_first_cached(viewer, chunk);
    info->stripes = viewer_stripes(viewer, &layout);
    if (op->err == GFS_OK && !viewer->is_follower && lacks_locations(&layout, info) &&
        service_is_starting(op->service)) {
        return GFS_ERR_STARTING;
    }
    return op->err;
}

static struct chunk_viewer viewer_of(struct op *op, const struct request *request,
                                     const Gfs__ChunksRequest *msg)
{
    struct chunk_viewer viewer = {.op = op,
                                  .map = ns_chunkmap(request->ns),
                                  .holder = op->request->conn,
                                  .is_follower = request->follower != NULL,
                                  .all_replicas = msg->all_replicas};
    if (viewer.is_follower) {
        viewer.view = *request->follower;
    } else {
        viewer.view.registry = service_registry(op->service);
        viewer.view.mint = may_read(request) ? service_parts(op->service)->mint : NULL;
    }
    return viewer;
}

/* A new leader does not know which replica was the primary before. */
static bool is_recent(const struct service *service, const Gfs__Attr *attr)
{
    uint64_t leading_ms = loop_now_ms() - module_servers(service)->started_ms;
    return attr->ctime_ms > service_wall_ms() - (int64_t)min_u64(RECENT_MS, leading_ms);
}

/* Skips a bounded number of holes, and never the last chunk: every reply moves the client on. */
static uint32_t first_to_list(const struct namespace *ns, const struct inode *inode,
                              const Gfs__ChunksRequest *msg, uint32_t chunk_count)
{
    const uint32_t skip_max = msg->skip_holes ? 1u << 14 : 0;
    uint32_t first = msg->first;
    while (first - msg->first < skip_max && (uint64_t)first + 1 < chunk_count &&
           ns_chunk_at(ns, inode, first) == NULL) {
        first++;
    }
    return first;
}

enum gfs_err service_list_chunks(struct op *op, const struct request *request,
                                 const Gfs__ChunksRequest *msg, const struct inode *inode,
                                 Gfs__ChunksReply *reply)
{
    Gfs__Attr *attr = op_make_attr(op, inode);
    if (attr == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    reply->attr = attr;
    reply->age_ms = request->age_ms;
    uint32_t limit =
        msg->limit == 0 || msg->limit > SERVICE_CHUNKS_MAX ? SERVICE_CHUNKS_MAX : msg->limit;
    uint32_t first = first_to_list(request->ns, inode, msg, attr->chunk_count);
    uint32_t left = first < attr->chunk_count ? attr->chunk_count - first : 0;
    uint32_t count = left < limit ? left : limit;
    Gfs__ChunkInfo **infos = op_make_list(op, &gfs__chunk_info__descriptor, count);
    if (infos == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    struct chunk_viewer viewer = viewer_of(op, request, msg);
    viewer.is_recent = !viewer.is_follower && is_recent(op->service, attr);
    bool is_writer = request->open_file != NULL && (request->open_file->access & OPEN_WRITE) != 0;
    size_t part_count = 0;
    for (uint32_t i = 0; i < count && part_count < PAGE_PARTS_MAX; i++) {
        infos[i]->index = first + i;
        const struct chunk *chunk = ns_chunk_at(request->ns, inode, first + i);
        enum gfs_err err = chunk != NULL ? fill_chunk(&viewer, chunk, infos[i]) : GFS_OK;
        if (err != GFS_OK) {
            return err;
        }
        if (chunk != NULL && !viewer.is_follower && !is_writer) {
            lease_note_reader(service_leases(op->service), chunk->handle);
        }
        /* A writer may still have a lease of an earlier leader. */
        if (chunk != NULL && request->session != NULL &&
            chunk->version >> LEASE_EPOCH_SHIFT < module_lineage(op->service)->first_epoch &&
            service_is_young(op->service)) {
            service_stable_expect_change(op->service, chunk);
        }
        part_count += infos[i]->stripes != NULL ? infos[i]->stripes->n_parts : 0;
        reply->n_chunks = i + 1;
    }
    reply->chunks = infos;
    if (request->follower == NULL) {
        service_stable_fill_writers(op->service, inode_id(inode), reply);
    }
    if (msg->for_cache && request->follower == NULL) {
        service_stable_fill(op, inode, reply);
    }
    return op->err;
}

Gfs__ChunksReply *service_first_chunk(struct op *op, const struct request *request,
                                      const struct inode *inode)
{
    if (ns_file_format(inode) != NS_FORMAT_REGULAR || ns_is_being_freed(request->ns, inode)) {
        return NULL;
    }
    const struct chunk *chunk = ns_chunk_at(request->ns, inode, 0);
    if (chunk == NULL || ns_pending_chunk(request->ns, chunk->handle) >
                             journal_durable(service_journal(op->service))) {
        return NULL;
    }
    Gfs__ChunksRequest first = GFS__CHUNKS_REQUEST__INIT;
    first.limit = 1;
    Gfs__ChunksReply *reply = op_make_message(op, &gfs__chunks_reply__descriptor);
    if (reply == NULL) {
        return NULL;
    }
    enum gfs_err err = service_list_chunks(op, request, &first, inode, reply);
    op->detail[0] = '\0';
    return err == GFS_OK ? reply : NULL;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__ChunksRequest *msg = request->msg;
    struct inode *inode = request->file.inode;
    if (ns_is_being_freed(request->ns, inode)) {
        return GFS_ERR_STALE_HANDLE; /* the chunks that are gone would be read as holes */
    }
    enum gfs_err err = msg->all_replicas ? GFS_OK : service_check_data(op, inode, false);
    if (err != GFS_OK) {
        return err;
    }
    if (request->follower == NULL) {
        ns_anonymous_touch(request->ns, inode, ns_uptime_ms(request->ns));
    }
    return service_list_chunks(op, request, msg, inode, op->reply);
}

static void parse(struct request *request)
{
    const Gfs__ChunksRequest *msg = request->msg;
    request->file = (struct request_file){.access = REQUEST_FILE_READ, .id = msg->inode};
    request->stale_ms = msg->shadow_ms;
}

void service_require_chunks(struct read_deps *deps, const Gfs__ChunksReply *reply)
{
    for (size_t i = 0; reply != NULL && i < reply->n_chunks; i++) {
        read_require(deps, ns_pending_chunk(deps->ns, reply->chunks[i]->handle));
    }
}

static void depends(struct read_deps *deps)
{
    service_require_chunks(deps, deps->reply);
}

const struct request_type request_chunks = {
    .flags = REQUEST_READ_ONLY | REQUEST_SHOWS_LENGTHS | REQUEST_PUBLIC | REQUEST_NEEDS_LENGTH |
             REQUEST_READS_SNAPSHOTS,
    .parse = parse,
    .apply = apply,
    .depends = depends,
};
