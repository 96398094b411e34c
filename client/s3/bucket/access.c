#include "access.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

/* What allows an action besides a policy. One without a row is for the bucket's owner. */
static const struct rule {
    enum iam_action for_version;
    uint32_t mode;              /* the file permission, as a bit for others */
    uint32_t bucket_permission; /* enum acl_permission */
    uint32_t object_permission;
} RULES[IAM_ACTION_COUNT] = {
    [IAM_ABORT_MULTIPART_UPLOAD] = {0, S_IWOTH, ACL_CAN_WRITE, 0},
    [IAM_DELETE_OBJECT] = {IAM_DELETE_OBJECT_VERSION, S_IWOTH, ACL_CAN_WRITE, 0},
    [IAM_DELETE_OBJECT_TAGGING] = {IAM_DELETE_OBJECT_VERSION_TAGGING, S_IWOTH, 0, ACL_FULL_CONTROL},
    [IAM_GET_BUCKET_ACL] = {0, 0, ACL_CAN_READ_ACP, 0},
    [IAM_GET_BUCKET_LOCATION] = {0, S_IROTH, ACL_CAN_READ, 0},
    [IAM_GET_OBJECT] = {IAM_GET_OBJECT_VERSION, S_IROTH, 0, ACL_CAN_READ},
    [IAM_GET_OBJECT_ACL] = {IAM_GET_OBJECT_VERSION_ACL, S_IROTH, 0, ACL_CAN_READ_ACP},
    [IAM_GET_OBJECT_LEGAL_HOLD] = {0, S_IROTH, 0, ACL_FULL_CONTROL},
    [IAM_GET_OBJECT_RETENTION] = {0, S_IROTH, 0, ACL_FULL_CONTROL},
    [IAM_GET_OBJECT_TAGGING] = {IAM_GET_OBJECT_VERSION_TAGGING, S_IROTH, 0, ACL_FULL_CONTROL},
    [IAM_LIST_BUCKET] = {0, S_IROTH, ACL_CAN_READ, 0},
    [IAM_LIST_BUCKET_MULTIPART_UPLOADS] = {0, S_IROTH, ACL_CAN_READ, 0},
    [IAM_LIST_BUCKET_VERSIONS] = {0, S_IROTH, ACL_CAN_READ, 0},
    [IAM_LIST_MULTIPART_UPLOAD_PARTS] = {0, S_IROTH, ACL_CAN_WRITE, 0},
    [IAM_LISTEN_BUCKET_NOTIFICATION] = {0, S_IROTH, 0, 0},
    [IAM_LIST_TRASH] = {0, S_IROTH, 0, 0},
    [IAM_PUT_BUCKET_ACL] = {0, 0, ACL_CAN_WRITE_ACP, 0},
    [IAM_PUT_OBJECT] = {0, S_IWOTH, ACL_CAN_WRITE, 0},
    [IAM_PUT_OBJECT_ACL] = {IAM_PUT_OBJECT_VERSION_ACL, S_IROTH, 0, ACL_CAN_WRITE_ACP},
    [IAM_PUT_OBJECT_LEGAL_HOLD] = {0, S_IWOTH, 0, 0},
    [IAM_PUT_OBJECT_RETENTION] = {0, S_IWOTH, 0, 0},
    [IAM_PUT_OBJECT_TAGGING] = {IAM_PUT_OBJECT_VERSION_TAGGING, S_IWOTH, 0, ACL_FULL_CONTROL},
    [IAM_RESTORE_FROM_TRASH] = {0, S_IWOTH, 0, 0},
};

struct decision {
    struct request *request;
    const struct access_query *query;
    const struct bucket *bucket;
    const struct rule *rule;
    const uint32_t *uid; /* NULL: anonymous */
    bool is_owner;       /* of the bucket */
    bool is_for_any_key;
    bool lacks_tags; /* a policy asks for the tags of an object that has not been looked up */
    struct iam_request iam;
    const char *granted_by; /* a named policy */
};

bool access_depends_on_object(enum iam_action action)
{
    return RULES[action].object_permission != 0;
}

