#include "auth.h"

#include <string.h>
#include <time.h>

#include "common/loop/loop.h"
#include "sigv2.h"
#include "sigv4.h"

static enum s3_err fetch_key(struct request *request, const char *access_key,
                             struct gfs_access_key *ret_key)
{
    struct gateway *gateway = request->gateway;
    uint64_t asked_ms = clock_now_us() / 1000;
    enum gfs_err err = gfs_access_key_get(gateway->fs, access_key, ret_key);
    if (err == GFS_OK && gateway->has_credential &&
        !options_root_is_inside(&gateway->options, ret_key->directory)) {
        err = GFS_ERR_ACCESS;
        request->cause = "the access key is for another directory";
    } else if (err != GFS_OK) {
        request->cause = request_printf(request, "%s", gfs_last_error());
    }
    if (err == GFS_OK) {
        key_cache_put(gateway->keys, ret_key, asked_ms);
    } else if (err == GFS_ERR_NOT_FOUND || err == GFS_ERR_ACCESS) {
        key_cache_drop(gateway->keys, access_key);
    }
    return err == GFS_ERR_ACCESS
               ? request_fail(request, S3_ERR_ACCESS_DENIED,
                              "The key is for another directory than this gateway's (see gfsctl s3 "
                              "key add --directory), or for a user that it may not act for.")
               : s3_err_from_gfs(err, S3_ERR_INVALID_ACCESS_KEY_ID);
}

static enum s3_err find_key(struct request *request, const char *access_key,
                            struct gfs_access_key *ret_key)
{
    if (strlen(access_key) != GFS_ACCESS_KEY_CHARS ||
        strspn(access_key, GFS_ACCESS_KEY_ALPHABET) != GFS_ACCESS_KEY_CHARS) {
        return S3_ERR_INVALID_ACCESS_KEY_ID;
    }
    uint64_t wait_ms = 0;
    enum key_cache_result result =
        key_cache_get(request->gateway->keys, access_key, clock_now_us() / 1000, ret_key, &wait_ms);
    if (result != KEY_CACHE_FETCH) {
        return result == KEY_CACHE_HIT ? S3_OK : S3_ERR_SLOW_DOWN;
    }
    if (wait_ms > 0) {
        clock_sleep_us(wait_ms * 1000);
    }
    return fetch_key(request, access_key, ret_key);
}

static enum s3_err authenticate(struct request *request, const struct authorization *authorization)
{
    struct gfs_access_key *key = request_alloc(request, sizeof(*key));
    key->struct_size = sizeof(*key);
    enum s3_err err = find_key(request, authorization->access_key, key);
    if (err == S3_OK) {
        err = authorization->version == AUTHORIZATION_V4
                  ? sigv4_verify(request, authorization, key->secret_key)
                  : sigv2_verify(request, authorization, key->secret_key);
    }
    if (err == S3_ERR_SIGNATURE_DOES_NOT_MATCH) {
        request->cause = request_printf(request, "access key %s of %s", key->access_key, key->user);
    }
    explicit_bzero(key->secret_key, sizeof(key->secret_key));
    if (err == S3_OK) {
        request->principal = (struct principal){
            .access_key = key->access_key,
            .user = key->user,
            .caller = {.struct_size = sizeof(struct gfs_caller),
                       .uid = key->uid,
                       .gid = key->gids[0],
                       .groups = key->gids + 1,
                       .group_count = key->gid_count - 1},
        };
    }
    return err;
}

enum s3_err auth_request(struct request *request)
{
    /* A preflight request carries the query of the request that it asks about. */
    if (strcmp(request->method, "OPTIONS") == 0) {
        return S3_OK;
    }
    struct authorization authorization;
    enum s3_err err = authorization_parse(request, time(NULL), &authorization);
    if (err != S3_OK || authorization.version == AUTHORIZATION_NONE) {
        return err;
    }
    /* Version 2 signs the x-amz- parameters as headers, and version 4 as parameters. */
    bool is_v2 = authorization.version == AUTHORIZATION_V2;
    if (authorization.is_in_query && is_v2) {
        err = authorization_adopt_query(request);
    }
    if (err == S3_OK) {
        err = authenticate(request, &authorization);
    }
    return err == S3_OK && authorization.is_in_query && !is_v2 ? authorization_adopt_query(request)
                                                               : err;
}

enum s3_err auth_form(struct request *request, const struct fields *form)
{
    struct authorization authorization;
    enum s3_err err = authorization_parse_form(request, form, &authorization);
    return err != S3_OK || authorization.version == AUTHORIZATION_NONE
               ? err
               : authenticate(request, &authorization);
}
