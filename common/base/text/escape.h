/*
 * escape: makes untrusted text safe to show on a terminal or in a log. Floor 1, pure.
 *
 * Unsafe are the C0 and C1 control characters, DEL, the Unicode line separators and direction
 * overrides, and bytes that are not valid UTF-8. Backslashes stay as they are, so escaping a text
 * twice does not change it.
 */
#ifndef COMMON_ESCAPE_H
#define COMMON_ESCAPE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A buffer of this size holds any text of len bytes after escaping. */
#define ESCAPE_BYTES(len) (4 * (len) + 1)

/* Copies text with each unsafe byte as \xHH. A result that does not fit is cut between two
 * characters. Returns its length. REQUIRES: to_bytes > 0, and the buffers do not overlap. */
size_t escape_text(char *to, size_t to_bytes, const char *text);
/* Copies text with each byte that is not visible ASCII as '?', truncated if necessary. */
void escape_to_ascii(char *to, size_t to_bytes, const char *text);
/* Whether escape_text would change the text. */
bool escape_is_needed(const char *text);
/* For formats with their own escapes. Returns the code point of the valid UTF-8 sequence of len
 * bytes at `at` if it is unsafe, else -1. */
int32_t escape_unsafe_code(const unsigned char *at, size_t len);

/* In mountinfo, the kernel writes white space and backslashes as three octal digits. Decodes them
 * in place, and returns text. */
char *escape_decode_octal(char *text);

#endif
