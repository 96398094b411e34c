/*
 * servers: requests and timers about chunkservers: register, heartbeat, drain, maintenance, and the
 * records that they keep for a rebuild. Door of master/service/servers. Floor 6.
 */
#ifndef MASTER_SERVICE_SERVERS_ROOM_H
#define MASTER_SERVICE_SERVERS_ROOM_H

#include "master/service/op/op.h"
#include "rebuild.pb-c.h"

/* op->state of DRAIN, MAINTENANCE, FORGET and their opposites. */
struct service_duty {
    struct registry_selection servers;
    uint64_t for_ms;
    uint64_t wait_until_ms; /* see service_leaving_add */
    struct op *leaving_next;
};

static inline struct service_duty *service_duty_of(const struct op *op)
{
    return op->state;
}

/* ---- service_servers.c ---- */
/* What is wrong with the request; NULL: nothing. */
const char *service_register_fault(const struct master_options *options, const struct namespace *ns,
                                   const struct rpc_request *request,
                                   const Gfs__RegisterRequest *msg);
/* The claim of a REGISTER that passed service_register_fault; it points into the request. */
struct registry_claim service_register_claim(const struct rpc_request *request);
void service_forget_link(struct service *service, struct rpc_conn *conn);

/* ---- service_credentials.c ---- */
/* Notes a server that is down, and whose credential has expired. */
void service_check_credential(struct service *service, struct registry_server *server);
/* Notes whether a server that is down has refused this master because of its own clock. */
void service_check_clock(struct service *service, struct registry_server *server,
                         const char *refusal);

/* ---- service_last.c ---- */
/* True if a replica on this server counts as surviving the removal of the other server. */
typedef bool service_last_keeps_fn(const struct registry_server *server);
typedef void service_last_done_fn(struct op *take_op);
/* Calls done if every chunk with a good replica on the op's servers has another one elsewhere, on a
 * server that `keeps` accepts. Otherwise answers UNSAFE and names the chunks. */
void service_last_begin(struct op *take_op, service_last_keeps_fn *keeps,
                        service_last_done_fn *done);

/* ---- service_drain.c ---- */
/* Finishes the op once the op's servers can stop without disturbing writes: none is primary of a
 * lease that could move, or is in a running round. After a timeout, finishes it anyway. */
void service_leaving_add(struct op *take_op);

/* ---- service_drain_check.c ---- */
/* Calls done if the op's servers may be drained. Otherwise answers CANNOT_MEET or UNSAFE. */
void service_drain_check(struct op *take_op, bool force, service_last_done_fn *done);

/* ---- service_duty.c ---- */

/* ---- service_adopt.c ---- */
/* True: chunks have got later layouts, and all servers must report again. */
bool service_adopt_tick(struct service *service);
/* True while the metadata copies may name parts that this master does not know yet. */
bool service_adopt_is_busy(const struct service *service);

/* ---- service_tell.c ---- */
/* Sets told, waiting and pass. REQUIRES: parts.inbox. */
void service_tell_progress(const struct service *service, Gfs__RebuildReply *ret_reply);
/* True if chunkservers have been sent all durable records and know that the set is complete. */
bool service_tell_is_done(const struct service *service);
/* The server has registered: check whether the records it keeps are current. */
void service_tell_server_up(struct service *service, uint16_t slot);

#endif
