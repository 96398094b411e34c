/*
 * write_delegations: the files and directories that a session changes without asking. Layer 5.
 * docs/internals/delegations.md.
 *
 * Those of directories are journaled, with the number of their holder's last change, so that a new
 * leader knows what to hold back and which changes to skip. Callers read the fields; only these
 * functions change them.
 */
#ifndef MASTER_WRITE_DELEGATIONS_H
#define MASTER_WRITE_DELEGATIONS_H

#include <stdbool.h>
#include <stdint.h>
#include <uthash.h>

#include "gfs_err.h"
#include "master/core/tables/tables.h"

#define WRITE_DELEGATIONS_MAX         8192U /* a request about a tree looks at each */
#define WRITE_DELEGATIONS_SESSION_MAX 1024U /* only this limits those of new directories */
#define WRITE_BARS                    8U

enum write_delegation_kind {
    WRITE_DELEGATION_FILE,
    WRITE_DELEGATION_DIR,
    WRITE_DELEGATION_EARLY, /* a directory in which release 0.5.0 or earlier has replied early */
};

struct write_delegation {
    uint64_t inode;
    struct write_holder *holder;
    enum write_delegation_kind kind;
    uint64_t lowest; /* of a file: the lock request that may return it; of a directory: min_inode */
    bool is_recalled;
    uint64_t recalled_ms, reminded_ms;
    struct write_delegation *prev, *next; /* of the holder */
    UT_hash_handle hh;
};

struct write_holder {
    uint64_t session;
    uint64_t number;   /* of its last change */
    uint64_t sequence; /* of its last WRITEBACK to this leader */
    struct write_delegation *delegations;
    uint32_t count, early_count;
    UT_hash_handle hh;
};

/* Zeroed: empty. */
struct write_delegations {
    struct write_holder *holders;
    struct write_delegation *by_inode;
    uint32_t dir_count;
    uint64_t min_inode; /* lower numbers were handed out before a snapshot */
    /* Trees that a request is waiting for, and in which nothing is granted for a while. */
    struct {
        uint64_t top, until_ms;
    } bars[WRITE_BARS];
};

void write_delegations_release(struct write_delegations *table);
/* Takes a record of the kind REPLAY. CORRUPT, NO_MEMORY. */
enum gfs_err write_delegations_load(struct write_delegations *table,
                                    const struct change *record) GFS_MUST_CHECK;

/* NULL: there is none. The second makes one, unless memory is out. */
struct write_holder *write_holder_find(const struct write_delegations *table, uint64_t session);
struct write_holder *write_holder_get(struct write_delegations *table, uint64_t session);
/* With its delegations and records. NO_MEMORY: call it again. */
enum gfs_err write_holder_remove(struct write_delegations *table, struct write_holder *holder,
                                 struct changes *changes) GFS_MUST_CHECK;

/* Room for a number and a delegation, which the next two need unless it is a file's. */
#define WRITE_DELEGATION_RECORDS_BYTES (2 * (CHANGES_HEAD_BYTES + 26U))
void write_holder_count_change(struct write_holder *holder, struct changes *changes);
/* `wanted` has inode, holder, kind and lowest. False: memory is out. */
bool write_delegation_add(struct write_delegations *table, const struct write_delegation *wanted,
                          struct changes *changes);
struct write_delegation *write_delegation_find(const struct write_delegations *table,
                                               uint64_t inode);
void write_delegation_recall(struct write_delegation *delegation, uint64_t now_ms);
/* `changes` may be NULL for a file. NO_MEMORY: nothing has changed. */
enum gfs_err write_delegation_end(struct write_delegations *table,
                                  struct write_delegation *delegation, struct changes *changes);

/* It replaces the bar that ends first. */
void write_delegations_bar(struct write_delegations *table, uint64_t top, uint64_t until_ms);
bool write_delegations_is_barred(const struct write_delegations *table, uint64_t top,
                                 uint64_t now_ms);

#endif
