/*
 * watch: events about files, for readers and for webhooks (docs/internals/watch.md). Public header
 * of master/objects/watch. Layer 6.
 */
#ifndef MASTER_WATCH_MODULE_H
#define MASTER_WATCH_MODULE_H

#include "master/core/service/core.h"
#include "status.pb-c.h"
#include "watch.pb-c.h"

/* In the op's memory, and without their settings. */
size_t service_webhooks_list(struct op *op, Gfs__Webhook ***ret_list);
uint64_t service_webhooks_backlog(const struct service *service);
/* The number of the last event that may be shown. */
uint64_t service_watch_durable(const struct service *service);
/* A directory takes over from another cluster, whose events its own must outnumber. Adds to
 * service_changes. `missed` is its path if it may lack changes of the other, or NULL. */
void service_watch_take_over(struct service *service, uint64_t peer_event, const char *missed);
/* A primary has become a standby. Announces its files that are still being written. */
void service_watch_hand_over(struct service *service, uint64_t dir);
void service_rule_check_fill(struct op *op, bool hides_paths, Gfs__StatusReply *reply);

#endif
