/*
 * bucket: a directory below the root, and its configuration. Each setting is an extended attribute
 * that only the directory's owner can change and anybody can read. Buckets are cached for 200 ms.
 * For anybody but the owner, each use of the cache is checked with the master, so such a request
 * sees every change that has ended before it.
 */
#ifndef S3_BUCKET_H
#define S3_BUCKET_H

#include "acl.h"
#include "client/s3/request/s3_request.h"
#include "common/objects/objects.h"

enum bucket_versioning { BUCKET_UNVERSIONED, BUCKET_VERSIONED, BUCKET_SUSPENDED };

/* The settings of PutPublicAccessBlock. */
enum bucket_block {
    BUCKET_BLOCK_ACLS = 1,
    BUCKET_IGNORE_ACLS = 2,
    BUCKET_BLOCK_POLICY = 4,
    BUCKET_IGNORE_POLICY = 8,
};

enum bucket_ownership {
    BUCKET_OWNERSHIP_UNSET, /* it acts as the next */
    BUCKET_OBJECT_WRITER,
    BUCKET_OWNER_PREFERRED,
    BUCKET_OWNER_ENFORCED,
};

/*
 * A legacy ACL or policy works as in release fe6a8277. It opens the directory's mode to others, and
 * its grants run as the caller, so that files which others cannot read stay private. These are the
 * ones that release has stored, and every grant of READ to all users.
 */
struct bucket_access {
    struct s3_acl acl;
    struct iam_policy *policy; /* NULL: there is none, or it is invalid */
    bool has_invalid_policy;
    bool is_legacy_policy;
    bool is_closed_policy; /* a legacy one that grants nothing, since the directory was closed */
    uint32_t legacy_policy_mode; /* as acl.legacy_mode */
    uint32_t block;              /* enum bucket_block */
    enum bucket_ownership ownership;
    bool only_owner_publishes;
};

struct bucket_lock {
    bool is_enabled;
    enum gfs_retention_mode mode; /* of the default retention */
    uint32_t days;                /* one of these two is 0 */
    uint32_t years;
};

struct bucket {
    const char *name;
    uint64_t inode;
    uint8_t generation[BUCKET_GENERATION_BYTES]; /* from before the settings were read */
    uint32_t uid;     /* of the owner in S3, which chown does not change */
    uint32_t dir_uid; /* of the directory's owner */
    uint32_t gid;
    uint32_t mode;      /* of the directory */
    uint32_t file_mode; /* for new objects */
    enum bucket_versioning versioning;
    struct bucket_lock lock;
    struct bucket_access access;
    struct sharing sharing; /* without what it has only for a legacy setting, or is blocked */
    bool has_sharing;       /* false: it could not be recorded, so file permissions decide */
    bool needs_sharing;     /* the directory lacks the attribute */
    bool has_posix_acl;
    bool has_default_acl;
    bool encrypts_by_default; /* with SSE-S3 */
    bool has_cors;
    bool has_lifecycle;
};

/* As the request's principal. The result lives as long as the request. NO_SUCH_BUCKET. */
enum s3_err bucket_find(struct request *request, const char *name,
                        const struct bucket **ret_bucket) GFS_MUST_CHECK;
/* Drops the bucket from the cache. */
void bucket_forget(const char *name);
/* Sets request->bucket to the present state of the bucket that the request names. */
enum s3_err bucket_reload(struct request *request) GFS_MUST_CHECK;
/* Finds request->bucket again, for a request that may have begun long ago. */
enum s3_err bucket_refresh(struct request *request) GFS_MUST_CHECK;
/* Whether the request may list the directory. Only the master knows what an ACL allows. */
enum gfs_err bucket_try_listing(struct request *request, uint64_t dir) GFS_MUST_CHECK;
char *bucket_path(struct request *request, const char *name);
/* request_gfs for a call on the root or a name in it. Its messages name a wrong root. */
enum s3_err bucket_root_result(struct request *request, enum gfs_err err,
                               enum s3_err missing) GFS_MUST_CHECK;

/* ---- owners and modes; access.h decides with them ---- */

