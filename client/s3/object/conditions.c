#include "conditions.h"

#include <string.h>

#include "client/s3/base/s3_base.h"

bool conditions_list_has(const char *list, const char *etag, bool allows_weak)
{
    for (const char *at = list + strspn(list, ", \t"); *at != '\0'; at += strspn(at, ", \t")) {
        bool is_weak = strncmp(at, "W/", 2) == 0;
        const char *item = is_weak ? at + 2 : at;
        size_t len = strcspn(item, ", \t");
        at = item + len;
        if (len == 1 && item[0] == '*') {
            return true;
        }
        if (len >= 2 && item[0] == '"' && item[len - 1] == '"') {
            item++;
            len -= 2;
        }
        if ((allows_weak || !is_weak) && len == strlen(etag) && memcmp(item, etag, len) == 0) {
            return true;
        }
    }
    return false;
}

static bool parse_date(const char *text, int64_t *ret_time_s)
{
    return text != NULL && text_parse_http_date(text, ret_time_s);
}

enum conditions_result conditions_check(const struct conditions *conditions, const char *etag,
                                        int64_t mtime_s)
{
    int64_t time_s;
    if (conditions->if_match != NULL) {
        if (!conditions_list_has(conditions->if_match, etag, false)) {
            return CONDITIONS_FAILED;
        }
    } else if (parse_date(conditions->if_unmodified_since, &time_s) && mtime_s > time_s) {
        return CONDITIONS_FAILED;
    }
    bool is_known = conditions->if_none_match != NULL
                        ? conditions_list_has(conditions->if_none_match, etag, true)
                        : parse_date(conditions->if_modified_since, &time_s) && mtime_s <= time_s;
    return is_known ? CONDITIONS_NOT_MODIFIED : CONDITIONS_HOLD;
}

bool conditions_allow_range(const char *if_range, const char *etag, int64_t mtime_s)
{
    int64_t time_s;
    if (parse_date(if_range, &time_s)) {
        return time_s == mtime_s;
    }
    return if_range == NULL || conditions_list_has(if_range, etag, false);
}
