/* store_log_types: what a log, its databases and their readers consist of. store_log's own.
 * Floor 6.
 */
#ifndef CHUNKSERVER_STORE_LOG_TYPES_H
#define CHUNKSERVER_STORE_LOG_TYPES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "store_record.h"

#define STORE_PATH_MAX    4096
#define STORE_GONE_SUFFIX ".gone"
#define STORE_BAD_SUFFIX  ".bad" /* did not open: kept for inspection, out of the way */
#define STORE_DATA_PREFIX "data-"
#define STORE_HAS_PREFIX  "has-"
#define STORE_END_PREFIX  "end-"

struct kv_reader;
struct kv_run;
struct store_medium;
struct store_shelf;

struct store_db {
    uint64_t first_seq;
    uint64_t upto_seq; /* below the next database's first; UINT64_MAX while the last */
    /* the keeper's */
    uint64_t end_seq;           /* as its end marker says; 0: it has none */
    bool has_dead_tail;         /* its files may hold records behind end_seq */
    uint64_t truncate_after_us; /* not 0: a truncation failed, and waits until then */
    /* the shelf's */
    struct store_shelf *shelf;
    struct store_db *prev, *next;
    unsigned users;
    size_t memory_bytes; /* its part of the shelf's */
    bool moving;         /* it is being opened or closed */
    _Atomic bool was_open;
    _Atomic bool aside;                /* it is damaged beyond opening, or gone */
    const struct store_medium *medium; /* known once it was open */
    void *body;                        /* the medium's; NULL: closed */
    uint64_t salt;                     /* of a segment that was open */
    _Atomic bool has_log;              /* once closed, it needs free disk space to be read again */
    struct kv_reader *reader;          /* see leveldb_direct.h */

    int refs;                        /* atomic */
    uint64_t live_bytes;             /* atomic; referenced by the index: a hint */
    int64_t shared_bytes;            /* atomic; live bytes counted again for copies: a hint */
    uint64_t total_bytes;            /* atomic; of data appended: a hint */
    _Atomic uint64_t overhead_bytes; /* not live, but written by compaction since the open */
    uint64_t used_bytes;             /* publish lock; its part of the store's */
    uint64_t counted_seq;            /* committer; records up to it are in total_bytes */
    bool touched;                    /* committer; counters changed since they were last written */
    bool bad_before;                 /* aside, and its losses are recorded */
    bool is_gone;                    /* the index knows of it, the directory does not */
    bool is_needed;                  /* a good chunk has bytes in it; only known when one is gone */
    bool suspect;                    /* damage was found when it was opened */
    uint64_t rests_until_us;         /* keeper; no compaction before this time */
    char path[];                     /* shorter than STORE_PATH_MAX */
};

/* The databases at one moment, ordered. Immutable but for what is atomic in them. */
struct store_set {
    int refs; /* atomic */
    size_t count;
    struct store_db *dbs[];
};

struct store_log_options {
    const struct store_medium *medium; /* of new databases; NULL: that of the last one there is */
    uint64_t write_buffer_bytes;
    uint64_t db_max_bytes;
    uint64_t needed_seq; /* databases with records from here on are opened at once */
    size_t open_max;
    bool sync;
};

struct kv_batch;
struct segment_batch;

/* Staged records. A commit uses only the batch for the active database's medium. */
struct store_batch {
    struct kv_batch *kv;
    struct segment_batch *segment;
    bool is_bulk;
    bool is_hot; /* it may be read soon, and so goes through the page cache */
};

/* A bulk commit that is being made durable. */
struct store_flush {
    struct store_db *db;
    struct store_batch batch; /* kv is NULL: LevelDB has those records already */
    uint64_t end_seq;
    uint64_t bytes;
};

struct store_log {
    char path[STORE_PATH_MAX]; /* the store's directory */
    struct store_log_options opts;
    struct store_set *set;   /* swapped by the committer under the caller's publish lock */
    struct store_set *empty; /* directories that held nothing at the open; NULL: removed */
    struct store_shelf *shelf;
    uint64_t tried_seq; /* keeper; it has tried to open the databases from here on */
    /* the committer's */
    struct store_db *active; /* NULL: the next append makes one */
    bool rolls;              /* likewise, the active one is closed */
    struct store_batch batch;
    uint64_t next_seq;
    uint64_t staged_seq; /* next_seq with what is staged */
    uint64_t staged_bytes;
    uint64_t written_bytes;   /* of them, handed to the medium by a bulk commit */
    enum gfs_err write_err;   /* the first failure of that */
    struct store_flush flush; /* fixed from store_log_flush_begin until the flush has returned */
};

/* A record read: the data stays valid until the pin is released. */
struct store_pin {
    struct store_record record;
    const uint8_t *data;
    struct store_db *db; /* NULL: nothing is pinned */
    void *hold;          /* the medium's */
    struct kv_run *run;  /* instead of hold: it was read without opening the database */
};

/* Steps over the headers of a database from a sequence number on. */
struct store_scan {
    struct store_db *db;
    void *place; /* the medium's */
};

#endif
