/* Decides which write delegations are granted. Layer 6. docs/internals/delegations.md. */
#include <string.h>

#include "master/chunks/placement/placement_module.h"
#include "master/cluster/pairs/pairs.h"
#include "sessions_impl.h"
#include "sessions_shell.h"

#define SETGID_OR_STICKY 03000U
#define LIMIT_RESERVE    20U /* this part of a limit is left for changes that are on their way */

static bool has_room(const struct write_delegations *all, const struct write_holder *holder)
{
    return HASH_COUNT(all->by_inode) < WRITE_DELEGATIONS_MAX &&
           holder->count < WRITE_DELEGATIONS_SESSION_MAX / 2;
}

bool service_delegate_locks(struct service *service, struct session *session, uint64_t file,
                            uint64_t sequence)
{
    struct write_delegations *all = service_write_delegations(service);
    struct inode *inode = NULL;
    if (!service_may_delegate_writes(service) || write_delegation_find(all, file) != NULL ||
        ns_inode_live(service_ns(service), file, &inode) != GFS_OK ||
        ns_file_format(inode) != NS_FORMAT_REGULAR) {
        return false;
    }
    const struct write_delegation wanted = {.inode = file,
                                            .holder = write_holder_get(all, session->record.id),
                                            .kind = WRITE_DELEGATION_FILE,
                                            .lowest = sequence};
    return wanted.holder != NULL && has_room(all, wanted.holder) &&
           session_delegate_alone(service_sessions(service), session, file) &&
           write_delegation_add(all, &wanted, NULL);
}

/* ---- directories ---- */

/* Buckets keep their settings in such attributes. */
static bool has_system_xattr(const struct namespace *ns, const struct inode *dir)
{
    static const char PREFIX[] = "system.";
    struct xattr_entry entry;
    for (size_t at = 0; xattr_list_next(ns_rare(ns, dir)->xattrs, &at, &entry);) {
        if (entry.name.len_bytes >= strlen(PREFIX) &&
            memcmp(entry.name.data, PREFIX, strlen(PREFIX)) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_near(const struct namespace *ns, enum limit limit)
{
    struct limit_use use = ns_limit_use(ns, limit);
    return use.used >= use.max - use.max / LIMIT_RESERVE;
}

bool service_is_plain_dir(const struct service *service, const struct inode *dir)
{
    const struct namespace *ns = service_ns(service);
    struct policy_value value;
    struct inode_attr attr;
    ns_attr(ns, dir, &attr);
    if (!service_may_delegate_writes(service) || attr.type != INODE_DIR ||
        (attr.mode & SETGID_OR_STICKY) != 0 || op_has_xattrs(ns, dir) ||
        ns_policy(ns, dir, POLICY_QUOTA_BYTES, &value) ||
        ns_policy(ns, dir, POLICY_QUOTA_FILES, &value) || ns_retention_has_default(ns, dir) ||
        service_pairing(service, dir) != SERVICE_UNPAIRED || is_near(ns, LIMIT_INODES) ||
        is_near(ns, LIMIT_METADATA_MEMORY) || service_is_nearly_full(service)) {
        return false;
    }
    for (const struct inode *at = dir; at != NULL; at = ns_parent(ns, at)) {
        if (has_system_xattr(ns, at) ||
            write_delegations_is_barred(service_write_delegations(service), inode_id(at),
                                        service_sessions(service)->clock_ms)) {
            return false;
        }
    }
    return true;
}

static void describe(const struct request *request, const struct inode *dir,
                     Gfs__DirectoryDelegation *inout_grant)
{
    const Gfs__Caller *caller = request->context->caller;
    struct inode_attr attr;
    ns_attr(request->ns, dir, &attr);
    inout_grant->inode = attr.inode;
    inout_grant->change = attr.change;
    inout_grant->policies = attr.goal;
    inout_grant->may_chown = request->user.ids == NULL;
    inout_grant->is_removable = !ns_has_snapshots_below(request->ns, dir);
    for (enum policy_key key = 0; key < POLICY_KEYS; key++) {
        struct policy_value value;
        bool is_set = ns_policy(request->ns, dir, key, &value);
        inout_grant->policies = index_mix(inout_grant->policies + (is_set ? value.value + 1 : 0));
    }
    inout_grant->uid = caller != NULL ? caller->uid : UINT32_MAX;
    inout_grant->gid = caller != NULL ? caller->gid : UINT32_MAX;
    request_new_owner(request, &inout_grant->uid, &inout_grant->gid);
}

bool service_delegate_dir(struct service *service, const struct request *request, uint64_t id,
                          Gfs__DirectoryDelegation *inout_grant)
{
    struct write_delegations *all = service_write_delegations(service);
    const struct write_delegation wanted = {.inode = id,
                                            .holder = write_holder_find(all, request->session_id),
                                            .kind = WRITE_DELEGATION_DIR,
                                            .lowest = all->min_inode};
    const struct write_delegation *held = write_delegation_find(all, id);
    struct inode *dir = NULL;
    if (id >> GFS_SNAPSHOTS_SHIFT != 0 || ns_inode_live(request->ns, id, &dir) != GFS_OK ||
        !service_is_plain_dir(service, dir) || service_is_copying(service) ||
        ns_rollback_covers(request->ns, id) ||
        (request->user.ids != NULL &&
         ns_access_file(request->ns, &request->user, id, true) != GFS_OK)) {
        return false;
    }
    if (held != NULL && (held->holder != wanted.holder || held->is_recalled)) {
        return false;
    }
    if (held == NULL &&
        (!has_room(all, wanted.holder) ||
         !session_is_alone_in(service_sessions(service), request->session, id, request->user.ids) ||
         changes_reserve(service_changes(service), WRITE_DELEGATION_RECORDS_BYTES) != GFS_OK ||
         !write_delegation_add(all, &wanted, service_changes(service)))) {
        return false;
    }
    describe(request, dir, inout_grant);
    inout_grant->min_inode = all->min_inode;
    return true;
}
