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
/* Loads the options that were set in earlier runs. */
enum gfs_err service_options_init(struct service *service) GFS_MUST_CHECK;
void service_options_free(struct service *service);

/* ---- service_limits.c ---- */
enum gfs_err service_limits_init(struct service *service) GFS_MUST_CHECK;
/* Of a limit that applies to each directory, credential or session: the fullest one. */
void service_limits_measure(const struct service *service, struct limit_use ret_uses[LIMIT_COUNT]);
bool service_limit_is_near(const struct service *service, enum limit limit, struct limit_use use);
/* Each second. */
void service_limits_warn(struct service *service);
/* Each tick: measures some quotas, and warns about them. */
void service_limits_check_quotas(struct service *service);

/* ---- service_backup.c ---- */
void service_backup_init(struct service *service);

/* ---- service_rollback.c ---- */
/* Call after the known servers are loaded. */
void service_rollback_init(struct service *service);
void service_rollback_tick(struct service *service);
/* False: the request needs metadata that is known to be current, and has been refused. */
bool service_rollback_admits(struct service *service, const struct request *request);

/* ---- service_maintain.c ---- */
enum gfs_err service_maintain_init(struct service *service) GFS_MUST_CHECK;
void service_maintain_stop(struct service *service);

#endif
