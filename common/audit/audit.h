/*
 * audit: who changed what, and who was refused: a line of JSON for each, in DIR/audit.log. Door of
 * common/audit. Floor 4.
 *
 *   {"time":"2026-12-20T09:00:00.123Z","who":"ann","from":"10.0.0.7:51234","what":"RENAME",
 *    "path":"/a","to":"/b","result":"OK","ms":3}
 *
 *   any thread: a request is answered --audit_rules, audit_line--> buffer --> thread --> audit.log
 *
 * Nobody waits for the disk: what does not fit into the buffer, or on the disk, is left out, and
 * the next line that is written tells how much. Lines are not synced.
 */
#ifndef COMMON_AUDIT_H
#define COMMON_AUDIT_H

#include <stdbool.h>
#include <stdint.h>

#include "common/rpc/rpc.h"
#include "gfs_err.h"

/* As the words of the option `audit`. */
enum audit_mode { AUDIT_OFF, AUDIT_DENIED, AUDIT_ALL };

/* Without a credential anybody can be refused as often as he likes: so often a second it is told.
 */
#define AUDIT_STRANGERS_PER_S 10u

struct audit;
struct audit_options {
    const char *dir;
    enum audit_mode mode;
    uint64_t file_bytes; /* audit.log becomes audit.log.1 before it is larger, that .2 ... */
    uint32_t files;      /* ... and so many are kept besides it, one at least */
    bool hides_paths;    /* dir is on a disk that is to tell no names */
};

enum gfs_err audit_new(const struct audit_options *options,
                       struct audit **ret_audit) GFS_MUST_CHECK;
/* Nobody uses it any more. Writes what is left, unless the disk takes too long. NULL is fine. */
void audit_free(struct audit *audit);

/* ---- any thread; audit may be NULL ---- */
void audit_set_mode(struct audit *audit, enum audit_mode mode);
/* For rpc_limits. */
struct rpc_audit *audit_requests(struct audit *audit);
/* The daemon has read its credential again: a change or, if it does not do, a denial. */
void audit_credential(struct audit *audit, const char *file, enum gfs_err err, const char *why);
/* Waits until what came before is written, not for long. */
void audit_flush(struct audit *audit);

#endif
