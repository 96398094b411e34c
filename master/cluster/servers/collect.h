/*
 * collect: which chunks chunkservers are to delete, and when. Floor 5, pure.
 *
 *   released by the namespace --------------> due[server] --batch--> sent --> done
 *   unknown, reported --quarantine, again --> due[server]        \-> failed: due again
 *
 * A chunk that a server holds and the master does not know is deleted only when it is still
 * unknown in a report at least quarantine_ms after the first: never on a first report. An order to
 * delete names the version at which the replica is of no use: should the server be given the chunk
 * again before the order is carried out, that one is of a later version and stays. What is
 * forgotten here (full tables, a server that goes down) is reported again and starts over.
 *
 * If more of a server's chunks are unknown than its limit allows, they stay in quarantine until
 * collect_confirm: the metadata is more likely to be wrong than the server.
 */
#ifndef MASTER_COLLECT_H
#define MASTER_COLLECT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"

#define COLLECT_BATCH_MAX      1000u
#define COLLECT_DUE_MAX        100000u /* of one server */
#define COLLECT_QUARANTINE_MAX 1000000u
#define COLLECT_ANY_VERSION    UINT32_MAX
#define COLLECT_NO_LIMIT       UINT64_MAX

struct collect;

enum gfs_err collect_new(uint64_t quarantine_ms, struct collect **ret_collect) GFS_MUST_CHECK;
void collect_free(struct collect *collect);
/* For what is in quarantine too. */
void collect_set_quarantine(struct collect *collect, uint64_t quarantine_ms);

/* While it is held, what is unknown stays in quarantine. */
void collect_hold(struct collect *collect, bool held);
/* How many unknown chunks of the server are deleted without confirmation. At first: no limit. */
void collect_set_limit(struct collect *collect, uint16_t slot, uint64_t limit);
/* What is in quarantine now may be deleted, however much it is. */
void collect_confirm(struct collect *collect);
/* The chunks that wait for collect_confirm, of one server and of all. */
size_t collect_unconfirmed(const struct collect *collect, uint16_t slot);
size_t collect_unconfirmed_all(const struct collect *collect);
/* The server reported a chunk that nobody knows. */
void collect_unknown(struct collect *collect, uint16_t slot, uint64_t handle, uint64_t now_ms);
/* The server is to delete it, if it has it at that version or an older one. BUSY: it has too many
 * waiting; try later. */
enum gfs_err collect_add(struct collect *collect, uint16_t slot, uint64_t handle,
                         uint32_t version) GFS_MUST_CHECK;
/* The next batch for the server, none while one is out. Returns how many. */
size_t collect_take(struct collect *collect, uint16_t slot, uint64_t ret_handles[COLLECT_BATCH_MAX],
                    uint32_t ret_versions[COLLECT_BATCH_MAX]);
/* Deletions that are added from now on belong to `stage`, and collect_take returns only those of
 * stages up to open_stage. Both begin at 0, and wrap. */
void collect_set_stages(struct collect *collect, uint32_t stage, uint32_t open_stage);
/* The batch that is out was carried out, or not: then it waits again. */
void collect_done(struct collect *collect, uint16_t slot, bool deleted);
/* The server is gone: all of it is forgotten. */
void collect_server_down(struct collect *collect, uint16_t slot);
/* Forgets a slice of what has been in quarantine for so long that no report can still mean it. */
void collect_tick(struct collect *collect, uint64_t now_ms);

size_t collect_due_count(const struct collect *collect, uint16_t slot);
/* The server's chunks in quarantine that count towards its limit. */
size_t collect_suspects(const struct collect *collect, uint16_t slot);
size_t collect_quarantined(const struct collect *collect);
struct collect_orphan {
    uint64_t handle;
    uint16_t slot;
    uint64_t first_ms;
};
/* Those in quarantine from the *at-th on, 0 at the beginning; *at moves on. Returns how many. */
size_t collect_orphans(const struct collect *collect, uint64_t *at, struct collect_orphan *ret_list,
                       size_t max);

#endif
