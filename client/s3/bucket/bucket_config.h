/* bucket_config: changes to the configuration of request->bucket. */
#ifndef S3_BUCKET_CONFIG_H
#define S3_BUCKET_CONFIG_H

#include "bucket.h"

/* Reloads request->bucket, and checks the request's action again. It suits an operation's `begin`.
 */
enum s3_err bucket_config_begin(struct request *request) GFS_MUST_CHECK;
/* Defines an operation on the configuration, which `function` finishes. */
#define BUCKET_CONFIG_OPERATION(function, operation_flags)                       \
    const struct operation operation_##function = {.flags = (operation_flags),   \
                                                   .begin = bucket_config_begin, \
                                                   .finish = (function)}
/* The same for one whose body is XML with this root. */
#define BUCKET_CONFIG_PUT(function, root)                                        \
    const struct operation operation_##function = {.flags = OPERATION_XML_BODY,  \
                                                   .xml_root = (root),           \
                                                   .begin = bucket_config_begin, \
                                                   .finish = (function)}
/* Defines the function too, if it only returns an expression of `request`. */
#define BUCKET_CONFIG_CALL(function, result)             \
    static enum s3_err function(struct request *request) \
    {                                                    \
        return result;                                   \
    }                                                    \
    BUCKET_CONFIG_OPERATION(function, 0)

/* NOT_IMPLEMENTED: a downgrade is still possible, and would weaken the policy. */
enum s3_err bucket_config_check_rule(struct request *request, const struct iam_policy *policy,
                                     bool has_versions) GFS_MUST_CHECK;
/* Responds with a stored document, or returns `missing`. */
enum s3_err bucket_config_respond(struct request *request, enum bucket_document which,
                                  const char *root, enum s3_err missing) GFS_MUST_CHECK;
enum s3_err bucket_config_remove(struct request *request,
                                 enum bucket_document which) GFS_MUST_CHECK;

/* `tags` holds Tag elements. */
enum s3_err bucket_config_set_tags(struct request *request,
                                   const struct xml_element *tags) GFS_MUST_CHECK;

/* Stores a setting of struct bucket_access, and waits until it holds on all gateways. Of `next`,
 * the result, only the legacy mode counts: if the master checks permissions, the directory's
 * follows. */
enum s3_err bucket_config_set_access(struct request *request, enum bucket_document which,
                                     const char *text,
                                     const struct bucket_access *next) GFS_MUST_CHECK;
enum s3_err bucket_config_set_acl(struct request *request, const struct s3_acl *acl) GFS_MUST_CHECK;
/* Creates the private directory of the request's bucket, or removes the empty one. A named
 * policy replaces the write permission on the root. */
enum gfs_err bucket_config_change_root(struct request *request, bool removes) GFS_MUST_CHECK;

#endif
