/* text: the encodings, numbers and dates of HTTP and S3. Pure. */
#ifndef S3_TEXT_H
#define S3_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "common/base/base.h"

#define TEXT_HEX_BYTES(len)    (2 * (len) + 1) /* for hex_encode */
#define TEXT_BASE64_BYTES(len) (4 * (((len) + 2) / 3) + 1)

void text_base64(const uint8_t *data, size_t len_bytes, char *ret_text);
/* False: it is not padded base64, or holds more than max_bytes. */
bool text_parse_base64(const char *text, uint8_t *ret_data, size_t max_bytes,
                       size_t *ret_len_bytes);
/* Decimal digits only. */
bool text_parse_u64(const char *text, uint64_t *ret_value);
bool text_is_utf8(const char *text);
bool text_has_prefix(const char *text, const char *prefix);
char *text_lower(char *inout_text); /* returns its argument */
/* Whether it is one of the words, which have spaces between them. */
bool text_is_among(const char *text, const char *words);

/* Percent-encodes all but the unreserved characters of RFC 3986 and those of `keep`. */
void text_write_url(FILE *out, const char *text, const char *keep);
/* Decodes in place. False: a malformed escape, or an escaped NUL. */
bool text_decode_url(char *inout_text, bool plus_is_space);

void text_http_date(int64_t time_s, char ret_text[TEXT_DATE_BYTES]); /* Sun, 06 Nov 1994 ... */
/* Also the two obsolete forms of HTTP, and a numeric zone. */
bool text_parse_http_date(const char *text, int64_t *ret_time_s);
/* ISO 8601 with a zone, in the basic or extended form. A fraction is dropped. */
bool text_parse_iso_date(const char *text, int64_t *ret_time_s);

/* Whether it has only the characters of HOST[:PORT], and is not empty. */
bool text_is_host(const char *text);

#endif