/* ---- policies ---- */

static enum iam_effect evaluate(struct decision *self, const struct iam_policy *policy)
{
    struct iam_request iam = self->iam;
    if (self->query->object == NULL && access_depends_on_object(self->query->action) &&
        iam_policy_uses(policy, IAM_KEY_EXISTING_OBJECT_TAG)) {
        self->lacks_tags = true;
        iam.waived_keys |= IAM_KEY_BIT(IAM_KEY_EXISTING_OBJECT_TAG);
    }
    if (self->is_for_any_key) {
        return IAM_ALLOW;
    }
    enum iam_effect effect = iam_evaluate(policy, &iam);
    /* Without versioning, a version id is only another way to name the object. */
    if (iam.action != self->query->action && self->bucket != NULL &&
        self->bucket->versioning == BUCKET_UNVERSIONED) {
        iam.action = self->query->action;
        return iam_evaluate(policy, &iam) == IAM_DENY ? IAM_DENY : effect;
    }
    return effect;
}

static bool identity_allows(struct decision *self)
{
    for (size_t i = 0; i < PRINCIPAL_POLICIES_MAX; i++) {
        const struct iam_policy *policy = self->request->principal.policies[i];
        if (policy != NULL && evaluate(self, policy) != IAM_ALLOW) {
            return false;
        }
    }
    return true;
}

/* Returns the name of one that denies it, or NULL. */
static const char *check_grants(struct decision *self)
{
    for (const struct iam_grant *grant = self->request->principal.grants; grant != NULL;
         grant = grant->next) {
        enum iam_effect effect = evaluate(self, grant->policy);
        if (effect == IAM_DENY) {
            return grant->name;
        }
        self->granted_by = effect == IAM_ALLOW ? grant->name : self->granted_by;
    }
    return NULL;
}

bool access_is_invited(struct request *request, const char *bucket, const struct iam_policy *policy)
{
    static const enum iam_action ACTIONS[] = {IAM_LIST_BUCKET, IAM_GET_BUCKET_LOCATION};
    const struct access_query query = {.action = IAM_LIST_BUCKET};
    struct access_context context = {.request = request, .query = &query};
    struct decision self = {.request = request,
                            .query = &query,
                            .iam = {.resource =
                                        request_printf(request, IAM_ARN_PREFIX "%s", bucket),
                                    .user = request->principal.user,
                                    .uid = request->principal.caller.uid,
                                    .value = access_query_value,
                                    .arg = &context,
                                    .waived_keys = IAM_KEY_BIT(IAM_KEY_PREFIX) |
                                                   IAM_KEY_BIT(IAM_KEY_DELIMITER) |
                                                   IAM_KEY_BIT(IAM_KEY_MAX_KEYS)}};
    for (size_t i = 0; i < sizeof(ACTIONS) / sizeof(*ACTIONS); i++) {
        const struct iam_request anonymous = {.action = ACTIONS[i],
                                              .resource = self.iam.resource,
                                              .waived_keys = self.iam.waived_keys};
        self.iam.action = ACTIONS[i];
        self.granted_by = NULL;
        enum iam_effect effect = policy != NULL ? evaluate(&self, policy) : IAM_NO_MATCH;
        if (check_grants(&self) == NULL && effect != IAM_DENY &&
            (self.granted_by != NULL ||
             (effect == IAM_ALLOW && iam_evaluate(policy, &anonymous) != IAM_ALLOW))) {
            return true;
        }
    }
    return false;
}

static enum iam_effect bucket_policy_effect(struct decision *self)
{
    const struct bucket_access *access = &self->bucket->access;
    enum iam_action action = self->query->action;
    /* The owner can always repair the policy. */
    if (self->is_owner && (action == IAM_GET_BUCKET_POLICY || action == IAM_PUT_BUCKET_POLICY ||
                           action == IAM_DELETE_BUCKET_POLICY)) {
        return IAM_NO_MATCH;
    }
    if (access->policy == NULL) {
        /* Nobody knows what it would deny. */
        return access->has_invalid_policy && !self->is_owner ? IAM_DENY : IAM_NO_MATCH;
    }
    enum iam_effect effect = evaluate(self, access->policy);
    bool is_restricted = access->is_closed_policy || ((access->block & BUCKET_IGNORE_POLICY) != 0 &&
                                                      iam_policy_is_public(access->policy));
    return effect == IAM_ALLOW && is_restricted ? IAM_NO_MATCH : effect;
}

