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

#include "lease_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/fs/sessions/sessions.h"
#include "master/fs/sessions/sessions_module.h"

#define LEASED_FILES_MAX LEASE_TABLE_MAX /* beyond that, the oldest are invalidated early */
#define LEASED_SLICE     4000U           /* files in one tick */

/* The table is in the order of until_ms. */
struct service_leased_file {
    uint64_t inode;
    uint64_t until_ms;
    uint64_t granted_ms; /* its last lease during a fence */
    bool outdates_pages;
    bool awaits_commit;
    uint64_t mtime_ns; /* when it began to */
    UT_hash_handle hh;
};

struct service_stable {
    struct service_leased_file *files;
};

static uint64_t mtime_of(const struct namespace *ns, const struct inode *inode)
{
    struct inode_attr attr;
    ns_attr(ns, inode, &attr);
    return (uint64_t)attr.mtime_ms * NS_NS_PER_MS + attr.mtime_extra_ns;
}

static void prolong(struct service *service, struct service_leased_file *file)
{
    file->until_ms = loop_now_ms() + service_options(service)->lease_ms;
    HASH_ADD(hh, module_stable(service)->files, inode, sizeof(file->inode), file);
}

/* False: not now. */
static bool commit_for_writer(struct service *service, const struct service_leased_file *file)
{
    struct namespace *ns = service_ns(service);
    struct inode *inode = NULL;
    if (ns_inode(ns, file->inode, &inode) != GFS_OK || ns_is_removed(ns, inode) ||
        mtime_of(ns, inode) != file->mtime_ns) {
        return true;
    }
    if (sessions_has_writer(service_sessions(service), file->inode) ||
        service_is_outdated(service) || journal_full(service_journal(service)) ||
        ns_touch(ns, inode, true, service_wall_ms(), service_changes(service)) != GFS_OK) {
        return false;
    }
    service_save(service);
    return true;
}

static void end_oldest(struct service *service, bool is_early)
{
    struct service_leased_file *file = module_stable(service)->files;
    const struct inode_change change = {.sequence = journal_appended(service_journal(service)),
                                        .inode = file->inode,
                                        .data = true};
    if (file->outdates_pages && sessions_is_watched(service_sessions(service), file->inode)) {
        sessions_changed(service_sessions(service), &change);
    }
    assert(file->hh.prev == NULL);
    HASH_DEL(module_stable(service)->files, file);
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
    HASH_FIND(hh, module_stable(service)->files, &inode, sizeof(inode), file);
    return file;
}

static struct service_leased_file *note_lease(struct service *service, uint64_t inode)
{
    if (HASH_COUNT(module_stable(service)->files) >= LEASED_FILES_MAX) {
        end_oldest(service, true);
    }
    struct service_leased_file *file = find(service, inode);
    if (file != NULL) {
        HASH_DEL(module_stable(service)->files, file);
    } else {
        file = need_memory(sizeof(*file));
        *file = (struct service_leased_file){.inode = inode};
    }
    prolong(service, file);
    return file;
}

void service_stable_expect_change(struct service *service, const struct chunk *chunk)
{
    const struct inode *owner = chunk != NULL ? ns_chunk_owner(service_ns(service), chunk) : NULL;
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

void service_stable_note_grant(struct service *service, uint64_t handle)
{
    const struct inode *owner = service_chunk_owner(service, handle);
    if (owner != NULL) {
        note_lease(service, inode_id(owner))->granted_ms = loop_now_ms();
    }
}

bool service_stable_was_leased(const struct service *service, uint64_t inode, uint64_t since_ms)
{
    const struct service_leased_file *file = find(service, inode);
    return file != NULL && file->granted_ms >= since_ms;
}

static void service_stable_tick(struct service *service)
{
    uint64_t now_ms = loop_now_ms();
    for (uint32_t i = 0; i < LEASED_SLICE && module_stable(service)->files != NULL &&
                         module_stable(service)->files->until_ms <= now_ms;
         i++) {
        end_oldest(service, false);
    }
}

static void service_stable_free(struct service *service)
{
    HASH_FREE_ALL(module_stable(service)->files);
}

void service_stable_note_extension(struct service *service, uint64_t handle)
{
    if (lease_is_untracked(service_leases(service), handle)) {
        service_stable_expect_change(service,
                                     chunkmap_find(ns_chunkmap(service_ns(service)), handle));
    }
}

/* The end of a writer shows as the release of its handle, or as the publication of its file. */
void service_stable_note_holder(const struct op *op, const struct lease_grant *grant)
{
    const struct namespace *ns = service_ns(op->service);
    const struct chunk *chunk = chunkmap_find(ns_chunkmap(service_ns(op->service)), grant->handle);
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
    bool is_tracked = op_has_open(op, attr.inode);
    if (!is_tracked && attr.anonymous) {
        return;
    }
    service_chunk_event(op->service, (struct chunk_event){CHUNK_EVENT_LEASED, grant->handle,
                                                          .is_tracked = is_tracked});
    if (!is_tracked) {
        lease_note_untracked(service_leases(op->service), grant);
        service_stable_expect_change(op->service, chunk);
    }
}

static bool is_stable(struct service *service, const struct chunk *chunk, bool has_writers)
{
    uint64_t now_ms = loop_now_ms();
    uint64_t lease_ms = service_options(service)->lease_ms;
    if (!chunk_has_replicas(ns_chunkmap(service_ns(service)), chunk)) {
        return true;
    }
    /* The table forgets a lease whose primary has gone down. */
    if (chunk->truncating ||
        (chunk->doubted && now_ms < module_servers(service)->doubted_ms + lease_ms)) {
        return false;
    }
    if (lease_is_known(service_leases(service), chunk->handle)) {
        return lease_freeze(service_leases(service), chunk->handle, has_writers, now_ms);
    }
    /* An earlier leader's lease may be live, unless the chunk is shared and so never written. */
    return chunk->references > 1 || now_ms >= module_servers(service)->started_ms + lease_ms;
}

void service_stable_fill_writers(struct service *service, uint64_t inode, Gfs__ChunksReply *reply)
{
    const struct service_leased_file *file = find(service, inode);
    reply->is_unsynced = file != NULL && file->awaits_commit;
    reply->has_writer = reply->is_unsynced || (file != NULL && file->outdates_pages) ||
                        sessions_has_writer(service_sessions(service), inode);
}

void service_stable_fill(struct op *op, const struct inode *inode, Gfs__ChunksReply *reply)
{
    struct service *service = op->service;
    const struct namespace *ns = service_ns(service);
    uint8_t cluster_id[GFS_UUID_BYTES];
    ns_cluster_id(ns, cluster_id);
    reply->cluster_id = op_copy(op, cluster_id, sizeof(cluster_id));
    bool has_writers = sessions_has_writer(service_sessions(service), inode_id(inode));
    bool needs_encryption =
        service_options(service)->require_encryption || ns_label(ns, inode) == LABEL_ENCRYPTED;
    for (size_t i = 0; i < reply->n_chunks; i++) {
        Gfs__ChunkInfo *info = reply->chunks[i];
        const struct chunk *chunk = ns_chunk_at(ns, inode, info->index);
        if (chunk != NULL) {
            info->needs_encryption = needs_encryption || chunk->encrypted;
            info->is_stable = !info->needs_encryption && is_stable(service, chunk, has_writers);
        }
    }
}

const struct master_module stable_module = {
    .state_bytes = sizeof(struct service_stable),
    .tick = service_stable_tick,
    .release = service_stable_free,
};
