/* What a read depends on: the targets of its request, and what its reply shows. */
#include "service_reads.h"

#include "request.h"

void read_require(struct read_deps *deps, uint64_t sequence)
{
    deps->required = sequence > deps->required ? sequence : deps->required;
}

void read_require_all(struct read_deps *deps)
{
    read_require(deps, ns_pending_any(deps->ns));
}

bool service_is_read(enum gfs_msg type)
{
    const struct request_type *row = request_type_of(type);
    return row != NULL && (row->flags & REQUEST_READ_ONLY) != 0;
}

/* The reply may be sent turns after the paths were resolved, so this starts from the message. */
static void require_targets(struct read_deps *deps, const struct rpc_request *rpc)
{
    const struct namespace *ns = deps->ns;
    struct request request;
    request_parse(&request, rpc->type, rpc->msg);
    if (request.historic) {
        read_require(deps, ns_pending_any(ns));
        return;
    }
    if (request.file.access != REQUEST_NO_FILE) {
        read_require(deps, ns_pending_id(ns, request.file.id, &deps->inode));
        read_require(deps, ns_pending_attr(ns, request.file.id));
    }
    for (uint32_t i = 0; i < request.path_count; i++) {
        read_require(deps, ns_pending_path(ns, &request.paths[i].address, &deps->inode));
        if (deps->inode != NULL && (request.type->flags & REQUEST_SHOWS_ATTR) != 0) {
            read_require(deps, ns_pending_attr(ns, inode_id(deps->inode)));
        }
    }
    if (request.type->depends != NULL) {
        request.type->depends(deps);
    }
}

struct read_needs service_read_needs(const struct service_parts *parts,
                                     const struct rpc_request *request,
                                     const ProtobufCMessage *reply)
{
    const struct journal *journal = parts->journal;
    struct read_deps deps = {.ns = parts->ns, .reply = reply};
    if (ns_pending_any(deps.ns) != 0) {
        require_targets(&deps, request);
    }
    unsigned flags = request_type_of(request->type)->flags;
    if ((flags & REQUEST_SHOWS_TOTALS) == 0) {
        return (struct read_needs){deps.required, 0};
    }
    /* Events are journaled aside, and their numbers should not be shown before they are durable. */
    uint64_t all =
        (flags & REQUEST_SHOWS_EVENTS) != 0 ? journal_appended(journal) : journal_told(journal);
    return (struct read_needs){deps.required, all};
}
