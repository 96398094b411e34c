/*
 * DeleteBucket. Only the files of unfinished uploads are unlinked. Everything else goes by rmdir,
 * which fails if an object or a version has arrived, so none is ever lost. The directories go to
 * the trash, where a gateway that still knows their inodes cannot reach them.
 */
#include <string.h>
#include <sys/stat.h>

#include "bucket_config.h"
#include "client/s3/request/s3_request.h"
#include "gfs_object.h"

#define DEPTH_MAX    2048U
#define PAGE_ENTRIES 256U
#define REPEATS_MAX  100U    /* of one directory, which snapshots keep although it is empty */
#define PAGES_MAX    100000U /* ends the race with a client that keeps making directories */

struct prune {
    struct request *request;
    bool is_uploads; /* files are removed too, and nothing goes to the trash */
    uint64_t spared; /* a directory that is left alone */
};

/* Removes entries of `dir` up to the first directory that is not empty, which is *ret_child. */
static enum gfs_err prune_page(const struct prune *prune, uint64_t dir, uint64_t *ret_child,
                               bool *ret_more)
{
    struct gfs *fs = prune->request->gateway->fs;
    const struct gfs_call *call = &prune->request->call;
    struct gfs_listing *listing = NULL;
    enum gfs_err err = gfs_list_at(fs, dir, "", NULL, PAGE_ENTRIES, &listing, call);
    if (err != GFS_OK) {
        return err == GFS_ERR_STALE_HANDLE ? GFS_OK : err;
    }
    *ret_more = gfs_listing_more(listing);
    for (size_t i = 0; i < gfs_listing_count(listing) && err == GFS_OK && *ret_child == 0; i++) {
        struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
        const char *name = gfs_listing_entry(listing, i, &attr);
        bool is_dir = S_ISDIR(attr.mode);
        if (!is_dir && !prune->is_uploads) {
            err = GFS_ERR_NOT_EMPTY;
        } else if (attr.inode != prune->spared) {
            uint32_t flags = prune->is_uploads ? GFS_REMOVE_NOW : 0;
            err = gfs_remove_at(fs, dir, name, flags | (is_dir ? GFS_REMOVE_DIR : 0), call);
            *ret_child = err == GFS_ERR_NOT_EMPTY ? attr.inode : 0;
            err = err == GFS_ERR_NOT_EMPTY || err == GFS_ERR_NOT_FOUND ? GFS_OK : err;
        }
    }
    gfs_free(listing);
    return err;
}

/* Empties the directory. NOT_EMPTY: a file is below it. */
static enum gfs_err prune_tree(const struct prune *prune, uint64_t top)
{
    uint64_t *dirs = request_alloc(prune->request, DEPTH_MAX * sizeof(*dirs));
    size_t depth = 0;
    uint64_t emptied = 0;
    unsigned repeats = 0;
    dirs[depth++] = top;
    for (unsigned pages = 0; depth > 0; pages++) {
        if (pages == PAGES_MAX || depth == DEPTH_MAX || repeats == REPEATS_MAX) {
            return GFS_ERR_NOT_EMPTY;
        }
        uint64_t child = 0;
        bool more = false;
        enum gfs_err err = prune_page(prune, dirs[depth - 1], &child, &more);
        if (err != GFS_OK) {
            return err;
        }
        if (child != 0) {
            repeats += child == emptied;
            dirs[depth++] = child;
        } else if (!more) {
            emptied = dirs[--depth];
        }
    }
    return GFS_OK;
}

static void note_entry(void *arg, const struct gfs_object_entry *entry)
{
    *(bool *)arg = true;
}

/* So that a refusal changes nothing, unless there is a race. */
static enum gfs_err check_no_objects(struct request *request, uint64_t base)
{
    struct gfs_object_query query = {.struct_size = sizeof(query), .limit = 1};
    bool found = false;
    bool more = false;
    enum gfs_err err = gfs_list_objects(request->gateway->fs, base, &query, note_entry, &found,
                                        &more, &request->call);
    return err == GFS_OK && found ? GFS_ERR_NOT_EMPTY : err;
}

/* Uploads go last, when nothing else is left that would keep the bucket. */
static enum gfs_err remove_leftovers(struct request *request, uint64_t versions, uint64_t uploads)
{
    struct gfs *fs = request->gateway->fs;
    const struct bucket *bucket = request->bucket;
    struct gfs_inode_attr hidden = {.struct_size = sizeof(hidden)};
    enum gfs_err err = check_no_objects(request, bucket->inode);
    if (err == GFS_OK && versions != 0) {
        err = check_no_objects(request, versions);
    }
    if (err == GFS_OK && uploads != 0) {
        err = gfs_stat_at(fs, bucket->inode, GFS_OBJECT_PRIVATE_DIR, &hidden, &request->call);
        if (err == GFS_OK) {
            err = prune_tree(&(struct prune){request, false, hidden.inode}, bucket->inode);
        }
        if (err == GFS_OK) {
            err = prune_tree(&(struct prune){request, false, uploads}, hidden.inode);
        }
        if (err == GFS_OK) {
            err = prune_tree(&(struct prune){request, true, 0}, uploads);
        }
    }
    if (err == GFS_OK) {
        err = prune_tree(&(struct prune){request, false, 0}, bucket->inode);
    }
    return err;
}

static enum s3_err delete_bucket(struct request *request)
{
    /* The first attempt also shows whether the user may, before anything is removed. */
    enum gfs_err removed = bucket_config_change_root(request, true);
    if (removed == GFS_ERR_NOT_EMPTY) {
        uint64_t versions = 0;
        uint64_t uploads = 0;
        enum s3_err err = bucket_area(request, request->bucket, BUCKET_VERSIONS, false, &versions);
        if (err == S3_OK) {
            err = bucket_area(request, request->bucket, BUCKET_UPLOADS, false, &uploads);
        }
        if (err != S3_OK) {
            return err;
        }
        removed = remove_leftovers(request, versions, uploads);
        removed = removed == GFS_OK ? bucket_config_change_root(request, true) : removed;
    }
    bucket_forget(request->bucket_name);
    /* NOT_DIR: an object has taken the name of a directory. */
    if (removed == GFS_ERR_NOT_EMPTY || removed == GFS_ERR_NOT_DIR) {
        return request_fail(
            request, S3_ERR_BUCKET_NOT_EMPTY,
            "The bucket holds objects, versions, links, special files or snapshots.");
    }
    if (removed == GFS_ERR_PRECONDITION) {
        return S3_ERR_NO_SUCH_BUCKET;
    }
    request->response.status = 204;
    return request_gfs(request, removed, S3_ERR_NO_SUCH_BUCKET);
}

BUCKET_CONFIG_OPERATION(delete_bucket, 0);