/* ---- ACLs ---- */

static bool acl_allows(const struct decision *self, const struct s3_acl *acl, uint32_t needed)
{
    bool ignores_public = (self->bucket->access.block & BUCKET_IGNORE_ACLS) != 0;
    return needed != 0 && (acl_permissions(acl, self->uid, ignores_public) & needed) == needed;
}

static uint32_t roles_by_bucket_acl(const struct decision *self)
{
    const struct s3_acl *acl = &self->bucket->access.acl;
    /* Versions are what protects a bucket from those who may write to it. */
    bool removes_version = self->iam.action == IAM_DELETE_OBJECT_VERSION &&
                           self->bucket->versioning != BUCKET_UNVERSIONED;
    if (removes_version || !acl_allows(self, acl, self->rule->bucket_permission)) {
        return 0;
    }
    bool is_legacy = (bucket_legacy_acl_mode(&self->bucket->access) & self->rule->mode) != 0;
    if (!is_legacy) {
        return ACCESS_AS_OWNER;
    }
    bool lists_uploads = self->query->action == IAM_LIST_BUCKET_MULTIPART_UPLOADS ||
                         self->query->action == IAM_LIST_MULTIPART_UPLOAD_PARTS;
    return lists_uploads && self->uid == NULL ? 0 : ACCESS_AS_CALLER;
}

/* A legacy ACL covers the files that others can read, unless they have an ACL of their own. */
static bool reads_as_caller(const struct decision *self)
{
    return self->query->action == IAM_GET_OBJECT && self->request->gateway->has_credential &&
           bucket_legacy_acl_mode(&self->bucket->access) != 0;
}

static uint32_t roles_by_object_acl(const struct decision *self)
{
    const struct access_object *object = self->query->object;
    if (object == NULL || object->acl == NULL) {
        return 0;
    }
    /* The owner of a file changes with chown, so being that gives no more than file permissions. */
    struct s3_acl acl = *object->acl;
    acl.is_stored &= acl.owner_uid != object->attr->uid || self->is_owner;
    if (!acl_allows(self, &acl, self->rule->object_permission)) {
        return 0;
    }
    if (!reads_as_caller(self)) {
        return ACCESS_AS_OWNER;
    }
    return ACCESS_AS_CALLER | (object->acl->is_stored ? ACCESS_AS_OWNER : 0U);
}

/* ---- file permissions ---- */

static bool is_shared(const struct decision *self)
{
    uint32_t needed = self->query->action == IAM_PUT_OBJECT_ACL ? S_IWOTH : self->rule->mode;
    return (bucket_shared_rights(self->request, self->bucket) & needed) != 0;
}

/* Whether the mode of the bucket's directory gives a signed request the permission. */
static bool mode_allows(const struct decision *self)
{
    const struct bucket *bucket = self->bucket;
    uint32_t rights = bucket_rights(self->request, bucket->mode, bucket->uid, bucket->gid);
    if (self->request->gateway->has_credential && !self->is_owner) {
        /* With a POSIX ACL, the bits of the group are only a mask. */
        bool is_member = !bucket->has_posix_acl && bucket_is_member(self->request, bucket->gid);
        rights = is_member ? bucket->mode >> 3 : bucket->mode;
    }
    return (rights & self->rule->mode) != 0 && is_shared(self);
}

/* An ACL belongs to the owner of its object, who need not be the owner of the file. */
static bool may_reach_object_acl(const struct decision *self)
{
    const struct access_object *object = self->query->object;
    if (object == NULL || object->acl == NULL) {
        return false;
    }
    if (object->acl->is_stored && object->acl->owner_uid != object->attr->uid) {
        return false;
    }
    return self->query->action == IAM_GET_OBJECT_ACL ||
           self->request->principal.caller.uid == object->attr->uid ||
           bucket_is_owner(self->request, self->bucket);
}

