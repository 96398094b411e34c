/* Commits a new length of a chunk that is appended to, for APPENDED and for recoveries. */
#include "lease_module.h"

/* Finds the chunk's index in its file. Searches from the end, where records are appended. */
static bool find_index(const struct service *service, const struct inode *inode,
                       const struct inode_attr *attr, const struct chunk *chunk,
                       uint32_t *ret_index)
{
    for (uint32_t index = attr->chunk_count; index > 0; index--) {
        if (ns_chunk_at(service_ns(service), inode, index - 1) == chunk) {
            *ret_index = index - 1;
            return true;
        }
    }
    return false;
}

enum gfs_err service_append_commit(struct service *service, const struct chunk *chunk,
                                   uint32_t length_bytes, uint64_t *ret_inode)
{
    uint32_t index = 0;
    struct inode *inode = ns_chunk_owner(service_ns(service), chunk);
    struct inode_attr attr;
    if (inode == NULL || ns_is_removed(service_ns(service), inode)) {
        return GFS_ERR_STALE_HANDLE;
    }
    ns_attr(service_ns(service), inode, &attr);
    if (!find_index(service, inode, &attr, chunk, &index)) {
        return GFS_ERR_STALE_HANDLE;
    }
    if (length_bytes > attr.chunk_size_bytes) {
        return GFS_ERR_INVAL;
    }
    const struct ns_commit_chunk commit = {.index = index,
                                           .handle = chunk->handle,
                                           .version = chunk->version,
                                           .length_bytes = length_bytes};
    *ret_inode = attr.inode;
    service_stable_note_commit(service, inode_id(inode));
    return ns_commit_appended(service_ns(service), inode,
                              (uint64_t)index * attr.chunk_size_bytes + length_bytes, &commit, 1,
                              service_wall_ms(), service_changes(service));
}

enum gfs_err service_append_recover(struct service *service, const struct chunk *chunk,
                                    uint32_t length_bytes, uint64_t *ret_inode)
{
    unsigned former = ns_add_exemptions(service_ns(service), EXEMPT_QUOTAS);
    enum gfs_err err = service_append_commit(service, chunk, length_bytes, ret_inode);
    ns_reset_exemptions(service_ns(service), former);
    return err;
}
