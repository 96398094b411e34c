/*
 * locks: the requests LOCK and LOCKS, and what sessions need of the lock table. Door of
 * master/service/locks. Floor 6.
 */
#ifndef MASTER_SERVICE_LOCKS_H
#define MASTER_SERVICE_LOCKS_H

#include "lock.pb-c.h"
#include "master/service/op/op.h"

enum gfs_err service_locks_init(struct service *service) GFS_MUST_CHECK;
void service_locks_tick(struct service *service);
/* Answers all waiting requests. Safe without service_locks_init, as is service_locks_free. */
void service_locks_stop(struct service *service);
void service_locks_free(struct service *service);

typedef void service_admit_fn(struct service *service, struct rpc_request *take_request);
/* False: the authorized request opens a file whose close lock another session holds, and was taken.
 * It is refused, or passed to `resume` once that lock has been released. */
bool service_locks_admit(struct service *service, const struct request *request,
                         service_admit_fn *resume);

/* May be repeated. INVAL, WOULD_BLOCK, NO_LOCKS. REQUIRES: the session has the file open. */
enum gfs_err service_locks_reclaim(struct service *service, uint64_t session,
                                   const Gfs__Lock *lock) GFS_MUST_CHECK;
/* The session has closed its last handle of the file, or has ended and is fenced. */
void service_locks_closed(struct service *service, uint64_t session, uint64_t inode);
uint32_t service_locks_count(const struct service *service, uint64_t session);
/* Fills in the limits on locks, with the fullest session. */
void service_locks_measure(const struct service *service, struct limit_use inout_uses[LIMIT_COUNT]);

#endif
