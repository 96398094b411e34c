/* run: what one backup or restore works with, and its counts. */
#ifndef GFSCTL_ARCHIVE_RUN_H
#define GFSCTL_ARCHIVE_RUN_H

#include "baseline.h"
#include "incremental.h"
#include "round.h"

/* On the top directory of a backup in a cluster: its origin, and that a run has not ended. */
#define RUN_ORIGIN_XATTR     "trusted.gfs.backup"
#define RUN_INCOMPLETE_XATTR "trusted.gfs.backup-incomplete"
#define RUN_RESTORING        "restore" /* its value if that run is a restore */
/* On that of any copy: the unfinished recovery during which it was made. */
#define RUN_RECOVERY_XATTR "trusted.gfs.backup-recovery"

struct run_pair;
struct update;

struct run {
    /* Set before the first job. */
    const struct ctl *ctl;
    struct tree source, target;
    char *origin;                   /* identifies the source */
    char *passphrase;               /* NULL: none was given */
    bool is_restore;                /* the source is itself a backup */
    bool resumes_restore;           /* without --force, into a target that may be in use */
    bool updates_standby;           /* the target is already a backup of it, in a cluster */
    bool has_marks;                 /* and all its files were copied with marks */
    Gfs__ArchiveAccounts *accounts; /* NULL: the source has none */
    struct archive_round *round;    /* NULL: it is no replication */
    struct incremental incremental;
    bool deletes, is_dry, compares_all;
    bool stays_clear;      /* an unencrypted archive of an encrypted cluster goes on */
    bool only_adds;        /* see recovery.h */
    int64_t as_of_ms;      /* the moment that the source shows; 0: unknown */
    bool has_stale_files;  /* the source is a standby that could not copy them all */
    int64_t previous_ms;   /* likewise of the target, if that is a backup */
    int64_t recovered_ms;  /* when the source's cluster was last recovered; 0: never */
    struct update *update; /* NULL: without --update */
    /* May amend a name of `dir`. False: the walk leaves it out. May be NULL. */
    bool (*filter)(struct run *run, const struct run_pair *dir, struct run_pair *pair);

    uint64_t new_directories, keys; /* the main thread's */
    Gfs__Accounts *conflicts; /* likewise: accounts that the target has refused; may be NULL */
    bool has_shared_id;  /* likewise: it stands for two users or groups, so no file may follow */
    bool keeps_unmarked; /* likewise: the target has files that the run has not looked at */
    bool keeps_settings; /* likewise: those of a bucket, which differ from the backup's */

    struct tally tally;
    atomic_uint_least64_t locked_names, missing_names;
    atomic_bool has_failed;    /* from then on, files that are sure to fail are not tried */
    atomic_bool has_torn_file; /* on a standby: it is neither its old version nor the new one */
};

/* One name in both trees. */
struct run_pair {
    char *from, *to;
    Gfs__ArchiveEntry *source, *target; /* borrowed; NULL: that tree lacks it */
    /* Only with a common snapshot. */
    const struct baseline_node *base; /* of the source; may be NULL */
    bool is_same;                     /* they are known to have the same bytes */
    /* Only with --update. */
    bool is_exposed;     /* a directory above admits more users in the target than in the source */
    bool is_moved;       /* the target's has been given the name of another since the recovery */
    bool is_replaced;    /* the source's was given the name of another before the recovery */
    bool is_outdated;    /* the target has been updated from a later copy */
    bool was_removed;    /* by the target, after the moment of the source */
    bool keeps_path;     /* it is deferred only because the target has got it since the listing */
    uint64_t bucket;     /* the target's versioned bucket that it is in; 0: none */
    size_t bucket_bytes; /* the length of its path */
};

/* The names of a directory in both trees, in byte order. */
struct run_level {
    Gfs__ArchiveListing *source, *target;
    struct run_pair *pairs;
    size_t count;
};

/* After a failure the run is given up, and the level is empty. names NULL: all. */
void run_level_init(struct run_level *level, struct run *run, const struct run_pair *dir,
                    const struct tree_names *names);
void run_level_release(struct run_level *level);
struct run_pair run_top(const struct run *run);
/* Gives the source the target's attributes and policies, so that those stay. */
void run_keep_target_attrs(const struct run_pair *pair);

/* Whether it restores into a tree that users may have changed. */
bool run_restores_in_place(const struct run *run);
/* Refuses a target with files that is not a copy of the source. had_origin: what it is one of. */
bool run_check_target(struct run *run, const char *had_origin);
/* Refuses to replace a directory by a file, or the reverse, without --delete. */
bool run_check_type(struct run *run, const struct run_pair *pair);
/* Any thread. Refuses a symbolic link whose target could not be read. */
bool run_check_link(struct run *run, const struct run_pair *pair);
void run_end_jobs(struct run *run);

/* The kinds of run. False: it did not reach its end, and has said why. */
bool to_cluster_run(struct run *run);
bool to_local_run(struct run *run);
bool to_standby_run(struct run *run);

/* Any thread. A dry run prints the path. */
void run_count(struct run *run, enum tally_outcome outcome, const char *path);

/* Any thread. A retention keeps this name of a standby from following its source. */
void run_keep_locked(struct run *run, const struct run_pair *pair);
/* How many names it has changed so far. */
uint64_t run_changes(const struct run *run);

#endif
