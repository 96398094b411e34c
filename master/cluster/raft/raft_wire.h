/*
 * raft_wire: messages of the group as bytes (include/proto/raft.proto). Floor 5.
 *
 * What comes from a peer is checked here as far as it can be without the log, since libraft
 * believes what it is given: kinds, ids, terms that never fall, members of a group that can be
 * read.
 */
#ifndef MASTER_RAFT_WIRE_H
#define MASTER_RAFT_WIRE_H

#include <raft.h>
#include <stddef.h>
#include <stdint.h>

#include "raft_types.h"

struct raft_wire_head {
    uint64_t group;
    uint64_t from;
    uint64_t to;
    uint64_t stamp_ms;
    uint64_t last_term;             /* of an append's answer: the term of the entry that it names */
    bool behind;                    /* of an append: the receiver lacks entries that were cut */
    enum raft_node_fitness fitness; /* of an append's answer */
    char from_address[RAFT_NODE_ADDRESS_MAX_BYTES];
};

/* As many of an append's entries as fit, one at least. To be freed with free. NO_MEMORY. */
enum gfs_err raft_wire_encode(const struct raft_wire_head *head, const struct raft_message *message,
                              uint8_t **ret_bytes, size_t *ret_len_bytes) GFS_MUST_CHECK;
/* server_id is set, server_address is not: it is the head's. PROTO, NO_MEMORY. The message's memory
 * is raft_malloc's; libraft takes it with the message, else raft_wire_release. */
enum gfs_err raft_wire_decode(const void *bytes, size_t len_bytes, struct raft_wire_head *ret_head,
                              struct raft_message *ret_message) GFS_MUST_CHECK;
void raft_wire_release(struct raft_message *message);

#endif
