/*
 * sim_fault_clock: wall clocks that jump by up to years, and machines that are suspended.
 *
 * A suspend differs from a pause: CLOCK_MONOTONIC and the loops' timers stand still, so the process
 * handles the messages that have piled up before any timer tells it that time has passed.
 */
#include <string.h>

#include "sim_fault.h"

#define CLOCK_SEEDS_1000 400u /* seeds that have each of the two faults */
#define CLOCK_DAY_MS     (86400 * 1000LL)

static bool has_jumped; /* the clock of a master */

bool sim_fault_clock_has_jumped(void)
{
    return has_jumped;
}

static uint64_t draw(uint64_t from, uint64_t to)
{
    return sim_between(SIM_STREAM_CLOCK, from, to);
}

/* Mostly the master that serves. */
static struct sim_node *draw_node(void)
{
    return draw(0, 2) > 0 ? sim_master() : &sim->nodes[draw(0, sim->node_count - 1)];
}

/* The offset outlasts restarts and the end of the faults, as that of a wrong hardware clock. */
static void on_step(void *arg)
{
    static const int64_t offsets_ms[] = {
        0,
        0,
        3600 * 1000,
        -3600 * 1000,
        365 * CLOCK_DAY_MS,
        -365 * CLOCK_DAY_MS,
        -19000 * CLOCK_DAY_MS,
    };
    if (sim->now_us >= sim_fault_end_us()) {
        return;
    }
    struct sim_node *node = draw_node();
    node->wall_offset_ms = offsets_ms[draw(0, sizeof(offsets_ms) / sizeof(offsets_ms[0]) - 1)];
    has_jumped |= node->role == SIM_MASTER && node->wall_offset_ms != 0;
    sim_trace("fault: the wall clock of %s is off by %lld s", node->name,
              (long long)(node->wall_offset_ms / 1000));
    sim_after(NULL, draw(100 * SIM_MS, 3 * SIM_S), "clock step", on_step, NULL);
}

static void suspend(struct sim_node *node, uint64_t for_us)
{
    sim_trace("fault: %s is suspended for %llu ms", node->name,
              (unsigned long long)(for_us / SIM_MS));
    node->paused_until_us = sim->now_us + for_us;
    node->suspended_us += for_us + (uint64_t)((int64_t)for_us * node->drift_ppm / 1000000);
    sim_postpone_timers(node, for_us);
}

static void on_suspend(void *arg)
{
    uint64_t for_us = draw(200 * SIM_MS, 6 * SIM_S);
    if (sim->now_us + for_us >= sim_fault_end_us()) {
        return; /* the end of the faults would cut it short, and its clocks would go back */
    }
    struct sim_node *node = draw_node();
    if (node->up && node->paused_until_us <= sim->now_us) {
        suspend(node, for_us);
    }
    sim_after(NULL, draw(500 * SIM_MS, 5 * SIM_S), "suspend", on_suspend, NULL);
}

static bool is_enabled(const char *name)
{
    bool drawn = sim_chance(SIM_STREAM_CLOCK, CLOCK_SEEDS_1000);
    return sim->options.faults != NULL ? strstr(sim->options.faults, name) != NULL : drawn;
}

void sim_fault_clock_begin(void)
{
    has_jumped = false;
    if (is_enabled("step")) {
        sim_after(NULL, draw(0, SIM_S), "clock step", on_step, NULL);
    }
    if (is_enabled("suspend")) {
        sim_after(NULL, draw(0, 3 * SIM_S), "suspend", on_suspend, NULL);
    }
}
