/*
 * export_log: the keys that each commit has changed, until they are exported. Layer 6.
 *
 * The log is in the database, and each entry is part of its commit, so a new leader has it too.
 * Positions count the entries from 1. The last entry is never trimmed, because it marks the head.
 *
 *   key   = "Hx" | ~position u64, so that a seek finds the head
 *   value = (key bytes u16, little-endian | key)...
 */
#ifndef MASTER_EXPORT_LOG_H
#define MASTER_EXPORT_LOG_H

#include "master/core/journal/journal.h"

struct export_log;

/* Blocks. */
enum gfs_err export_log_open(struct kv *kv, struct export_log **ret_log) GFS_MUST_CHECK;
void export_log_free(struct export_log *log);
/* A backend that adds an entry to the commits of `inner`. The log must outlive the journal. */
struct journal_backend export_log_backend(struct export_log *log,
                                          const struct journal_backend *inner);
/* The last durable position. Any thread, as is the next function. */
uint64_t export_log_head(const struct export_log *log);
/* The same, but it includes a commit that is under way, whose changes may be visible already. */
uint64_t export_log_begun(const struct export_log *log);
/* Deletes the entries after `from`, up to and including `to`. */
enum gfs_err export_log_trim(uint64_t from, uint64_t to, struct changes *changes) GFS_MUST_CHECK;

struct export_entries {
    uint64_t position; /* the last that export_entries_next has finished */
    uint64_t last;     /* to be read, if it fits */
    uint8_t *data;     /* malloc'd; a key of no bytes ends each entry */
    size_t len_bytes, max_bytes, at;
};
/* Reads some entries after `position`, at least one. Blocks. CORRUPT: it is missing or damaged. */
enum gfs_err export_log_read(struct kv *kv, struct export_entries *inout) GFS_MUST_CHECK;
/* The next key, which is of the entry after `position`. False: there is none left. */
bool export_entries_next(struct export_entries *entries, const uint8_t **ret_key,
                         size_t *ret_key_bytes);

#endif
