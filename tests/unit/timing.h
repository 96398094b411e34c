/*
 * assert_in_time is assert_true for a measured time. A busy machine can exceed any limit, so it
 * counts only in `make bench-limits`, which sets BENCHMARK and runs one test at a time.
 */
#ifndef TESTS_UNIT_TIMING_H
#define TESTS_UNIT_TIMING_H

#include <stdlib.h>

#define assert_in_time(condition) assert_true((condition) || getenv("BENCHMARK") == NULL)

#endif
