/*
 * suspect: chunkservers that failed us lately, asked last until they answer again or some time has
 * passed. Floor 5, pure; at most SUSPECT_MAX are remembered, the one that expires first makes room.
 */
#ifndef CLIENT_SUSPECT_H
#define CLIENT_SUSPECT_H

#include <stdbool.h>
#include <stdint.h>

#include "gfs_limits.h"

#define SUSPECT_MAX      32
#define SUSPECT_PROBE_MS 250u /* from a probe that failed to the next */

struct suspect_list {
    struct {
        uint8_t server[GFS_UUID_BYTES];
        uint64_t until_ms; /* 0: free */
        uint64_t probe_ms; /* when to probe it next; UINT64_MAX: not now */
    } entries[SUSPECT_MAX];
};

void suspect_add(struct suspect_list *list, const uint8_t server[GFS_UUID_BYTES],
                 uint64_t until_ms);
void suspect_clear(struct suspect_list *list, const uint8_t server[GFS_UUID_BYTES]);
bool suspect_has(const struct suspect_list *list, const uint8_t server[GFS_UUID_BYTES],
                 uint64_t now_ms);
/* The suspected server was unreachable, so an answer to a ping would clear it. Schedules one. */
void suspect_probe_later(struct suspect_list *list, const uint8_t server[GFS_UUID_BYTES],
                         uint64_t now_ms);
/* True if the caller should ping the server now, then call suspect_clear or suspect_probe_later. */
bool suspect_take_probe(struct suspect_list *list, const uint8_t server[GFS_UUID_BYTES],
                        uint64_t now_ms);

#endif
