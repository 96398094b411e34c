/*
 * resolver: looks up the masters' host names again while a master fails, since it may have moved to
 * another address. Lookups block, so they run on a thread of their own.
 */
#ifndef CLIENT_RESOLVER_H
#define CLIENT_RESOLVER_H

#include "common/masters/masters.h"

struct resolver;

/* Called on the resolver's thread. */
typedef void resolver_done_fn(void *arg, const struct masters *fresh);

/* list: as masters_parse takes it. *ret_resolver is NULL if the list has no names. */
enum gfs_err resolver_new(const char *list, resolver_done_fn *done, void *arg,
                          struct resolver **ret_resolver) GFS_MUST_CHECK;
/* Starts a lookup, unless one is running or has just ended. Any thread; NULL is fine. */
void resolver_refresh(struct resolver *resolver);
/* Waits for a running lookup. */
void resolver_free(struct resolver *resolver);

#endif
