/*
 * store: replicated chunks on one disk: the data in a log of LevelDBs or segment files, the index
 * in LevelDB. Door of chunkserver/store.
 *
 *        writers (any thread)                    readers (storage threads)
 *              | store_submit                        | store_read
 *        [ commit queue, bounded ]              index: (handle, block) -> data key
 *              | one committer thread               |
 *        data log: LevelDBs or segments, sync=1 <----+ pinned records
 *              | after each commit
 *        index LevelDB, unsynced; rebuilt from the log records after its watermark
 *
 * Ordering: mutations of one chunk become durable and visible in the order of store_submit. Every
 * completed submit is on stable storage. After an IO error of a sync the store fails for good:
 * every later submit gets GFS_ERR_IO. A mutation that runs out of space, descriptors or memory gets
 * that error, and the store goes on; it may still take effect later, before any later submit.
 * Thread-safe throughout unless said otherwise.
 */
#ifndef CHUNKSERVER_STORE_H
#define CHUNKSERVER_STORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "gfs_limits.h"

/* The file that a store has from its first open on. */
#define STORE_FORMAT_NAME "FORMAT"
#define STORE_FORMAT_TEXT "gfs-store 1\n"
/* Created by an operator: the next open accepts the loss of missing data databases, and removes
 * this file. */
#define STORE_ACCEPT_LOSS_NAME "accept-loss"

struct store;

/* Data databases that an open needs and does not find. */
struct store_missing {
    size_t databases;
    char name[24]; /* of the first one */
};

struct store_options {
    const char *data_log;        /* medium of new data databases. NULL, "": same as the last one */
    uint64_t queue_max_bytes;    /* commit queue; full means BUSY. 0: 64 MiB */
    uint64_t batch_bytes;        /* aim of one commit. 0: 1 MiB */
    uint64_t bulk_bytes;         /* aim of a bulk commit (store_plan.h). 0: none are made */
    uint64_t data_db_max_bytes;  /* a data database is sealed at this size. 0: 4 GiB */
    uint64_t data_dbs_open;      /* at most, but for those in use. 0: by the limit on open files */
    uint64_t write_buffer_bytes; /* LevelDB's, of a data database. 0: 64 MiB */
    uint64_t free_min_bytes;     /* below this much free space the store is read-only. 0: 1 GiB */
    uint64_t unsettled_ms;       /* see store_chunk. 0: 10 s */
    /* The watermark advances after this many bytes, which bounds the replay at the next open and
     * the gaps in the log that recovery must explain. 0: 256 MiB */
    uint64_t replay_max_bytes;
    /* One step of compaction moves about this much at most. 0: a quarter of the free space */
    uint64_t compact_step_bytes;
    /* Blocks of at least this many extents are merged in the background. 0: never; else 2 or more
     */
    uint64_t merge_extents;
    uint64_t merge_idle_ms; /* without reads and writes for this long, unread ones too. 0: 10 s */
    bool sync;              /* false only in the power-cut rig, to show what is lost */
    /* From the open on, all data on another medium than data_log is moved there: see
     * store_conversion. Nothing may be submitted. */
    bool convert;
    struct store_missing *ret_missing; /* may be NULL; see store_open */
};

/* "leveldb", "segment". */
bool store_data_log_is_known(const char *name);
/* The medium that new data goes to. */
const char *store_data_log(const struct store *store);

struct store_chunk {
    uint64_t handle;
    uint32_t version;
    uint32_t length_bytes;
    uint64_t serial; /* of the last mutation */
    uint64_t family; /* its own handle if it is no copy */
    bool corrupt;    /* a record of it is known to be gone or bad */
    bool appended;   /* it has an append window */
    bool incoming;   /* an incomplete copy: neither read nor written until ADOPT */
    /* Touched within unsettled_ms before the crash or stop, and no version set since the open:
     * whether every replica has its last mutations is not known. */
    bool unsettled;
};

struct metrics_times;
struct store_stat {
    uint64_t capacity_bytes; /* of the file system */
    uint64_t free_bytes;
    uint64_t used_bytes; /* live chunk data */
    uint64_t chunk_count;
    uint64_t commits;      /* synced batches so far */
    uint64_t bulk_commits; /* of them */
    uint64_t commits_us;   /* what they took together */
    uint64_t bytes_user;   /* data submitted so far */
    uint64_t submitted;    /* mutations */
    uint64_t completed;    /* of them */
    bool read_only;        /* free space is below the watermark, or the store has failed */
    bool failed;
    enum gfs_err failure;  /* what made it fail */
    uint64_t merged_bytes; /* written to merge fragmented blocks */
    uint64_t lost_pages;   /* of tables, by this process; see kv_fault.h */
    uint64_t open_databases;
    uint64_t late_databases; /* found damaged and set aside since the open */
    uint64_t late_chunks;    /* marked corrupt for that, besides those readers found */
};

