/*
 * recount: checks the namespace's counters by counting again, in slices between other work: the
 * totals below each directory, link counts, and the references to each chunk. Floor 5, pure.
 *
 * A concurrent change is never reported as a mismatch: a directory whose totals change is counted
 * again, and a chunk that gains or loses a holder is skipped.
 */
#ifndef MASTER_RECOUNT_H
#define MASTER_RECOUNT_H

#include "master/fs/inodes/inodes.h"

#define RECOUNT_FOUND_MAX 100u /* more are only counted */

enum recount_kind {
    RECOUNT_BYTES,
    RECOUNT_FILES,
    RECOUNT_DIRECTORIES,
    RECOUNT_HOLDERS,
    RECOUNT_LINKS
};

struct recount_found {
    enum recount_kind kind;
    uint64_t id; /* of the inode, or the chunk's handle */
    uint64_t says, is;
};

struct recount;

/* BUSY: there is one already. NO_MEMORY. */
enum gfs_err recount_new(struct namespace *ns, struct recount **ret_recount) GFS_MUST_CHECK;
void recount_free(struct recount *recount);
/* About `max` inodes and chunks more. True: there is more. */
bool recount_run(struct recount *recount, uint32_t max);
/* How many differ; *ret_found has the first of them. */
uint64_t recount_found(const struct recount *recount, const struct recount_found **ret_found,
                       size_t *ret_count);

#endif
