/*
 * key_escape: keys for files whose paths are not UTF-8 (docs/reference/object-keys.md). Pure.
 *
 * Clients see an invalid byte as U+FFFD, a tilde and two hexadecimal digits. Text that already has
 * this form gets one more tilde, so no two paths have the same key, and every key has a path.
 * Everywhere else in the gateway a key is the unescaped form.
 */
#ifndef S3_KEY_ESCAPE_H
#define S3_KEY_ESCAPE_H

#include <stdbool.h>

/* The key for clients, which the caller frees. NULL: it is the same. */
char *key_escape(const char *key);
/* False: the text is not UTF-8, and stays as it is. */
bool key_unescape(char *inout_text);

#endif