/* What opening found; from then on it does not change. */
struct store_damage {
    size_t databases;   /* that could not be opened and were set aside */
    size_t chunks;      /* that lost something, also in databases that are missing */
    bool index_rebuilt; /* from the data */
};

struct store_conversion {
    bool ended;
    /* The result. NO_SPACE: the disk has less than need_bytes, or filled up. CORRUPT: readable data
     * was moved, damaged databases remain. IO: the store has failed. */
    enum gfs_err err;
    size_t databases;    /* that were on another medium */
    size_t moved;        /* of them */
    uint64_t live_bytes; /* in them, about */
    uint64_t moved_bytes;
    uint64_t need_bytes; /* of free space, for the largest that is left */
    uint64_t free_bytes;
};

enum store_op {
    STORE_OP_WRITE,       /* data; creates the chunk at `version` when `create` */
    STORE_OP_SET_VERSION, /* version, with `truncate` also the length; creates when `create` */
    STORE_OP_DELETE,      /* STALE_VERSION: `version` is not 0, and the chunk has a higher one */
    STORE_OP_SEAL,   /* length_bytes becomes the chunk's length, the new bytes are zeros; serial */
    STORE_OP_REPAIR, /* whole blocks (the last may be short) are replaced; the rest stays as it is
                      */
    /* Ends a repair: sets serial and length_bytes (truncating the rest), and clears corrupt and
     * incoming. */
    STORE_OP_ADOPT,
    /* Creates the chunk at `version` as a copy of `source`, which must be at from_version. Copies
     * index entries and the append window, no data. OK if that copy already exists at `version`.
     * result.serial is the source's. */
    STORE_OP_COPY,
    /* Marks the chunk incoming, for REPAIRs and an ADOPT to complete. A missing chunk is created at
     * `version`: empty, or from the blocks of `source` if that is not 0 (BUSY: too many extents for
     * one copy). EXISTS: the chunk is good and not older than `version`. */
    STORE_OP_RECEIVE,
};

/* Appends that REPAIR and ADOPT add to the window; more take several mutations. */
#define STORE_WINDOW_MAX 256u

/* An append that the chunk knows: a retry of it gets the same offset. */
struct store_append {
    uint64_t producer;
    uint64_t sequence;
    uint32_t offset_bytes;
    uint32_t length_bytes;
};

/* One block's worth of a write: pieces never cross a 64 KiB block boundary of the chunk. */
struct store_piece {
    const void *data;
    uint32_t length_bytes;
    uint32_t crc; /* CRC-32C of these bytes, made by the writer; stored as it is for whole blocks */
};

enum store_build_kind {
    STORE_BUILD_PART,    /* the chunk may have a higher version, and keeps it */
    STORE_BUILD_REPLICA, /* STALE_VERSION: it has a higher version, or was written at this one */
    STORE_BUILD_FILL,    /* it must have the version and not be incoming. SHORT: it would grow */
    /* A part that its client writes. EXISTS: it is complete. SHORT: it lacks after_bytes. CORRUPT
     */
    STORE_BUILD_STREAM,
};

/* Makes a REPAIR one slice of a BUILD. All of it is one commit. */
struct store_build {
    enum store_build_kind kind;
    const uint32_t *blocks; /* for each piece, the block whose start it replaces */
    uint32_t length_bytes;  /* the chunk grows to at least this */
    uint32_t after_bytes;   /* STREAM: the length that it must have already */
    bool begins; /* a missing or older chunk becomes incoming at `version`; otherwise NO_CHUNK */
    bool adopts; /* ends with an ADOPT at length_bytes, and the mutation's serial */
    bool use_reserve; /* see store_has_room */
};

/*
 * A mutation. Owned by the submitter; it and everything it points at stays valid and untouched
 * until `done` is called, exactly once, on the committer thread (which must not block in it).
 * A write to part of a block is kept as a fragment and merged on read, see disk-format.md.
 */
