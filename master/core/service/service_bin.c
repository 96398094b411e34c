#include "service_bin.h"

#include <stdio.h>
#include <string.h>

/* Finds how long to keep this name. True: a policy sets it; false: the option does. A removed tree
 * is kept as a whole, for the longest time that any of its directories asks for. */
static bool find_keep_s(const struct service *service, const struct ns_resolved *at, bool moves,
                        uint32_t *ret_keep_s)
{
    const struct namespace *ns = service_ns(service);
    struct policy_value said;
    uint64_t below_s = 0;
    bool is_said = false;
    if (ns_resolved_has_name(at)) {
        const struct inode *goes = moves ? NULL : at->inode;
        is_said = ns_policy(ns, goes != NULL ? goes : at->dir, POLICY_TRASH_S, &said);
        below_s = goes != NULL ? ns_policy_highest_below(ns, goes, POLICY_TRASH_S) : 0;
    }
    uint64_t keep_s = is_said ? said.value : service_options(service)->trash_s;
    *ret_keep_s = (uint32_t)(below_s > keep_s ? below_s : keep_s);
    return is_said || below_s > 0;
}

const struct ns_bin *service_own_bin(const struct service *service, const struct ns_resolved *at,
                                     bool moves, struct service_bin *inout_store)
{
    uint32_t keep_s;
    bool is_said = find_keep_s(service, at, moves, &keep_s);
    inout_store->bin = (struct ns_bin){.by = inout_store->by,
                                       .keep_s = is_said ? keep_s : 0,
                                       .forgets = keep_s == 0};
    return &inout_store->bin;
}

const struct ns_bin *service_bin(const struct op *op, const struct ns_resolved *at, bool moves,
                                 struct service_bin *store)
{
    const struct rpc_request *request = op->request;
    if (service_own_bin(op->service, at, moves, store)->forgets ||
        (op->exemptions & EXEMPT_KEEPING) != 0) {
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
    return &store->bin;
}
