/*
 * service_impl: the rooms within master/service, and declarations for its top-level files. Floor 6.
 */
#ifndef MASTER_SERVICE_SERVICE_IMPL_H
#define MASTER_SERVICE_SERVICE_IMPL_H

#include "master/service/ca/service_ca.h"
#include "master/service/chunks/chunks.h"
#include "master/service/explain/explain.h"
#include "master/service/keys/keys.h"
#include "master/service/locks/locks.h"
#include "master/service/names/names.h"
#include "master/service/op/op.h"
#include "master/service/pipeline/pipeline.h"
#include "master/service/servers/servers.h"
#include "master/service/sessions/sessions.h"
#include "master/service/status/status.h"
#include "master/service/tenants/tenants.h"
#include "master/service/versions/versions.h"

/* ---- service_options.c ---- */

/* ---- service_limits.c ---- */
/* Of a limit that applies to each directory, credential or session: the fullest one. */
void service_limits_measure(const struct service *service, struct limit_use ret_uses[LIMIT_COUNT]);
bool service_limit_is_near(const struct service *service, enum limit limit, struct limit_use use);

/* ---- service_backup.c ---- */

/* ---- service_rollback.c ---- */

/* ---- service_maintain.c ---- */

#endif
