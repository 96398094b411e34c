/*
 * tell: decides which database records are sent ("told") to which chunkservers, so that the
 * namespace survives the loss of the master's directory. Floor 5, pure.
 *
 *   a key is durable --tell_note--> waits for its TELL_COPIES servers --tell_take--> under way
 *                                          ^                                           |
 *                                          +--------------- failed --------------------+--> told
 *
 * A key's servers are chosen by rendezvous hashing, so each server gets an even share and adding or
 * removing one moves few keys. They are on different machines, as far as there are any: the
 * master's machine may be lost with its chunkservers. The set of waiting keys is bounded. When it
 * overflows, when servers join or leave for good, or when the master starts, a server's facts are
 * no longer trusted, and a pass over the whole database sends them again. Once a pass has ended,
 * facts from before it are obsolete.
 */
#ifndef MASTER_TELL_H
#define MASTER_TELL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "gfs_limits.h"
#include "master/cluster/servers/servers.h"

#define TELL_COPIES        3u
#define TELL_SERVERS_MAX   REGISTRY_SERVERS_MAX
#define TELL_KEY_MAX_BYTES 300u
#define TELL_WAITING_MAX   50000u /* keys of one server */
#define TELL_BATCH_MAX     500u
#define TELL_LAG_MAX       200U /* stages: 10 s */

struct tell;

/* The servers that keep facts, for tell_servers_of; another thread can use a copy. */
struct tell_ring {
    size_t slot_count;                   /* above the highest in use */
    uint64_t hashes[TELL_SERVERS_MAX];   /* by slot; 0: none */
    uint32_t machines[TELL_SERVERS_MAX]; /* by slot; equal for servers of one machine */
};

struct tell_name { /* a key */
    uint16_t len_bytes;
    uint8_t data[TELL_KEY_MAX_BYTES];
};

enum gfs_err tell_new(struct tell **ret_tell) GFS_MUST_CHECK;
void tell_free(struct tell *tell);

/* ---- servers ------------------------------------------------------------------------------- */
/* Adds a server that is to keep facts, up or not; does nothing if it is known. */
void tell_add_server(struct tell *tell, uint16_t slot, const uint8_t uuid[GFS_UUID_BYTES]);
/* Sets the machine of a known server. Until then it is 0. */
void tell_set_machine(struct tell *tell, uint16_t slot, uint32_t machine);
void tell_remove_server(struct tell *tell, uint16_t slot);
bool tell_knows_server(const struct tell *tell, uint16_t slot);
const struct tell_ring *tell_ring(const struct tell *tell);
/* The stamp of the last pass that has ended on it, 0: none that counts. */
uint64_t tell_pass_of(const struct tell *tell, uint16_t slot);
/* The server reports the stamp of its last complete pass; if ours differs, it needs a new pass. */
void tell_check_pass(struct tell *tell, uint16_t slot, uint64_t pass);

/* ---- keys ---------------------------------------------------------------------------------- */
/* Whether this key is sent at all; records that are useless after a loss are not. */
bool tell_wants(const uint8_t *key, size_t key_bytes);
/* Slots of the servers for a key. Singleton records go to all servers. */
size_t tell_servers_of(const struct tell_ring *ring, const uint8_t *key, size_t key_bytes,
                       uint16_t ret_slots[TELL_SERVERS_MAX]);
void tell_note(struct tell *tell, const uint8_t *key, size_t key_bytes);
/* Keys were lost before they could be noted. */
void tell_lost(struct tell *tell);
/* Takes up to max keys that wait for the server; they are in flight until tell_done. Returns none
 * while a batch is in flight. */
size_t tell_take(struct tell *tell, uint16_t slot, struct tell_name *ret_names, size_t max);
/* A key of the batch in flight did not fit its message, and waits again. */
void tell_put_back(struct tell *tell, uint16_t slot, const struct tell_name *name);
/* Ends the batch in flight; if it was not told, its keys wait again. */
void tell_done(struct tell *tell, uint16_t slot, bool told);

/* ---- stages -------------------------------------------------------------------------------- */
/*
 * A conversion deletes the old replicas or parts of a chunk, and a rebuild finds the new ones only
 * by the chunk's fact. So deletions wait for the facts, and stages measure how far those are.
 */
/* Ends a stage: all keys that were durable when it began have been noted. */
void tell_end_stage(struct tell *tell);
/* The number of the next stage to begin. The current one may have begun already. */
uint32_t tell_next_stage(const struct tell *tell);
/* The server has the keys up to so many stages before that one. Never above TELL_LAG_MAX. */
uint32_t tell_lag(const struct tell *tell, uint16_t slot);

/* ---- the pass ------------------------------------------------------------------------------ */
/* Begins a pass for all servers that are up and need one. */
void tell_pass_begin(struct tell *tell, uint64_t stamp, const bool up[TELL_SERVERS_MAX]);
bool tell_pass_runs(const struct tell *tell);
/* The servers have changed since it began, so it can end on none of them. */
bool tell_pass_is_void(const struct tell *tell);
uint64_t tell_pass_stamp(const struct tell *tell);
bool tell_pass_has(const struct tell *tell, uint16_t slot);
/* The server missed part of the pass: it needs another. */
void tell_pass_drop(struct tell *tell, uint16_t slot);
/* The server has got the whole pass, and knows it. */
void tell_pass_ended(struct tell *tell, uint16_t slot);
void tell_pass_end(struct tell *tell);

/* Keys that wait or are under way. */
uint64_t tell_waiting(const struct tell *tell);

#endif
