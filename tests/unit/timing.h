/*
 * assert_in_time is assert_true for a condition that compares a measured time with a limit. It
 * marks the test as depending on timing: a busy machine can exceed any limit, so tools/run_tests.py
 * reruns a program whose only failures are of this kind, and names it in the summary.
 */
#ifndef TESTS_UNIT_TIMING_H
#define TESTS_UNIT_TIMING_H

#define assert_in_time(condition) assert_true("in time" && (condition))

#endif