struct store_mutation {
    enum store_op op;
    uint64_t handle;
    uint32_t version;      /* WRITE: must equal the chunk's version, else STALE_VERSION */
    uint32_t from_version; /* SET_VERSION: it must have this, `version`, or one between */
    uint64_t serial;       /* WRITE, SEAL, ADOPT */
    uint64_t
        producer; /* WRITE: of an append, 0: none. Kept in the chunk's append window with the */
    uint64_t sequence; /* data, in one commit; of a producer the last GFS_APPEND_WINDOW are kept */
    bool once;         /* WRITE with a producer: not an append, only detects retries */
    uint64_t source;   /* COPY, RECEIVE: the handle it is made of */
    uint64_t family;   /* of a chunk that is created, not from `source`: see store_relative */
    const struct store_append *window; /* REPAIR, which then may have no pieces, and ADOPT */
    size_t window_count;
    const struct store_build *build; /* REPAIR; may be NULL */
    bool create;                     /* the chunk may be missing: it is made */
    bool join; /* SET_VERSION: the chunk becomes incoming, from whatever lower version */
    bool truncate;
    bool more_follows;     /* WRITE: of a stream; it may wait a moment for the next ones */
    bool is_uncached;      /* WRITE: another replica keeps it in the page cache */
    uint32_t offset_bytes; /* WRITE: in the chunk */
    uint32_t length_bytes; /* WRITE: sum of the pieces; truncate: new length */
    const struct store_piece *pieces;
    size_t piece_count;

    void (*done)(struct store_mutation *mutation, enum gfs_err err);
    void *arg;
    struct store_mutation *next; /* the store's, while submitted */
    struct store_chunk result;   /* the chunk after it, on success */
    uint32_t commit_us;          /* total time of its batch */
    uint32_t sync_us;            /* the part of that spent on the sync */
};

/* Opens (or makes) the store in directory `path`, replays the tail of its log, starts its thread.
 * opts may be NULL. NOT_FOUND: data databases are missing, opts->ret_missing says which; nothing
 * was changed. */
enum gfs_err store_open(const char *path, const struct store_options *opts,
                        struct store **ret_store) GFS_MUST_CHECK;
/* Completes what is queued, stops the thread, closes. NULL is fine. */
void store_close(struct store *store);
/* Reads only names and the format, so the store may be open elsewhere. BAD_FORMAT; NOT_FOUND: a
 * database is missing. */
enum gfs_err store_check(const char *path, struct store_missing *ret_missing) GFS_MUST_CHECK;

/* GFS_OK: `done` will be called. BUSY, READ_ONLY, IO (failed store): it will not. Never blocks on
 * the disk: callable from event loops. */
enum gfs_err store_submit(struct store *store, struct store_mutation *mutation) GFS_MUST_CHECK;
/* Whether there is space for more data: above free_min_bytes, or with use_reserve above half of
 * that. Never blocks. */
bool store_has_room(const struct store *store, bool use_reserve);
/* With a lower free_min_bytes, LevelDB may lack the space to compact a full disk. */
uint64_t store_reserve_least_free_min(uint64_t write_buffer_bytes);

/*
 * A read result: pieces in order, each within one block, pointing at memory that stays valid
 * (pinned records, merge buffers, or a static zero block for holes) until store_read_release.
 */
struct store_read;
struct store_read_info {
    uint32_t version;
    uint32_t chunk_length_bytes;
    uint32_t length_bytes; /* what was read */
    size_t piece_count;
    const struct store_piece *pieces; /* crc holds for the piece's bytes, verified just now */
};
/*
 * Reads [offset, offset + length) of a chunk. Blocks: storage threads only. SHORT when the range
 * passes the chunk's length, NO_CHUNK, STALE_VERSION when the replica's version is below
 * min_version, CORRUPT when a CRC fails or a record is gone (the chunk is then marked corrupt).
 */
enum gfs_err store_read(struct store *store, uint64_t handle, uint32_t min_version,
                        uint32_t offset_bytes, uint32_t length_bytes,
                        struct store_read **ret_read) GFS_MUST_CHECK;
/* The same, also from a chunk that is marked corrupt. There a lost block may read as zeros, so the
 * caller must check the bytes by other means. */
enum gfs_err store_salvage(struct store *store, uint64_t handle, uint32_t min_version,
                           uint32_t offset_bytes, uint32_t length_bytes,
                           struct store_read **ret_read) GFS_MUST_CHECK;
