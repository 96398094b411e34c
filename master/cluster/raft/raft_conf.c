#include "raft_conf.h"

#include <raft.h>
#include <string.h>

#define RAFT_CONF_FORMAT 1

static uint64_t raft_conf_u64(const uint8_t *at)
{
    uint64_t value = 0;
    for (int i = 7; i >= 0; i--) {
        value = value << 8 | at[i];
    }
    return value;
}

/* format u8, count u64, then id u64, address with its NUL, role u8; little-endian, padded. */
static enum gfs_err raft_conf_read(const void *data, size_t size_bytes,
                                   struct raft_node_member ret_members[RAFT_NODE_MEMBERS_MAX],
                                   int ret_roles[RAFT_NODE_MEMBERS_MAX], size_t *ret_count)
{
    const uint8_t *at = data;
    const uint8_t *end = at + size_bytes;
    if (size_bytes < 9 || at[0] != RAFT_CONF_FORMAT) {
        return GFS_ERR_CORRUPT;
    }
    uint64_t count = raft_conf_u64(at + 1);
    if (count == 0 || count > RAFT_NODE_MEMBERS_MAX) {
        return GFS_ERR_CORRUPT;
    }
    at += 9;
    for (uint64_t i = 0; i < count; i++) {
        if (end - at < 8) {
            return GFS_ERR_CORRUPT;
        }
        struct raft_node_member *member = &ret_members[i];
        member->id = raft_conf_u64(at);
        at += 8;
        const uint8_t *nul = memchr(at, 0, (size_t)(end - at));
        if (member->id == 0 || nul == NULL || nul + 1 == end ||
            nul - at >= RAFT_NODE_ADDRESS_MAX_BYTES || nul[1] > RAFT_SPARE) {
            return GFS_ERR_CORRUPT;
        }
        memcpy(member->address, at, (size_t)(nul - at) + 1);
        member->voter = nul[1] == RAFT_VOTER;
        ret_roles[i] = nul[1];
        at = nul + 2;
    }
    *ret_count = (size_t)count;
    return GFS_OK;
}

enum gfs_err raft_conf_decode(const void *data, size_t size_bytes,
                              struct raft_node_member ret_members[RAFT_NODE_MEMBERS_MAX],
                              size_t *ret_count)
{
    int roles[RAFT_NODE_MEMBERS_MAX];
    return raft_conf_read(data, size_bytes, ret_members, roles, ret_count);
}

enum gfs_err raft_conf_load(const void *data, size_t size_bytes,
                            struct raft_configuration *ret_conf)
{
    struct raft_node_member members[RAFT_NODE_MEMBERS_MAX];
    int roles[RAFT_NODE_MEMBERS_MAX];
    size_t count;
    enum gfs_err err = raft_conf_read(data, size_bytes, members, roles, &count);
    if (err != GFS_OK) {
        return err;
    }
    struct raft_configuration conf;
    raft_configuration_init(&conf);
    for (size_t i = 0; i < count; i++) {
        int rv = raft_configuration_add(&conf, members[i].id, members[i].address, roles[i]);
        if (rv != 0) {
            raft_configuration_close(&conf);
            return rv == RAFT_NOMEM ? GFS_ERR_NO_MEMORY : GFS_ERR_CORRUPT;
        }
    }
    *ret_conf = conf;
    return GFS_OK;
}

enum gfs_err raft_conf_encode(const struct raft_node_member *members, size_t count, void **ret_data,
                              size_t *ret_bytes)
{
    if (count == 0 || count > RAFT_NODE_MEMBERS_MAX) {
        return GFS_ERR_INVAL;
    }
    struct raft_configuration conf;
    raft_configuration_init(&conf);
    int rv = 0;
    for (size_t i = 0; i < count && rv == 0; i++) {
        rv = raft_configuration_add(&conf, members[i].id, members[i].address,
                                    members[i].voter ? RAFT_VOTER : RAFT_STANDBY);
    }
    struct raft_buffer buf = {0};
    if (rv == 0) {
        rv = raft_configuration_encode(&conf, &buf);
    }
    raft_configuration_close(&conf);
    if (rv != 0) {
        return rv == RAFT_NOMEM ? GFS_ERR_NO_MEMORY : GFS_ERR_INVAL;
    }
    *ret_data = buf.base;
    *ret_bytes = buf.len;
    return GFS_OK;
}

bool raft_conf_has(const struct raft_node_member *members, size_t count, uint64_t id)
{
    for (size_t i = 0; i < count; i++) {
        if (members[i].id == id) {
            return true;
        }
    }
    return false;
}
