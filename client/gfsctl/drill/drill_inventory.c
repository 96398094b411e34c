#include "drill_inventory.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/lookup/lookup.h"
#include "common/auth/auth.h"

static enum gfs_err print_digest(FILE *out, const char *label, const void *data, size_t len_bytes)
{
    uint8_t digest[AUTH_SHA256_BYTES];
    if (!auth_sha256(data, len_bytes, digest)) {
        return GFS_ERR_NO_MEMORY;
    }
    char hex[2 * sizeof digest + 1];
    hex_encode(digest, sizeof digest, hex);
    (void)fprintf(out, " %s=%s", label, hex);
    return GFS_OK;
}

static enum gfs_err print_bytes(struct gfs *fs, const char *path, size_t len_bytes, FILE *out)
{
    struct gfs_file *file = NULL;
    char *bytes = ctl_alloc(len_bytes + 1);
    enum gfs_err err = gfs_open(fs, path, GFS_OPEN_READ, NULL, &file);
    if (err == GFS_OK) {
        err = gfs_pread(file, 0, bytes, len_bytes + 1, &len_bytes);
    }
    if (err == GFS_OK) {
        err = print_digest(out, "bytes", bytes, len_bytes);
    }
    gfs_abandon(file);
    free(bytes);
    return err;
}

static enum gfs_err print_xattrs(struct gfs *fs, const char *path, FILE *out)
{
    char *names = NULL;
    size_t names_bytes = 0;
    enum gfs_err err = gfs_listxattr_at(fs, 0, path, &names, &names_bytes, NULL);
    for (size_t at = 0; err == GFS_OK && at < names_bytes; at += strlen(names + at) + 1) {
        char *value = NULL;
        size_t len_bytes = 0;
        err = gfs_getxattr_at(fs, 0, path, names + at, &value, &len_bytes, NULL);
        if (err == GFS_OK) {
            err = print_digest(out, names + at, value, len_bytes);
        }
        gfs_free(value);
    }
    gfs_free(names);
    return err;
}

static enum gfs_err print_target(struct gfs *fs, const char *path, FILE *out)
{
    char *target = NULL;
    enum gfs_err err = gfs_readlink_at(fs, 0, path, &target, NULL);
    (void)fprintf(out, " -> %s", err == GFS_OK ? target : "");
    gfs_free(target);
    return err;
}

static enum gfs_err print_dir(struct gfs *fs, const char *path, FILE *out)
{
    struct gfs_policy *policy = NULL;
    enum gfs_err err = gfs_policy_get(fs, path, &policy);
    for (size_t i = 0; err == GFS_OK && i < policy->value_count; i++) {
        const struct gfs_policy_value *value = &policy->values[i];
        (void)fprintf(out, " %s=%" PRIu64 "@%s", value->key, value->value, value->from);
    }
    gfs_free(policy);
    if (err != GFS_OK) {
        return err;
    }
    struct entries entries = entries_open(fs, path);
    while (err == GFS_OK && entries_next(&entries)) {
        err = drill_inventory(fs, entries.path, out);
    }
    enum gfs_err listing_err = entries_close(&entries);
    return err != GFS_OK ? err : listing_err;
}

enum gfs_err drill_inventory(struct gfs *fs, const char *path, FILE *out)
{
    struct gfs_inode_attr a = {.struct_size = sizeof a};
    enum gfs_err err = gfs_stat_inode(fs, path, NULL, &a);
    if (err != GFS_OK) {
        return err;
    }
    (void)fprintf(out,
                  "\n%s mode=%o owner=%u:%u links=%u mtime=%" PRId64 ".%09u atime=%" PRId64
                  ".%09u goal=%u encrypted=%d retention=%u,%" PRId64 ",%d lock=%d,%u,%u",
                  path, a.mode, a.uid, a.gid, a.nlink, a.mtime_s, a.mtime_ns, a.atime_s, a.atime_ns,
                  S_ISLNK(a.mode) ? 0 : a.goal, a.is_encrypted, a.retention_mode, a.retain_until_ms,
                  a.legal_hold, a.object_lock, a.retention_days, a.retention_years);
    err = print_xattrs(fs, path, out);
    if (err != GFS_OK) {
        return err;
    }
    if (!S_ISREG(a.mode)) {
        return S_ISDIR(a.mode) ? print_dir(fs, path, out) : print_target(fs, path, out);
    }
    (void)fprintf(out, " chunk_size=%u allocated=%" PRIu64, a.chunk_size_bytes, a.allocated_bytes);
    return print_bytes(fs, path, a.size_bytes, out);
}