const struct store_read_info *store_read_info(const struct store_read *read);
/* A hint that the next bytes of the chunk will be read soon: the disk is asked for what was written
 * after this read's last block. Not for event loops. */
void store_read_ahead(const struct store_read *read, uint32_t length_bytes);
void store_read_release(struct store_read *read);

/* State of one chunk, from memory: never blocks. NO_CHUNK. */
enum gfs_err store_chunk_get(struct store *store, uint64_t handle,
                             struct store_chunk *ret_chunk) GFS_MUST_CHECK;
/* Chunks copied from each other, on any server, form a family, named by the first one's handle.
 * Returns a good local member to build `handle` from: the nearest older one, else the nearest newer
 * one; 0: none. Never blocks. */
uint64_t store_relative(struct store *store, uint64_t family, uint64_t handle);
/* Up to max chunks with a handle >= from, in order. Returns how many. Never blocks. */
size_t store_list(struct store *store, uint64_t from, struct store_chunk *ret_chunks, size_t max);
/* From memory (free space is refreshed about once a second): never blocks. */
void store_stat(struct store *store, struct store_stat *ret_stat);
struct store_damage store_damage(const struct store *store);
/* With `convert`: the progress. An interruption loses nothing, and the next run resumes. */
struct store_conversion store_conversion(struct store *store);
/* The aim of a bulk commit; 0 if none are made, as on a nearly full disk. Never blocks. */
uint64_t store_bulk_bytes(const struct store *store);
/* Latencies of the data log's synced commits. */
const struct metrics_times *store_commit_times(const struct store *store);
/* While held, everything written since counts as unsettled after a crash, however old. For when the
 * caller has mutations that may not be on every replica. Never blocks. */
void store_hold_settled(struct store *store, bool hold);
/* Waits until everything submitted before is durable. Blocks. */
enum gfs_err store_sync(struct store *store) GFS_MUST_CHECK;
/* The append window of a chunk, at most GFS_APPEND_ENTRIES_MAX entries, by producer and sequence.
 * *ret_entries is malloc'd, NULL when there are none. Blocks: storage threads only. NO_CHUNK. */
enum gfs_err store_window(struct store *store, uint64_t handle, struct store_append **ret_entries,
                          size_t *ret_count) GFS_MUST_CHECK;

struct store_digest {
    struct store_chunk chunk;
    uint32_t first_block;
    uint32_t count;
    uint32_t bad_block; /* with CORRUPT: the first one */
    uint32_t *crcs; /* malloc'd: of each block's bytes below the chunk's length, holes as zeros */
    uint8_t *holes; /* in the same memory: bit i is set when nothing was ever written to block i */
    uint8_t *unchanged; /* likewise: bit i is set if block i is known to predate unchanged_since */
    uint8_t *sha256s;   /* likewise, if asked for: 32 bytes a block, zeros if it is bad */
};
/*
 * CRC-32C of each block from first_block, at most count (0: all), of a chunk of at least
 * min_version. The CRC comes from the record's header if one record holds the whole block; other
 * blocks, and all blocks of a corrupt chunk, are read. verify: every byte is read and checked.
 * CORRUPT: a block's record is gone or bad; the chunk is then marked corrupt and
 * ret_digest->bad_block set, crcs NULL. Without verify a bad block that was read gets the CRC ~0
 * and is no error. BUSY: the chunk kept being truncated meanwhile. Blocks: storage threads only.
 */
enum gfs_err store_digest(struct store *store, uint64_t handle, uint32_t min_version,
                          uint32_t first_block, uint32_t count, bool verify,
                          struct store_digest *ret_digest) GFS_MUST_CHECK;
struct store_digest_query {
    uint64_t handle;
    uint32_t min_version;
    uint32_t first_block;
    uint32_t count;
    uint32_t end_bytes;       /* the chunk is taken to end here at the latest; 0: no limit */
    uint64_t unchanged_since; /* a serial; 0: none */
    bool verify;
    bool sha256; /* every block is read and hashed */
};
/* store_digest with more options. */
enum gfs_err store_digest_by(struct store *store, const struct store_digest_query *query,
                             struct store_digest *ret_digest) GFS_MUST_CHECK;
/* Sets bit i if the index gives both chunks the same records for block i, as it does after a copy.
 * No data is read. inout_bits: `count` bits, zeroed. */
enum gfs_err store_shared_blocks(struct store *store, const uint64_t handles[2], uint32_t count,
                                 uint8_t *inout_bits) GFS_MUST_CHECK;

#endif
