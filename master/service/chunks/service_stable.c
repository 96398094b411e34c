/*
 * Tells a client which chunks it may keep on its disk. Layer 6.
 *
 * A write changes the replicas at once, but the file's change counter only at its commit, which a
 * dead writer never sends. So a chunk is stable only while nobody is using its lease. After that,
 * every write is followed by another version or another counter:
 *
 *   a new writer asks for a lease, and gets a new version (lease_freeze)
 *   a session opens the file again and reuses its lease: it commits, or it dies and is fenced
 *
 * The kernel's pages have no such check. A dead session's files are invalidated by its fence. Those
 * of any other writer are invalidated when its lease has ended, because it may have died too.
 *
 * Backups and gateways go by the mtime. So if no commit follows a lease for existing bytes, the
 * mtime moves once the lease has ended and no session can write the file.
 */
#include <assert.h>
#include <stdlib.h>
#include <uthash.h>

#include "chunks.h"

#define LEASED_FILES_MAX LEASE_TABLE_MAX /* beyond that, the oldest are invalidated early */
#define LEASED_SLICE     4000U           /* files in one tick */

/* The table is in the order of until_ms. */
struct service_leased_file {
    uint64_t inode;
    uint64_t until_ms;
    bool outdates_pages;
    bool awaits_commit;
    uint64_t mtime_ns; /* when it began to */
    UT_hash_handle hh;
};

static uint64_t mtime_of(const struct namespace *ns, const struct inode *inode)
{
    struct inode_attr attr;
    ns_attr(ns, inode, &attr);
    return (uint64_t)attr.mtime_ms * NS_NS_PER_MS + attr.mtime_extra_ns;
}

static void prolong(struct service *service, struct service_leased_file *file)
{
    file->until_ms = loop_now_ms() + service->parts.options->lease_ms;
    HASH_ADD(hh, service->leased_files, inode, sizeof(file->inode), file);
}

/* False: not now. */
static bool commit_for_writer(struct service *service, const struct service_leased_file *file)
{
    struct namespace *ns = service->parts.ns;
    struct inode *inode = NULL;
    if (ns_inode(ns, file->inode, &inode) != GFS_OK || ns_is_removed(ns, inode) ||
        mtime_of(ns, inode) != file->mtime_ns) {
        return true;
    }
    if (sessions_has_writer(service->sessions, file->inode) || service->saw_impossible ||
        journal_full(service->parts.journal) ||
        ns_touch(ns, inode, true, service_wall_ms(), &service->changes) != GFS_OK) {
        return false;
    }
    journal_append(service->parts.journal, &service->changes, NULL);
    return true;
}

static void end_oldest(struct service *service, bool is_early)
{
    struct service_leased_file *file = service->leased_files;
    const struct inode_change change = {.sequence = journal_appended(service->parts.journal),
                                        .inode = file->inode,
                                        .data = true};
    if (file->outdates_pages && sessions_is_watched(service->sessions, file->inode)) {
        sessions_changed(service->sessions, &change);
    }
    assert(file->hh.prev == NULL);
    HASH_DEL(service->leased_files, file);
    if (!is_early && file->awaits_commit && !commit_for_writer(service, file)) {
        file->outdates_pages = false;
        prolong(service, file);
    } else {
        free(file);
    }
}

static struct service_leased_file *find(const struct service *service, uint64_t inode)
{
    struct service_leased_file *file;
    HASH_FIND(hh, service->leased_files, &inode, sizeof(inode), file);
    return file;
}

static struct service_leased_file *note_lease(struct service *service, uint64_t inode)
{
    if (HASH_COUNT(service->leased_files) >= LEASED_FILES_MAX) {
        end_oldest(service, true);
    }
    struct service_leased_file *file = find(service, inode);
    if (file != NULL) {
        HASH_DEL(service->leased_files, file);
    } else {
        file = need_memory(sizeof(*file));
        *file = (struct service_leased_file){.inode = inode};
    }
    prolong(service, file);
    return file;
}

void service_stable_expect_change(struct service *service, const struct chunk *chunk)
{
    const struct inode *owner = chunk != NULL ? ns_chunk_owner(service->parts.ns, chunk) : NULL;
    if (owner != NULL) {
        note_lease(service, inode_id(owner))->outdates_pages = true;
    }
}

void service_stable_note_commit(struct service *service, uint64_t inode)
{
    struct service_leased_file *file = find(service, inode);
    if (file != NULL) {
        file->awaits_commit = false;
    }
}

void service_stable_tick(struct service *service)
{
    uint64_t now_ms = loop_now_ms();
    for (uint32_t i = 0; i < LEASED_SLICE && service->leased_files != NULL &&
                         service->leased_files->until_ms <= now_ms;
         i++) {
        end_oldest(service, false);
    }
}

void service_stable_free(struct service *service)
{
    struct service_leased_file *file = service->leased_files;
    HASH_CLEAR(hh, service->leased_files);
    while (file != NULL) {
        struct service_leased_file *next = file->hh.next;
        free(file);
        file = next;
    }
}

void service_stable_note_extension(struct service *service, uint64_t handle)
{
    if (lease_is_untracked(service->leases, handle)) {
        service_stable_expect_change(service,
                                     chunkmap_find(ns_chunkmap(service->parts.ns), handle));
    }
}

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
    if (owner != NULL && !attr.anonymous && chunk->length_bytes > 0) {
        struct service_leased_file *file = note_lease(op->service, attr.inode);
        file->awaits_commit = true;
        file->mtime_ns = mtime_of(ns, owner);
    }
    if (op_has_open(op, attr.inode)) {
        service_convert_hold(op->service, grant->handle, CONVERT_HOLDER_TRACKED);
    } else if (!attr.anonymous) {
        lease_note_untracked(op->service->leases, grant);
        service_convert_hold(op->service, grant->handle, CONVERT_HOLDER_UNTRACKED);
        service_stable_expect_change(op->service, chunk);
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
