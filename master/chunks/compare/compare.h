/*
 * compare: finds out which replicas of one chunk hold the same bytes, from the SHA-256 of their
 * blocks. Public header of the core of master/chunks/compare. Layer 5, pure.
 *
 *   compare_begin -> compare_range -> the shell asks the replicas -> compare_take ->
 * compare_verdict
 *                         ^------------- until compare_is_over ---------+
 *
 * Writers are not stopped. A block that is equal on all replicas needs no further proof. A
 * difference counts only if every replica had the same serial and no write in progress while it was
 * read; otherwise the block is read again.
 *
 * The vote is on whole replicas, because repair copies a whole replica from one source. A vote for
 * each block could choose a source that is wrong in another block, and spread its error.
 */
#ifndef MASTER_COMPARE_H
#define MASTER_COMPARE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "master/core/tables/tables.h"

#define COMPARE_DIGEST_BYTES 32U
#define COMPARE_RANGE_BLOCKS 64U
#define COMPARE_RETRIES_MAX  200U /* of one block */

struct compare_replica {
    uint16_t slot;
    uint8_t content;  /* 0, 1, ...: the same for replicas that were equal so far */
    bool is_copy;     /* it has no vote */
    enum gfs_err err; /* not GFS_OK: it is not asked any more */
};

struct compare {
    uint32_t length_bytes;
    uint32_t block;   /* the first one that is not compared yet */
    uint32_t retries; /* of that block */
    uint8_t count;
    uint8_t voter_count; /* the chunk once had so many voters; a majority counts those too */
    bool lacks_replica;  /* a server that has not reported may hold another one */
    struct compare_replica replicas[LAYOUT_SERVERS_MAX];
};

struct compare_answer {
    uint64_t serial;
    enum gfs_err err; /* BUSY: it is asked again */
    bool changing;
    uint8_t digests[COMPARE_RANGE_BLOCKS][COMPARE_DIGEST_BYTES];
};

enum compare_verdict {
    COMPARE_EQUAL,
    COMPARE_MAJORITY,   /* all replicas were compared, and most voters contradict the others */
    COMPARE_DIFFERENT,  /* they differ, without a majority or without all of them compared */
    COMPARE_INCOMPLETE, /* no difference was found, but a replica was not compared */
    COMPARE_CHANGING,   /* no difference was found, but a block was in use at every try */
};

/* length_bytes: the committed length. Replicas may differ beyond it. */
void compare_begin(struct compare *compare, uint32_t length_bytes);
/* err: why the replica cannot be asked, or GFS_OK. */
void compare_add(struct compare *compare, uint16_t slot, enum gfs_err err);
bool compare_is_over(const struct compare *compare);
/* The end of the next range, in bytes. It begins at compare->block. */
uint32_t compare_range_end(const struct compare *compare);
/* answers: one for each replica; those of replicas with an error are ignored. */
void compare_take(struct compare *compare, const struct compare_answer *answers);
enum compare_verdict compare_verdict(const struct compare *compare);
/* With COMPARE_MAJORITY: whether the majority contradicts replica i. */
bool compare_is_outvoted(const struct compare *compare, uint8_t i);

/* ---- voters.c ---- */
/*
 * What the master remembers about a chunk between comparisons: whether its replicas were found to
 * differ, and which of them were copied from another one. A copy repeats its source, so it has no
 * vote.
 *
 * The tables are in memory only. A full table drops its oldest chunk, and a chunk is not recorded
 * if memory runs out. All replicas of an unrecorded chunk vote.
 */
#define VOTERS_CHUNKS_MAX 65536U /* of each table */

/* All zero: empty. Separate tables keep the repair of a whole disk from displacing conflicts. */
struct voters {
    struct voters_chunk *differing;
    struct voters_chunk *copied;
};

/* The replica on `target` takes another's bytes. holders: the servers with a current replica. */
void voters_note_copy(struct voters *voters, uint64_t handle, const uint16_t *holders, size_t count,
                      uint16_t target);
void voters_note_conflict(struct voters *voters, uint64_t handle, const struct compare *compare);
/* Each server made chunk `to` from its own replica of `from`. */
void voters_inherit(struct voters *voters, uint64_t from, uint64_t to);
/* The replicas are known to be equal. */
void voters_forget(struct voters *voters, uint64_t handle);
void voters_release(struct voters *voters);

/* voters may be NULL. */
bool voters_differ(const struct voters *voters, uint64_t handle);
/* Tells the comparison which replicas are copies, and how many voters there were. */
void voters_apply(const struct voters *voters, uint64_t handle, struct compare *compare);

#endif
