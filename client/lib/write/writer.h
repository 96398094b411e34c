/*
 * writer: the bytes written to one open file, on their way to the chunkservers.
 *
 *   user threads                            any thread, under `lock`      loop thread
 *   write -> filling (one mutation,         write_window: what is         answers, timers
 *   block-aligned, copied, CRCs made) ----> in flight, leases   <-------> PUSH, WRITE, LEASE, PING
 *   sync: wait for all, COMMIT              pump sends                    writer_rpc.c
 *
 * User threads that write are serialized by user_lock; it is held while waiting for room or for
 * sync, `lock` never while waiting for anything but `changed`. Order: user_lock, then lock.
 * A writer lives until the user let go of it and the last answer is in (refs).
 */
#ifndef CLIENT_WRITER_H
#define CLIENT_WRITER_H

#include <pthread.h>

#include "client/lib/direct/direct.h"
#include "client/lib/session/session.h"
#include "common/base/base.h"
#include "gfs_inode.h"
#include "master.pb-c.h"
#include "push_chain.h"
#include "push_pace.h"
#include "write_window.h"

struct writer;

struct writer_mutation {
    struct write_mutation core; /* first */
    uint32_t chunk_index;
    struct buf *data;
    size_t crc_count;
    uint32_t crcs[BLOCK_CRC_MAX];
    uint64_t *window_bytes; /* the total that counts its buffer; NULL: it is being filled */

    /* under the writer's lock */
    int refs;                /* the window's or the filling user's, and one a call in flight */
    uint8_t id[FS_ID_BYTES]; /* of the bytes pushed by the current attempt */
    uint64_t sequence;       /* the same in all attempts */
    bool sent;               /* a WRITE of it was sent: another is a retry */
    uint32_t uncertain;      /* WRITEs of it that may have been applied */
    uint32_t codings;        /* of the last WRITE's lease */
    uint32_t refusals;       /* pushes of it that ended in BUSY */
};

/* See writer_quota.c. */
struct writer_quota {
    bool applies;           /* the file is under a quota of bytes, for all we know */
    bool is_unsupported;    /* the master reserves nothing */
    bool was_refused;       /* the last commit was */
    uint64_t allowed_bytes; /* the length that is reserved, or that the file has */
};

struct writer {
    /* set when made, then only read */
    struct gfs *fs;
    char *path; /* for error texts */
    uint64_t inode;
    uint32_t chunk_size_bytes;
    void (*pump)(struct writer *writer); /* sends whatever is due; lock held */
    bool anonymous;                      /* the master drops it without keep-alives */
    uint64_t producer;                   /* with a mutation's sequence, identifies a retry */

    struct direct *_Atomic direct; /* set once, under user_lock; may be NULL */

    struct keep_alive_file keep_alive; /* if anonymous; owned by fs->keep_alive */

    /* user threads, under user_lock */
    pthread_mutex_t user_lock;
    struct writer_mutation *filling;
    uint32_t filling_max_bytes;
    uint64_t end_bytes;           /* end of all writes: the file's minimum length */
    uint64_t committed_end_bytes; /* how much of that the master knows */
    uint64_t room_bytes;          /* writing beyond it fails */
    uint64_t unsynced_bytes;      /* written since the last sync */
    bool doubts_leases;           /* atomic */
    uint64_t wait_end_ms;         /* of a call that limits its wait; 0: it has no limit */

    /* under lock */
    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct write_window window;
    struct push_pace pace;
    /* Of `filling` as of the last write, for those who cannot wait for user_lock. End 0: none. */
    uint64_t filled_offset, filled_end;
    uint32_t pushes;            /* so far */
    uint64_t sequence;          /* the last one given */
    uint64_t generation;        /* see writer_generation */
    uint64_t committed_us;      /* when a commit last succeeded */
    uint64_t own_from, own_to;  /* change counters with only its own commits in between */
    struct gfs_inode_attr attr; /* after the last of them; inode 0: not known */
    uint64_t attr_asked_us;
    uint64_t early_change;         /* own_to, if that commit may not be durable; otherwise 0 */
    const struct context *context; /* see writer_set_context */
    int64_t written_ns;            /* of the last write; 0: not known */
    struct writer_quota quota;
    int refs;
    bool awaits_leases; /* a user thread does */
    bool abandoned;
    bool task_posted;
    char detail[256]; /* what went wrong last, for the error text */

