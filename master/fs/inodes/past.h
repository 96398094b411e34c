/*
 * past: what names stood for before they were taken away, and the trash. Floor 5, pure; for
 * namespace*.c, record.c and image.c only.
 *
 * There is one record for each name that an inode has lost, by a move, a removal or a replacement.
 * In the last two cases the record holds the inode, with all below it, until it is restored or
 * expires: that is the trash. All records are in one queue, ordered by number.
 *
 *   directory 7, name "f":   [12:00, 12:30) inode 9, moved    [12:30, 13:10) inode 11, in the trash
 *                            and now, since 13:10: inode 15 (ns_since)
 *
 * A name may have been replaced a million times. So the indexes know only the newest record of a
 * name and of a path, and the older ones hang on it: a strand.
 *
 *   by_place, by_path --> newest <--> older <--> oldest, which is the first to be forgotten
 *
 * Two treaps (search trees that a hash of seq keeps balanced) spare walks along these lists: one of
 * all records, to continue a listing, and one for each name, to find its record of a given time.
 *
 * When records must go early, those of short-lived files go first: see past_victim.
 *
 * Invariants: an entry that is `kept` has one record that holds it, and no name; totals are the
 * sums over the records that hold something and are counted. The records of one name overlap in
 * time only after the clock was set back.
 */
#ifndef MASTER_PAST_H
#define MASTER_PAST_H

#include <stdbool.h>
#include <stdint.h>

#include "gfs_err.h"
#include "gfs_limits.h"
#include "master/core/tables/tables.h"
#include "path.h"

#define PAST_BY_MAX_BYTES 127u
#define PAST_MAX          (2u << 20) /* records; eviction begins at half as many */

/* How long a file had lived when it lost its name. The numbers are stored. */
enum past_lifetime {
    PAST_LIVED_UNKNOWN, /* past_add goes by the times */
    PAST_LIVED_SECONDS, /* less than a minute */
    PAST_LIVED_MINUTES, /* less than ten */
    PAST_LIVED_AN_HOUR,
    PAST_LIVED_A_DAY,
    PAST_LIVED_LONG,
};

struct past_strand {
    uint32_t next; /* the index's, of the newest */
    uint32_t older, newer;
};

struct past {
    uint64_t seq;    /* from 1 on */
    uint64_t parent; /* id of the directory that it was in */
    uint64_t inode;  /* id */
    int64_t from_ms; /* it had the name from then on; 0: not known, for long */
    int64_t to_ms;
    uint8_t *text;   /* holds: the whole path; else the name alone. Then who did it */
    uint32_t keep_s; /* 0: as long as the option says */
    uint16_t text_bytes;
    uint8_t name_bytes; /* the last of the text */
    uint8_t by_bytes;
    uint64_t uptime_ms : 48; /* ns_uptime_ms when the name went; 0: an older release wrote it */
    uint64_t holds : 1;
    uint64_t linked : 1;   /* what it held had other names then */
    uint64_t lifetime : 3; /* enum past_lifetime */
    uint32_t prev, next;   /* the queue */
    struct past_strand of_place, of_path;
    uint32_t left, right; /* the treap by_seq */
    /* The older records of a name form a treap by seq too. The newest keeps its root in `earlier`,
     * and each of the others knows which time its subtree spans. */
    uint32_t earlier, later;
    int64_t span_from_ms, span_to_ms;
};

_Static_assert(sizeof(struct past) == 128, "slab_ref needs a power of two");

struct past_list {
    uint32_t first, last;
};

struct past_totals {
    uint64_t entries, files, directories, bytes;
};

/* The records of one lifetime. They have no list of their own, since struct past is full. */
struct past_cohort {
    uint32_t count;
    uint32_t cursor; /* in the queue; none of them comes before it */
};

struct past_table {
    struct slab slab;
    struct index by_place; /* (parent, name) */
    struct index by_path;  /* the text, of those that hold something */
    uint32_t by_seq; /* This is the root of a treap: a listing must go on behind a missing seq. */
    struct past_list queue;
    uint32_t round; /* the next of past_round */
    uint32_t limit; /* more records are evicted */
    struct past_cohort cohorts[PAST_LIVED_LONG + 1];
    uint64_t seed;
    uint64_t next_seq;
    uint64_t text_bytes;
    struct past_totals totals;
};

