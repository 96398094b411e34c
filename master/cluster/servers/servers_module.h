/*
 * servers_module: the leader's registry of chunkservers: its records, its start, their credentials
 * and tokens. Public header of master/cluster/servers. Layer 6.
 */
#ifndef MASTER_CLUSTER_SERVERS_MODULE_H
#define MASTER_CLUSTER_SERVERS_MODULE_H

#include "master/core/service/core.h"
#include "servers.h"
#include "token_fill.h"

/* ---- service_history.c ---- */
void service_history_request(struct service *service); /* counts one request */
/* Adds the difference between a chunkserver's previous and current counters. */
void service_history_heard(struct service *service, const struct registry_load *before,
                           const struct registry_load *now);
void service_history_fill(struct op *op, Gfs__TopReply *reply);

/* ---- service_records.c: what is kept of chunkservers ---- */
struct service_servers {
    struct registry registry;
    struct collect *collect;
    uint64_t started_ms;         /* since when reports are awaited */
    uint64_t reporting_until_ms; /* the startup wait lasts at least until then */
    bool most_have_reported;     /* half of the servers or more, since started_ms */
    uint64_t server_changes;     /* counts servers coming and going */
    uint64_t came_back_ms;       /* when a server last registered */
    uint64_t doubted_ms;         /* when a member of a lease last went down or came back */
    uint32_t known_at_start;     /* number of servers loaded from records */
    uint32_t term_told;          /* highest later term seen from a server and logged */
    /* By slot: the server may hold unacknowledged writes that this master does not know of. */
    bool unheard[REGISTRY_SERVERS_MAX];
};

static inline struct registry *service_registry(const struct service *service)
{
    return &module_servers(service)->registry;
}

/* By an id from a message; NULL: it is unknown or malformed. */
static inline struct registry_server *service_find_server(const struct service *service,
                                                          ProtobufCBinaryData id)
{
    return id.len == GFS_UUID_BYTES ? registry_find(service_registry(service), id.data) : NULL;
}

static inline struct collect *service_collect(const struct service *service)
{
    return module_servers(service)->collect;
}

static inline uint32_t service_heartbeat_ms(const struct service *service)
{
    const struct master_options *options = service_options(service);
    return registry_heartbeat_ms(service_registry(service), options->heartbeat_ms,
                                 options->lease_ms);
}

/* Reserves room in service_changes for one put or delete below. */
enum gfs_err service_records_reserve(struct service *service) GFS_MUST_CHECK;
void service_records_put(struct service *service, struct registry_server *server);
void service_records_delete(struct service *service, const struct registry_server *server);
/* Appends the records of servers that have changed to the journal. */
void service_records_save(struct service *service);
void service_records_save_one(struct service *service, struct registry_server *server);

/* ---- service_foreign.c ---- */
/* See foreign_master_looks_empty. Clients then get only the status. The loop's thread. */
bool service_looks_empty(const struct service *service);
/* Records the event for a server that is new in parts.foreign. The loop's thread. */
void service_foreign_added(struct service *service, const struct foreign_server *server);
#define SERVICE_FOREIGN_TEXT_BYTES 512U
size_t service_foreign_count(const struct service *service);
/* What those servers mean, and what to do; "": there are none. */
void service_foreign_text(const struct service *service, char ret_text[SERVICE_FOREIGN_TEXT_BYTES]);

/* ---- service_suspect.c ---- */
/* Places no new chunks on the server until it answers again. */
void service_suspect(struct service *service, const struct registry_server *server);

/* ---- service_start.c ---- */
/* True during the startup wait, while chunkservers may still report their replicas. */
bool service_is_starting(const struct service *service);
/* True during its first startup_wait_ms. For waits that must not outlast a client's patience. */
bool service_has_just_started(const struct service *service);
/* When that wait ends or has ended, as far as is known now. */
uint64_t service_start_ends_ms(const struct service *service);
/* The server has reported its handles up to `last`, and goes on after pause_ms. The wait lasts
 * while first reports make progress, which takes minutes in a large cluster. */
void service_start_note_report(struct service *service, struct registry_server *server,
                               uint64_t last, uint32_t pause_ms);
/* Likewise for a known server that registers for the first time since the start. */
void service_start_note_arrival(struct service *service);
void service_start_count_reports(struct service *service);
/* True while leases of an earlier master may be live. */
bool service_is_young(const struct service *service);
/* The rule for a server that this leader has not heard enough from. It is waited for while it is
 * up, and for patience_ms after it went down, which the journal remembers. Writes, repair and
 * deletion differ in their patience. */
uint64_t service_late_until_ms(const struct service *service, const struct registry_server *server,
                               uint64_t patience_ms);
/* The latest of those times for the servers whose replicas are not known; 0: there are none. */
uint64_t service_reports_until_ms(const struct service *service, uint64_t patience_ms);
/* The master started without records of servers, and the operator has given up none. */
bool service_expects_strangers(const struct service *service);
/* True if some server has yet to report to this master: it may hold a replica of any chunk. */
bool service_awaits_reports(const struct service *service);
/* A new leader knows replicas whose servers have yet to register with it. */
bool service_has_late_replica(const struct service *service, const struct chunk *chunk,
                              uint64_t patience_ms);
/* True if some server may have replicas, or writes to them, that this master does not know of. */
bool service_is_somebody_unheard(const struct service *service);

/* ---- service_credentials.c ---- */
/* The address of the next chunkserver that is down, or was not reached yet; NULL: no more. The
 * cursor begins at 0. */
const char *service_next_probe(const struct service *service, size_t *inout_cursor);
/* detail: why a call to that address failed; "": it did not. */
void service_note_probe(struct service *service, const char *addr, enum gfs_err err,
                        const char *detail);
/* Of rpc_events; arg is the service. */
void service_on_denied(void *arg, const struct rpc_denied *denied);
/* Notes a server that is down, and whose credential has expired. */
void service_check_credential(struct service *service, struct registry_server *server);

#endif
