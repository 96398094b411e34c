/*
 * recorder: turns the changes of the tree into events. Layer 5.
 *
 *   tree --recorder_note--> notes --recorder_flush--> events, in the same journal entry
 *                                         |
 *                a file that is written   +--> pending, also journaled --recorder_complete--> event
 *
 * The notes of one entry are read together: a name that leaves and one that comes for the same
 * inode are a rename, and a name that leaves and comes again was replaced. A note about attributes
 * has what the inode showed before them, and its event follows from the difference.
 */
#ifndef MASTER_RECORDER_H
#define MASTER_RECORDER_H

#include <uthash.h>

#include "change_log.h"
#include "change_place.h"

/* A tree with more inodes gets one event when it is moved, copied, restored or removed. */
#define RECORDER_TREE_MAX 2000U

struct change_client {
    char user[AUTH_NAME_BYTES], address[48];
};

/* The request behind a change. Zeroed: the master itself, or a chunkserver. */
struct change_actor {
    struct change_client client;
    char operation[32], request_id[24], user_agent[NOTIFICATION_AGENT_MAX_BYTES + 1];
    bool creates_file; /* whose data comes later */
    bool publishes;
    bool restores; /* which leaves no delete markers */
    bool sets_attributes;
    bool changes_versions; /* and says so with recorder_note_version */
};

struct change_pending {
    uint64_t inode;
    bool is_new;
    bool is_complete; /* by recorder_complete, and not written since */
    int64_t since_ms, written_ms;
    struct change_client writer;
    UT_hash_handle hh;
};

/* Set the first four, and zero the rest. */
struct recorder {
    const struct namespace *ns;
    void *arg;
    bool (*has_writer)(void *arg, uint64_t inode);
    void (*emit)(void *arg, const struct change_batch *batch, const Gfs__ChangeEvent *event);
    struct change_note *notes;
    struct change_pending *pending;
    uint64_t next_pending; /* the inode at which recorder_expire goes on */
};

void recorder_release(struct recorder *recorder);
enum gfs_err recorder_load(struct recorder *recorder, const struct change *record) GFS_MUST_CHECK;
void recorder_note(struct recorder *recorder, enum ns_activity activity,
                   const struct dentry *dentry, const struct changes *changes,
                   const struct change_actor *actor);
/* A delete marker was added to the key at this path, or a version was removed. */
void recorder_note_version(struct recorder *recorder, const struct ns_resolved *at,
                           struct version_id id, bool is_removed, const struct changes *changes,
                           const struct change_actor *actor);
/* The file's last writer has closed it. */
void recorder_complete(struct recorder *recorder, const struct inode *file);
/* Completes some of the files that have no writer in a session, once they are quiet. */
void recorder_expire(struct recorder *recorder, const struct change_batch *batch);
void recorder_flush(struct recorder *recorder, const struct change_batch *batch);

#endif
