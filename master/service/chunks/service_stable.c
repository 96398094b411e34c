/*
 * Tells a client which chunks it may keep on its disk. Layer 6.
 *
 * A write changes the replicas at once, but the file's change counter only at its commit, which a
 * dead writer never sends. So a chunk is stable only while nobody is using its lease. After that,
 * every write is followed by another version or another counter:
 *
 *   a new writer asks for a lease, and gets a new version (lease_freeze)
 *   a session opens the file again and reuses its lease: it commits, or it dies and is fenced
 */
#include "chunks.h"

/* The end of a writer shows as the release of its handle, or as the publication of its file. */
void service_stable_note_holder(const struct op *op, const struct lease_grant *grant)
{
    const struct namespace *ns = op->service->parts.ns;
    const struct chunk *chunk = chunkmap_find(ns_chunkmap(op->service->parts.ns), grant->handle);
    const struct inode *owner = chunk != NULL ? ns_chunk_owner(ns, chunk) : NULL;
    struct inode_attr attr = {0};
    if (owner != NULL) {
        ns_attr(ns, owner, &attr);
    }
    if (op_has_open(op, attr.inode)) {
        service_convert_hold(op->service, grant->handle, CONVERT_HOLDER_TRACKED);
    } else if (!attr.anonymous) {
        lease_note_untracked(op->service->leases, grant);
        service_convert_hold(op->service, grant->handle, CONVERT_HOLDER_UNTRACKED);
    }
}

static bool is_stable(struct service *service, const struct chunk *chunk, bool has_writers)
{
    uint64_t now_ms = loop_now_ms();
    uint64_t lease_ms = service->parts.options->lease_ms;
    if (!chunk_has_replicas(ns_chunkmap(service->parts.ns), chunk)) {
        return true;
    }
    /* The table forgets a lease whose primary has gone down. */
    if (chunk->truncating || (chunk->doubted && now_ms < service->doubted_ms + lease_ms)) {
        return false;
    }
    if (lease_is_known(service->leases, chunk->handle)) {
        return lease_freeze(service->leases, chunk->handle, has_writers, now_ms);
    }
    /* An earlier leader's lease may be live, unless the chunk is shared and so never written. */
    return chunk->references > 1 || now_ms >= service->started_ms + lease_ms;
}

void service_stable_fill(struct op *op, const struct inode *inode, Gfs__ChunksReply *reply)
{
    struct service *service = op->service;
    const struct namespace *ns = service->parts.ns;
    uint8_t cluster_id[GFS_UUID_BYTES];
    ns_cluster_id(ns, cluster_id);
    reply->cluster_id = op_copy(op, cluster_id, sizeof(cluster_id));
    bool has_writers = sessions_has_writer(service->sessions, inode_id(inode));
    bool needs_encryption =
        service->parts.options->require_encryption || ns_label(ns, inode) == LABEL_ENCRYPTED;
    for (size_t i = 0; i < reply->n_chunks; i++) {
        Gfs__ChunkInfo *info = reply->chunks[i];
        const struct chunk *chunk = ns_chunk_at(ns, inode, info->index);
        if (chunk != NULL) {
            info->needs_encryption = needs_encryption || chunk->encrypted;
            info->is_stable = !info->needs_encryption && is_stable(service, chunk, has_writers);
        }
    }
}