/* Whether the principal has the rights of the owner. */
bool bucket_is_owner(const struct request *request, const struct bucket *bucket);
/* ACCESS_DENIED unless that is so, or a grant lets the request act as the owner. */
enum s3_err bucket_check_owner(struct request *request) GFS_MUST_CHECK;
bool bucket_is_member(const struct request *request, uint32_t gid);
/* The bits of rwx that the gateway gives a signed request in a cluster without credentials. */
uint32_t bucket_rights(const struct request *request, uint32_t mode, uint32_t uid, uint32_t gid);
/* The bits of rwx for which a signed request may use its file permissions. */
uint32_t bucket_shared_rights(const struct request *request, const struct bucket *bucket);
/* The permissions for others that a legacy ACL needs, and those that it and a legacy policy need.
 * A setting that the public access block ignores needs none. */
uint32_t bucket_legacy_acl_mode(const struct bucket_access *access);
uint32_t bucket_legacy_mode(const struct bucket_access *access);

/* The ID of a user is the uid. */
void bucket_write_user(struct request *request, FILE *out, uint32_t uid);
/* The same inside <Owner> or the like. */
void bucket_write_owner(struct request *request, FILE *out, const char *element, uint32_t uid);

/* ---- configuration ---- */

enum bucket_document {
    BUCKET_CORS,
    BUCKET_ENCRYPTION,
    BUCKET_LIFECYCLE,
    BUCKET_TAGGING,
    BUCKET_PUBLIC_BLOCK,
    /* These are not XML. */
    BUCKET_TRANSITION_SIZE,
    BUCKET_NOTIFICATION,
    BUCKET_PUBLISHER,
    BUCKET_SUSPENSION,
    BUCKET_ACL,
    BUCKET_POLICY,
    BUCKET_OWNERSHIP,
    BUCKET_SHARING,
    BUCKET_VERSIONING,
};

#define BUCKET_DOCUMENT_MAX_BYTES (64U << 10)

/* The elements live as long as the request. */
enum s3_err bucket_parse_xml(struct request *request, const char *text,
                             const struct xml_element **ret_root) GFS_MUST_CHECK;
/* *ret_root is NULL if there is no such document. Anybody may read it. */
enum s3_err bucket_get_document(struct request *request, const struct bucket *bucket,
                                enum bucket_document which,
                                const struct xml_element **ret_root) GFS_MUST_CHECK;
/* Only the bucket's owner may. A NULL root removes the document. */
enum s3_err bucket_put_document(struct request *request, enum bucket_document which,
                                const struct xml_element *root) GFS_MUST_CHECK;
/* The same for text. */
enum s3_err bucket_get_text(struct request *request, enum bucket_document which,
                            const char **ret_text) GFS_MUST_CHECK;
enum s3_err bucket_put_text(struct request *request, enum bucket_document which,
                            const char *text) GFS_MUST_CHECK;

/* The same for bytes. */
enum s3_err bucket_get_value(struct request *request, const struct bucket *bucket,
                             enum bucket_document which, const char **ret_text,
                             size_t *ret_len_bytes) GFS_MUST_CHECK;
enum s3_err bucket_put_value(struct request *request, enum bucket_document which, const char *text,
                             size_t len_bytes) GFS_MUST_CHECK;

/* The name of one enum bucket_block in XML, and the settings that such a document turns on. */
const char *bucket_block_name(enum bucket_block setting);
uint32_t bucket_block_of(const struct xml_element *root);
const char *bucket_ownership_name(enum bucket_ownership ownership);
enum bucket_ownership bucket_ownership_named(const char *name); /* accepts NULL */

/* ---- bucket_encryption.c ---- */

/* For an SSEAlgorithm or x-amz-server-side-encryption. `unknown`: the error if S3 has none such. */
enum s3_err bucket_encryption_check_method(struct request *request, const char *method,
                                           enum s3_err unknown) GFS_MUST_CHECK;
/* request_gfs for the creation of a file that may have GFS_OPEN_ENCRYPTED. */
enum s3_err bucket_create_result(struct request *request, enum gfs_err err,
                                 enum s3_err missing) GFS_MUST_CHECK;

/* ---- bucket_area.c ---- */

enum bucket_area { BUCKET_VERSIONS, BUCKET_UPLOADS };

/* The inode of a hidden directory of the bucket, as a base for keys. Unless `create` is set, it is
 * 0 if the directory does not exist. */
enum s3_err bucket_area(struct request *request, const struct bucket *bucket, enum bucket_area area,
                        bool create, uint64_t *ret_inode) GFS_MUST_CHECK;

/* Logs the policy's warning, if it has one. */
void bucket_log_mistake(struct request *request, const char *name, const struct iam_policy *policy);

#endif
