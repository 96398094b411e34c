#include "acl.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "client/s3/base/s3_base.h"

static const char *const PERMISSIONS[] = {
    [ACL_CAN_READ] = "READ",
    [ACL_CAN_WRITE] = "WRITE",
    [ACL_CAN_READ_ACP] = "READ_ACP",
    [ACL_CAN_WRITE_ACP] = "WRITE_ACP",
    [ACL_FULL_CONTROL] = "FULL_CONTROL",
};

static const char *const GRANTEES[] = {
    [ACL_TO_USER] = "",
    [ACL_TO_OWNER] = "Owner",
    [ACL_TO_ALL_USERS] = "AllUsers",
    [ACL_TO_AUTHENTICATED_USERS] = "AuthenticatedUsers",
    [ACL_TO_LOG_DELIVERY] = "LogDelivery",
};

static const struct {
    const char *name;
    enum acl_grantee grantee; /* ACL_TO_USER: the bucket's owner */
    enum acl_permission permissions[2];
} CANNED[] = {
    {"private", ACL_TO_USER, {0}},
    {"aws-exec-read", ACL_TO_USER, {0}},
    {"public-read", ACL_TO_ALL_USERS, {ACL_CAN_READ}},
    {"public-read-write", ACL_TO_ALL_USERS, {ACL_CAN_READ, ACL_CAN_WRITE}},
    {"authenticated-read", ACL_TO_AUTHENTICATED_USERS, {ACL_CAN_READ}},
    {"log-delivery-write", ACL_TO_LOG_DELIVERY, {ACL_CAN_WRITE, ACL_CAN_READ_ACP}},
    {"bucket-owner-read", ACL_TO_USER, {ACL_CAN_READ}},
    {"bucket-owner-full-control", ACL_TO_USER, {ACL_FULL_CONTROL}},
};

bool acl_add(struct s3_acl *acl, enum acl_grantee grantee, uint32_t uid,
             enum acl_permission permission)
{
    assert(grantee < ACL_GRANTEE_COUNT && acl_permission_name(permission) != NULL);
    if (acl->count == ACL_GRANTS_MAX) {
        return false;
    }
    if (grantee == ACL_TO_USER && uid == acl->owner_uid) {
        grantee = ACL_TO_OWNER;
    }
    acl->grants[acl->count++] = (struct acl_grant){.uid = grantee == ACL_TO_USER ? uid : 0,
                                                   .grantee = (uint8_t)grantee,
                                                   .permission = (uint8_t)permission};
    return true;
}

void acl_init(struct s3_acl *acl, uint32_t owner_uid)
{
    *acl = (struct s3_acl){.owner_uid = owner_uid};
    acl_add(acl, ACL_TO_OWNER, 0, ACL_FULL_CONTROL);
}

bool acl_init_canned(struct s3_acl *acl, const char *name, uint32_t owner_uid,
                     uint32_t bucket_owner_uid)
{
    for (size_t i = 0; i < sizeof(CANNED) / sizeof(CANNED[0]); i++) {
        if (strcmp(name, CANNED[i].name) != 0) {
            continue;
        }
        *acl = (struct s3_acl){.owner_uid = owner_uid};
        bool is_redundant = CANNED[i].grantee == ACL_TO_USER && owner_uid == bucket_owner_uid;
        for (size_t k = 0; k < 2 && CANNED[i].permissions[k] != 0 && !is_redundant; k++) {
            acl_add(acl, CANNED[i].grantee, bucket_owner_uid, CANNED[i].permissions[k]);
        }
        return acl_add(acl, ACL_TO_OWNER, 0, ACL_FULL_CONTROL);
    }
    return false;
}

uint32_t acl_granted_to(const struct s3_acl *acl, enum acl_grantee grantee)
{
    uint32_t permissions = 0;
    for (size_t i = 0; i < acl->count; i++) {
        permissions |= acl->grants[i].grantee == grantee ? acl->grants[i].permission : 0U;
    }
    return permissions;
}

static bool is_same_grant(struct acl_grant one, struct acl_grant other)
{
    return one.grantee == other.grantee && one.uid == other.uid &&
           one.permission == other.permission;
}

size_t acl_count(const struct s3_acl *acl, struct acl_grant grant)
{
    size_t count = 0;
    for (size_t i = 0; i < acl->count; i++) {
        count += is_same_grant(acl->grants[i], grant);
    }
    return count;
}

void acl_remove(struct s3_acl *acl, struct acl_grant grant)
{
    for (size_t i = acl->count; i-- > 0;) {
        if (is_same_grant(acl->grants[i], grant)) {
            memmove(&acl->grants[i], &acl->grants[i + 1], (--acl->count - i) * sizeof(grant));
            return;
        }
    }
}

bool acl_is_same(const struct s3_acl *acl, const struct s3_acl *other)
{
    bool is_same = acl->count == other->count;
    for (size_t i = 0; is_same && i < acl->count; i++) {
        is_same = acl_count(acl, acl->grants[i]) == acl_count(other, acl->grants[i]);
    }
    return is_same;
}

bool acl_is_public(const struct s3_acl *acl)
{
    return acl_granted_to(acl, ACL_TO_ALL_USERS) != 0 ||
           acl_granted_to(acl, ACL_TO_AUTHENTICATED_USERS) != 0;
}

bool acl_reaches_beyond(const struct s3_acl *acl, uint32_t uid)
{
    for (const struct acl_grant *grant = acl->grants; grant < acl->grants + acl->count; grant++) {
        if (grant->grantee != ACL_TO_OWNER &&
            (grant->grantee != ACL_TO_USER || grant->uid != uid)) {
            return true;
        }
    }
    return false;
}

