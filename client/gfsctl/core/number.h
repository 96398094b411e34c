/* number: the numeric operands and option values of gfsctl. common/base/text/value.h has the
 * syntax. label names the value in the error line, which is printed unless CTL_OK is returned. */
#ifndef GFSCTL_NUMBER_H
#define GFSCTL_NUMBER_H

#include <stdint.h>

#include "ctl.h"

enum ctl_exit number_count(const struct ctl *ctl, const char *label, const char *text, uint64_t min,
                           uint64_t max, uint64_t *ret_count);
enum ctl_exit number_size(const struct ctl *ctl, const char *label, const char *text, uint64_t max,
                          uint64_t *ret_bytes);
enum ctl_exit number_chunk_size(const struct ctl *ctl, const char *label, const char *text,
                                uint64_t *ret_bytes);
/* A bare number counts in bare_ms, and is refused if that is 0. Rounds down to a millisecond. */
enum ctl_exit number_duration(const struct ctl *ctl, const char *label, const char *text,
                              uint64_t bare_ms, uint64_t min_ms, uint64_t max_ms, uint64_t *ret_ms);
/* Sets ctl->goal. */
enum ctl_exit number_goal(struct ctl *ctl, const char *label, const char *text);

#endif
