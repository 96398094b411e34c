/*
 * saved: records in shared memory, from which a process resumes the work of one that has died.
 * Public header of client/lib/saved. Layer 4. docs/internals/mount-restart.md.
 *
 * A record appears and disappears with one store, so a crash at any point leaves whole records. Its
 * owner changes its _Atomic fields in place. One process uses the memory at a time.
 *
 * The successor may be of another release. It ignores unknown types. Any other change to the
 * layouts in this file raises SAVED_VERSION, and must convert the earlier version's records.
 */
#ifndef CLIENT_SAVED_H
#define CLIENT_SAVED_H

#include <stddef.h>
#include <stdint.h>

#define SAVED_VERSION          1U
#define SAVED_RECORD_MAX_BYTES 65528U
#define SAVED_MASTERS_BYTES    1024U

enum saved_type {
    SAVED_CLIENT = 1,
    SAVED_SESSION = 2,
    SAVED_FILE = 3,
    SAVED_LOCK = 4,
    SAVED_LOCK_USER = 5,
    SAVED_LOCK_REQUEST = 6,
    SAVED_HANDLE = 7,
    SAVED_LISTING = 8,
    SAVED_INODE = 9,
    SAVED_NAME = 10,
    SAVED_RETRY = 11,
    SAVED_HTTP = 12, /* the address of the metrics, as text */
    SAVED_LOSS = 13,
    SAVED_HOLDER = 14,
    SAVED_INIT_FLAGS = 15, /* uint32_t: what the first daemon has added to flags2 of INIT */
    SAVED_ATTR = 16,
    SAVED_SIZE = 17,
    SAVED_CALLER = 18,
    SAVED_RESIZER = 19,
    SAVED_RECEIPT = 20,
    SAVED_LOST_CHANGES = 21, /* no fsync has reported that yet */
    SAVED_RETRY_STATE = 22,
    SAVED_HAS_RETRY_STATES = 23, /* empty: the daemon saves those, which 0.4.0 does not */
    SAVED_CLOSER = 24,
    SAVED_TARGET = 25,
};

/* ---- of client/lib/inode ---- */

struct saved_client {
    uint8_t id_prefix[8]; /* of operation ids */
    uint8_t peer_id[16];  /* of the last process that may have sent changes */
};

struct saved_session {
    uint64_t id;
    _Atomic uint64_t takeovers;
    uint64_t timeout_ms;
};

/* From before its OPEN is sent until its RELEASE is answered. */
struct saved_file {
    uint64_t session, handle;
    _Atomic uint64_t inode; /* 0: not open here; the next three fields are unset then */
    uint32_t chunk_size_bytes;
    uint32_t proof_bytes;
    uint8_t proof[32];
    _Atomic uint64_t tag;
    uint8_t read, write, has_caller;
    uint32_t uid, gid;
    uint32_t group_count;
    uint32_t groups[];
};

/* SAVED_LOCK: a held range. SAVED_LOCK_USER: the owner has locked through the handle `number`.
 * SAVED_LOCK_REQUEST: the master may have more of the range, and the ticket `number`. */
struct saved_lock {
    uint64_t session, inode, owner;
    uint64_t start, end;
    uint64_t number;
    uint32_t pid;
    uint8_t mode, flock;
};

/* Of an early reply, until its change is durable. */
struct saved_receipt {
    uint64_t session, number;
    uint64_t len_bytes;
    uint8_t receipt[];
};

/* ---- of client/mount/vfs ---- */

/* Until it is released and synced. The tag of its file is its number. */
struct saved_handle {
    _Atomic uint64_t number; /* 0: the kernel has released it */
    uint64_t inode;
    _Atomic uint64_t last_append; /* that request's number */
    uint32_t flags;               /* enum gfs_open_flags; 0: a directory */
    uint32_t uid, gid;
    uint8_t bypasses_pages;
    _Atomic uint8_t is_unsynced;
    _Atomic uint8_t has_failed; /* changes are lost */
};

/* While a program holds a lock through the handle, or has lost it with the session. */
struct saved_holder {
    uint64_t handle, owner;
    uint32_t threads[2]; /* that took the lock, and opened the file */
    uint8_t flock;
};

/* From a close that does not wait until its sync succeeds, or its process learns of the loss. */
struct saved_closer {
    uint64_t inode; /* 0: the thread has changes in the log instead */
    uint32_t thread;
    _Atomic uint32_t user; /* its uid + 1; 0: the loss is not to be reported to the user (again) */
};

/* The last reply to a READDIR. The listing goes on at `position + i` after the i-th name. */
struct saved_listing {
    uint64_t handle;
    uint64_t position;
    uint64_t count;
    char names[]; /* each ends with a NUL */
};

/* Of client/mount/nodes. A name that is no file's is a list of numbers, which may grow at the end.
 *
 *   type                number      name
 *   SAVED_INODE, _LOSS  inode       none
 *   SAVED_NAME          directory   a name in it
 *   SAVED_ATTR          inode       "MODE UID GID RDEV MTIME", if it is no regular file
 *   SAVED_TARGET        link        its target, which a repeated call may need after its removal
 *   SAVED_SIZE          open file   size, size_max, size_limit and refuses_resent
 *   SAVED_RESIZER       inode       the thread
 *   SAVED_CALLER        thread      none
 *   SAVED_RETRY         thread      none: all that 0.4.0 keeps of a repeated call
 *   SAVED_RETRY_STATE   thread      the rest of it
 */
struct saved_node {
    uint64_t number;
    char name[];
};

/* ---- the records ---- */

/* Keeps the records. Only client/mount/saved makes one, so other programs carry none of its code.
 * The functions below are thread-safe, and accept NULL for `saved` and for a record. */
struct saved {
    /* A record of `head` followed by `tail`. NULL: there is no space, and no successor will accept
     * the records. */
    void *(*add)(struct saved *saved, enum saved_type type, const void *head, size_t head_bytes,
                 const void *tail, size_t tail_bytes);
    void (*remove)(struct saved *saved, void *record);
    /* The next record of the type, in no particular order. `after` is NULL at first, and may have
     * been removed. Records that are added meanwhile may be left out. NULL: there are no more. */
    void *(*next)(struct saved *saved, enum saved_type type, const void *after);
};

static inline void *saved_add(struct saved *saved, enum saved_type type, const void *head,
                              size_t head_bytes, const void *tail, size_t tail_bytes)
{
    return saved != NULL ? saved->add(saved, type, head, head_bytes, tail, tail_bytes) : NULL;
}

static inline void saved_remove(struct saved *saved, void *record)
{
    if (record != NULL) {
        saved->remove(saved, record);
    }
}

static inline void *saved_next(struct saved *saved, enum saved_type type, const void *after)
{
    return saved != NULL ? saved->next(saved, type, after) : NULL;
}

#endif
