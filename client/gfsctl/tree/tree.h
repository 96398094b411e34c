/*
 * tree: what the commands that work through a whole tree share. All of it ends the program when
 * memory is out. Public header of client/gfsctl/tree.
 */
#ifndef GFSCTL_TREE_H
#define GFSCTL_TREE_H

#include <pthread.h>

#include "client/gfsctl/core/core.h"

/* ---- seen: the keys that a walk has met, such as inodes with several names ---- */

/* *seen is a tsearch tree: it begins as NULL, and ends with tdestroy(*seen, free). */
bool seen_before(void **seen, const void *key, size_t key_bytes);
/* The caller's data about the key; zeros at first. */
void *seen_record(void **seen, const void *key, size_t key_bytes, size_t record_bytes);
/* The same without adding it. NULL: the key is new. */
void *seen_find(void *seen, const void *key, size_t key_bytes);

/* ---- tally: the workers of a command, their progress line, and the counts for its summary ---- */

enum tally_outcome { TALLY_COPIED, TALLY_UNCHANGED, TALLY_REMOVED, TALLY_FAILED, TALLY_OUTCOMES };

/* Zero it first. */
struct tally {
    struct jobs *jobs;
    uint64_t directories; /* the main thread's */
    atomic_uint_least64_t counts[TALLY_OUTCOMES];

    pthread_mutex_t lock; /* of the rest */
    uint64_t bytes;
    struct progress progress;
};

/* Starts the workers, or prints why it cannot. name: for the progress line; borrowed. */
bool tally_begin(struct tally *tally, const struct ctl *ctl, const char *name, jobs_fn *fn,
                 void *arg);
/* Any thread. */
void tally_add_bytes(struct tally *tally, uint64_t bytes);
/* Any thread. A line of a dry run, such as "copy PATH". */
void tally_say(const struct ctl *ctl, const char *action, const char *path);
/* The summary of a copy. The caller may add to either form, and then ends the line. */
cJSON *tally_json(const struct tally *tally, const char *path, bool with_removed);
void tally_print(const struct tally *tally, bool is_dry, bool with_size);

#endif
