/*
 * export_checkpoint: the state of the export as one record, for the next master. Layer 5.
 *
 * It is valid only for the master of the next epoch. Any master that led in between has used up an
 * epoch, and may have made changes without logging them.
 */
#ifndef MASTER_EXPORT_CHECKPOINT_H
#define MASTER_EXPORT_CHECKPOINT_H

#include "export.h"
#include "master/core/tables/tables.h"

struct export_checkpoint {
    uint32_t epoch;
    uint64_t identity; /* of all else that makes earlier copies useless if it changes */
    uint64_t trimmed;  /* the log has no entries up to this position */
    uint64_t position; /* no server needs the entries up to this one */
};

bool export_checkpoint_is_due(const struct export *export);
/* Adds the record to the changes, and sets inout->position. */
enum gfs_err export_checkpoint_put(struct export *export, struct export_checkpoint *inout,
                                   struct changes *changes) GFS_MUST_CHECK;
/* Restores a new export, after export_set_server for all known servers. `inout` comes with this
 * master's epoch and identity, and the log's head as the position. Without a valid record, which
 * includes an empty one, the export starts over. */
void export_checkpoint_load(struct export *export, const uint8_t *value, size_t value_bytes,
                            struct export_checkpoint *inout);

#endif
