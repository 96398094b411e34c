/* known_key: an access key with its scope as policies. Threads share it, so it never changes.
 * Layer 7. */
#ifndef S3_KNOWN_KEY_H
#define S3_KNOWN_KEY_H

#include "accounts.pb-c.h"
#include "common/iam/iam.h"
#include "gfs_object.h"

struct known_key {
    _Atomic size_t references;
    struct gfs_s3_key stored;
    struct iam_policy *policy;      /* NULL: the key has no scope */
    struct iam_policy *head_policy; /* the same for HEAD requests */
    struct iam_grant *grants;
};

/* Takes the key's contents in any case. INVAL: its policy does not parse; see ret_message. */
enum gfs_err known_key_new(struct gfs_s3_key *take_stored, struct known_key **ret_key,
                           char ret_message[IAM_MESSAGE_BYTES]) GFS_MUST_CHECK;
/* Adds a named policy, before the key is shared. */
enum gfs_err known_key_grant(struct known_key *key, const Gfs__Account *policy,
                             char ret_message[IAM_MESSAGE_BYTES]) GFS_MUST_CHECK;
/* Returns another reference, which needs its own known_key_free. */
struct known_key *known_key_share(struct known_key *key);
void known_key_free(struct known_key *key);

#endif
