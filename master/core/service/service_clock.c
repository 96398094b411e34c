/*
 * The master's clocks: drives the cluster's uptime (master/fs/inodes/super.h), and reports steps
 * of the wall clock.
 */
#include <stdlib.h>

#include "service_core.h"
#include "service_op.h"

/* A longer gap counts as this much: a master that was stopped or suspended did not serve. */
#define CLOCK_ADVANCE_MAX_MS 2000u
/* A restart loses the uptime since the last save: a tenth of trash_s, within these bounds. */
#define CLOCK_SAVE_MIN_MS 1000u
#define CLOCK_SAVE_MAX_MS 60000u
#define CLOCK_STEP_MIN_MS 5000 /* smaller steps are not reported */

struct service_clock {
    uint64_t advanced_ms;    /* loop_now_ms when the uptime was last advanced */
    int64_t saved_uptime_ms; /* 0: not saved by this master yet */
    int64_t wall_offset_ms;  /* wall clock minus loop_now_ms, at the last tick */
};

static void report_step(struct service *service, int64_t step_ms, const char *when)
{
    service_event(service, EVENT_CLOCK_STEPPED, "by_s=%+lld when=%s", (long long)(step_ms / 1000),
                  when);
}

static enum gfs_err service_clock_init(struct service *service)
{
    struct service_clock *clock = module_clock(service);
    int64_t wall_ms = service_own_wall_ms();
    struct event last;
    clock->advanced_ms = loop_now_ms();
    clock->wall_offset_ms = wall_ms - (int64_t)clock->advanced_ms;
    ns_anonymous_begin(service->parts.ns, ns_uptime_ms(service->parts.ns));
    /* A clock that is ahead at the start cannot be told from downtime. */
    if (events_find(service_events(service), events_last(service_events(service), 1), &last) &&
        last.time_ms - wall_ms >= CLOCK_STEP_MIN_MS) {
        report_step(service, wall_ms - last.time_ms, "start");
    }
    return GFS_OK;
}

void service_clock_advance(struct service *service)
{
    struct namespace *ns = service->parts.ns;
    uint64_t now_ms = loop_now_ms();
    uint64_t passed_ms = now_ms - module_clock(service)->advanced_ms;
    if (passed_ms > CLOCK_ADVANCE_MAX_MS) {
        passed_ms = CLOCK_ADVANCE_MAX_MS;
    }
    module_clock(service)->advanced_ms = now_ms;
    ns_uptime_set(ns, ns_uptime_ms(ns) + (int64_t)passed_ms);
}

static void save_uptime(struct service *service)
{
    int64_t uptime_ms = ns_uptime_ms(service->parts.ns);
    uint64_t every_ms = service->parts.options->trash_s * 1000 / 10;
    every_ms = every_ms < CLOCK_SAVE_MIN_MS ? CLOCK_SAVE_MIN_MS : every_ms;
    every_ms = every_ms > CLOCK_SAVE_MAX_MS ? CLOCK_SAVE_MAX_MS : every_ms;
    if (uptime_ms - module_clock(service)->saved_uptime_ms >= (int64_t)every_ms &&
        !journal_full(service->parts.journal) &&
        ns_uptime_save(service->parts.ns, &service->changes) == GFS_OK) {
        service_save_as(service, &service->changes, SAVE_ASIDE, NULL);
        module_clock(service)->saved_uptime_ms = uptime_ms;
    }
}

static void watch_wall_clock(struct service *service)
{
    uint64_t before_ms = loop_now_ms();
    int64_t offset_ms = service_own_wall_ms() - (int64_t)before_ms;
    if (loop_now_ms() - before_ms > CLOCK_ADVANCE_MAX_MS) {
        return; /* the process was stopped between the two readings */
    }
    int64_t step_ms = offset_ms - module_clock(service)->wall_offset_ms;
    module_clock(service)->wall_offset_ms = offset_ms;
    if (llabs(step_ms) >= CLOCK_STEP_MIN_MS) {
        report_step(service, step_ms, "running");
    }
}

/* Advances and saves the uptime, and reports steps of the wall clock. */
static void service_clock_tick(struct service *service)
{
    service_clock_advance(service);
    save_uptime(service);
    watch_wall_clock(service);
}

const struct master_module clock_module = {
    .state_bytes = sizeof(struct service_clock),
    .init = service_clock_init,
    .tick = service_clock_tick,
};
