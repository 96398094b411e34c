/*
 * contents: the file data of a local archive, named by content id. A file gets that name when it is
 * complete and durable, and is never written again. Failures are printed.
 */
#ifndef GFSCTL_ARCHIVE_CONTENTS_H
#define GFSCTL_ARCHIVE_CONTENTS_H

#include "run.h"

struct contents_id {
    uint8_t bytes[ENTRY_ID_BYTES];
};

/* Any thread. Stores the source file, and gives its entry the extents and the fingerprint, and
 * another content id if its own is taken by other bytes. */
enum tally_outcome contents_store(struct run *run, const struct run_pair *pair);
/* Deletes all others. The id of a partial file is made from its source's path. Sorts `used`. */
void contents_sweep(const struct tree *archive, struct contents_id *used, size_t count);
/* The same, but it looks only at those in `dropped`. */
void contents_drop(const struct tree *archive, struct contents_id *used, size_t count,
                   struct contents_id *dropped, size_t dropped_count);

#endif
