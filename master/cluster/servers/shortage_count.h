/* shortage_count: the kinds of shortage that block copies (shortage.h), and their tally. Floor 5.
 */
#ifndef MASTER_SHORTAGE_COUNT_H
#define MASTER_SHORTAGE_COUNT_H

#include <stdint.h>

enum shortage {
    SHORTAGE_NONE,
    SHORTAGE_SERVERS,    /* too few are in service */
    SHORTAGE_SPACE,      /* enough are in service, but they are full */
    SHORTAGE_ENCRYPTION, /* enough are in service, but they do not encrypt */
    SHORTAGE_PARTS,      /* too few for the parts of a coded chunk */
    SHORTAGE_SPREAD,     /* a drain: those that are available would crowd the chunk */
    SHORTAGE_REBUILD,    /* a drain: another part of the chunk is missing */
    SHORTAGE_SOURCE,     /* a drain: only corrupt replicas are left */
};
#define SHORTAGE_KINDS 8u

#define SHORTAGE_CLAIMS_MAX 24u

/* The free space that copies will take. Any content is harmless, so clients may carry it. */
struct shortage_claims {
    uint64_t bytes; /* on all servers */
    /* Of copies that have no choice of server, which happens in small clusters. */
    struct shortage_claim {
        uint64_t slot;
        uint64_t bytes; /* 0: this entry is unused */
    } servers[SHORTAGE_CLAIMS_MAX];
};

/* A tally of chunks that lack replicas. Zero it first. */
struct shortage_count {
    uint64_t chunks[SHORTAGE_KINDS]; /* by what blocks them */
    uint64_t blocked_bytes;          /* of the copies that cannot be made */
    struct shortage_claims claims;   /* of those that can */
};

#endif
