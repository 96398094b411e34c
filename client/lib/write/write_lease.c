#include "write_lease.h"

#include <string.h>

static bool lease_is_other(const struct write_lease *old, const struct write_lease *lease)
{
    return old->handle != lease->handle && (old->family == 0 || old->family != lease->family);
}

bool write_lease_is_cut(const struct write_lease *old, const struct write_lease *lease)
{
    if (lease->handle == 0)
        return true;
    if (old->cuts / GFS_CUTS_LOSS != lease->cuts / GFS_CUTS_LOSS)
        return false;
    return old->cuts != lease->cuts || lease_is_other(old, lease);
}

static enum gfs_err check_lineage(const struct write_lease *old, const struct write_lease *lease)
{
    bool copied = old->handle != lease->handle;
    if (lease_is_other(old, lease) || (!copied && lease->version < old->version))
        return GFS_ERR_NO_REPLICA;
    return old->cuts != lease->cuts ? GFS_ERR_STALE_VERSION : GFS_OK;
}

bool write_lease_has_other_servers(const struct write_lease *old, const struct write_lease *lease)
{
    /* Parts hold all that the replicas had, and later replicas may be on any servers. */
    if (check_lineage(old, lease) != GFS_OK || old->codings != lease->codings ||
        (old->striping.code.data != 0 && old->replica_count == 0)) {
        return false;
    }
    for (uint32_t i = 0; i < old->replica_count; i++) {
        for (uint32_t k = 0; k < lease->replica_count; k++) {
            if (memcmp(old->replicas[i].server, lease->replicas[k].server, GFS_UUID_BYTES) == 0) {
                return false;
            }
        }
    }
    return true;
}

enum gfs_err write_lease_descends(const struct write_lease *old, const struct write_lease *lease)
{
    return write_lease_has_other_servers(old, lease) ? GFS_ERR_NO_REPLICA
                                                     : check_lineage(old, lease);
}

bool write_lease_has_same_replicas(const struct write_lease *old, const struct write_lease *lease)
{
    if (old->replica_count != lease->replica_count)
        return false;
    for (uint32_t i = 0; i < old->replica_count; i++)
        if (memcmp(old->replicas[i].server, lease->replicas[i].server, GFS_UUID_BYTES) != 0 ||
            strcmp(old->replicas[i].addr, lease->replicas[i].addr) != 0)
            return false;
    return true;
}
