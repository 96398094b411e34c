/* when: a moment as people write it: "2 hours ago", "2026-11-28 10:30", "2026-11-28T10:30:00Z". */
#ifndef GFSCTL_WHEN_H
#define GFSCTL_WHEN_H

#include <stdbool.h>
#include <stdint.h>

/*
 * Ms since the epoch. Understood: N UNIT ago, where UNIT is s, m, h, d, w or a word for it (second,
 * sec, minutes, ...); a date YYYY-MM-DD, with T or a space and HH:MM or HH:MM:SS (with a fraction
 * or not) behind it, of the local time zone unless Z or +HH:MM follows; @SECONDS since 1970.
 */
bool when_parse(const char *text, int64_t now_ms, int64_t *ret_ms);

#endif
