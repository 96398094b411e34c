/*
 * control: registrations and heartbeats of chunkservers, and the acceptance of a rollback. Public
 * header of master/cluster/control. Layer 6.
 */
#ifndef MASTER_CLUSTER_CONTROL_H
#define MASTER_CLUSTER_CONTROL_H

#include "master/cluster/servers/servers.h"
#include "master/core/service/core.h"

/* ---- service_servers.c ---- */
/* What is wrong with the request; NULL: nothing. */
const char *service_register_fault(const struct master_options *options, const struct namespace *ns,
                                   const struct rpc_request *request,
                                   const Gfs__RegisterRequest *msg);
/* The claim of a REGISTER that passed service_register_fault; it points into the request. */
struct registry_claim service_register_claim(const struct rpc_request *request);
void service_forget_link(struct service *service, struct rpc_conn *conn);

#endif
