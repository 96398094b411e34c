/* acl: the access control list of a bucket or object, and its stored text. Layer 7, pure. */
#ifndef S3_ACL_H
#define S3_ACL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ACL_GRANTS_MAX 100U
#define ACL_TEXT_BYTES (64 + 32 * ACL_GRANTS_MAX)

enum acl_permission {
    ACL_CAN_READ = 1,
    ACL_CAN_WRITE = 2,
    ACL_CAN_READ_ACP = 4,
    ACL_CAN_WRITE_ACP = 8,
    ACL_FULL_CONTROL = 15,
};

enum acl_grantee {
    ACL_TO_USER,
    ACL_TO_OWNER, /* whoever that is after a chown */
    ACL_TO_ALL_USERS,
    ACL_TO_AUTHENTICATED_USERS,
    ACL_TO_LOG_DELIVERY, /* no request comes from this group */
    ACL_GRANTEE_COUNT,
};

struct acl_grant {
    uint32_t uid;       /* of ACL_TO_USER */
    uint8_t grantee;    /* enum acl_grantee */
    uint8_t permission; /* enum acl_permission */
};

struct s3_acl {
    uint32_t owner_uid;
    bool is_stored; /* false: it is the default */
    /* Of a bucket that is public for reading: the permissions for others that the ACL gives
     * the directory. Objects without an ACL are then public too. */
    uint32_t legacy_mode;
    uint32_t bucket_hash; /* of the name of the bucket in which an object's grants hold; 0: any */
    size_t count;
    struct acl_grant grants[ACL_GRANTS_MAX];
};

/* Only the owner has access. */
void acl_init(struct s3_acl *acl, uint32_t owner_uid);
/* False: the list is full. uid counts only for ACL_TO_USER. */
bool acl_add(struct s3_acl *acl, enum acl_grantee grantee, uint32_t uid,
             enum acl_permission permission);
/* Removes its last occurrence. */
void acl_remove(struct s3_acl *acl, struct acl_grant grant);
/* False: there is no canned ACL of that name. */
bool acl_init_canned(struct s3_acl *acl, const char *name, uint32_t owner_uid,
                     uint32_t bucket_owner_uid);

/* The permissions that the grants give to this grantee. */
uint32_t acl_granted_to(const struct s3_acl *acl, enum acl_grantee grantee);
/* How often it has this grant. */
size_t acl_count(const struct s3_acl *acl, struct acl_grant grant);
/* Whether they have the same grants, in any order. */
bool acl_is_same(const struct s3_acl *acl, const struct s3_acl *other);
bool acl_is_public(const struct s3_acl *acl);
/* Whether it grants something to anybody but its owner and that user. */
bool acl_reaches_beyond(const struct s3_acl *acl, uint32_t uid);
/* All permissions of a user; uid NULL: anonymous. The owner can always read and change the ACL. */
uint32_t acl_permissions(const struct s3_acl *acl, const uint32_t *uid, bool ignores_public);

const char *acl_permission_name(enum acl_permission permission); /* "READ_ACP" */
uint32_t acl_permission_named(const char *name);                 /* 0: there is none */

/* The text for a file or directory that belongs to file_uid (docs/internals/disk-format-s3.md). */
void acl_format(const struct s3_acl *acl, uint32_t file_uid, char ret_text[ACL_TEXT_BYTES]);
/* The text that release fe6a8277 stores for just this legacy ACL; NULL: there is none. A gateway of
 * that release needs it to close the directory's mode again. */
const char *acl_legacy_name(const struct s3_acl *acl);
/* A text that cannot be parsed grants nothing. */
void acl_parse(const char *text, uint32_t file_uid, struct s3_acl *ret_acl);

#endif
