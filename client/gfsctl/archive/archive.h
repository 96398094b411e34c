/*
 * archive: gfsctl mirror --archive, a backup or restore of a tree with all its attributes.
 * docs/internals/archive.md. Public header of client/gfsctl/archive.
 *
 *   tree (a snapshot, or a manifest) --> to_cluster --> staging --+
 *                                    \-> to_local ---> contents --+--> delta --> data
 */
#ifndef GFSCTL_ARCHIVE_H
#define GFSCTL_ARCHIVE_H

#include "client/gfsctl/archive_tree/archive_tree.h"
#include "client/gfsctl/core/core.h"
#include "recovery.h"
#include "round.h"

struct archive_operand {
    const struct ctl *ctl; /* with the connection to its cluster */
    const char *path;      /* without a trailing slash */
    bool is_local;
};

/* Whether a local path, which need not exist, is below the top of an archive. */
bool archive_contains(const char *path);
/* Prints its failures and a summary. REQUIRES: at most one operand is local. */
enum ctl_exit archive_run(struct archive_operand source, struct archive_operand target);

/* One round of replication, between clusters. Prints only its failures. */
bool archive_replicate(struct archive_operand source, struct archive_operand target,
                       struct archive_round *round, struct archive_accounts *copied);
/* One slice. keys: the source's, from the last round. False: it has failed. */
bool archive_compare(struct archive_operand source, struct archive_operand target,
                     const Gfs__AccessKeysReply *keys, struct archive_comparison *comparison);
void archive_accounts_release(struct archive_accounts *copied);
/* Refuses a target whose later restrictions of accounts the source's would undo. Both are /. */
bool archive_check_demotion(struct archive_operand source, struct archive_operand target);
/* Refuses a target that lacks the source's encryption, or whose users have the ids of others. */
bool archive_check_standby(struct archive_operand source, struct archive_operand target,
                           bool allows_any_ids);
/* Refuses a directory that admits somebody whom one above it keeps out: those are not copied. */
bool archive_check_parents(struct archive_operand source);
/* Frees what unfinished rounds have left for this directory. */
void archive_remove_partial_files(const struct ctl *ctl, const char *dir);

#endif
