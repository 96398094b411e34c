/*
 * frontends: the mounts and S3 gateways of the cluster, and which of them are down. Public header
 * of the core of master/cluster/status. Layer 5, pure.
 *
 *            heartbeat       silence          a week, or frontends_clear
 *   (none) ------------> up <-------> down ----------------------------> (none)
 *
 * A frontend also disappears when it leaves, or when a new process starts in its place. Silence is
 * counted in ticks of this leader, so neither a failover nor a stalled master makes one look down.
 * Each call appends its records to `changes`, and after a failure these must still be journaled.
 */
#ifndef MASTER_FRONTENDS_H
#define MASTER_FRONTENDS_H

#include <uthash.h>

#include "master/core/tables/tables.h"
#include "status.pb-c.h"

#define FRONTENDS_MAX      16384U
#define FRONTENDS_USER_MAX 4096U /* of one credential */
#define FRONTENDS_KEEP_S   (INT64_C(7) * 86400)

struct frontend {
    Gfs__Frontend info; /* its texts point to those below */
    uint32_t silent_s;
    bool has_lasted; /* this leader has heard it again after a tick */
    char host[68], name[200], version[48], ip[64], user[68];
    UT_hash_handle hh;
};

struct frontends {
    struct frontend *by_id; /* iterate with hh.next */
};

void frontends_release(struct frontends *frontends);
/* NULL: there is none. */
struct frontend *frontends_find(const struct frontends *frontends, uint64_t id);
/* From a record. */
enum gfs_err frontends_restore(struct frontends *frontends,
                               const Gfs__Frontend *info) GFS_MUST_CHECK;
/* Long texts are cut. ACCESS: the id is another user's. BUSY: the table is full. */
enum gfs_err frontends_heartbeat(struct frontends *frontends, const Gfs__Frontend *info,
                                 bool is_first, struct changes *changes) GFS_MUST_CHECK;
/* Succeeds if the id is unknown. ACCESS: it is another user's. */
enum gfs_err frontends_leave(struct frontends *frontends, uint64_t id, const char *user,
                             struct changes *changes) GFS_MUST_CHECK;
/* Removes this one if it is down, or with id 0 all that are. Returns their number. */
uint32_t frontends_clear(struct frontends *frontends, uint64_t id, struct changes *changes);
/* Each second. A silent one that is excused is removed, instead of being down. */
void frontends_tick(struct frontends *frontends, int64_t now_s, struct changes *changes,
                    bool (*is_excused)(void *arg, const Gfs__Frontend *info),
                    void (*went_down)(void *arg, const Gfs__Frontend *info), void *arg);

#endif
