/*
 * service_reads: when the reply to a request that changes nothing may be sent. Floor 6.
 * Part of core.h.
 */
#ifndef MASTER_SERVICE_READS_H
#define MASTER_SERVICE_READS_H

#include "service.h"

/* Reads and status requests may exceed ops_max by this many, so changes cannot crowd them out. */
#define SERVICE_READS_RESERVE 1024u

/* The journal entries that a reply waits for; 0: none. */
struct read_needs {
    uint64_t required; /* the reply shows their effect, and is never sent before */
    uint64_t wanted;   /* a status reply waits for them only briefly */
};

/* What a request_type's `depends` gets. */
struct read_deps {
    const struct namespace *ns;
    const void *reply;         /* NULL: an error */
    const struct inode *inode; /* at the request's last path, or its file; NULL: none */
    uint64_t required;
};
/* Makes the reply wait for this journal entry, as from ns_pending_*. */
void read_require(struct read_deps *deps, uint64_t sequence);
/* The `depends` of a reply that any change of the namespace may affect. */
void read_require_all(struct read_deps *deps);

/* True for requests that change no metadata. */
bool service_is_read(enum gfs_msg type);
/* REQUIRES: service_is_read. reply is NULL if the request failed. */
struct read_needs service_read_needs(const struct service_parts *parts,
                                     const struct rpc_request *request,
                                     const ProtobufCMessage *reply);

#endif
