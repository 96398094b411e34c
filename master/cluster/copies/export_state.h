/* export_state: the state of export.h, which only it and export_checkpoint.c access. Layer 5. */
#ifndef MASTER_EXPORT_STATE_H
#define MASTER_EXPORT_STATE_H

#include "export_ring.h"

#define EXPORT_MOVING UINT64_MAX

/* What a server's copies look like. */
struct export_state {
    uint64_t pass;   /* the stamp of the last complete one; 0: none */
    uint64_t serial; /* as in TellReply; 0: it keeps none */
};

struct export_pass {
    uint64_t stamp;           /* 0: none runs */
    struct export_key cursor; /* its servers have the records up to this key */
    uint64_t records;         /* up to there */
};

struct export_server {
    struct queued *queue;
    struct queued *in_flight;
    struct export_state state;
    enum export_mode mode;
    bool is_unverified;
    bool has_failed; /* its last batch */
    uint64_t position;
    uint64_t next_position; /* its position, once next_keys more of its queue have arrived */
    uint32_t next_keys;
    uint32_t stage;      /* it has all keys of this stage */
    uint32_t next_stage; /* likewise, once those in flight have arrived */
};

struct export
{
    struct export_ring previous, ring, next; /* next has the most slots */
    uint64_t moved_until; /* changes up to here also go to the owners in the previous ring */
    struct export_pass pass;
    uint64_t records;    /* that the last pass has found */
    uint64_t tombstones; /* sent since a pass has removed them */
    uint64_t position;   /* the keys up to here have been queued */
    uint64_t noted;      /* keys, since the start */
    struct queued *held; /* the oldest first */
    uint32_t stage;      /* the last that has ended */
    bool is_dirty;       /* it differs from the last checkpoint */
    struct export_server servers[EXPORT_SERVERS_MAX];
};

#endif
