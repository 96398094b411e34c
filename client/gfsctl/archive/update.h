/*
 * update: mirror --archive --update fetches what a recovery has lost from a copy of the cluster.
 *
 * The copy is *later* if it shows a moment after the recovered metadata. The ctimes tell which side
 * has changed a name since that metadata:
 *
 *   the copy is later, and the cluster has not changed it   it gets the copy's state
 *   otherwise, if the copy has changed it                   the two are merged
 *   otherwise                                               it stays
 *
 * Missing names come, unless the cluster has removed them since the copy. None is removed. A merge
 * admits no more users than either side. Data that cannot have its name, or would be open to more
 * users there than in the copy, is *deferred*: it becomes an earlier version, or goes to
 * /lost+found.
 */
#ifndef GFSCTL_ARCHIVE_UPDATE_H
#define GFSCTL_ARCHIVE_UPDATE_H

#include "run.h"

/* The main thread's. Zero it first. */
struct update {
    bool is_later;
    bool knows_removals;       /* its metadata is whole, and the copy's moment is known */
    char *replaced;            /* the first file that has got other contents; on the heap */
    bool has_same_inodes;      /* the copy knows the cluster's inode numbers */
    int64_t lost_from_ms;      /* a ctime in the copy from then on is of a lost change */
    int64_t own_from_ms;       /* a ctime in the cluster after that is of its own change */
    void *unchanged;           /* files with several names, whose ctime the run itself may move */
    struct version_id retired; /* the last current version that a delete marker has replaced */
    struct run_pair top;
    struct run_pair *deferred; /* with their own paths and sources */
    size_t deferred_count;
};

/* Decides about the two open tops, and sets run->filter. Prints its failure. */
bool update_begin(struct run *run);
/* Gives a deferred pair its new path, and as its target what is there, to be freed. False: nothing
 * is left to copy, or it has failed, which is printed and counted. */
bool update_find_place(struct run *run, struct run_pair *pair, uint64_t *ret_dir);
/* At the end: records the moment of a later copy, so that an older one changes nothing back. */
void update_mark_top(const struct run *run);
void update_release(struct update *update);

#endif
