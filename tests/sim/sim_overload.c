/* CPU starvation and pauses. See sim_overload.h. */
#include "sim_overload.h"

#include <string.h>

#include "gfs.h"
#include "sim_int.h"

#define OVERLOAD_ONE_IN      8u
#define OVERLOAD_ONLY_SEED   5u /* seed modulo OVERLOAD_ONE_IN */
#define OVERLOAD_MIXED_SEED  6u
#define OVERLOAD_COST_MAX_US (8 * SIM_MS)
#define OVERLOAD_PAUSE_US    (2500 * SIM_MS)
/* A client's deadline is 15 s. The rest of it is for the cluster to recover in. */
#define OVERLOAD_ONLY_US (9 * SIM_S)

struct overload_node {
    uint64_t event_cost_us; /* 0: it has enough CPU */
    uint64_t pause_max_us;
    uint64_t run_max_us; /* between two pauses */
    uint64_t busy_until_us;
};

static struct {
    bool is_enabled;
    bool is_only_fault;
    uint64_t random_state; /* not a shared stream, so that the other faults do not move */
    uint64_t end_us;
    struct overload_node nodes[SIM_NODES_MAX];
} overload;

static uint64_t draw(uint64_t from, uint64_t to)
{
    return from + sim_mix64(&overload.random_state) % (to - from + 1);
}

void sim_overload_init(void)
{
    const char *faults = sim->options.faults;
    uint64_t kind = sim->options.seed % OVERLOAD_ONE_IN;

    memset(&overload, 0, sizeof(overload));
    if (sim->options.no_faults) {
        return;
    }
    overload.random_state = sim->options.seed;
    overload.is_only_fault = faults ? strcmp(faults, "overload") == 0 : kind == OVERLOAD_ONLY_SEED;
    overload.is_enabled = overload.is_only_fault ||
                          (faults ? strstr(faults, "starve") != NULL : kind == OVERLOAD_MIXED_SEED);
    if (overload.is_only_fault) {
        sim->options.no_faults = true;
        sim->options.fault_us = sim->options.fault_us ? sim->options.fault_us : OVERLOAD_ONLY_US;
    }
}

bool sim_overload_is_enabled(void)
{
    return overload.is_enabled;
}

bool sim_overload_is_only_fault(void)
{
    return overload.is_only_fault;
}

static void pause_node(void *arg)
{
    struct sim_node *node = arg;
    const struct overload_node *state = &overload.nodes[node->index];
    uint64_t pause_us = draw(state->pause_max_us / 2, state->pause_max_us);

    if (sim->now_us + pause_us >= overload.end_us) {
        return;
    }
    if (node->up && node->paused_until_us < sim->now_us + pause_us) {
        sim_trace("fault: %s gets no CPU for %llu ms", node->name,
                  (unsigned long long)(pause_us / SIM_MS));
        node->paused_until_us = sim->now_us + pause_us;
    }
    sim_after(NULL, pause_us + draw(state->run_max_us / 2, state->run_max_us), "overload",
              pause_node, node);
}

void sim_overload_begin(uint64_t end_us)
{
    overload.end_us = end_us;
    for (uint32_t i = 0; overload.is_enabled && i < sim->node_count; i++) {
        struct sim_node *node = &sim->nodes[i];
        struct overload_node *state = &overload.nodes[i];
        uint64_t percent = node->role == SIM_SERVER ? 75 : 20;

        if (draw(1, 100) <= percent / 2) {
            state->event_cost_us = draw(100, OVERLOAD_COST_MAX_US);
            sim_trace("fault: each event of %s takes %llu us", node->name,
                      (unsigned long long)state->event_cost_us);
        }
        if (draw(1, 100) <= percent) {
            state->pause_max_us = draw(100 * SIM_MS, OVERLOAD_PAUSE_US);
            state->run_max_us = draw(100 * SIM_MS, 1500 * SIM_MS);
            sim_after(NULL, draw(0, 1500 * SIM_MS), "overload", pause_node, node);
        }
    }
}

void sim_overload_charge(struct sim_node *node)
{
    if (node == NULL || sim->now_us >= overload.end_us) {
        return;
    }
    struct overload_node *state = &overload.nodes[node->index];

    if (state->event_cost_us > 0 && node->paused_until_us <= sim->now_us) {
        state->busy_until_us = sim->now_us + state->event_cost_us;
        node->paused_until_us = state->busy_until_us;
    }
}

bool sim_overload_is_paused(const struct sim_node *node)
{
    return node->paused_until_us > sim->now_us &&
           node->paused_until_us != overload.nodes[node->index].busy_until_us;
}

void sim_overload_check(enum gfs_err err, const char *what, const char *path)
{
    if (overload.is_only_fault) {
        sim_fail("%s of %s failed with %s, although the cluster was only overloaded: %s", what,
                 path, gfs_err_name(err), gfs_last_error());
    }
}
