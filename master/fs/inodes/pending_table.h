/*
 * pending_table: a hash table from a part of the namespace to the last journal entry that changes
 * it, for pending.c. Floor 5, pure.
 *
 * Items are also in a list by sequence number, and are freed from its old end once they are
 * durable. So the journal's queue limits the table's size.
 *
 * An item is identified by a 64-bit hash alone: a collision only makes a read wait longer. So does
 * a failed allocation, after which every read depends on that entry.
 */
#ifndef MASTER_PENDING_TABLE_H
#define MASTER_PENDING_TABLE_H

#include "master/core/tables/tables.h"
#include "path.h"

enum pending_part {
    PENDING_INODE = 1, /* its record and its chunk list */
    PENDING_INHERITED, /* permissions, goal and policies of a directory */
    PENDING_USAGE,     /* the length of all files below a directory */
    PENDING_ENTRIES,   /* any name in a directory */
    PENDING_NAME,      /* one name in a directory */
    PENDING_CHUNK,
    PENDING_TRASH, /* id 0: any record of a removed name */
};

struct pending;

/* NULL: no memory. */
struct pending *pending_new(uint64_t seed, uint64_t durable);
void pending_free(struct pending *pending);

/* Both record that the next journal entry changes this part. A NULL table ignores it. */
void pending_mark_id(struct pending *pending, enum pending_part part, uint64_t id);
void pending_mark_name(struct pending *pending, uint64_t dir_id, struct path_name name);
/* The next journal entry may change anything. */
void pending_mark_everything(struct pending *pending);
/* The next entry has been appended, with this sequence number. */
void pending_set_appended(struct pending *pending, uint64_t sequence);
void pending_set_durable(struct pending *pending, uint64_t sequence);

/* These return the last entry that changes the part; 0 if that is durable. */
uint64_t pending_find_id(const struct pending *pending, enum pending_part part, uint64_t id);
uint64_t pending_find_name(const struct pending *pending, uint64_t dir_id, struct path_name name);
uint64_t pending_find_any(const struct pending *pending);

#endif
