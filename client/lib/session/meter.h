/*
 * meter: counts what a connection does for each tenant, reports it to the master, and tells callers
 * how long a rate limit makes them wait. The shell of common/rate. Layer 6.
 *
 * An active tenant is reported once a second, and a limited one also after each slice. An idle
 * connection sends nothing. Callers poll, so each can wait in its own way and give up at any time.
 */
#ifndef CLIENT_METER_H
#define CLIENT_METER_H

#include "common/loop/loop.h"
#include "common/rate/rate.h"
#include "context.h"
#include "leader.h"

struct meter;

/* A place in a tenant's queue. */
struct meter_ticket {
    enum rate_unit unit;
    uint64_t position; /* 0: there is nothing to wait for */
};

/* REQUIRES: the loop does not run yet. */
enum gfs_err meter_new(struct loop *loop, struct leader *leader,
                       struct meter **ret_meter) GFS_MUST_CHECK;
/* These two wait briefly for a report, so that short-lived programs are limited and counted too.
 * Nothing is sent after meter_stop, which accepts NULL. */
void meter_start(struct meter *meter);
void meter_stop(struct meter *meter);
/* REQUIRES: the loop is drained. */
void meter_free(struct meter *meter);

/* ---- any thread; these never wait ---- */

struct meter_ticket meter_add(struct meter *meter, const struct tenant *tenant,
                              enum tenant_counter counter, uint64_t amount);
/* How long to pause before asking again; 0: the caller may go on. */
uint32_t meter_pause_ms(struct meter *meter, const struct tenant *tenant,
                        struct meter_ticket ticket);
/* Copies the tenant's queues. False: it has no limit. */
bool meter_limits(struct meter *meter, const struct tenant *tenant,
                  struct rate_queue ret_queues[RATE_UNITS]);

/* ---- the calls of libgfs, for the context's caller or else the connection's user ---- */

/* Ends their metering. A mount or gateway meters its own requests instead, before they occupy
 * anything that its users share. */
void meter_exempt_calls(struct meter *meter);
struct meter_ticket meter_add_call(struct meter *meter, const struct context *context,
                                   enum tenant_counter counter, uint64_t amount);
uint32_t meter_call_pause_ms(struct meter *meter, const struct context *context,
                             struct meter_ticket ticket);
/* Both, until the caller may go on. User threads only. */
void meter_call(struct meter *meter, const struct context *context, enum tenant_counter counter,
                uint64_t amount);

#endif
