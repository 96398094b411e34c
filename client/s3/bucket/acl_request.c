#include "acl_request.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

static const char *const GROUP_URIS[ACL_GRANTEE_COUNT] = {
    [ACL_TO_ALL_USERS] = "http://acs.amazonaws.com/groups/global/AllUsers",
    [ACL_TO_AUTHENTICATED_USERS] = "http://acs.amazonaws.com/groups/global/AuthenticatedUsers",
    [ACL_TO_LOG_DELIVERY] = "http://acs.amazonaws.com/groups/s3/LogDelivery",
};

#define GID_URI "urn:gfs:gid:" /* a group that a bucket is shared with */

static const struct {
    const char *name;
    enum acl_permission permission;
} GRANT_HEADERS[] = {
    {"x-amz-grant-read", ACL_CAN_READ},
    {"x-amz-grant-write", ACL_CAN_WRITE},
    {"x-amz-grant-read-acp", ACL_CAN_READ_ACP},
    {"x-amz-grant-write-acp", ACL_CAN_WRITE_ACP},
    {"x-amz-grant-full-control", ACL_FULL_CONTROL},
};

/* Under a named policy users act for the owner, so their own id stands for the owner's. */
static bool means_owner(const struct request *request, uint64_t uid)
{
    return request_is_by_policy(request) && uid == request->principal.caller.uid;
}

/* `type` is id, uri or emailAddress, in any case. */
static enum s3_err add_grant(struct request *request, const char *type, const char *value,
                             enum acl_permission permission, struct s3_acl *acl)
{
    if (strcasecmp(type, "emailAddress") == 0) {
        return S3_ERR_UNRESOLVABLE_GRANT;
    }
    if (text_has_prefix(value, GID_URI)) {
        return S3_OK; /* a client that changes an ACL sends back what it has read */
    }
    enum acl_grantee grantee = ACL_GRANTEE_COUNT;
    uint64_t uid = 0;
    if (strcasecmp(type, "id") == 0 && text_parse_u64(value, &uid) && uid <= UINT32_MAX) {
        grantee = ACL_TO_USER;
    }
    for (enum acl_grantee group = ACL_TO_ALL_USERS; group < ACL_GRANTEE_COUNT; group++) {
        if (strcasecmp(type, "uri") == 0 && strcmp(value, GROUP_URIS[group]) == 0) {
            grantee = group;
        }
    }
    if (grantee == ACL_GRANTEE_COUNT) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "The grantee '%.80s' is neither a uid as id, nor a group as uri.",
                            value);
    }
    return acl_add(acl, grantee, (uint32_t)uid, permission)
               ? S3_OK
               : request_fail(request, S3_ERR_MALFORMED_ACL, "An ACL has at most 100 grants.");
}

static char *trim(char *text)
{
    static const char padding[] = " \t\"";
    text += strspn(text, padding);
    for (size_t len = strlen(text); len > 0 && strchr(padding, text[len - 1]) != NULL; len--) {
        text[len - 1] = '\0';
    }
    return text;
}

/* The header is a list such as: id="1001", uri="http://..." */
static enum s3_err add_grants(struct request *request, const char *header,
                              enum acl_permission permission, struct s3_acl *acl)
{
    char *rest = request_printf(request, "%s", header);
    enum s3_err err = S3_OK;
    while (err == S3_OK && rest != NULL) {
        char *value = strsep(&rest, ",");
        const char *type = trim(strsep(&value, "="));
        err = add_grant(request, type, value != NULL ? trim(value) : type, permission, acl);
    }
    return err;
}

const char *acl_request_canned(const struct request *request, const struct fields *fields)
{
    const char *name = fields != &request->headers ? fields_get(fields, "acl") : NULL;
    if (name == NULL) {
        name = fields_get(fields, "x-amz-acl");
    }
    return name != NULL && name[0] != '\0' ? name : NULL;
}

/* Those of `current`, which may be NULL, stay. */
static void redirect_own_grants(const struct request *request, const struct s3_acl *current,
                                struct s3_acl *acl)
{
    for (struct acl_grant *grant = acl->grants; grant < acl->grants + acl->count; grant++) {
        if (grant->grantee == ACL_TO_USER && means_owner(request, grant->uid) &&
            (current == NULL || acl_count(current, *grant) == 0)) {
            *grant = (struct acl_grant){.grantee = ACL_TO_OWNER, .permission = grant->permission};
        }
    }
}