/* Whether the request may run without a grant. With credentials, the master has the last word. */
static bool files_may_allow(const struct decision *self)
{
    const struct bucket *bucket = self->bucket;
    if (self->uid == NULL) {
        return false;
    }
    if (self->rule->mode == 0) {
        return bucket_is_owner(self->request, bucket);
    }
    if (!self->request->gateway->has_credential || !is_shared(self)) {
        return mode_allows(self);
    }
    /* A legacy ACL for writing has left subdirectories that everybody can write to. */
    bool may_be_stale = self->rule->mode == S_IWOTH && bucket_legacy_mode(&bucket->access) != 0;
    return !may_be_stale || mode_allows(self) || bucket->has_posix_acl ||
           bucket_is_member(self->request, bucket->gid);
}

/* ---- the decision ---- */

static struct access_verdict forbid(struct request *request, const char *reason, const char *action)
{
    enum s3_err err = request_fail(request, S3_ERR_ACCESS_DENIED, "%s%s.", reason, action);
    assert(err != S3_OK);
    return (struct access_verdict){.first = ACCESS_AS_CALLER, .is_forbidden = true};
}

static uint32_t roles_by_policy(const struct decision *self)
{
    const struct access_object *object = self->query->object;
    if (!self->bucket->access.is_legacy_policy) {
        return ACCESS_AS_OWNER;
    }
    /* Such a file may be closed to others only to hide it from a legacy ACL. */
    bool has_acl = object != NULL && object->acl != NULL && object->acl->is_stored;
    return ACCESS_AS_CALLER | (has_acl ? ACCESS_AS_OWNER : 0U);
}

static struct access_verdict decide_in_bucket(struct decision *self)
{
    const struct access_query *query = self->query;
    const struct bucket_access *access = &self->bucket->access;
    /* A quota binds the bucket's owner, so the owner's policy has no say in it. */
    if (self->request->principal.is_admin &&
        (query->action == IAM_GET_BUCKET_QUOTA || query->action == IAM_PUT_BUCKET_QUOTA)) {
        return (struct access_verdict){.roles = ACCESS_AS_OWNER,
                                       .possible_roles = ACCESS_AS_OWNER,
                                       .first = ACCESS_AS_OWNER};
    }
    if (query->action == IAM_PUT_BUCKET_QUOTA) {
        return forbid(self->request, "Only an admin key has ", iam_action_name(query->action));
    }
    enum iam_effect effect = bucket_policy_effect(self);
    if (effect == IAM_DENY) {
        return forbid(self->request,
                      access->policy != NULL
                          ? "The bucket's policy denies "
                          : "The bucket's policy is invalid, so only its owner has ",
                      iam_action_name(self->iam.action));
    }
    uint32_t roles = self->granted_by != NULL ? ACCESS_AS_OWNER : 0;
    uint32_t possible_roles = 0;
    if (effect == IAM_ALLOW) {
        roles |= roles_by_policy(self);
    }
    if (access->ownership != BUCKET_OWNER_ENFORCED) {
        roles |= roles_by_bucket_acl(self) | roles_by_object_acl(self);
        if (self->rule->object_permission != 0 &&
            (query->object == NULL || query->object->acl == NULL)) {
            possible_roles |= ACCESS_AS_OWNER | (reads_as_caller(self) ? ACCESS_AS_CALLER : 0U);
        }
    }
    const char *reason = self->is_owner        ? "the bucket's owner"
                         : effect == IAM_ALLOW ? "the bucket's policy"
                         : roles != 0          ? "an S3 ACL"
                                               : "file permissions";
    bool is_about_acl = query->action == IAM_GET_OBJECT_ACL || query->action == IAM_PUT_OBJECT_ACL;
    if (files_may_allow(self)) {
        if (!is_about_acl || may_reach_object_acl(self)) {
            roles |= ACCESS_AS_CALLER;
        } else if (query->object == NULL || query->object->acl == NULL) {
            possible_roles |= ACCESS_AS_CALLER;
        }
    }
    /* Users who have access anyway stay the owners of what they write. No mode permits
     * changing a lock. */
    bool sets_lock =
        query->action == IAM_PUT_OBJECT_RETENTION || query->action == IAM_PUT_OBJECT_LEGAL_HOLD;
    bool has_access = self->is_owner
                          ? self->granted_by == NULL || *self->uid == self->bucket->dir_uid
                          : self->uid != NULL && !sets_lock && mode_allows(self);
    bool prefers_owner =
        (roles & ACCESS_AS_OWNER) != 0 && !(has_access && (roles & ACCESS_AS_CALLER));
    return (struct access_verdict){.roles = self->lacks_tags ? 0 : roles,
                                   .possible_roles = roles | possible_roles,
                                   .policy = self->granted_by,
                                   .reason = reason,
                                   .first = prefers_owner ? ACCESS_AS_OWNER : ACCESS_AS_CALLER};
}

