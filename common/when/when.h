/*
 * when: a moment as people write it: "2 hours ago", "2026-11-28 10:30", "2026-11-28T10:30:00Z".
 * Door of common/when. Floor 2.
 */
#ifndef COMMON_WHEN_H
#define COMMON_WHEN_H

#include <stdbool.h>
#include <stdint.h>

/* Accepted forms, for error messages. */
#define WHEN_FORMS "'2 hours ago', yesterday, 10:00 or '2026-11-28 10:30 UTC'"

/*
 * Returns milliseconds since the epoch. Accepts "now", "DURATION ago", "@SECONDS" since 1970, and
 * "[DAY] [HH:MM[:SS[.FFF]]] [ZONE]". DAY is YYYY-MM-DD, "today" (the default) or "yesterday"; the
 * time defaults to midnight; ZONE is Z, UTC, GMT or +HH:MM, and defaults to local time.
 */
bool when_parse(const char *text, int64_t now_ms, int64_t *ret_ms);

#endif
