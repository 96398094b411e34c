/*
 * saved: the log index up to which a member's database is durable. Floor 6.
 *
 * The entries are in the log, synced, so the database need not sync each of them again. But LevelDB
 * may lose what was not synced in the middle and keep what came later; so DIR/APPLIED names an
 * index only when all before it was flushed into tables. At a start entries are applied again from
 * there, which changes nothing (entry.h); until that is through, the database may have holes after
 * a power cut. The flushing is done on a thread of its own: nobody waits for it.
 */
#ifndef MASTER_GROUP_SAVED_H
#define MASTER_GROUP_SAVED_H

#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"

struct kv;
struct loop;
struct saved;

/* dir: of the log; every: so many entries at most are applied again. on_saved comes on the loop
 * given. CORRUPT: APPLIED is not ours. */
enum gfs_err saved_new(struct kv *kv, const char *dir, uint32_t every, struct loop *loop,
                       void (*on_saved)(void *arg, uint64_t index), void *arg,
                       struct saved **ret_saved) GFS_MUST_CHECK;
/* Ends its thread: on_saved is not posted any more. NULL is fine for both. */
void saved_stop(struct saved *saved);
/* Saves what the last saved_step told, if it can. */
void saved_free(struct saved *saved);
/* As it was at the start. */
uint64_t saved_index(const struct saved *saved);
/* Until this index is applied the database may be inconsistent: it was copied from a master that
 * kept writing. 0: it was not copied. */
uint64_t saved_whole(const struct saved *saved);
/* Reports entries applied up to index, size_bytes since the last call. One thread. */
void saved_step(struct saved *saved, uint64_t index, size_t size_bytes);
/* Replaces a small file durably. LOCAL: errno. */
enum gfs_err saved_file(const char *dir, const char *name, const void *data,
                        size_t len_bytes) GFS_MUST_CHECK;
/* Writes DIR/APPLIED, the same way. */
enum gfs_err saved_write(const char *dir, uint64_t index, uint64_t whole) GFS_MUST_CHECK;

#endif
