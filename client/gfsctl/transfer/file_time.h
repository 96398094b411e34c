/* file_time: modification times of files whose file systems may differ in precision. Pure. */
#ifndef GFSCTL_FILE_TIME_H
#define GFSCTL_FILE_TIME_H

#include <stdbool.h>
#include <stdint.h>
#include <time.h>

#define FILE_TIME_NS_PER_MS 1000000
/* Equal to no real time. */
#define FILE_TIME_UNKNOWN ((struct timespec){.tv_sec = INT64_MIN})

/* Whether `coarse` is `exact`, possibly rounded down to a power of ten of at most a millisecond. */
bool file_time_rounds_to(struct timespec exact, struct timespec coarse);
/* Whether the times are equal at the precision of the coarser one. */
bool file_time_matches(struct timespec a, struct timespec b);
int64_t file_time_ms(struct timespec time);
struct timespec file_time_from_ms(int64_t time_ms);

#endif