    /* loop thread */
    struct loop_task task;
    struct loop_task free_task;
    struct loop_timer timer;
    bool timers_made;
};

/* lease: of chunk 0, as CREATE gave it, or NULL. context: as in writer_set_context, or NULL. */
enum gfs_err writer_new(struct gfs *fs, const char *path, uint64_t inode, uint32_t chunk_size_bytes,
                        bool anonymous, const struct write_lease *lease,
                        const struct context *context, struct writer **ret_writer) GFS_MUST_CHECK;
/* The context of its requests, valid until writer_free or the next one. When its session expires,
 * the writer sends nothing more and fails. REQUIRES: nothing was written with its present context.
 */
void writer_set_context(struct writer *writer, const struct context *context);
/* True: it has nothing to send or commit, and other calls wait until writer_unlock_idle. */
bool writer_lock_if_idle(struct writer *writer);
void writer_unlock_idle(struct writer *writer);
/* Between those two: its context is about to be closed, and is replaced by one that only reads. */
void writer_lose_write_access(struct writer *writer, const struct context *context);
/* Limits the file's length: publishing a longer one would exceed a quota. */
void writer_set_room(struct writer *writer, uint64_t room_bytes);
/* Has new chunks written as direct stripes. `args` needs only the code and min_bytes, or the range.
 * Without memory they get replicas. */
void writer_set_direct(struct writer *writer, struct direct_args args);
/* A quota may apply: the next write asks the master. */
void writer_note_quota(struct writer *writer);
/* Whether a quota has refused the last commit. Its data stays, for another try. */
bool writer_was_refused(struct writer *writer);
/* For such a writer: a truncation has removed what lies beyond this size. */
void writer_forget_refused(struct writer *writer, uint64_t size_bytes);
/* For such a writer before writer_free, or for one that has failed: frees the space of its data
 * beyond the file's end, if it can. REQUIRES: nothing else in its session writes to the file. */
void writer_discard(struct writer *writer);
/* Lets go: what is not acknowledged may or may not be written. NULL is fine. */
void writer_free(struct writer *writer);

/* The next two fail with WOULD_BLOCK, and can be continued, once they have waited so long for the
 * chunkservers. With 0 they wait for nothing at all, and with GFS_WAIT_FOREVER without a limit. */
enum gfs_err writer_write_within(struct writer *writer, uint64_t offset, const void *data,
                                 size_t len_bytes, uint32_t wait_ms,
                                 size_t *ret_taken_bytes) GFS_MUST_CHECK;
/* The first half of writer_sync, which reports its errors. */
enum gfs_err writer_drain_within(struct writer *writer, uint32_t wait_ms) GFS_MUST_CHECK;
/* Whether the master has given servers to all unsent bytes. WOULD_BLOCK: it has not answered in
 * time; with 0, it is not even asked. Another error: it has refused, though a sync may succeed. */
enum gfs_err writer_lease_within(struct writer *writer, uint32_t wait_ms) GFS_MUST_CHECK;
/* Waits until all is durable, then COMMIT. */
enum gfs_err writer_sync(struct writer *writer) GFS_MUST_CHECK;
/* The same. With data_only, as for fdatasync, the file's times may not be durable until a call
 * without it. Sets *ret_attr only if the last commit was sent after since_us and returned them. */
enum gfs_err writer_fsync(struct writer *writer, bool data_only, uint64_t since_us,
                          struct gfs_inode_attr *ret_attr) GFS_MUST_CHECK;
/* A SETATTR of the writer's inode, with a handle that is open for writing. */
struct writer_setattr {
    const Gfs__SetattrRequest *msg;
    const struct context *context;
    struct gfs_inode_attr *ret_attr;
    uint64_t done_us; /* the writer's committed_us if it was made; otherwise unchanged */
};
/* writer_sync, whose commit goes with the SETATTR. That is left to the caller if there is nothing
 * to commit, or if the master refuses the two together. */
enum gfs_err writer_sync_setattr(struct writer *writer,
                                 struct writer_setattr *inout_setattr) GFS_MUST_CHECK;
/* Makes the call while nothing is written. PRECONDITION: there are unsynced writes. */
enum gfs_err writer_call_if_synced(struct writer *writer, const struct call *call) GFS_MUST_CHECK;
/* Call after a sync and a truncation, so that later writes and commits build on the new length. */
void writer_note_truncation(struct writer *writer, uint64_t size_bytes);
/* Another client may have truncated the file: the next write asks for its lease again. Any thread.
 */
