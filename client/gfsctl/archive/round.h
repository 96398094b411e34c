/* round: what one round of replication copies. Part of archive.h. */
#ifndef GFSCTL_ARCHIVE_ROUND_H
#define GFSCTL_ARCHIVE_ROUND_H

#include "client/lib/archive/archive_calls.h"

#define ARCHIVE_NAME_BYTES 256U

struct archive_round {
    uint64_t pair;
    /* Snapshots are given by the directory's inode number in them. */
    uint64_t snapshot;    /* of the source; 0: no file has changed */
    uint64_t common[2];   /* one that both have, the source's first; 0: there is none */
    uint64_t first_inode; /* the target's files from this number on are copies from `snapshot` */
    bool visits_all;      /* also the names that neither side has changed */
    bool allows_unencrypted;
    bool checks_ids;
    bool only_compares; /* what a reader would get */
    bool was_switched;  /* the standby has been the primary, so it may have keys of its own */
    int64_t paired_ms;  /* during the first copy, by the standby's clock; otherwise 0 */
    uint64_t keys_version;
    uint64_t
        known_failures; /* names that earlier rounds could not copy, and this one tries again */

    /* Results. */
    uint64_t locked_names;  /* that a retention keeps different */
    uint64_t missing_names; /* of those: the source has them too */
    char first_missing[ARCHIVE_NAME_BYTES];
    uint64_t failed_names; /* that stay as they were; the round can succeed without them */
    char first_failed[ARCHIVE_NAME_BYTES];
};

/* gfsctl replication verify. It runs in slices, so that rounds can go on. Zero it first. */
struct archive_comparison {
    uint64_t snapshots[2]; /* as in a round, the source's first; may change between slices */
    char *after;           /* the target's last path that was compared; on the heap */
    bool is_complete;
    uint64_t names, differences;
    struct cJSON *found; /* an array for the differences; NULL: they are printed */
};

/* What the last rounds have copied, other than files. Zero it first. */
struct archive_accounts {
    uint64_t keys_version;
    uint32_t format; /* of the standby's metadata, which decides what it gets */
    Gfs__AccessKeysReply *keys;
    Gfs__ArchiveAccounts *accounts;
};

#endif
