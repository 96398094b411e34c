/*
 * replay: which changes of a session were acknowledged before they are durable, and the directories
 * that they may be in. Layer 5. docs/internals/replay.md.
 *
 * Callers read the fields; only these functions change them. `durable` and `sequence` count journal
 * entries, and `number` counts a session's early changes.
 */
#ifndef MASTER_REPLAY_H
#define MASTER_REPLAY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "gfs_msg.h"
#include "master/core/tables/tables.h"

#define REPLAY_SESSION_DIRS_MAX 384U   /* a replay may add more, as it must remove none */
#define REPLAY_DIRS_MAX         32768U /* of all sessions; likewise */
#define REPLAY_MARK_IDLE_MS     5000U

/* A dirty directory. */
struct replay_mark {
    uint64_t dir;
    uint64_t sequence; /* it counts once this is durable */
    uint64_t used_ms;
};

struct replay_entry {
    uint64_t sequence;
    bool is_early; /* otherwise it writes a file, and the client repeats the request */
};

struct replay_session {
    uint64_t id;
    uint64_t number;          /* of the last change that was applied */
    uint64_t durable_number;  /* as of the last replay_advance */
    uint64_t told_number;     /* the last durable_number that was sent */
    uint64_t resume_sequence; /* no reply is early until this is durable; see replay_resume */
    struct replay_mark *marks;
    uint32_t mark_count;
    size_t mark_cap;
    struct replay_entry entries[GFS_EARLY_CHANGES_MAX]; /* a ring of its pending ones */
    uint32_t first_entry, entry_count;
    struct replay_session *prev, *next;
};

/* Zeroed: empty. */
struct replay_table {
    struct replay_session *sessions;
    uint32_t mark_count;
    uint32_t inherited_count; /* sessions for which replay_is_inherited holds */
};

void replay_table_release(struct replay_table *table);
/* NULL: no memory. REQUIRES: the id is new. */
struct replay_session *replay_session_new(struct replay_table *table, uint64_t id);
/* Also deletes its records. NO_MEMORY: nothing has changed. */
enum gfs_err replay_session_delete(struct replay_table *table, struct replay_session *session,
                                   struct changes *changes) GFS_MUST_CHECK;
/* Takes the records of the kind REPLAY, in the order of their keys. CORRUPT, NO_MEMORY. */
enum gfs_err replay_load(struct replay_table *table, const struct change *record,
                         uint64_t now_ms) GFS_MUST_CHECK;

/* ---- changes ---- */

/* Forgets the entries that have become durable. */
void replay_advance(struct replay_session *session, uint64_t durable);
/* Returns durable_number, for a reply. */
uint64_t replay_tell(struct replay_session *session, uint64_t durable);
/* Whether the pending entry is the session's. The argument is a struct replay_session. */
bool replay_owns(const void *session, uint64_t sequence);
bool replay_is_full(const struct replay_session *session);
/* Makes sure that one change can be added, and so many directories marked. The room is held in
 * `changes` until replay_unhold, which comes just before those calls. */
enum gfs_err replay_reserve(struct replay_session *session, uint32_t dirs,
                            struct changes *changes) GFS_MUST_CHECK;
void replay_unhold(uint32_t dirs, struct changes *changes);
/* Gives the next number to the change that will be this entry. REQUIRES: replay_reserve, and the
 * session is not full. */
uint64_t replay_add_change(struct replay_session *session, uint64_t sequence,
                           struct changes *changes);
/* Adds an entry without a number, unless the session is full. */
void replay_add_write(struct replay_session *session, uint64_t sequence);

enum replay_verdict {
    REPLAY_APPLY,
    REPLAY_SKIP, /* it has been applied */
    REPLAY_GAP,  /* an earlier one is missing */
};
enum replay_verdict replay_judge(const struct replay_session *session, uint64_t number);

/* Whether it was loaded, and replay_resume has not been called. */
bool replay_is_inherited(const struct replay_session *session);
/* Call once its replay is over and durable. It skips the numbers of all receipts that were not
 * replayed, so that the client cannot use them later. NO_MEMORY. */
enum gfs_err replay_resume(struct replay_table *table, struct replay_session *session,
                           uint64_t sequence, struct changes *changes) GFS_MUST_CHECK;

/* ---- dirty directories ---- */

/* Whether any later leader that lacks the session's next change knows the directory as dirty. */
bool replay_is_marked(const struct replay_session *session, uint64_t dir, uint64_t durable);
/* Whether it has a mark, durable or not. */
bool replay_has_mark(const struct replay_session *session, uint64_t dir);
/* Adds the mark, or keeps an existing one from becoming idle. With may_evict, the limits hold: the
 * least recently used mark goes, or none is added. REQUIRES: replay_reserve. */
void replay_mark(struct replay_table *table, struct replay_session *session,
                 const struct replay_mark *mark, bool may_evict, struct changes *changes);
/* Removes the marks that have been idle for REPLAY_MARK_IDLE_MS, as far as there is memory. */
void replay_unmark_idle(struct replay_table *table, struct replay_session *session, uint64_t now_ms,
                        struct changes *changes);

#endif
