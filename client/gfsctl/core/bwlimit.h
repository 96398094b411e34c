/* bwlimit: one limit for the data that all threads of a command copy. */
#ifndef GFSCTL_BWLIMIT_H
#define GFSCTL_BWLIMIT_H

#include <stdint.h>

/* 0: no limit. */
void bwlimit_set(uint64_t bytes_per_s);
/* The same, unless the limit is lower already. */
void bwlimit_lower(uint64_t bytes_per_s);
/* Waits for the turn of so many bytes, or until the user interrupts. */
void bwlimit_take(uint64_t bytes);

#endif
