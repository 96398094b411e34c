/* log_json: a line of the log as a JSON object. Floor 1, pure. */
#ifndef COMMON_LOG_JSON_H
#define COMMON_LOG_JSON_H

#include <stddef.h>

/* Maximum output of log_json for a line of this length. */
#define LOG_JSON_BYTES(text_bytes) (5 * (text_bytes) + 64)

/* line: "TIME key=value key="a value"", ends with a NUL, has no control bytes. ret_json has room
 * for LOG_JSON_BYTES of its length. Every value becomes a string, so that a key has one type.
 * Returns the length. */
size_t log_json(const char *line, char *ret_json);

#endif
