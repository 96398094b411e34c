/*
 * raft_conf: who is in the group, as an entry of the log has it: the encoding is libraft's.
 * Floor 5.
 */
#ifndef MASTER_RAFT_CONF_H
#define MASTER_RAFT_CONF_H

#include <raft.h>
#include <stddef.h>
#include <stdint.h>

#include "raft_types.h"

/* CORRUPT: not one. */
enum gfs_err raft_conf_decode(const void *data, size_t size_bytes,
                              struct raft_node_member ret_members[RAFT_NODE_MEMBERS_MAX],
                              size_t *ret_count) GFS_MUST_CHECK;
/* The same for libraft; to be closed. CORRUPT, NO_MEMORY. */
enum gfs_err raft_conf_load(const void *data, size_t size_bytes,
                            struct raft_configuration *ret_conf) GFS_MUST_CHECK;
/* To be freed with raft_free. INVAL: the same id or address twice, none or too many. */
enum gfs_err raft_conf_encode(const struct raft_node_member *members, size_t count, void **ret_data,
                              size_t *ret_bytes) GFS_MUST_CHECK;
bool raft_conf_has(const struct raft_node_member *members, size_t count, uint64_t id);

#endif
