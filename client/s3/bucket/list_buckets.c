/* ListBuckets: the directories below the root that the principal owns, may list or is invited to.
 */
#include <string.h>
#include <sys/stat.h>

#include "access.h"
#include "client/s3/base/s3_base.h"
#include "client/s3/request/s3_request.h"
#include "gfs_object.h"

#define BUCKETS_MAX    10000U /* in one response */
#define NAME_MAX_BYTES 255U

struct page {
    struct request *request;
    FILE *out;
    const char *prefix;
    uint64_t room;
    char position[NAME_MAX_BYTES + 1]; /* the last name that was examined */
    char last[NAME_MAX_BYTES + 1];     /* the last one that was written */
    bool shows_all;
    bool is_truncated;
    bool is_done;
    enum s3_err err;
};

/* With a request of its own, whose memory is freed after each bucket. */
static bool is_shared(struct page *page, const char *name)
{
    struct request lookup;
    const struct bucket *bucket = NULL;
    request_init(&lookup, page->request->gateway);
    lookup.call = page->request->call;
    enum s3_err err = bucket_find(&lookup, name, &bucket);
    bool is_listed =
        err == S3_OK &&
        ((bucket_shared_rights(page->request, bucket) | bucket_legacy_mode(&bucket->access)) &
         S_IROTH) != 0;
    request_release(&lookup);
    if (err != S3_OK && s3_err_info(err)->status >= 500) {
        page->err = err;
        page->is_done = true;
    }
    return is_listed;
}

static bool may_list(struct page *page, const char *name, const struct gfs_inode_attr *dir)
{
    struct request *request = page->request;
    bool is_owner = dir->uid == request->principal.caller.uid;
    if (!is_owner && ((dir->mode & (S_IRWXG | S_IRWXO)) == 0 || !is_shared(page, name))) {
        return false;
    }
    if (!request->gateway->has_credential || is_owner) {
        return (bucket_rights(request, dir->mode, dir->uid, dir->gid) & S_IROTH) != 0;
    }
    enum gfs_err err = bucket_try_listing(request, dir->inode);
    if (err != GFS_ERR_ACCESS) {
        page->err = request_gfs(request, err, S3_OK);
        page->is_done = page->err != S3_OK;
    }
    return err == GFS_OK;
}

static bool is_invited(struct page *page, const char *name, const struct gfs_inode_attr *dir)
{
    struct request *request = page->request;
    struct iam_policy *policy = NULL;
    size_t len_bytes = 0;
    char *text = NULL, message[IAM_MESSAGE_BYTES];
    enum gfs_err err = dir->has_xattrs
                           ? gfs_getxattr_at(request->gateway->fs, dir->inode, "",
                                             BUCKET_POLICY_XATTR, &text, &len_bytes, &request->call)
                           : GFS_ERR_NO_ATTR;
    if (err == GFS_OK) {
        err = iam_parse_stored(text, strlen(text), name, &policy, message);
    } else if (gfs_err_class(err) != GFS_ERR_CLASS_FINAL) {
        page->err = request_gfs(request, err, S3_OK);
        page->is_done = page->err != S3_OK;
    }
    bool is_listed =
        (err == GFS_OK || err == GFS_ERR_NO_ATTR) && access_is_invited(request, name, policy);
    iam_policy_free(policy);
    gfs_free(text);
    return is_listed;
}

static void add_entry(struct page *page, const char *name, const struct gfs_inode_attr *attr)
{
    snprintf(page->position, sizeof(page->position), "%s", name);
    int order = strncmp(name, page->prefix, strlen(page->prefix));
    page->is_done = order > 0;
    const char *scope = page->request->principal.key->bucket;
    if (scope[0] != '\0' && strcmp(scope, name) != 0) {
        return;
    }
    if (order != 0 || !S_ISDIR(attr->mode) || !text_is_utf8(name) ||
        !(page->shows_all || may_list(page, name, attr) ||
          (!page->is_done && is_invited(page, name, attr)))) {
        return;
    }
    if (page->room == 0) {
        page->is_truncated = page->is_done = true;
        return;
    }
    page->room--;
    memcpy(page->last, page->position, sizeof(page->last));
    xml_open(page->out, "Bucket");
    xml_text(page->out, "Name", name);
    /* Nothing updates the atime, so it stays the time of creation. */
    xml_date(page->out, "CreationDate", attr->atime_s * 1000);
    xml_text(page->out, "BucketRegion", page->request->gateway->options.region);
    xml_close(page->out, "Bucket");
}

static enum s3_err add_entries(struct page *page)
{
    const struct gateway *gateway = page->request->gateway;
    struct gfs_call call = page->request->call;
    call.flags = GFS_CALL_FOLLOW;
    while (!page->is_done) {
        struct gfs_listing *listing = NULL;
        enum gfs_err err =
            gfs_list_at(gateway->fs, 0, gateway->options.root, page->position, 0, &listing, &call);
        if (err != GFS_OK) { /* a missing root has no buckets */
            return bucket_root_result(page->request, err, S3_OK);
        }
        for (size_t i = 0; i < gfs_listing_count(listing) && !page->is_done; i++) {
            struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
            add_entry(page, gfs_listing_entry(listing, i, &attr), &attr);
        }
        page->is_done |= !gfs_listing_more(listing);
        gfs_free(listing);
    }
    return page->err;
}

static enum s3_err list_buckets(struct request *request)
{
    const char *prefix = request_query(request, "prefix");
    const char *region = request_query(request, "bucket-region");
    const char *token = request_query(request, "continuation-token");
    struct page page = {
        .request = request,
        .prefix = prefix != NULL ? prefix : "",
        .room = BUCKETS_MAX,
        .shows_all = request->principal.is_admin || access_is_granted(request),
        .is_done = region != NULL && strcmp(region, request->gateway->options.region) != 0,
    };
    if (request_query_number(request, "max-buckets", &page.room) != S3_OK || page.room == 0 ||
        page.room > BUCKETS_MAX) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT, "max-buckets must be 1 to 10000.");
    }
    size_t len_bytes = 0;
    if (token != NULL && token[0] != '\0' &&
        !text_parse_base64(token, (uint8_t *)page.position, NAME_MAX_BYTES, &len_bytes)) {
        return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                            "The continuation token is not valid.");
    }
    page.out = response_xml(request, "ListAllMyBucketsResult");
    bucket_write_owner(request, page.out, "Owner", request->principal.caller.uid);
    xml_open(page.out, "Buckets");
    enum s3_err err = add_entries(&page);
    xml_close(page.out, "Buckets");
    if (page.is_truncated) {
        char next[TEXT_BASE64_BYTES(NAME_MAX_BYTES)];
        text_base64((const uint8_t *)page.last, strlen(page.last), next);
        xml_text(page.out, "ContinuationToken", next);
    }
    xml_text(page.out, "Prefix", prefix);
    return err;
}

OPERATION_DEFINE(list_buckets, list_buckets, OPERATION_NO_BUCKET);
