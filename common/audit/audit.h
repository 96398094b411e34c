/*
 * audit: who changed what, and who was refused: a line of JSON for each, in DIR/audit.log. Door of
 * common/audit. Floor 4.
 *
 *   {"time":"2026-12-20T09:00:00.123Z","who":"ann","from":"10.0.0.7:51234","what":"RENAME",
 *    "path":"/a","to":"/b","result":"OK","ms":3}
 *
 *   any thread: a request is answered --audit_rules, audit_line--> buffer --> thread --> audit.log
 *
 * Requests never wait for the disk: lines that do not fit into the buffer, or on the disk, are
 * dropped, and the next line written says how many. Lines are not synced.
 */
#ifndef COMMON_AUDIT_H
#define COMMON_AUDIT_H

#include <stdbool.h>
#include <stdint.h>

#include "audit_line.h"
#include "audit_rules.h"
#include "common/rpc/rpc.h"
#include "gfs_err.h"

/* In the order of the values of the option `audit`. */
enum audit_mode { AUDIT_OFF, AUDIT_DENIED, AUDIT_ALL };

/* Peers without a credential can cause any number of denials: log at most this many a second. */
#define AUDIT_STRANGERS_PER_S 10u

struct audit;
struct audit_options {
    const char *dir;
    enum audit_mode mode;
    uint64_t file_bytes; /* rotate at this size: audit.log -> .1 -> .2 ... */
    uint32_t files;      /* old files to keep, at least one */
    bool hides_paths;    /* omit paths: dir's disk must not reveal file names */
};

enum gfs_err audit_new(const struct audit_options *options,
                       struct audit **ret_audit) GFS_MUST_CHECK;
/* After its last use. Writes the remaining lines, unless the disk takes too long. NULL is fine. */
void audit_free(struct audit *audit);

/* ---- any thread; audit may be NULL ---- */
void audit_set_mode(struct audit *audit, enum audit_mode mode);
/* For rpc_limits. */
struct rpc_audit *audit_requests(struct audit *audit);
/* Records a reload of the daemon's credential: as a change or, if it failed, as a denial. */
void audit_credential(struct audit *audit, const char *file, enum gfs_err err, const char *why);
/* A request to the S3 gateway. Empty texts are left out. */
void audit_record(struct audit *audit, const struct audit_entry *entry);
/* Waits, for a limited time, until all earlier lines are written. */
void audit_flush(struct audit *audit);

#endif
