/*
 * pair: the protocol between a primary and its standby. Layer 5. docs/internals/replication.md.
 *
 * These functions decide which snapshots a side holds. The caller takes and removes them in the
 * journal entry that stores the state. Snapshots with one id show the same files on both sides.
 * Any message may be lost, late or repeated. A returned text is the reason for a refusal.
 */
#ifndef MASTER_REPLICATION_PAIR_H
#define MASTER_REPLICATION_PAIR_H

#include <stdbool.h>
#include <stdint.h>

#include "replication.pb-c.h"

bool pair_holds(const Gfs__PairState *pair, uint64_t snapshot);
/* Call before any other use. A side that has lost history offers nothing until it has followed the
 * other one, or the operator has finished its cluster's recovery. */
void pair_note_recovery(Gfs__PairState *pair, uint64_t recovery, bool is_unfinished,
                        int64_t now_ms);

/* ---- the side that is asked ---- */

/* Learns the other side's role, and what it has received. */
void pair_hear(Gfs__PairState *pair, const Gfs__PairState *peer);
const char *pair_check_offer(const Gfs__PairState *pair, const Gfs__PairState *peer);
/* Whether the peer may be promoted without --force. REQUIRES: both are standbys. */
const char *pair_check_promotion(const Gfs__PairState *pair, const Gfs__PairState *peer);
/* is_changed: the files may differ from `common`. `fresh` is the id for a snapshot of the present.
 * REQUIRES: pair_hear and pair_check_offer. */
Gfs__PairOffer pair_offer(Gfs__PairState *pair, const Gfs__ReplicationPullRequest *pull,
                          bool is_changed, uint64_t fresh, int64_t now_ms);
/* The next round compares everything. REQUIRES: a primary. */
void pair_drop_snapshots(Gfs__PairState *pair);

/* ---- the standby ---- */

/* Whether its files need a snapshot before pair_begin: it may have rounds that the other side has
 * lost, and nobody can tell whether the operator has fetched them. */
bool pair_must_keep(const Gfs__PairState *pair, const Gfs__PairOffer *offer);
const char *pair_begin(Gfs__PairState *pair, const Gfs__PairOffer *offer, uint64_t next_inode,
                       int64_t now_ms);
const char *pair_commit(Gfs__PairState *pair, const Gfs__ReplicationStepRequest *step);

/* ---- roles ---- */

const char *pair_demote(Gfs__PairState *pair, uint64_t fresh, bool is_changed, bool is_forced);
/* An unfinished round must have been rolled back by this writer. */
const char *pair_promote(Gfs__PairState *pair, uint64_t writer, bool is_forced, int64_t now_ms);

#endif