static void explain_unshared(const struct decision *self)
{
    const struct bucket *bucket = self->bucket;
    if (self->request->principal.grants != NULL) {
        forbid(self->request, "Access denied. No policy of the user allows ",
               iam_action_name(self->iam.action));
    } else if (self->uid != NULL && !is_shared(self) && !bucket->sharing.is_found) {
        forbid(self->request,
               "Access denied. File permissions give access in S3 only as far as the bucket is "
               "shared. Its owner can run gfsctl s3 share; see ",
               "gfsctl help s3");
    }
}

static bool has_expected_owner(struct request *request, const struct access_query *query)
{
    const char *expected =
        request_header(request, query->is_copy_source ? "x-amz-source-expected-bucket-owner"
                                                      : "x-amz-expected-bucket-owner");
    return expected == NULL ||
           strcmp(expected, request_printf(request, "%" PRIu32, query->bucket->uid)) == 0;
}

static const char *resource_of(struct request *request, const struct access_query *query)
{
    const char *name = query->bucket != NULL ? query->bucket->name : request->bucket_name;
    return request_printf(request, IAM_ARN_PREFIX "%s%s%s", name != NULL ? name : "*",
                          query->key != NULL ? "/" : "", query->key != NULL ? query->key : "");
}

struct access_verdict access_decide(struct request *request, const struct access_query *query)
{
    const struct principal *principal = &request->principal;
    const struct bucket *bucket = query->bucket;
    const struct rule *rule = &RULES[query->action];
    struct access_context context = {.request = request, .query = query};
    struct decision self = {
        .request = request,
        .query = query,
        .bucket = bucket,
        .rule = rule,
        .uid = principal->user != NULL ? &principal->caller.uid : NULL,
        .is_for_any_key = query->key == NULL && query->action == IAM_DELETE_OBJECT,
        .iam = {.action = query->version != NULL && rule->for_version != IAM_NO_ACTION
                              ? rule->for_version
                              : query->action,
                .user = principal->user,
                .uid = principal->caller.uid,
                .value = access_query_value,
                .arg = &context},
    };
    if (principal->policies[0] != NULL || principal->policies[1] != NULL ||
        principal->grants != NULL || (bucket != NULL && bucket->access.policy != NULL)) {
        self.iam.resource = resource_of(request, query);
        self.iam.waived_keys = access_query_waived(request);
    }
    if ((bucket != NULL || query->action != IAM_NO_ACTION) && !identity_allows(&self)) {
        return forbid(request, "The policy of the access key does not allow ",
                      iam_action_name(self.iam.action));
    }
    const char *denier = check_grants(&self);
    if (denier != NULL) {
        return forbid(request, request_printf(request, "The policy %s denies ", denier),
                      iam_action_name(self.iam.action));
    }
    if (bucket == NULL) {
        uint32_t roles = self.uid != NULL ? ACCESS_AS_CALLER : 0;
        return (struct access_verdict){.roles = roles,
                                       .possible_roles = roles,
                                       .policy = self.granted_by,
                                       .first = ACCESS_AS_CALLER};
    }
    if (!has_expected_owner(request, query)) {
        return forbid(request, "The bucket has another owner", "");
    }
    self.is_owner = self.uid != NULL && *self.uid == bucket->uid;
    struct access_verdict verdict = decide_in_bucket(&self);
    if (verdict.roles == 0 && !verdict.is_forbidden) {
        explain_unshared(&self);
    }
    return verdict;
}

