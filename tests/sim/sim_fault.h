/* sim_fault: what goes wrong, between its files. Every fault ends by itself, and with
 * sim_fault_heal.
 */
#ifndef TESTS_SIM_SIM_FAULT_H
#define TESTS_SIM_SIM_FAULT_H

#include "sim_disk.h"
#include "sim_int.h"

/* Of links; nodes by index. */
void sim_fault_cut(uint32_t from, uint32_t to, uint64_t for_us);
void sim_fault_slow(uint32_t from, uint32_t to);
void sim_fault_group_begin(void);
void sim_fault_clock_begin(void);
bool sim_fault_clock_has_jumped(void);

#endif