uint32_t acl_permissions(const struct s3_acl *acl, const uint32_t *uid, bool ignores_public)
{
    /* The default ACL gives a file's owner nothing that the file permissions do not. */
    bool is_owner = uid != NULL && *uid == acl->owner_uid && acl->is_stored;
    uint32_t permissions = is_owner ? ACL_CAN_READ_ACP | ACL_CAN_WRITE_ACP : 0;
    for (const struct acl_grant *grant = acl->grants; grant < acl->grants + acl->count; grant++) {
        const bool applies[ACL_GRANTEE_COUNT] = {
            [ACL_TO_USER] = uid != NULL && *uid == grant->uid,
            [ACL_TO_OWNER] = is_owner,
            [ACL_TO_ALL_USERS] = !ignores_public,
            [ACL_TO_AUTHENTICATED_USERS] = !ignores_public && uid != NULL,
        };
        permissions |= applies[grant->grantee] ? grant->permission : 0U;
    }
    return permissions;
}

const char *acl_permission_name(enum acl_permission permission)
{
    assert(permission <= ACL_FULL_CONTROL);
    return PERMISSIONS[permission];
}

uint32_t acl_permission_named(const char *name)
{
    for (uint32_t permission = 1; permission <= ACL_FULL_CONTROL; permission++) {
        if (PERMISSIONS[permission] != NULL && strcmp(name, PERMISSIONS[permission]) == 0) {
            return permission;
        }
    }
    return 0;
}

/* ---- the stored text ---- */

void acl_format(const struct s3_acl *acl, uint32_t file_uid, char ret_text[ACL_TEXT_BYTES])
{
    char *at = stpcpy(ret_text, "grants");
    if (acl->owner_uid != file_uid) {
        at += sprintf(at, " owner=%" PRIu32, acl->owner_uid);
    }
    if (acl->legacy_mode != 0) {
        at += sprintf(at, " mode=%" PRIu32, acl->legacy_mode & S_IRWXO);
    }
    if (acl->bucket_hash != 0) {
        at += sprintf(at, " bucket=%" PRIu32, acl->bucket_hash);
    }
    for (const struct acl_grant *grant = acl->grants; grant < acl->grants + acl->count; grant++) {
        const char *permission = PERMISSIONS[grant->permission];
        at += grant->grantee == ACL_TO_USER
                  ? sprintf(at, " %" PRIu32 "=%s", grant->uid, permission)
                  : sprintf(at, " %s=%s", GRANTEES[grant->grantee], permission);
    }
    assert(at < ret_text + ACL_TEXT_BYTES);
}

const char *acl_legacy_name(const struct s3_acl *acl)
{
    bool is_writable = (acl->legacy_mode & S_IWOTH) != 0;
    uint32_t for_all = ACL_CAN_READ | (is_writable ? ACL_CAN_WRITE : 0U);
    for (const struct acl_grant *grant = acl->grants; grant < acl->grants + acl->count; grant++) {
        if (grant->grantee != ACL_TO_OWNER && grant->grantee != ACL_TO_ALL_USERS) {
            return NULL;
        }
    }
    if (acl->legacy_mode == 0 || acl_granted_to(acl, ACL_TO_ALL_USERS) != for_all ||
        acl_granted_to(acl, ACL_TO_OWNER) != ACL_FULL_CONTROL) {
        return NULL;
    }
    return is_writable ? "public-read-write" : "public-read";
}

static bool parse_u32(const char *text, uint32_t *ret_value)
{
    uint64_t value = 0;
    if (!text_parse_u64(text, &value) || value > UINT32_MAX) {
        return false;
    }
    *ret_value = (uint32_t)value;
    return true;
}

static bool parse_word(char *word, struct s3_acl *acl)
{
    const char *name = strsep(&word, "=");
    if (word == NULL) {
        return false;
    }
    if (strcmp(name, "owner") == 0) {
        return parse_u32(word, &acl->owner_uid);
    }
    if (strcmp(name, "mode") == 0) {
        return parse_u32(word, &acl->legacy_mode) && acl->legacy_mode <= S_IRWXO;
    }
    if (strcmp(name, "bucket") == 0) {
        return parse_u32(word, &acl->bucket_hash);
    }
    uint32_t permission = acl_permission_named(word);
    uint32_t uid = 0;
    enum acl_grantee grantee = ACL_GRANTEE_COUNT - 1;
    while (grantee != ACL_TO_USER && strcmp(name, GRANTEES[grantee]) != 0) {
        grantee--;
    }
    return permission != 0 && (grantee != ACL_TO_USER || parse_u32(name, &uid)) &&
           acl_add(acl, grantee, uid, permission);
}

void acl_parse(const char *text, uint32_t file_uid, struct s3_acl *ret_acl)
{
    bool is_writable = strcmp(text, "public-read-write") == 0;
    if (is_writable || strcmp(text, "public-read") == 0) {
        acl_init_canned(ret_acl, text, file_uid, file_uid);
        ret_acl->legacy_mode = S_IROTH | S_IXOTH | (is_writable ? S_IWOTH : 0);
        ret_acl->is_stored = true;
        return;
    }
    char copy[ACL_TEXT_BYTES];
    char *rest = copy;
    bool is_valid = snprintf(copy, sizeof(copy), "%s", text) < (int)sizeof(copy) &&
                    strcmp(strsep(&rest, " "), "grants") == 0;
    *ret_acl = (struct s3_acl){.owner_uid = file_uid, .is_stored = true};
    while (is_valid && rest != NULL) {
        is_valid = parse_word(strsep(&rest, " "), ret_acl);
    }
    if (!is_valid) {
        acl_init(ret_acl, file_uid);
    }
}
