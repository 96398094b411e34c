/*
 * sim_overload: CPU starvation and pauses, as on a machine with far more work than it can do.
 *
 * One seed in eight has these faults and no others. No process dies in it, and the faults end
 * before a client's deadline can pass, so no operation may fail. Another seed in eight has them on
 * top of the usual faults. `--faults overload` selects the first kind, `--faults starve,...` the
 * second.
 *
 * In both kinds, chunkservers that stay silent are disconnected, as rpc_silence.c does it.
 */
#ifndef TESTS_SIM_SIM_OVERLOAD_H
#define TESTS_SIM_SIM_OVERLOAD_H

#include "sim.h"

/* Decides what the seed has. Call it before the cluster is drawn. */
void sim_overload_init(void);
/* Starts the faults, which last until end_us. */
void sim_overload_begin(uint64_t end_us);
bool sim_overload_is_enabled(void);
bool sim_overload_is_only_fault(void);
/* The node has run an event. If it is starved, its next event has to wait for the CPU. */
void sim_overload_charge(struct sim_node *node);
/* Whether the node is paused, as opposed to waiting briefly for the CPU between two events. */
bool sim_overload_is_paused(const struct sim_node *node);
/* Fails the seed if an operation failed although overload is its only fault. */
void sim_overload_check(enum gfs_err err, const char *what, const char *path);

#endif
