/*
 * export: decides which records are sent to which chunkservers, so that the namespace survives the
 * loss of the master's directory. Layer 5.
 *
 *   the log --export_note--> queued for each owner --export_take--> in flight --export_done--> sent
 *                                      ^------------------ failed -----------------'
 *
 * A server is *tracked* while its copies are known but for its queue. Otherwise it is in *doubt*:
 * it is new, has lost writes, or its queue has overflowed. A *pass* scans the database. It sends a
 * server in doubt its whole share. The ring changes only when a pass begins, which then sends the
 * other servers only what has moved. A checkpoint lets the next master continue all of this.
 *
 * Invariants:
 * - A tracked server has the changes of the log up to its position, and later ones are queued,
 *   held or not read yet. A pass brings it what else it lacks.
 * - Outside of a pass, a tracked server with an empty queue has a live copy only of what it owns.
 * - A move removes no copy while more than one of the new servers is in doubt.
 * - A pass sends nothing before a checkpoint with its beginning is durable.
 */
#ifndef MASTER_EXPORT_H
#define MASTER_EXPORT_H

#include "export_state.h"
#include "gfs_err.h"

#define EXPORT_QUEUE_MAX 50000U /* keys of one server */
#define EXPORT_BATCH_MAX 500U
#define EXPORT_LAG_MAX   200U          /* stages: 10 s */
#define EXPORT_LOG_MAX   (4ULL << 20U) /* positions that a server may lag behind */
#define EXPORT_HOLD_MAX  200000U       /* keys that are noted before a held one follows anyway */
/* A pass removes the tombstones once they outnumber the live copies by this much. */
#define EXPORT_TOMBSTONES_MIN 300000U

enum gfs_err export_new(struct export **ret_export) GFS_MUST_CHECK;
void export_free(struct export *export);

/* ---- servers ------------------------------------------------------------------------------- */
/* Sets the server of a slot in the next ring, up or not. hash 0: none. True: that is a change. */
bool export_set_server(struct export *export, uint16_t slot, uint64_t hash, uint32_t machine);
const struct export_ring *export_ring(const struct export *export);
bool export_tracks(const struct export *export, uint16_t slot);
void export_doubt(struct export *export, uint16_t slot);
void export_doubt_all(struct export *export);

struct export_state export_state_of(const struct export *export, uint16_t slot);
/* False for a server from the checkpoint until it has answered. It gets no records before. */
bool export_is_verified(const struct export *export, uint16_t slot);
/* Takes a server's answer. `expected` is export_state_of when the request was sent. */
void export_verify(struct export *export, uint16_t slot, struct export_state expected,
                   struct export_state found);
/* The server has its whole share, and all changes up to this position. */
bool export_is_current(const struct export *export, uint16_t slot, uint64_t position);

/* ---- keys ---------------------------------------------------------------------------------- */
/* Queues a key of the log. Positions must not decrease, but UINT64_MAX stands for "not logged". */
void export_note(struct export *export, const uint8_t *key, size_t key_bytes, uint64_t position);
/* Like export_note, but delayed until export_release, the end of a move, or EXPORT_HOLD_MAX. */
void export_hold(struct export *export, const uint8_t *key, size_t key_bytes, uint64_t position);
void export_release(struct export *export, const uint8_t *key, size_t key_bytes);
/* Takes up to max queued keys, which are in flight until export_done. None while some are. */
size_t export_take(struct export *export, uint16_t slot, struct export_key *ret_keys, size_t max);
/* True if the server's queue may have keys that it owned only in the previous ring. */
bool export_may_have_moved(const struct export *export, uint16_t slot);
/* Queues a key in flight again, because it did not fit its message. */
void export_put_back(struct export *export, uint16_t slot, const struct export_key *key);
/* Ends the batch in flight. If it has not arrived, its keys are queued again. */
void export_done(struct export *export, uint16_t slot, bool has_arrived);
void export_count_tombstones(struct export *export, uint64_t count);
/* True if its last batch has not arrived. */
bool export_has_failed(const struct export *export, uint16_t slot);
/* Keys that are queued or in flight. */
uint64_t export_queued(const struct export *export, uint16_t slot);

/* ---- stages -------------------------------------------------------------------------------- */
/*
 * A conversion deletes the old replicas or parts of a chunk, and a rebuild finds the new ones only
 * by the chunk's copy. So deletions wait for the export, and stages measure how far that is.
 */
/* All keys up to this position have been noted. It was the log's head when the stage began. */
void export_end_stage(struct export *export, uint64_t position);
/* The number of the next stage to begin. The current one may have begun already. */
uint32_t export_next_stage(const struct export *export);
/* The server has the keys up to so many stages before that one. Never above EXPORT_LAG_MAX. */
uint32_t export_lag(const struct export *export, uint16_t slot);

/* ---- the pass ------------------------------------------------------------------------------ */
const struct export_pass *export_pass(const struct export *export);
/* True if a pass would send something to the servers that are up. */
bool export_needs_pass(const struct export *export, const bool up[EXPORT_SERVERS_MAX]);
/* False while servers that are up still get changes by the previous ring, which the pass ends. */
bool export_may_begin_pass(const struct export *export, const bool up[EXPORT_SERVERS_MAX]);
void export_begin_pass(struct export *export, uint64_t stamp, const bool up[EXPORT_SERVERS_MAX]);
/* The plan's rings stay the same until the next pass begins. */
void export_get_plan(const struct export *export, struct export_plan *ret_plan);
enum export_mode export_mode_of(const struct export *export, uint16_t slot);
bool export_pass_has_mode(const struct export *export, enum export_mode mode);
/* Call before the pass removes copies. Abandons a move whose new servers miss it. */
void export_check_move(struct export *export);
/* Each server of the pass has got so many more records up to this key, or is in doubt. */
void export_advance(struct export *export, const struct export_key *cursor, uint64_t records);
/* A server of mode EXPORT_ALL has confirmed the end of the pass. */
void export_confirm_pass(struct export *export, uint16_t slot);
/* After the scan, or once no server is left. The scan has seen no change beyond the position. */
void export_end_pass(struct export *export, uint64_t position);

#endif
