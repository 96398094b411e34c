/* conditions: the preconditions of RFC 9110. Pure. */
#ifndef S3_CONDITIONS_H
#define S3_CONDITIONS_H

#include <stdbool.h>
#include <stdint.h>

/* The values of the headers; NULL: it is absent. */
struct conditions {
    const char *if_match;
    const char *if_none_match;
    const char *if_modified_since;
    const char *if_unmodified_since;
};

enum conditions_result { CONDITIONS_HOLD, CONDITIONS_FAILED, CONDITIONS_NOT_MODIFIED };

/* Whether a list of ETags, with or without quotes, has this one or is "*". A weak ETag counts only
 * with allows_weak. */
bool conditions_list_has(const char *list, const char *etag, bool allows_weak);
/* For an object that exists. A date that cannot be parsed is ignored. */
enum conditions_result conditions_check(const struct conditions *conditions, const char *etag,
                                        int64_t mtime_s);
/* Whether the Range header applies, given the value of If-Range. */
bool conditions_allow_range(const char *if_range, const char *etag, int64_t mtime_s);

#endif
