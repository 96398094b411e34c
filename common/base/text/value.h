/*
 * value: counts, sizes, durations and booleans as people type them. Command lines, configuration
 * files and policies all use these parsers. Floor 1, pure.
 *
 * A parser accepts blanks around the value and between a number and its unit. It returns false,
 * and leaves its output alone, if the text is invalid or the result does not fit in 64 bits.
 */
#ifndef COMMON_VALUE_H
#define COMMON_VALUE_H

#include <stdbool.h>
#include <stdint.h>

/* Accepted forms, for error messages. */
#define VALUE_SIZE_FORMS     "500M, 10GiB or 1.5T"
#define VALUE_RATE_FORMS     "64M, 64MB/s or 1.5GiB/s"
#define VALUE_DURATION_FORMS "90s, 30m, 1h30m or 7d"

#define VALUE_US_NS     UINT64_C(1000)
#define VALUE_MS_NS     UINT64_C(1000000)
#define VALUE_SECOND_NS UINT64_C(1000000000)

#define VALUE_TEXT_BYTES 48

/* A whole number, optionally times K, M, G or T (powers of 1024), as in head -n. */
bool value_parse_count(const char *text, uint64_t *ret_count);
/* "4096", "10G", "10 GiB" (powers of 1024), "10GB" (of 1000), "1.5G". Rounds down to a byte. */
bool value_parse_size(const char *text, uint64_t *ret_bytes);
/* A size, optionally followed by "/s". "Mb/s" is refused because it usually means bits. */
bool value_parse_rate(const char *text, uint64_t *ret_bytes_per_s);
/* "500ms", "1h30m", "2 hours", "5 min 3 s". A bare number counts in bare_ns, and is refused if
 * that is 0. "5M" is refused because it can mean minutes or months. */
bool value_parse_duration(const char *text, uint64_t bare_ns, uint64_t *ret_ns);
/* true, yes, on, 1 and their opposites, in any letter case. */
bool value_parse_bool(const char *text, bool *ret_value);
bool value_parse_switch(const char *text, uint64_t *ret_value); /* the same, as 1 or 0 */
/* Removes the blanks around the items of a comma-separated list, in place. */
void value_trim_list(char *text);

/* Exact, with the largest suffix that leaves a whole number: "64M", "1000". */
void value_format_size(uint64_t bytes, char ret_text[VALUE_TEXT_BYTES]);
/* Likewise: "7d", "90s". */
void value_format_duration(uint64_t ns, char ret_text[VALUE_TEXT_BYTES]);

#endif
