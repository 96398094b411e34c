/*
 * incremental: the read-only snapshot that mirror --archive --incremental keeps in its source, from
 * which the next run learns what has changed. Failures are printed.
 *
 * The earlier snapshot is removed last. So if the source has only the one that the manifest names,
 * the previous run has ended, and has left nothing to clean up.
 */
#ifndef GFSCTL_ARCHIVE_INCREMENTAL_H
#define GFSCTL_ARCHIVE_INCREMENTAL_H

#include "client/gfsctl/archive_tree/archive_tree.h"

struct incremental {
    char *prefix; /* of the names of this archive's snapshots */
    char *name;   /* of this run's; NULL: it has none */
    char **earlier;
    size_t earlier_count;
};

/* Takes the snapshot, and opens it as the source. */
bool incremental_begin(struct incremental *state, struct tree *source, const char *archive);
/* The source's number in the snapshot that the archive equals; 0: everything must be compared. */
uint64_t incremental_base(const struct incremental *state, const struct tree *source,
                          const struct tree *archive);
/* Keeps this run's snapshot if it may have changed the archive, and otherwise the earlier ones. */
void incremental_end(struct incremental *state, const struct tree *source, bool has_begun);

#endif