enum s3_err acl_request_from_fields(struct request *request, const struct fields *fields,
                                    uint32_t owner_uid, struct s3_acl **ret_acl)
{
    const char *canned = acl_request_canned(request, fields);
    struct s3_acl *acl = NULL;
    for (size_t i = 0; i < sizeof(GRANT_HEADERS) / sizeof(GRANT_HEADERS[0]); i++) {
        const char *header = fields_get(fields, GRANT_HEADERS[i].name);
        if (header == NULL) {
            continue;
        }
        if (canned != NULL) {
            return request_fail(request, S3_ERR_INVALID_REQUEST,
                                "Give either a canned ACL or grants, not both.");
        }
        if (acl == NULL) {
            acl = request_alloc(request, sizeof(*acl));
            acl->owner_uid = owner_uid;
        }
        enum s3_err err = add_grants(request, header, GRANT_HEADERS[i].permission, acl);
        if (err != S3_OK) {
            return err;
        }
        redirect_own_grants(request, NULL, acl);
    }
    if (canned != NULL) {
        acl = request_alloc(request, sizeof(*acl));
        if (!acl_init_canned(acl, canned, owner_uid,
                             request->bucket != NULL ? request->bucket->uid : owner_uid)) {
            return request_fail(request, S3_ERR_INVALID_ARGUMENT, "There is no such canned ACL.");
        }
    }
    *ret_acl = acl;
    return S3_OK;
}

static enum s3_err add_element(struct request *request, const struct xml_element *grant,
                               struct s3_acl *acl)
{
    static const char *const types[] = {"ID", "URI", "EmailAddress"};
    const char *name = xml_child_text(grant, "Permission");
    uint32_t permission = name != NULL ? acl_permission_named(name) : 0;
    for (size_t i = 0; permission != 0 && i < sizeof(types) / sizeof(types[0]); i++) {
        const char *value = xml_child_text(xml_child(grant, "Grantee"), types[i]);
        if (value != NULL && value[0] != '\0') {
            return add_grant(request, types[i], value, permission, acl);
        }
    }
    return request_fail(request, S3_ERR_MALFORMED_ACL, "A Grant has a Grantee and a Permission.");
}

/* A grant to the group with this URI, or to the user if that is NULL. */
typedef void grant_fn(struct request *request, void *arg, const char *uri, uint32_t uid,
                      enum acl_permission permission);

static void visit_rights(struct request *request, grant_fn *visit, void *arg, const char *uri,
                         uint32_t uid, unsigned rights)
{
    if ((rights & (S_IROTH | S_IXOTH)) != 0) {
        visit(request, arg, uri, uid, ACL_CAN_READ);
    }
    if ((rights & S_IWOTH) != 0) {
        visit(request, arg, uri, uid, ACL_CAN_WRITE);
    }
}

/* The grants by which GetBucketAcl shows the sharing record. */
static void visit_sharing(struct request *request, grant_fn *visit, void *arg)
{
    const struct sharing *sharing = &request->bucket->sharing;
    const char *everybody = GROUP_URIS[ACL_TO_AUTHENTICATED_USERS];
    if (!request->gateway->has_credential && sharing->other != 0) {
        visit(request, arg, everybody, 0, ACL_FULL_CONTROL);
        return;
    }
    visit_rights(request, visit, arg, everybody, 0, sharing->other);
    for (size_t i = 0; i < sharing->count; i++) {
        uint64_t entry = sharing->entries[i];
        const char *group = request_printf(request, GID_URI "%" PRIu32, acl_id(entry));
        visit_rights(request, visit, arg, acl_kind(entry) == ACL_USER ? NULL : group, acl_id(entry),
                     acl_rights(entry));
    }
}

/* Stored in the ACL, it would give more than the file permissions do, and outlast them. */
static void drop_shared_grant(struct request *request, void *arg, const char *uri, uint32_t uid,
                              enum acl_permission permission)
{
    struct s3_acl *acl = arg;
    const struct acl_grant shown = {.uid = uid,
                                    .grantee =
                                        uri == NULL ? ACL_TO_USER : ACL_TO_AUTHENTICATED_USERS,
                                    .permission = (uint8_t)permission};
    if ((uri == NULL || !text_has_prefix(uri, GID_URI)) &&
        acl_count(acl, shown) > acl_count(&request->bucket->access.acl, shown)) {
        acl_remove(acl, shown);
    }
}

