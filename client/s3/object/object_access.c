#include "object_access.h"

#include <assert.h>

static bool may_list(struct request *request, const struct access_query *query,
                     enum access_role role)
{
    const struct access_query listing = {.action = IAM_LIST_BUCKET,
                                         .bucket = query->bucket,
                                         .prefix = query->key,
                                         .is_copy_source = query->is_copy_source};
    const char *message = request->message;
    enum s3_err message_err = request->message_err;
    uint32_t roles = access_decide(request, &listing).roles;
    request->message = message;
    request->message_err = message_err;
    return (request->gateway->has_credential ? roles & role : roles) != 0;
}

/* The ACL costs a request to the master, so it is read last. */
static enum s3_err check_object(struct request *request, const struct access_query *about_key,
                                uint32_t roles, struct access_object *object)
{
    struct access_query query = *about_key;
    query.object = object;
    struct access_verdict verdict = access_decide(request, &query);
    if ((verdict.roles & roles) == 0 && (verdict.possible_roles & roles) != 0) {
        struct s3_acl *acl = NULL;
        enum s3_err err =
            file_acl_load(request, query.bucket, object->attr, S3_ERR_NO_SUCH_KEY, &acl);
        if (err != S3_OK) {
            return err == S3_ERR_NO_SUCH_KEY ? request_lose_object(request) : err;
        }
        object->acl = acl;
        verdict = access_decide(request, &query);
    }
    return (verdict.roles & roles) != 0 ? S3_OK : S3_ERR_ACCESS_DENIED;
}

enum s3_err object_access_find(struct request *request, const struct access_query *query,
                               object_lookup_fn *lookup, void *arg)
{
    assert(query->object == NULL && access_depends_on_object(query->action));
    const struct access_verdict verdict = access_decide(request, query);
    const enum access_role roles[] = {verdict.first, verdict.first == ACCESS_AS_CALLER
                                                         ? ACCESS_AS_OWNER
                                                         : ACCESS_AS_CALLER};
    for (size_t i = 0; i < 2; i++) {
        if ((verdict.possible_roles & roles[i]) == 0) {
            continue;
        }
        bool is_allowed = (verdict.roles & roles[i]) != 0;
        struct access_object object = {0};
        access_assume(request, query->bucket, roles[i], verdict.policy);
        enum s3_err err = lookup(arg, &object);
        if (err == S3_OK && !is_allowed) {
            err = check_object(request, query, roles[i], &object);
        } else if (!is_allowed && s3_err_info(err)->status < 500 && err != S3_ERR_NO_SUCH_BUCKET &&
                   !may_list(request, query, roles[i])) {
            err = S3_ERR_ACCESS_DENIED;
        }
        if (err != S3_ERR_ACCESS_DENIED) {
            return err;
        }
    }
    access_assume(request, query->bucket, ACCESS_AS_CALLER, NULL);
    return S3_ERR_ACCESS_DENIED;
}

/* File permissions count only once the master has checked them. */
static bool caller_can_read(struct request *request, const struct object *object)
{
    struct gfs_call call = request->call;
    call.caller = &request->principal.caller;
    if (object->caller == call.caller || request->principal.user == NULL) {
        return object->caller == call.caller;
    }
    char *record = NULL;
    enum gfs_err err = gfs_getxattr_at(request->gateway->fs, object->attr.inode, "",
                                       OBJECT_RECORD_XATTR, &record, &(size_t){0}, &call);
    gfs_free(record);
    return err == GFS_OK || err == GFS_ERR_NO_ATTR;
}

enum s3_err object_access_also(struct request *request, const struct object *object,
                               enum iam_action action)
{
    const struct access_query query = {.action = action,
                                       .bucket = object->bucket,
                                       .key = object->key,
                                       .version = object->version,
                                       .is_copy_source = request->action == IAM_PUT_OBJECT};
    struct access_object found = {.attr = &object->attr, .tags = &object->meta.tags};
    uint32_t roles = ACCESS_AS_OWNER | (caller_can_read(request, object) ? ACCESS_AS_CALLER : 0U);
    const struct gfs_caller *caller = request->call.caller;
    request->call.caller = object->caller;
    enum s3_err err = check_object(request, &query, roles, &found);
    request->call.caller = caller;
    return err;
}
