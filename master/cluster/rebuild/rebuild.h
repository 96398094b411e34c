/*
 * rebuild: rebuilds a master's metadata from the facts (master/cluster/copies) and chunks on
 * chunkservers. Door of master/cluster/rebuild. Floor 6.
 *
 *   chunkservers register --> FACTS, page after page --> facts.part: of each key the newest
 *                         --> CHUNK_REPORT ------------> rebuild_chunks
 *   all have come and told --> rebuild_tree, rebuild_chunks --> meta --> the master serves
 *
 * The first chunkserver to register sets the cluster; those of other clusters are refused. Nothing
 * on chunkservers changes: chunks in no file are kept until an operator gives them up.
 */
#ifndef MASTER_REBUILD_H
#define MASTER_REBUILD_H

#include <stdbool.h>
#include <stdint.h>

#include "gfs_err.h"

#define REBUILD_DETAIL_BYTES 320u

struct rebuild_options {
    const char *data_dir;
    const char *listen;
    uint64_t wait_ms;  /* stop waiting this long after the last new server */
    bool waits_for_go; /* only the operator ends that wait */
    uint32_t goal;     /* for inodes and chunks whose goal is unknown */
    uint32_t conn_max;
    struct auth *auth; /* as in rpc_identity */
    uint32_t
        term; /* chunkservers that know several masters heed none of an earlier one than theirs */
};

/*
 * Serves on `listen` until chunkservers have told all, and fills the data directory; blocks until
 * then. The report is in DIR/REBUILD-REPORT. CANCELLED: stopped by a signal. EXISTS: the directory
 * has metadata. ret_detail: REBUILD_DETAIL_BYTES, set on failure.
 */
enum gfs_err rebuild_run(const struct rebuild_options *options, char *ret_detail) GFS_MUST_CHECK;

#endif
