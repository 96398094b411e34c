/* What each kind of read depends on: from its request, and from what its reply shows. */
#include "service_reads.h"

#include "access.pb-c.h"
#include "explain.pb-c.h"
#include "master.pb-c.h"
#include "policy.pb-c.h"

struct read {
    const struct namespace *ns;
    const void *request;
    const void *reply; /* NULL: an error */
    uint64_t required;
};

static void require(struct read *read, uint64_t sequence)
{
    read->required = sequence > read->required ? sequence : read->required;
}

/* Returns the inode at the path; NULL if there is none. */
static const struct inode *require_path(struct read *read, ProtobufCBinaryData path)
{
    const struct inode *inode;
    require(read, ns_pending_path(read->ns, path.data, path.len, &inode));
    return inode;
}

static void require_path_and_attr(struct read *read, ProtobufCBinaryData path)
{
    const struct inode *inode = require_path(read, path);
    if (inode != NULL) {
        require(read, ns_pending_attr(read->ns, inode_id(inode)));
    }
}

static void require_file(struct read *read, uint64_t id)
{
    const struct inode *inode;
    require(read, ns_pending_id(read->ns, id, &inode));
    require(read, ns_pending_attr(read->ns, id));
}

static void needs_nothing(struct read *read)
{
}

static void needs_namespace(struct read *read)
{
    require(read, ns_pending_any(read->ns));
}

static void needs_lookup(struct read *read)
{
    const Gfs__LookupRequest *request = read->request;
    if (request->at_ms != 0) {
        needs_namespace(read);
    } else {
        require_path_and_attr(read, request->path);
    }
}

static void needs_readdir(struct read *read)
{
    const Gfs__ReaddirRequest *request = read->request;
    const Gfs__ReaddirReply *reply = read->reply;
    if (request->at_ms != 0) {
        needs_namespace(read);
        return;
    }
    const struct inode *dir = require_path(read, request->path);
    if (dir == NULL) {
        return;
    }
    require(read, ns_pending_entries(read->ns, dir));
    if (reply == NULL) {
        require(read, ns_pending_attr(read->ns, inode_id(dir)));
    }
    for (size_t i = 0; reply != NULL && i < reply->n_entries; i++) {
        require(read, ns_pending_attr(read->ns, reply->entries[i]->attr->inode));
    }
}

static void needs_chunks(struct read *read)
{
    const Gfs__ChunksReply *reply = read->reply;
    require_file(read, ((const Gfs__ChunksRequest *)read->request)->inode);
    for (size_t i = 0; reply != NULL && i < reply->n_chunks; i++) {
        require(read, ns_pending_chunk(read->ns, reply->chunks[i]->handle));
    }
}

static void needs_wait(struct read *read)
{
    require_file(read, ((const Gfs__WaitRequest *)read->request)->inode);
}

static void needs_access(struct read *read)
{
    require_path_and_attr(read, ((const Gfs__AccessRequest *)read->request)->path);
}

/* The three reports below are about a path, whose existence they must not show too early. */
static void needs_policy(struct read *read)
{
    const Gfs__PolicyGetRequest *request = read->request;
    const struct inode *inode = require_path(read, request->path);
    if (inode != NULL) {
        require(read, ns_pending_policy(read->ns, inode));
    }
}

static void needs_fsck(struct read *read)
{
    (void)require_path(read, ((const Gfs__FsckRequest *)read->request)->path);
}

static void needs_why(struct read *read)
{
    require_path_and_attr(read, ((const Gfs__WhyRequest *)read->request)->what);
}

static const struct read_kind {
    void (*needs)(struct read *read);
    bool is_status; /* it also shows totals or cluster state, which any change may affect */
} KINDS[] = {
    [GFS_MSG_LOOKUP] = {needs_lookup, false},    [GFS_MSG_READDIR] = {needs_readdir, false},
    [GFS_MSG_CHUNKS] = {needs_chunks, false},    [GFS_MSG_WAIT] = {needs_wait, false},
    [GFS_MSG_ACCESS] = {needs_access, false},    [GFS_MSG_TRASH] = {needs_namespace, false},
    [GFS_MSG_WHOAMI] = {needs_nothing, false},   [GFS_MSG_REPORT_BAD] = {needs_nothing, false},
    [GFS_MSG_POLICY_GET] = {needs_policy, true}, [GFS_MSG_FSCK] = {needs_fsck, true},
    [GFS_MSG_WHY] = {needs_why, true},           [GFS_MSG_STATFS] = {needs_nothing, true},
    [GFS_MSG_SERVERS] = {needs_nothing, true},   [GFS_MSG_REPAIR] = {needs_nothing, true},
    [GFS_MSG_EVENTS] = {needs_nothing, true},    [GFS_MSG_MASTERS] = {needs_nothing, true},
    [GFS_MSG_OPTIONS] = {needs_nothing, true},   [GFS_MSG_WHATIF] = {needs_nothing, true},
    [GFS_MSG_TOP] = {needs_nothing, true},       [GFS_MSG_REBUILD] = {needs_nothing, true},
    [GFS_MSG_ORPHANS] = {needs_nothing, true},
};

bool service_is_read(enum gfs_msg type)
{
    return (size_t)type < sizeof(KINDS) / sizeof(KINDS[0]) && KINDS[type].needs != NULL;
}

struct read_needs service_read_needs(const struct service_parts *parts,
                                     const struct rpc_request *request,
                                     const ProtobufCMessage *reply)
{
    const struct journal *journal = parts->journal;
    const struct read_kind *kind = &KINDS[request->type];
    struct read read = {parts->ns, request->msg, reply, 0};
    if (ns_pending_any(read.ns) != 0) {
        kind->needs(&read);
    }
    /* Events are journaled aside, and their numbers should not be shown before they are durable. */
    uint64_t all =
        request->type == GFS_MSG_EVENTS ? journal_appended(journal) : journal_told(journal);
    return (struct read_needs){read.required, kind->is_status ? all : 0};
}
