/* json_text: untrusted text as JSON strings. Floor 1, pure. */
#ifndef COMMON_JSON_TEXT_H
#define COMMON_JSON_TEXT_H

#include <stdbool.h>
#include <stddef.h>

/* Maximum output of json_text_put for a text of this length. */
#define JSON_TEXT_BYTES(text_bytes) (6 * (text_bytes) + 2)

/* Writes quotes, but no NUL. Invalid UTF-8 becomes U+FFFD; *ret_exact, which may be NULL, is true
 * if nothing was replaced. Returns the end of the output. */
char *json_text_put(char *to, const void *text, size_t text_bytes, bool *ret_exact);

#endif
