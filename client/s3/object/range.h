/* range: the Range header of RFC 9110. Pure. */
#ifndef S3_RANGE_H
#define S3_RANGE_H

#include <stdint.h>

struct range {
    uint64_t offset;
    uint64_t len_bytes;
};

enum range_result {
    RANGE_IGNORED, /* malformed, or several ranges: S3 then sends the whole object */
    RANGE_SATISFIABLE,
    RANGE_UNSATISFIABLE,
};

/* Sets *ret_range only if it is satisfiable. It is then not empty, and within size_bytes. */
enum range_result range_parse(const char *header, uint64_t size_bytes, struct range *ret_range);

#endif
