/*
 * servers: requests and timers about chunkservers: register, heartbeat, drain, maintenance, and the
 * records that they keep for a rebuild. Door of master/service/servers. Floor 6.
 */
#ifndef MASTER_SERVICE_SERVERS_ROOM_H
#define MASTER_SERVICE_SERVERS_ROOM_H

#include "master/service/op/op.h"

/* ---- service_servers.c ---- */
/* What is wrong with the request; NULL: nothing. */
const char *service_register_fault(const struct master_options *options,
                                   const struct rpc_request *request,
                                   const Gfs__RegisterRequest *msg);
/* Of a REGISTER without a fault; it points into the request. */
struct registry_claim service_register_claim(const struct rpc_request *request);
void service_forget_link(struct service *service, struct rpc_conn *conn);
/* Servers silent for too long are down; late ones get no new chunks. */
void service_drop_silent(struct service *service);

/* ---- service_last.c ---- */
/* The server's replica is still there when the other one is not. */
typedef bool service_last_keeps_fn(const struct registry_server *server);
typedef void service_last_done_fn(struct op *take_op);
/* Calls done when every chunk with a good replica in slot has another that is kept; else the op is
 * answered UNSAFE, with the chunks. */
void service_last_begin(struct op *take_op, uint16_t slot, service_last_keeps_fn *keeps,
                        service_last_done_fn *done);

/* ---- service_drain.c ---- */
/* A part of the count of what drains have left, and of the leases that are to go elsewhere. */
void service_drain_tick(struct service *service);
/* As op_commit, once op->server is the primary of nothing that another could be, and no round has
 * it as a member: it can go without being missed in the middle of one. After a while in any case.
 */
void service_leaving_add(struct op *take_op);
void service_leaving_stop(struct service *service);

/* ---- service_duty.c ---- */
void service_duty_tick(struct service *service);

/* ---- service_tell.c ---- */
/* After the registry is there. Does nothing without an inbox. */
enum gfs_err service_tell_init(struct service *service) GFS_MUST_CHECK;
void service_tell_stop(struct service *service);
void service_tell_join(struct service *service);
void service_tell_free(struct service *service);
/* All that is durable has been told, and chunkservers know that it is all. */
bool service_tell_is_done(const struct service *service);
/* It has registered: what it keeps is looked at. */
void service_tell_server_up(struct service *service, uint16_t slot);

/* ---- handlers, by file ---- */
/* service_duty.c */
service_handler_fn service_drain, service_undrain, service_maintenance, service_end_maintenance,
    service_forget;
/* service_servers.c */
service_handler_fn service_register, service_heartbeat, service_statfs, service_servers;
/* service_tell.c */
service_handler_fn service_rebuild;

#endif