void access_assume(struct request *request, const struct bucket *bucket, enum access_role role,
                   const char *policy)
{
    request->call.caller = &request->principal.caller;
    if (role != ACCESS_AS_OWNER) {
        return;
    }
    bool is_by_policy =
        policy != NULL && request->bucket != NULL && request->bucket->inode == bucket->inode;
    struct gfs_caller *owner =
        is_by_policy ? &request->granted : request_alloc(request, sizeof(*owner));
    /* The grants of a former owner end with chown. Those of an administrator do not. */
    bool follows_chown = policy != NULL && bucket->dir_uid != bucket->uid && bucket->dir_uid != 0;
    *owner = (struct gfs_caller){.struct_size = sizeof(*owner),
                                 .uid = follows_chown ? bucket->dir_uid : bucket->uid,
                                 .gid = follows_chown && bucket->gid != 0 ? bucket->gid
                                                                          : bucket->sharing.gid,
                                 .origin = request->principal.caller.origin};
    request->call.caller = owner;
    if (policy != NULL && bucket->dir_uid == 0 && request->gateway->has_credential) {
        forbid(request,
               "The bucket belongs to root, for whom no policy acts. An administrator runs: "
               "gfsctl chown -R USER ",
               bucket_path(request, bucket->name));
    }
}

enum s3_err access_check(struct request *request, const struct access_query *query)
{
    struct access_verdict verdict = access_decide(request, query);
    if (verdict.roles == 0) {
        access_assume(request, query->bucket, ACCESS_AS_CALLER, NULL);
        return S3_ERR_ACCESS_DENIED;
    }
    assert((verdict.roles & verdict.first) != 0);
    access_assume(request, query->bucket, verdict.first, verdict.policy);
    return S3_OK;
}

enum s3_err access_check_key(struct request *request, enum iam_action action, const char *key,
                             const char *version)
{
    const struct access_query query = {.action = action,
                                       .bucket = request->bucket,
                                       .key = key,
                                       .version = version};
    return access_check(request, &query);
}

static struct access_verdict decide_also(struct request *request, enum iam_action action)
{
    const struct fields no_tags = {.count = 0};
    const struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    const struct access_object new_object = {.attr = &attr, .tags = &no_tags};
    const struct access_query query = {.action = action,
                                       .bucket = request->bucket,
                                       .key = request->key,
                                       .object = &new_object};
    return access_decide(request, &query);
}

bool access_is_granted(struct request *request)
{
    return decide_also(request, request->action).policy != NULL;
}

enum s3_err access_check_also(struct request *request, enum iam_action action)
{
    return decide_also(request, action).is_forbidden ? S3_ERR_ACCESS_DENIED : S3_OK;
}

enum s3_err access_check_upload(struct request *request, enum iam_action action)
{
    const struct access_verdict verdict = decide_also(request, action);
    if (verdict.is_forbidden) {
        return S3_ERR_ACCESS_DENIED;
    }
    const struct principal *principal = &request->principal;
    if (request->call.caller == &principal->caller || (verdict.roles & ACCESS_AS_OWNER) != 0) {
        return S3_OK;
    }
    /* As at AWS, WRITE in the bucket's ACL covers the ACL and the tags of a new object. */
    const struct bucket_access *access = &request->bucket->access;
    const struct decision self = {.bucket = request->bucket,
                                  .uid = principal->user != NULL ? &principal->caller.uid : NULL};
    if (access_depends_on_object(action) && access->ownership != BUCKET_OWNER_ENFORCED &&
        acl_allows(&self, &access->acl, ACL_CAN_WRITE)) {
        return S3_OK;
    }
    return request_fail(request, S3_ERR_ACCESS_DENIED, "This upload also needs %s.",
                        iam_action_name(action));
}
