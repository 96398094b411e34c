/* policy: what canned ACLs and bucket policies grant to anybody. Pure. */
#ifndef S3_POLICY_H
#define S3_POLICY_H

#include <stdbool.h>
#include <stdint.h>

#include "client/s3/base/s3_base.h"

#define POLICY_MAX_BYTES (20U << 10)

enum policy_grant {
    POLICY_GET = 1,
    POLICY_GET_VERSION = 2,
    POLICY_LIST = 4,
    POLICY_LIST_VERSIONS = 8,
    POLICY_LOCATION = 16,
    POLICY_READ = 31, /* all of the above */
    POLICY_WRITE = 32,
};

/* False: it is not private, public-read or public-read-write. */
bool policy_parse_acl(const char *name, uint32_t *ret_grants);
/* NULL: no canned ACL grants just that. */
const char *policy_acl_name(uint32_t grants);

/* MALFORMED_POLICY, or NOT_IMPLEMENTED for a policy that does more than let anybody read. Then
 * *ret_reason is set instead. */
enum s3_err policy_parse(const char *json, const char *bucket_name, uint32_t *ret_grants,
                         const char **ret_reason) GFS_MUST_CHECK;

#endif