void writer_doubt_leases(struct writer *writer);
struct writer_published {
    struct gfs_inode_attr attr;
    struct gfs_version version; /* only with publish->as_version */
};
/* Waits until all is durable, then sends `publish` with the inode, commit and op_id filled in.
 * ret_published may be NULL. */
enum gfs_err writer_publish(struct writer *writer, const Gfs__PublishRequest *publish,
                            struct writer_published *ret_published) GFS_MUST_CHECK;

/* ---- between writer*.c --------------------------------------------------------------------- */

/* Takes some of the bytes for replicas, within one chunk. user_lock held. */
enum gfs_err writer_fill(struct writer *writer, uint64_t offset, const uint8_t *data,
                         size_t len_bytes, size_t *ret_taken_bytes) GFS_MUST_CHECK;
/* Sends what is being filled. user_lock held. */
enum gfs_err writer_flush(struct writer *writer) GFS_MUST_CHECK;
/* Does that, and waits until all that was written as replicas is durable. user_lock held. */
enum gfs_err writer_drain_replicas(struct writer *writer) GFS_MUST_CHECK;
/* The work of writer_lease_within. user_lock held. */
enum gfs_err writer_await_leases(struct writer *writer) GFS_MUST_CHECK;
/* Call before each piece of a write, user_lock held. Once the writes have reached the end of a
 * chunk, the following chunks are written as direct stripes if the file's policy asks for that. */
void writer_note_stream(struct writer *writer, uint64_t offset);
/* Accepted bytes were lost: makes the error sticky, so that later calls fail too. */
void writer_keep_error(struct writer *writer, enum gfs_err err);
/* Whether a write up to this end must first ask the master. Lock held. */
bool writer_needs_reservation(const struct writer *writer, uint64_t end_bytes);
/* Call before a write, user_lock held. A failure leaves the writer usable. */
enum gfs_err writer_reserve(struct writer *writer, uint64_t end_bytes, size_t len_bytes,
                            bool may_wait) GFS_MUST_CHECK;
void writer_note_write(struct writer *writer, size_t len_bytes); /* user_lock held */
void writer_ref(struct writer *writer);                          /* lock held */
void writer_unlock_unref(struct writer *take); /* lock held: unlocks, and frees on the last ref */
void writer_mutation_unref(struct writer_mutation *take); /* lock held */
struct write_moment writer_moment(struct writer *writer);
/* Sets the error text from the window's error. Lock held. Returns the error. */
enum gfs_err writer_failed(struct writer *writer);
/* Says in the detail how acknowledged bytes came to be lost. Lock held. */
void writer_note_lost(struct writer *writer, enum gfs_err err);
/* The RPCs of effects, lock held. */
void writer_send_lease(struct writer *writer, struct write_chunk *chunk);
void writer_send_probe(struct writer *writer, struct write_chunk *chunk);
void writer_send_push(struct writer *writer, struct writer_mutation *mutation);
void writer_send_write(struct writer *writer, struct writer_mutation *mutation);
/* The replicas to blame for this answer from replica `asked`; bit i: replica i. */
uint32_t writer_blame(const struct write_lease *lease, uint32_t asked,
                      const struct rpc_answer *answer);
/* PROTO if the message is invalid. */
enum gfs_err writer_take_lease(const Gfs__Lease *msg, uint32_t chunk_size_bytes,
                               struct write_lease *ret_lease) GFS_MUST_CHECK;
enum gfs_err writer_take_replicas(Gfs__Replica *const *msgs, size_t count,
                                  struct write_lease *ret_lease) GFS_MUST_CHECK;
/* Tells the master of chunks that are done, user_lock held: COMMIT, or PUBLISH with `publish`. */
struct writer_commit_args {
    uint64_t length_bytes; /* of the file; 0: more is to come, and it is derived from the chunks */
    const Gfs__PublishRequest *publish;
    struct writer_published *ret_published; /* may be NULL */
    struct writer_setattr *setattr;         /* may be NULL; not with `publish` */
    bool data_only, confirms;               /* see writer_fsync */
};
enum gfs_err writer_commit(struct writer *writer,
                           const struct writer_commit_args *args) GFS_MUST_CHECK;

#endif
