/*
 * append_room: reserves space at the end of a chunk for records being pushed. Floor 5, pure.
 *
 * With many appenders, data in flight when a chunk fills up is wasted: 16 MiB of every 64 with 16
 * clients. So near the end a client reserves room before it pushes. Reservations expire; if the
 * record is lost or its client dies, the seal is delayed until then. An append without a
 * reservation may take reserved room; the client that reserved it is then told that the chunk is
 * full.
 */
#ifndef CHUNKSERVER_APPEND_ROOM_H
#define CHUNKSERVER_APPEND_ROOM_H

#include <stdint.h>

#define APPEND_ROOMS_MAX 64u /* kept at once; more are not kept */

struct append_rooms {
    struct append_room {
        uint64_t producer; /* 0: free */
        uint64_t sequence;
        uint32_t length_bytes;
        uint64_t until_ms;
    } rooms[APPEND_ROOMS_MAX];
};

/* Bytes reserved for other producers. */
uint64_t append_rooms_bytes(const struct append_rooms *rooms, uint64_t producer, uint64_t now_ms);
/* Reserves room; repeating the call renews the reservation. */
void append_rooms_keep(struct append_rooms *rooms, uint64_t producer, uint64_t sequence,
                       uint32_t length_bytes, uint64_t now_ms);
/* The record has arrived: ends its reservation. */
void append_rooms_drop(struct append_rooms *rooms, uint64_t producer, uint64_t sequence);

#endif
