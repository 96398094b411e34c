/* xattr_text: values of extended attributes as getfattr(1) writes and setfattr(1) reads them. */
#ifndef GFSCTL_XATTR_TEXT_H
#define GFSCTL_XATTR_TEXT_H

#include <stdbool.h>
#include <stddef.h>

enum xattr_encoding {
    XATTR_ENCODING_AUTO, /* text if it is mostly printable, else base64 */
    XATTR_ENCODING_TEXT,
    XATTR_ENCODING_HEX,
    XATTR_ENCODING_BASE64,
};

/* All results are on the heap. In text, control bytes, and all bytes above 127 if some of them are
 * unsafe on a terminal, are written as \ooo. REQUIRES: a NUL follows the value. */
char *xattr_text_encode(const char *value, size_t len_bytes, enum xattr_encoding encoding);
/* A name, with \ooo as in text, and also for a backslash and '='. */
char *xattr_text_quote(const char *name);
/* 0xHEX, 0sBASE64, or text, which may be in double quotes. NULL: invalid digits. */
char *xattr_text_decode(const char *text, size_t *ret_len_bytes);
/* Resolves \ooo, \\ and \". A NUL follows the result. */
char *xattr_text_unquote(const char *text, size_t len_bytes, size_t *ret_len_bytes);

#endif
