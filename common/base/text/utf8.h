/* utf8: validation of untrusted text that must be UTF-8. Floor 1, pure. */
#ifndef COMMON_UTF8_H
#define COMMON_UTF8_H

#include <stddef.h>

/* Bytes of the valid UTF-8 sequence at s (no overlong ones, no surrogates), 0 if it is none. s must
 * be NUL-terminated. */
size_t utf8_len(const unsigned char *s);

#endif
