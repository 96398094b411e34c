/*
 * opwindow: recent operations by their id, so that a retry finds its first try. Floor 5, pure.
 *
 * A ring of OPWINDOW_SLOTS, each mirrored to its own key in the batch of the operation itself, so
 * that a retry after a restart is recognised too. Only successes are kept: a failed operation had
 * no effect, and doing it again is as good as doing it first.
 *
 * The ring skips a result that its client has not acknowledged, for OPWINDOW_KEEP_MS. If it finds
 * no other slot nearby, it takes the oldest. It remembers the time of the latest result that it has
 * dropped unacknowledged, so that a retry which may belong to one is refused. Acknowledgements are
 * stored with the operations that follow them; losing one only keeps a result longer.
 */
#ifndef MASTER_OPWINDOW_H
#define MASTER_OPWINDOW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "master/core/tables/tables.h"
#include "store.pb-c.h"

#define OPWINDOW_SLOTS    65536u
#define OPWINDOW_ID_BYTES 16u
#define OPWINDOW_KEEP_MS  (15 * 60 * 1000)

struct opwindow;

struct opwindow_result {
    uint32_t kind;  /* message number: an id found under another kind is not a retry */
    uint64_t inode; /* of what was made, 0 if nothing */
    bool created;
    uint64_t user; /* who did it; 0: not known, which matches everybody */
    int64_t at_ms; /* since the epoch. opwindow_find leaves out these two */
    bool awaits_ack;
};

enum gfs_err opwindow_new(uint64_t seed, struct opwindow **ret_window) GFS_MUST_CHECK;
void opwindow_free(struct opwindow *window);
/* true: this user has done it already. id_bytes other than 16 (no id): false. */
bool opwindow_find(const struct opwindow *window, uint64_t user, const void *id, size_t id_bytes,
                   uint32_t kind, struct opwindow_result *ret_result);
/* Holds room in changes for one opwindow_record; call before the operation itself. */
enum gfs_err opwindow_reserve(struct changes *changes) GFS_MUST_CHECK;
/* After the operation succeeded, into its changes, behind an opwindow_reserve. Only gives the held
 * room back when id_bytes is not 16. */
void opwindow_record(struct opwindow *window, const void *id, size_t id_bytes,
                     const struct opwindow_result *result, struct changes *changes);
/* The client has the result, and will not retry. */
void opwindow_ack(struct opwindow *window, const uint8_t id[OPWINDOW_ID_BYTES]);
/* False: an operation that was first sent then, and is not found, has not been done. */
bool opwindow_may_have_lost(const struct opwindow *window, int64_t sent_ms);
/* For the load, in any order, and for followers. REQUIRES: the id has 16 bytes. */
void opwindow_restore(struct opwindow *window, const Gfs__OpRecord *record);

#endif
