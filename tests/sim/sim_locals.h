/* sim_locals: gives each coroutine its own copy of the program's thread-local variables. */
#ifndef TESTS_SIM_SIM_LOCALS_H
#define TESTS_SIM_SIM_LOCALS_H

#define SIM_LOCALS_MAX_BYTES 4096U

struct sim_locals {
    char bytes[SIM_LOCALS_MAX_BYTES];
};

/* With the values that a new thread has. */
void sim_locals_init(struct sim_locals *locals);
/* Exchanges them with the current ones. */
void sim_locals_swap(struct sim_locals *locals);

#endif
