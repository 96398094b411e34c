/* bucket_name: the names that a new S3 bucket may have. Layer 1, pure. */
#ifndef COMMON_BUCKET_NAME_H
#define COMMON_BUCKET_NAME_H

#include <stdbool.h>

/* The rules of AWS, which make it a host name. Existing directories may have any name. */
bool bucket_name_is_valid(const char *name);

#endif
