/* The owner of a bucket, and what its mode gives to others. Layer 7. */
#include <sys/stat.h>

#include "bucket.h"
#include "users.h"

bool bucket_is_member(const struct request *request, uint32_t gid)
{
    const struct gfs_caller *caller = &request->principal.caller;
    bool is_member = caller->gid == gid;
    for (size_t i = 0; i < caller->group_count; i++) {
        is_member |= caller->groups[i] == gid;
    }
    return is_member;
}

/* A directory that gives others anything, as those of gfsctl do by default, is open to all keys. */
uint32_t bucket_rights(const struct request *request, uint32_t mode, uint32_t uid, uint32_t gid)
{
    if (request->principal.caller.uid == uid || (mode & S_IRWXO) != 0) {
        return S_IRWXO;
    }
    return bucket_is_member(request, gid) ? (mode & S_IRWXG) >> 3 : 0;
}

bool bucket_is_owner(const struct request *request, const struct bucket *bucket)
{
    bool is_open = !request->gateway->has_credential && bucket->sharing.other != 0;
    return request->principal.access_key != NULL &&
           (request->principal.caller.uid == bucket->uid || is_open);
}

/* As a POSIX ACL is checked: the user's entry, else those of the user's groups, else the others. */
uint32_t bucket_shared_rights(const struct request *request, const struct bucket *bucket)
{
    const struct sharing *sharing = &bucket->sharing;
    if (bucket_is_owner(request, bucket) || (!bucket->has_sharing && bucket->has_posix_acl)) {
        return S_IRWXO;
    }
    uint32_t rights = 0;
    bool is_named = false;
    for (size_t i = 0; i < sharing->count; i++) {
        uint64_t entry = sharing->entries[i];
        if (acl_kind(entry) == ACL_USER && acl_id(entry) == request->principal.caller.uid) {
            rights = acl_rights(entry);
            is_named = true;
            break;
        }
        if (acl_kind(entry) != ACL_USER && bucket_is_member(request, acl_id(entry))) {
            rights |= acl_rights(entry);
            is_named = true;
        }
    }
    rights = is_named ? rights : sharing->other;
    return sharing->is_found && rights != 0 ? S_IRWXO : rights;
}

enum s3_err bucket_check_owner(struct request *request)
{
    const struct gfs_caller *caller = request->call.caller;
    bool is_granted = caller == &request->granted ||
                      (caller != &request->principal.caller && caller->uid == request->bucket->uid);
    return is_granted || bucket_is_owner(request, request->bucket)
               ? S3_OK
               : request_fail(request, S3_ERR_ACCESS_DENIED,
                              "Only the bucket's owner may do that.");
}

void bucket_write_user(struct request *request, FILE *out, uint32_t uid)
{
    xml_number(out, "ID", uid);
    xml_text(out, "DisplayName", users_name(request, uid));
}

void bucket_write_owner(struct request *request, FILE *out, const char *element, uint32_t uid)
{
    xml_open(out, element);
    bucket_write_user(request, out, uid);
    xml_close(out, element);
}
