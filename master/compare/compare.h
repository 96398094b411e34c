/*
 * compare: finds out which replicas of one chunk hold the same bytes, from the SHA-256 of their
 * blocks. Door of master/compare. Floor 5, pure.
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
#include <stdint.h>

#include "gfs_err.h"
#include "gfs_limits.h"

#define COMPARE_DIGEST_BYTES 32U
#define COMPARE_RANGE_BLOCKS 64U
#define COMPARE_RETRIES_MAX  200U /* of one block */

struct compare_replica {
    uint16_t slot;
    uint8_t content;  /* 0, 1, ...: the same for replicas that were equal so far */
    enum gfs_err err; /* not GFS_OK: it is not asked any more */
};

struct compare {
    uint32_t length_bytes;
    uint32_t block;   /* the first one that is not compared yet */
    uint32_t retries; /* of that block */
    uint8_t count;
    bool lacks_replica; /* a server that has not reported may hold another one */
    struct compare_replica replicas[GFS_GOAL_MAX];
};

struct compare_answer {
    uint64_t serial;
    enum gfs_err err; /* BUSY: it is asked again */
    bool changing;
    uint8_t digests[COMPARE_RANGE_BLOCKS][COMPARE_DIGEST_BYTES];
};

enum compare_verdict {
    COMPARE_EQUAL,
    COMPARE_MAJORITY,   /* all replicas were compared, and most of them contradict the others */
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

#endif
