/* The trash: how long it keeps what is removed, and expiry. */
#include <stdio.h>
#include <string.h>

#include "common/process/process.h"
#include "master/service/chunks/chunks.h"
#include "names.h"

#define EXPIRE_LOOK     1000u /* at one tick */
#define PRESSURE_LOOK   1000u /* records given back at once for lack of space */
#define PRESSURE_TICKS  10u
#define SETTLE_MS       60000u /* time for a store to free the space of deleted chunks */
#define TRIMMED_TELL_MS 10000u /* least time between two trim events */

struct service_trash {
    struct pressure pressure;
    struct service_trimmed {
        uint64_t records, entries, files, bytes; /* trimmed from the trash, not yet in an event */
        uint64_t tell_ms;                        /* earliest time for the next event */
    } trimmed;
};

enum gfs_err service_trash_init(struct service *service)
{
    service->trash = service_alloc(service, sizeof(*service->trash));
    return service->trash != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
}

/* ---- what goes there ----------------------------------------------------------------------- */

/* Finds how long to keep this name. True: a policy sets it; false: the option does. A removed tree
 * is kept as a whole, for the longest time that any of its directories asks for. */
static bool find_keep_s(const struct service *service, const struct ns_resolved *at, bool moves,
                        uint32_t *ret_keep_s)
{
    const struct namespace *ns = service->parts.ns;
    struct policy_value said;
    uint64_t below_s = 0;
    bool is_said = false;
    if (ns_resolved_has_name(at)) {
        const struct inode *goes = moves ? NULL : at->inode;
        is_said = ns_policy(ns, goes != NULL ? goes : at->dir, POLICY_TRASH_S, &said);
        below_s = goes != NULL ? ns_policy_highest_below(ns, goes, POLICY_TRASH_S) : 0;
    }
    uint64_t keep_s = is_said ? said.value : service->parts.options->trash_s;
    *ret_keep_s = (uint32_t)(below_s > keep_s ? below_s : keep_s);
    return is_said || below_s > 0;
}

const struct ns_bin *service_bin(const struct op *op, const struct ns_resolved *at, bool moves,
                                 struct service_bin *store)
{
    const struct rpc_request *request = op->request;
    uint32_t keep_s;
    bool is_said = find_keep_s(op->service, at, moves, &keep_s);
    if (keep_s == 0) {
        store->bin = (struct ns_bin){.forgets = true};
        return &store->bin;
    }
    /* The user name may be just the client's claim; the address is not. */
    const char *user = rpc_conn_peer_user(request->conn);
    const Gfs__Caller *caller = request_caller(request);
    char both[RPC_USER_TEXT_BYTES + 16];
    if (caller != NULL) {
        snprintf(both, sizeof(both), "uid %u via %.70s", caller->uid, user);
        user = both;
    }
    const char *addr = rpc_conn_peer_addr(request->conn);
    const char *port = strrchr(addr, ':');
    int host_bytes = (int)(port != NULL ? (size_t)(port - addr) : strlen(addr));
    snprintf(store->by, sizeof(store->by), user[0] != '\0' ? "%s (%.*s)" : "%s%.*s", user,
             host_bytes, addr);
    store->bin = (struct ns_bin){.by = store->by, .keep_s = is_said ? keep_s : 0};
    return &store->bin;
}

/* ---- the clock ----------------------------------------------------------------------------- */

/* When free space is below the minimum, frees the oldest entries early. */
static void make_space(struct service *service)
{
    const struct master_options *options = service->parts.options;
    uint64_t capacity = 0, used = 0, now_ms = loop_now_ms();
    struct ns_counters before, after;
    for (size_t i = 0; i < service->registry.count; i++) {
        const struct registry_server *server = service->registry.servers[i];
        capacity += server->up ? server->load.capacity_bytes : 0;
        used += server->up ? server->load.used_bytes : 0;
    }
    uint64_t wanted =
        pressure_wants(&service->trash->pressure, capacity, used, options->trash_free_min, now_ms);
    ns_counters(service->parts.ns, &before);
    if (wanted == 0 || before.kept_entries == 0 || service_is_starting(service)) {
        return;
    }
    uint64_t given = ns_trash_give_back(service->parts.ns, wanted, PRESSURE_LOOK, service_wall_ms(),
                                        &service->changes);
    ns_counters(service->parts.ns, &after);
    pressure_gave(&service->trash->pressure, given, options->collect_delay_s * 1000 + SETTLE_MS,
                  now_ms);
    service_event(service, EVENT_TRASH_GIVEN_BACK,
                  "free_min_percent=%llu entries=%llu files=%llu bytes=%llu",
                  (unsigned long long)options->trash_free_min,
                  (unsigned long long)(before.kept_entries - after.kept_entries),
                  (unsigned long long)(before.kept_files - after.kept_files),
                  (unsigned long long)(before.kept_bytes - after.kept_bytes));
}

/* Frees the oldest records early when there are too many removals and moves. Returns how many. */
static uint32_t trim(struct service *service)
{
    struct service_trimmed *sum = &service->trash->trimmed;
    struct ns_counters before, after;
    ns_counters(service->parts.ns, &before);
    uint32_t done =
        ns_trash_trim(service->parts.ns, EXPIRE_LOOK, service_wall_ms(), &service->changes);
    ns_counters(service->parts.ns, &after);
    sum->records += done;
    sum->entries += before.kept_entries - after.kept_entries;
    sum->files += before.kept_files - after.kept_files;
    sum->bytes += before.kept_bytes - after.kept_bytes;
    if (sum->records > 0 && loop_now_ms() >= sum->tell_ms) {
        service_event(service, EVENT_TRASH_GIVEN_BACK,
                      "excess_records=%llu entries=%llu files=%llu bytes=%llu",
                      (unsigned long long)sum->records, (unsigned long long)sum->entries,
                      (unsigned long long)sum->files, (unsigned long long)sum->bytes);
        *sum = (struct service_trimmed){.tell_ms = loop_now_ms() + TRIMMED_TELL_MS};
    }
    return done;
}

void service_trash_tick(struct service *service)
{
    struct namespace *ns = service->parts.ns;
    uint32_t keep = (uint32_t)service->parts.options->trash_s;
    if (journal_full(service->parts.journal)) {
        return;
    }
    if (ns_history_keep(ns, keep > 0, service_wall_ms(), &service->changes) == GFS_OK &&
        service_may_delete(service)) {
        uint32_t look = EXPIRE_LOOK - trim(service);
        ns_trash_expire(ns, keep, look, service_wall_ms(), &service->changes);
    }
    if (service->tick_count % PRESSURE_TICKS == 0 && service_may_delete(service)) {
        make_space(service);
    }
    if (!changes_empty(&service->changes)) {
        journal_append(service->parts.journal, &service->changes, NULL);
    }
}
