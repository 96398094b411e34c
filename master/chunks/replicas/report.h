/*
 * report: judges a replica that a chunkserver reports. Floor 5, pure.
 */
#ifndef MASTER_REPORT_H
#define MASTER_REPORT_H

#include <stdbool.h>
#include <stdint.h>

struct report_chunk { /* as the master has it */
    bool known;
    bool never_given; /* not known, and the handle was never given out */
    bool released;    /* no file holds it any more */
    bool leased;      /* it may be written now */
    uint32_t version;
    uint32_t length_bytes; /* committed */
    /* Older epochs belong to a lost master that knew more than this one: among their versions the
     * highest wins. 0: no master was lost. */
    uint32_t lost_epoch;
};

struct report_replica { /* as the server has it */
    uint32_t version;
    uint32_t length_bytes;
    bool corrupt;
    bool incoming; /* a copy in the making */
};

enum report_verdict {
    REPORT_OK,
    REPORT_STALE,
    REPORT_CORRUPT,
    REPORT_INCOMING,
    REPORT_BELIEVE,  /* the master before this one knew a later version: raise ours */
    REPORT_RELEASED, /* to be deleted with the other replicas */
    REPORT_UNKNOWN,  /* into quarantine */
    /* No master in this cluster's known history can have given it out: leave both the replica and
     * the chunk as they are. */
    REPORT_IMPOSSIBLE,
    REPORT_EARLY, /* older than the last commit: ignore it */
};

/*
 * epoch: of this start of the master (lease.h). A version of a later one is impossible: the
 * master's directory is an old copy, or the replica is of another cluster. Any other version above
 * ours comes from a round that granted nothing: nothing was written under it, the replica is as
 * good as those at our version.
 */
enum report_verdict report_judge(const struct report_chunk *chunk,
                                 const struct report_replica *replica, uint32_t epoch);

#endif
