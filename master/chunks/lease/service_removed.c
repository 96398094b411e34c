/*
 * Leases that end before their time: the leases that are out are looked through, in slices, and
 * some end by a round with a higher version.
 *
 * Files in the trash: they must not change, so a client that has one open may write no more. Their
 * leases are not extended either: a lease that the round does not reach, or that an earlier master
 * granted, expires within lease_ms.
 * The same goes for files that have become protected by a retention or a legal hold.
 *
 * Files whose permissions changed: the new version invalidates the chunk's tokens, so every writer
 * has to ask again. A change of an account that takes access away counts as one of the root's
 * permissions, because a lease does not record its writers.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/process/process.h"
#include "lease.h"
#include "lease_module.h"
#include "master/fs/retention/retention_module.h"
#include "master/objects/accounts/accounts_module.h"
#include "service_removed.h"

#define REMOVED_LOOK        2000u /* leases in one tick */
#define REMOVED_SETTLES_MAX 64u   /* rounds at once */

/* A round's waiter: an op without a request. */
struct removed_lease {
    struct op op;
    struct service_removed *removed;
    uint64_t handle;
    const char *why;
};

bool service_removed_extends(const struct service *service, uint64_t handle)
{
    const struct inode *owner = service_chunk_owner(service, handle);
    return owner != NULL && !ns_is_removed(service_ns(service), owner) &&
           service_check_write(service, owner, NULL) == GFS_OK;
}

/* The leases that are out, as they are now. */
static void collect(struct service *service, struct service_removed *removed)
{
    const void *cursor = NULL;
    struct lease_grant grant;
    size_t cap = 0;
    free(removed->handles);
    removed->handles = NULL;
    removed->count = removed->next = 0;
    while (lease_next_granted(service_leases(service), &cursor, &grant)) {
        if (!ARRAY_RESERVE(removed->handles, cap, removed->count + 1)) {
            removed->again = true; /* the rest at the next tick */
            return;
        }
        removed->handles[removed->count++] = grant.handle;
    }
}

static void lease_ended(struct op *op, enum gfs_err err, const struct lease_grant *grant)
{
    struct removed_lease *ended = container_of(op, struct removed_lease, op);
    ended->removed->settling--;
    ended->removed->again |= err != GFS_OK;
    log_event(LOG_INFO, "lease_ended", "handle=%016llx why=%s err=%s",
              (unsigned long long)ended->handle, ended->why, gfs_err_name(err));
    free(ended);
}

/* False: it could not be begun. */
static bool end_lease(struct service *service, struct service_removed *removed,
                      const struct chunk *chunk, const char *why)
{
    struct lease_chunk state;
    struct removed_lease *ended = calloc(1, sizeof(*ended));
    if (ended == NULL) {
        return false;
    }
    service_lease_chunk(service, chunk, NULL, 0, &state);
    ended->removed = removed;
    ended->handle = chunk->handle;
    ended->why = why;
    ended->op.service = service;
    ended->op.leased = lease_ended;
    if (lease_settle(service_leases(service), &state, &ended->op.waiter) != GFS_OK) {
        free(ended);
        return false;
    }
    removed->settling++;
    return true;
}

bool service_rights_full(const struct service *service)
{
    return module_removed(service)->changed_count == REMOVED_CHANGED_MAX;
}

/* True of a file with a lease, and where it would take too long to find out: of a very large file,
 * and of a directory that is not empty. */
static bool may_have_leases(const struct service *service, const struct inode *inode)
{
    struct inode_attr attr;
    uint32_t version;
    uint16_t primary;
    ns_attr(service_ns(service), inode, &attr);
    if (attr.chunk_count > REMOVED_LOOK) {
        return true;
    }
    for (uint32_t i = 0; i < attr.chunk_count; i++) {
        const struct chunk *chunk = ns_chunk_at(service_ns(service), inode, i);
        if (chunk != NULL &&
            lease_holder(service_leases(service), chunk->handle, &version, &primary)) {
            return true;
        }
    }
    return ns_is_populated(inode);
}

void service_rights_changed(struct service *service, const struct inode *inode)
{
    struct service_removed *removed = module_removed(service);
    /* Without a mint nobody has tokens. */
    if (service_parts(service)->mint != NULL && may_have_leases(service, inode)) {
        assert(!service_rights_full(service));
        removed->changed[removed->changed_count++] = inode_id(inode);
    }
}

/* Why the lease of a chunk of this file has to end, or NULL. */
static const char *why_over(const struct service *service, const struct inode *owner)
{
    const struct service_removed *removed = module_removed(service);
    if (ns_is_kept(service_ns(service), owner) && !ns_is_held(owner)) {
        return "removed";
    }
    if (service_check_write(service, owner, NULL) != GFS_OK) {
        return "retained";
    }
    for (size_t i = 0; i < removed->covered; i++) {
        if (ns_is_below(service_ns(service), owner, removed->changed[i])) {
            return "rights";
        }
    }
    return NULL;
}

/* Starts another pass over the leases, if one is needed. */
static void look_again(struct service *service, struct service_removed *removed)
{
    uint64_t removals =
        ns_removals(service_ns(service)) + ns_retention_changes(service_ns(service));
    if (!removed->again) {
        removed->changed_count -= removed->covered;
        memmove(removed->changed, removed->changed + removed->covered,
                removed->changed_count * sizeof(removed->changed[0]));
        removed->covered = 0;
    }
    if (removed->losses != module_accounts(service)->loss_count && !service_rights_full(service)) {
        removed->losses = module_accounts(service)->loss_count;
        removed->changed[removed->changed_count++] = NS_ROOT_INODE;
    }
    if (removed->again || removed->seen != removals || removed->changed_count > 0) {
        removed->again = false;
        removed->seen = removals;
        removed->covered = removed->changed_count;
        collect(service, removed);
    }
}

void service_removed_look_again(struct service *service)
{
    module_removed(service)->again = true;
}

/* Ends the leases of files that were moved to the trash or whose permissions changed. */
static void service_removed_tick(struct service *service)
{
    struct service_removed *removed = module_removed(service);
    /* New removals do not wait for rounds that ask a dead server. Permission changes do: the old
     * tokens are known to be invalid only when every round has ended. */
    if (removed->next == removed->count && (removed->settling == 0 || removed->covered == 0)) {
        look_again(service, removed);
    }
    for (uint32_t i = 0;
         i < REMOVED_LOOK && removed->next < removed->count &&
         removed->settling < REMOVED_SETTLES_MAX && !journal_full(service_journal(service));
         i++) {
        uint64_t handle = removed->handles[removed->next++];
        const struct inode *owner = service_chunk_owner(service, handle);
        const char *why = owner != NULL ? why_over(service, owner) : NULL;
        uint32_t version;
        uint16_t primary;
        if (why != NULL && lease_holder(service_leases(service), handle, &version, &primary)) {
            const struct chunk *chunk = chunkmap_find(ns_chunkmap(service_ns(service)), handle);
            removed->again |= !end_lease(service, removed, chunk, why);
        }
    }
    service_run_effects(service);
}

static void service_removed_free(struct service *service)
{
    free(module_removed(service)->handles);
}

const struct master_module removed_module = {
    .state_bytes = sizeof(struct service_removed),
    .maintain = service_removed_tick,
    .release = service_removed_free,
};
