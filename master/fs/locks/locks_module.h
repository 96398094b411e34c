/*
 * locks: the requests LOCK and LOCKS, and what sessions need of the lock table. Door of
 * master/fs/locks. Floor 6.
 */
#ifndef MASTER_SERVICE_LOCKS_H
#define MASTER_SERVICE_LOCKS_H

#include "lock.pb-c.h"
#include "lock_table.h"
#include "master/core/service/core.h"

/* May be repeated. INVAL, WOULD_BLOCK, NO_LOCKS. REQUIRES: the session has the file open. */
enum gfs_err service_locks_reclaim(struct service *service, uint64_t session,
                                   const Gfs__Lock *lock) GFS_MUST_CHECK;
uint32_t service_locks_count(const struct service *service, uint64_t session);
/* Fills in the limits on locks, with the fullest session. */
void service_locks_measure(const struct service *service, struct limit_use inout_uses[LIMIT_COUNT]);

#endif
