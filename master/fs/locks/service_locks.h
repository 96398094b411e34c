/* service_locks: the module's state, and locks as they are in messages. Floor 6. */
#ifndef MASTER_SERVICE_SERVICE_LOCKS_H
#define MASTER_SERVICE_SERVICE_LOCKS_H

#include "lock_table.h"
#include "locks_module.h"

struct lock_table *service_lock_table(const struct service *service);
/* NULL: that inode is no directory. */
const struct inode *service_lock_dir(const struct service *service, uint64_t id);
/* Answers a WAIT when its ticket is no longer queued, or after wait_ms. */
void service_locks_wait(struct service *service, struct rpc_request *take_request, uint64_t session,
                        uint64_t ticket, uint32_t wait_ms);

/* For lock_request.is_blocked. */
bool service_lock_is_blocked(struct service *service, const struct lock_request *lock);
/* The owner has released its locks in a range of the file. */
void service_locks_released(struct service *service, uint64_t inode,
                            const struct lock_owner *owner);

/* Returns what is wrong with the lock, or NULL. */
const char *lock_from_message(const Gfs__Lock *lock, uint64_t session,
                              struct lock_range *ret_range);
/* In the op's memory; NULL as from op_alloc. */
Gfs__Lock *op_make_lock(struct op *op, uint64_t inode, const struct lock_range *range);

#endif
