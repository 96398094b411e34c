/*
 * descriptors: how many files the process may have open, and how they are shared out. Floor 2.
 *
 *   0        in use at start              conn_below                    limit
 *   +--------+----------------------------+-----------------------------+
 *   | ours   | connections                | reserve: the store, the log |
 *   +--------+----------------------------+-----------------------------+
 *
 * The kernel gives out the lowest free number. So a connection whose number is not below conn_below
 * is one that would take from the reserve, whatever the store has opened since.
 *
 * The reserve is a fifth of the limit, which is what LevelDB takes for tables that it keeps open,
 * and 64 for logs, manifests, short-lived files and connections that we open.
 */
#ifndef COMMON_DESCRIPTORS_H
#define COMMON_DESCRIPTORS_H

#include <stdint.h>

#include "gfs_err.h"

#define DESCRIPTORS_DETAIL_BYTES 256
#define DESCRIPTORS_CONN_MIN     16u

struct descriptors {
    uint32_t limit;
    uint32_t conn_below;
    uint32_t conn_max; /* at most what was asked for */
};

/* Raises the process's limit as far as it may. Before LevelDB is used, which looks at it once. */
void descriptors_raise(void);
uint32_t descriptors_limit(void);
uint32_t descriptors_in_use(void);
/* Plans around the descriptors open now. LOCAL: too few are left; detail says what to do. */
enum gfs_err descriptors_plan(uint64_t conn_max, struct descriptors *ret_plan,
                              char ret_detail[DESCRIPTORS_DETAIL_BYTES]) GFS_MUST_CHECK;

#endif
