/*
 * sharing: the users and groups who may use a bucket's file permissions through S3, and its owner
 * there. Part of objects.h. Layer 4, pure.
 *
 * It is a copy of the directory's permissions, in an attribute. The master narrows it with them,
 * and only a request for a new copy widens it. So chmod, chown and setfacl give no access in S3.
 */
#ifndef COMMON_SHARING_H
#define COMMON_SHARING_H

#include "common/base/base.h"

#define SHARING_XATTR  "system.s3.sharing"
#define SHARING_FORMAT 4U /* of the metadata; from then on all gateways obey it, and each Deny */
/* Values that ask the master for a new copy: from the owner, or from a gateway that found none. */
#define SHARING_CURRENT "current"
#define SHARING_FOUND   "found"

/* How long a gateway remembers a bucket, from when it sent the lookup, and how long a change waits
 * to be seen by all gateways. Clocks run at different rates. */
#define BUCKET_CACHE_US   200000U
#define BUCKET_OUTLAST_US (BUCKET_CACHE_US + BUCKET_CACHE_US / 4)

/* Not stored. A lookup that fetches it gets a value that changes with the permissions and settings
 * of any bucket. A master of an older release has none. */
#define BUCKET_GENERATION_XATTR "system.s3.generation"
#define BUCKET_GENERATION_BYTES 16U

#define SHARING_ENTRIES_MAX (ACL_NAMED_MAX + 1)
#define SHARING_TEXT_BYTES  (64 + 16 * SHARING_ENTRIES_MAX)

struct sharing {
    uint32_t uid, gid; /* of the owner */
    /* It is as a gateway found it, or narrower. Whoever has any permission then has those of the
     * subdirectories too, as before the bucket had the attribute. */
    bool is_found;
    unsigned other; /* rwx */
    size_t count;
    uint64_t entries[SHARING_ENTRIES_MAX]; /* of ACL_USER and ACL_NAMED_GROUP */
};

/* acl may be NULL. */
struct sharing sharing_of(uint32_t uid, uint32_t gid, uint32_t mode, const struct acl *acl);
/* The same from the attribute of the access ACL, which may be empty. False: that is malformed. */
bool sharing_read(uint32_t uid, uint32_t gid, uint32_t mode, const void *acl, size_t acl_bytes,
                  struct sharing *ret_sharing);
/* Whether the ACL of a directory, or the lack of one, may keep out somebody whom its bucket admits.
 * What the bucket stores about that directory elsewhere is then for its owner alone. */
bool sharing_keeps_out(const struct sharing *dir, const struct sharing *bucket);
/* Takes away what `now` does not give. */
void sharing_narrow(struct sharing *sharing, const struct sharing *now);

/* Returns the length of the text (docs/internals/disk-format-s3.md). */
size_t sharing_format(const struct sharing *sharing, char ret_text[SHARING_TEXT_BYTES]);
bool sharing_parse(const void *value, size_t len_bytes, struct sharing *ret_sharing);
/* Whether the name or value of an attribute is this word. */
bool objects_text_is(const void *value, size_t len_bytes, const char *word);

#endif
