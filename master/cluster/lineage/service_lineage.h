/*
 * service_lineage: whether the master's metadata is current, and what it may do meanwhile. Floor 6.
 * Part of lineage_module.h. Decision 53.
 *
 *   unconfirmed --all known servers have reported, or half of them and rollback_wait_s--> confirmed
 *       |  deletes nothing                                                                    |
 *       +---------- a mark or a chunk that this history lacks ----> outdated <----------------+
 *                                                                    | read-only
 *   unconfirmed <---- next epoch, new run, servers register again ---+ gfsctl rollback accept
 *
 * The state is not stored: the chunkservers bring their proof again after every start.
 */
#ifndef MASTER_SERVICE_LINEAGE_H
#define MASTER_SERVICE_LINEAGE_H

#include "lineage.h"
#include "master.pb-c.h"
#include "master/cluster/servers/servers.h"

#define SERVICE_LINEAGE_TEXT_BYTES 700U

struct chunk;
struct op;
struct service;

/* True if replicas and the trash may be deleted. */
bool service_may_delete(const struct service *service);
/* True if metadata may be copied to chunkservers. That begins earlier, once most servers have
 * reported: they hold nothing newer, and a rebuild needs current copies. */
bool service_may_export(const struct service *service);
/* A cluster that has lost history passes no deletion or replacement on to an archive, a mirror or a
 * standby, because those may have the last copy. Returns the id of that recovery until the operator
 * finishes it, all ones while the metadata is outdated, and otherwise 0. */
uint64_t service_unfinished_recovery(const struct service *service);
/* True while a starting master has heard of no chunkserver that could prove it outdated. */
bool service_may_be_outdated(const struct service *service);
/* The known servers that have not reported to this master, and all known ones. */
uint32_t service_lineage_missing(const struct service *service, uint32_t *ret_known);
/* True while one of those may still come and prove the metadata outdated. */
bool service_lineage_awaits_servers(const struct service *service);
/* What keeps the master from writing or deleting, and what to do; "": nothing. */
void service_lineage_text(const struct service *service, char ret_text[SERVICE_LINEAGE_TEXT_BYTES]);
/* Adds the state and that text to the reply. */
void service_lineage_fill(struct op *op, Gfs__StatfsReply *reply);

/* The mark for a reply to a chunkserver; NULL: none. A run that has changed nothing sends none, so
 * that an idle start on the wrong directory leaves no trace. */
Gfs__HistoryMark *service_lineage_mark(struct service *service, struct lineage_mark *ret_mark);
/* The same for a registration or a heartbeat. None while a starting master awaits the servers that
 * could prove it outdated, unless an operator has just chosen its metadata: a master also changes
 * that by itself. */
Gfs__HistoryMark *service_lineage_heartbeat_mark(struct service *service,
                                                 struct lineage_mark *ret_mark);
/* The mark for an order that changes a replica. */
Gfs__HistoryMark *service_lineage_order_mark(struct service *service,
                                             struct lineage_mark *ret_mark);

/* Checks the mark of a registration (term: this master's), and makes the master outdated if the
 * mark proves that. False: refuse the server for now; a later leader may exist, and the other
 * masters are being asked. */
bool service_lineage_check(struct service *service, const Gfs__RegisterRequest *msg, uint32_t term,
                           enum lineage_verdict *ret_verdict);
/* True if the server's term is later than this master's, but from before an accepted rollback. */
bool service_lineage_resets_term(const struct service *service, const Gfs__RegisterRequest *msg,
                                 uint32_t term);
/* The server has reported a replica that this history cannot have made. */
void service_lineage_impossible(struct service *service, struct registry_server *server,
                                const Gfs__ChunkState *state);
/* The first run after the last restore, rebuild or accepted rollback; NULL: none. */
const struct lineage_run *service_lineage_origin(const struct service *service);
/* True in the first run after a restore or a rebuild. */
bool service_lineage_is_restore(const struct service *service);

/* After an accepted fork: false if this process has replaced the chunk's version by the fork's. */
bool service_lineage_has_own_version(const struct service *service, const struct chunk *chunk);
/* Call before such a replacement. False: out of memory. */
bool service_lineage_save_own_version(struct service *service, const struct chunk *chunk);
void service_lineage_free_own_versions(struct service *service);

#endif
