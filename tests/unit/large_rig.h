/* Thousands of chunkservers for the cores of placement and repair. */
#ifndef LARGE_RIG_H
#define LARGE_RIG_H

#include "repair_rig.h"

/* Machines have five servers, and a rack has consecutive slots. */
static void large_begin(struct rig *rig, uint32_t servers, uint32_t racks)
{
    static char links[REGISTRY_SERVERS_MAX];
    rig_begin(rig, 0);
    for (uint32_t i = 0; i < servers; i++) {
        uint8_t uuid[GFS_UUID_BYTES] = {(uint8_t)i, (uint8_t)(i >> 8), 1};
        char addr[32];
        (void)snprintf(addr, sizeof(addr), "h:%u", i + 1);
        const struct registry_claim claim = {
            .uuid = uuid,
            .addr = addr,
            .rack = "",
            .version = "1",
            .knows_coding = true,
            .load = {.capacity_bytes = 1ULL << 44, .chunk_count = 1},
            .link = &links[i],
        };
        struct registry_server *server;
        void *old;
        assert_int_equal(registry_register(&rig->registry, &claim, rig->now_ms, &server, &old),
                         GFS_OK);
        server->reported = true;
        server->machine_id = 1 + i / 5;
        server->rack_id = (uint16_t)(i * racks / servers);
    }
}

#endif
