/* append_state: what an open file remembers from one append to the next. */
#ifndef CLIENT_APPEND_STATE_H
#define CLIENT_APPEND_STATE_H

#include <pthread.h>

#include "client/lib/session/session.h"
#include "client/lib/write/write.h"

struct append {
    /* set by append_init, then only read */
    struct gfs *fs;
    const char *path;
    uint64_t inode;
    uint32_t chunk_size_bytes;
    const struct context *context;

    pthread_mutex_t lock; /* of the rest; held through an append */
    uint64_t producer;
    uint64_t sequence; /* the last one used */
    bool leased;
    uint32_t index; /* of the lease's chunk */
    struct write_lease lease;
    /* for the next lease */
    uint8_t failed[GFS_GOAL_MAX][GFS_UUID_BYTES];
    uint32_t failed_count;
    uint32_t failed_version;
    uint32_t silences; /* timeouts in a row */

    /* The last reported length of the lease's chunk, and its growth between our last two
     * answers. */
    uint32_t length_bytes;
    uint32_t growth_bytes;

    uint64_t room_bytes; /* what quotas let us append under this lease; UINT64_MAX: anything */

    struct push_pace pace; /* under the lock of the round under way */
};

#endif
