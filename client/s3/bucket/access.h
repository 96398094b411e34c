/*
 * access: who may do what (docs/reference/s3-access.md). Layer 7.
 *
 * access_decide combines the identity policies, the bucket's policy, ACLs and file permissions. It
 * asks the master nothing. Its answer says as whom the request may call the cluster: as the caller,
 * so that the master checks file permissions, or as the bucket's owner, because of a grant.
 */
#ifndef S3_ACCESS_H
#define S3_ACCESS_H

#include "access_query.h"

enum access_role { ACCESS_AS_CALLER = 1, ACCESS_AS_OWNER = 2 };

struct access_verdict {
    uint32_t roles;          /* enum access_role; 0: it is not allowed */
    uint32_t possible_roles; /* those, and the ones that the object's tags or ACL may add */
    enum access_role first;  /* the one to try first */
    bool is_forbidden;       /* by a Deny or an identity policy, and not for lack of a grant */
    const char *policy;      /* the named policy that allows it; NULL: none */
    const char *reason;      /* what else does */
};

/* An action on objects without a key asks whether it might be allowed for any key. If it is
 * forbidden, the request gets a message for ACCESS_DENIED. */
struct access_verdict access_decide(struct request *request, const struct access_query *query);
/* Whether a named policy, or this policy of the bucket, lets the principal in particular find or
 * list it. The policy may be NULL. */
bool access_is_invited(struct request *request, const char *bucket,
                       const struct iam_policy *policy);
/* Sets the caller of request->call. `policy` is that of the verdict. */
void access_assume(struct request *request, const struct bucket *bucket, enum access_role role,
                   const char *policy);
/* Whether a named policy allows the request's action. */
bool access_is_granted(struct request *request);
/* Both: ACCESS_DENIED, or the request's further calls have a role that allows the action. */
enum s3_err access_check(struct request *request, const struct access_query *query) GFS_MUST_CHECK;
/* The same in request->bucket. The key and the version may be NULL. */
enum s3_err access_check_key(struct request *request, enum iam_action action, const char *key,
                             const char *version) GFS_MUST_CHECK;
/* For what a request does besides its action, such as configuring a bucket: ACCESS_DENIED if that
 * is forbidden for request->key. It needs no grant of its own. */
enum s3_err access_check_also(struct request *request, enum iam_action action) GFS_MUST_CHECK;
/* The same for the ACL, tags or lock of an upload. An upload that runs as the bucket's owner needs
 * a grant for them. */
enum s3_err access_check_upload(struct request *request, enum iam_action action) GFS_MUST_CHECK;

/* Whether the tags or the ACL of an existing object can decide. object_stat and object_open then
 * complete the check. */
bool access_depends_on_object(enum iam_action action);

#endif