void past_init(struct past_table *table, uint64_t seed);
void past_release(struct past_table *table);
uint64_t past_memory_bytes(const struct past_table *table);

/* Makes sure that the next `count` past_adds succeed. BUSY: there are PAST_MAX. */
enum gfs_err past_reserve(struct past_table *table, uint32_t count) GFS_MUST_CHECK;
/* seq 0: the next. past->text, from malloc, becomes the table's. */
struct past *past_add(struct past_table *table, const struct past *past);
/* Forgets the record; what it held is the caller's. */
void past_drop(struct past_table *table, struct past *past);
/* It holds nothing any more; its name alone is remembered. */
void past_let_go(struct past_table *table, struct past *past);

struct past *past_find(const struct past_table *table, uint64_t seq);
struct past *past_first(const struct past_table *table);
struct past *past_next(const struct past_table *table, const struct past *past);
/* Where a listing stands: behind this record, which may be gone. All zero: at the beginning. */
struct past_place {
    uint64_t seq;
    uint32_t ref;
};
struct past_place past_place_of(const struct past_table *table, const struct past *past);
/* The first behind the place. Fast when the record is still there. */
struct past *past_behind(const struct past_table *table, const struct past_place *place);
/* The next record of the round-robin scan for expired ones. NULL: a round has ended. */
struct past *past_round(struct past_table *table);
/* By the record's times alone. */
enum past_lifetime past_lifetime_of(const struct past *past);
/* The record to evict next: the oldest of the shortest lifetime that has more than `reserve`
 * records. Skipping a record costs one of *inout_steps. NULL: there is none, or the steps ran out
 * and the next call goes on. Each record is skipped at most once for each lifetime. */
struct past *past_victim(struct past_table *table, uint32_t reserve, uint32_t *inout_steps);
/* What the name stood for at the time; NULL: no record says. */
struct past *past_at(const struct past_table *table, uint64_t parent, const struct path_name *name,
                     int64_t at_ms);
/* Records that hold something which had this path, newest first; `before` NULL: the newest. */
struct past *past_of_path(const struct past_table *table, const void *path, size_t path_bytes,
                          const struct past *before);

static inline struct path_name past_name(const struct past *past)
{
    return (struct path_name){past->text + past->text_bytes - past->name_bytes, past->name_bytes};
}

/* ---- read-only snapshots ---- */
struct Gfs__SnapshotRecord;
struct inode;
struct namespace;

/* As RollbackRecord. */
struct ns_rollback {
    uint64_t id, dir;
    uint32_t snapshot, undo;
    bool is_standby, is_forced;
    uint8_t name_bytes;
    uint8_t name[GFS_NAME_MAX_BYTES];
};

/* The one that is under way; NULL: none is. */
const struct ns_rollback *ns_rollback(const struct namespace *ns);
/* Whether that one may have changed the inode, or may yet. The inode need not exist. */
bool ns_rollback_covers(const struct namespace *ns, uint64_t id);
/* The same, or that for something below it. `inode` may be NULL. */
bool ns_rollback_overlaps(const struct namespace *ns, const struct inode *inode);

bool ns_has_had_snapshots(const struct namespace *ns);
/* Those of the directory, the newest first. Returns their number. */
size_t ns_snapshots_of(const struct namespace *ns, uint64_t dir,
                       const struct Gfs__SnapshotRecord *ret_records[GFS_SNAPSHOTS_MAX]);
/* Releasing frees the views (master/fs/tree/views.h) made since the mark. */
uint32_t ns_views_mark(const struct namespace *ns);
void ns_views_release(struct namespace *ns, uint32_t mark);
/* As ns_inode, but also a copy that a snapshot has saved. NULL: none. */
struct inode *ns_chunk_holder(const struct namespace *ns, uint64_t inode_id);

#endif
