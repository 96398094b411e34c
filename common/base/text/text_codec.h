/* text_codec: hexadecimal bytes, UUIDs and dates in UTC as text. Layer 1, pure. */
#ifndef COMMON_TEXT_CODEC_H
#define COMMON_TEXT_CODEC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_limits.h"

#define TEXT_DATE_BYTES 40

/* -1 unless two hexadecimal digits follow. */
int text_parse_hex_byte(const char *at);
/* False unless the text encodes exactly len_bytes. */
bool text_parse_hex(const char *text, uint8_t *ret_data, size_t len_bytes);
void uuid_format(const uint8_t uuid[GFS_UUID_BYTES], char ret_text[37]);

void text_iso_date(int64_t time_ms, char ret_text[TEXT_DATE_BYTES]); /* 1994-11-06T08:49:37.000Z */
/* The whole text must match one of the formats of strptime, which are NULL-terminated. */
bool text_parse_date(const char *text, const char *const *formats, int64_t *ret_time_s);
/* Likewise, but a fraction of a second is dropped first. */
bool text_parse_fractional_date(const char *text, const char *const *formats, int64_t *ret_time_s);

#endif