static enum s3_err parse_document(struct request *request, const struct s3_acl *current,
                                  struct s3_acl *acl)
{
    const struct xml_element *list = xml_child(request->xml, "AccessControlList");
    if (list == NULL || strcmp(request->xml->name, "AccessControlPolicy") != 0) {
        return S3_ERR_MALFORMED_ACL;
    }
    const char *owner = xml_child_text(xml_child(request->xml, "Owner"), "ID");
    uint64_t uid = acl->owner_uid;
    if ((owner != NULL && !text_parse_u64(owner, &uid)) ||
        (uid != acl->owner_uid && !means_owner(request, uid))) {
        return request_fail(request, S3_ERR_ACCESS_DENIED, "An ACL cannot change the owner.");
    }
    enum s3_err err = S3_OK;
    for (const struct xml_element *grant = list->child; err == S3_OK && grant != NULL;
         grant = grant->next) {
        err = add_element(request, grant, acl);
    }
    if (request->key == NULL) {
        visit_sharing(request, drop_shared_grant, acl);
    }
    redirect_own_grants(request, current, acl);
    return err;
}

bool acl_request_is_private(const struct xml_element *document)
{
    const char *owner = xml_child_text(xml_child(document, "Owner"), "ID");
    const struct xml_element *list = xml_child(document, "AccessControlList");
    if (owner == NULL || list == NULL) {
        return false;
    }
    for (const struct xml_element *grant = list->child; grant != NULL; grant = grant->next) {
        const char *grantee = xml_child_text(xml_child(grant, "Grantee"), "ID");
        if (grantee == NULL || strcmp(grantee, owner) != 0) {
            return false;
        }
    }
    return true;
}

enum s3_err acl_request_check_block(struct request *request, const struct s3_acl *acl)
{
    const struct bucket_access *access = &request->bucket->access;
    if (access->only_owner_publishes && access->ownership == BUCKET_OWNERSHIP_UNSET &&
        request->action != IAM_PUT_BUCKET_ACL && acl_is_public(acl) &&
        !acl_is_public(&access->acl) && !bucket_is_owner(request, request->bucket)) {
        return request_fail(request, S3_ERR_ACCESS_DENIED,
                            "Only the bucket's owner may make objects public, until it sets the "
                            "object ownership to ObjectWriter.");
    }
    return (access->block & BUCKET_BLOCK_ACLS) != 0 && acl_is_public(acl)
               ? request_fail(request, S3_ERR_ACCESS_DENIED, "The bucket has BlockPublicAcls set.")
               : S3_OK;
}

enum s3_err acl_request_parse(struct request *request, const struct s3_acl *current,
                              struct s3_acl **ret_acl)
{
    uint32_t owner_uid = current->owner_uid;
    if (request->bucket->access.ownership == BUCKET_OWNER_ENFORCED) {
        return S3_ERR_ACL_NOT_SUPPORTED;
    }
    struct s3_acl *acl = NULL;
    enum s3_err err = acl_request_from_fields(request, &request->headers, owner_uid, &acl);
    if (err != S3_OK) {
        return err;
    }
    if ((request->xml != NULL) == (acl != NULL)) {
        return request_fail(request, S3_ERR_INVALID_REQUEST,
                            "Give the ACL either in headers or in the body.");
    }
    if (acl == NULL) {
        acl = request_alloc(request, sizeof(*acl));
        acl->owner_uid = owner_uid;
        err = parse_document(request, current, acl);
    }
    if (err == S3_OK) {
        err = acl_request_check_block(request, acl);
    }
    if (err == S3_OK) {
        *ret_acl = acl;
    }
    return err;
}

static void write_grant(struct request *request, void *out, const char *uri, uint32_t uid,
                        enum acl_permission permission)
{
    fprintf(out,
            "<Grant><Grantee xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" "
            "xsi:type=\"%s\">",
            uri != NULL ? "Group" : "CanonicalUser");
    if (uri != NULL) {
        xml_text(out, "URI", uri);
    } else {
        bucket_write_user(request, out, uid);
    }
    xml_close(out, "Grantee");
    xml_text(out, "Permission", acl_permission_name(permission));
    xml_close(out, "Grant");
}

/* Groups come first, as in earlier releases. */
void acl_request_respond(struct request *request, const struct s3_acl *acl)
{
    FILE *out = response_xml(request, "AccessControlPolicy");
    bucket_write_owner(request, out, "Owner", acl->owner_uid);
    xml_open(out, "AccessControlList");
    for (int pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < acl->count; i++) {
            const struct acl_grant *grant = &acl->grants[i];
            if ((GROUP_URIS[grant->grantee] != NULL) == (pass == 0)) {
                write_grant(request, out, GROUP_URIS[grant->grantee],
                            grant->grantee == ACL_TO_OWNER ? acl->owner_uid : grant->uid,
                            grant->permission);
            }
        }
    }
    if (request->key == NULL) {
        visit_sharing(request, write_grant, out);
    }
    xml_close(out, "AccessControlList");
}
