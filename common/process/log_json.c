/* log_json: see the header. Floor 2, for its texts. */
#include "log_json.h"

#include <string.h>

#include "common/base/base.h"

/* The characters of a key in a log line. */
#define KEY_CHARS "abcdefghijklmnopqrstuvwxyz_0123456789"

/* Whether a value can end here: at the end of the line, or before another key. */
static bool is_end(const char *at)
{
    size_t key_bytes;

    if (*at == '\0')
        return true;
    if (*at != ' ')
        return false;
    key_bytes = strspn(at + 1, KEY_CHARS);
    return key_bytes > 0 && at[1 + key_bytes] == '=';
}

/* Values are quoted, but quotes within them are not escaped. */
static const char *quoted_end(const char *value, char quote)
{
    const char *at = strchr(value, quote);

    while (at && !is_end(at + 1))
        at = strchr(at + 1, quote);
    return at ? at : value + strlen(value); /* a line that was cut */
}

size_t log_json(const char *line, char *ret_json)
{
    static const char first[] = "{\"time\":";
    size_t time_bytes = strcspn(line, " ");
    char *to = ret_json + strlen(first);

    memcpy(ret_json, first, strlen(first));
    to = json_text_put(to, line, time_bytes, NULL);
    line += time_bytes;
    for (line += strspn(line, " "); *line; line += strspn(line, " ")) {
        size_t key_bytes = strcspn(line, "= ");
        const char *value = line + key_bytes + (line[key_bytes] == '='), *end;
        char quote = *value == '"' || *value == '\'' ? *value : '\0';

        value += quote != '\0';
        end = quote ? quoted_end(value, quote) : value + strcspn(value, " ");
        *to++ = ',';
        to = json_text_put(to, line, key_bytes, NULL);
        *to++ = ':';
        to = json_text_put(to, value, (size_t)(end - value), NULL);
        line = end + (quote && *end == quote);
    }
    *to++ = '}';
    *to = '\0';
    return (size_t)(to - ret_json);
}
