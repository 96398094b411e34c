/* rebuild_outcome: what a rebuild is made of, and what it could not know. Floor 6. Private to
 * master/cluster/rebuild. */
#ifndef MASTER_REBUILD_OUTCOME_H
#define MASTER_REBUILD_OUTCOME_H

#include <stdbool.h>
#include <stdint.h>

#include "gfs_limits.h"
#include "rebuild_chunks.h"
#include "rebuild_facts.h"
#include "rebuild_tree.h"

#define REBUILD_LIST_MAX 1000u

struct rebuild_list { /* the first REBUILD_LIST_MAX of them */
    uint64_t ids[REBUILD_LIST_MAX];
    uint64_t count; /* of all */
};

struct rebuild_outcome {
    struct rebuild_tree_stat tree;
    struct rebuild_chunks_stat chunks;
    uint64_t bad_facts;   /* did not parse, or refer to nothing */
    uint64_t other_facts; /* of kinds that rebuild_write only copies */
    uint64_t policies;
    uint64_t policies_dropped;   /* of directories that nobody knows */
    uint64_t attributes_dropped; /* records that were incomplete, or of no known inode */
    bool others_dropped;         /* they did not fit the rest */
    struct rebuild_list nameless, made, lost, longer, doubtful;
    uint64_t servers_behind; /* servers that missed deletions which others have forgotten */
    char lost_found[16];     /* the directory's name in the root */
};

struct rebuild_input {
    struct rebuild_facts *facts;
    struct rebuild_chunks *chunks; /* with all reports */
    const uint8_t *cluster_id;
    uint32_t goal;
    int64_t now_ms;
    uint8_t (*servers)[GFS_UUID_BYTES]; /* by the numbers of tellers */
    const bool *is_partial; /* likewise: it lacks part of its share, or has not sent all */
    size_t server_count;
};

/* For people and programs, into DIR/REBUILD-REPORT. */
enum gfs_err rebuild_report_write(const char *data_dir,
                                  const struct rebuild_outcome *outcome) GFS_MUST_CHECK;

#endif
