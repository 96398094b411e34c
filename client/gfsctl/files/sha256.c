#include "sha256.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/auth/auth.h"

static enum ctl_exit hash_file(const struct ctl *ctl, const char *path,
                               uint8_t ret_digest[AUTH_DIGEST_BYTES], uint64_t *ret_size_bytes)
{
    struct gfs_file *file = NULL;
    struct auth_hash *hash = auth_hash_new();
    uint64_t size = 0;
    bool is_hashed = hash != NULL;
    enum gfs_err err = gfs_open(ctl->fs, path, GFS_OPEN_READ, NULL, &file);
    for (size_t len = 1; err == GFS_OK && is_hashed && len > 0; size += len) {
        const void *data = NULL;
        err = gfs_read_borrow(file, UINT64_MAX, &data, &len);
        is_hashed = err == GFS_OK && auth_hash_add(hash, data, len);
    }
    enum ctl_exit result = CTL_OK;
    if (err != GFS_OK) {
        result = ctl_fail_gfs(ctl, err, NULL);
    } else if (!is_hashed || !auth_hash_finish(hash, ret_digest)) {
        result = ctl_fail(ctl, "%s: out of memory", path);
    }
    gfs_abandon(file);
    auth_hash_free(hash);
    *ret_size_bytes = size;
    return result;
}

/* Like sha256sum, marks a line whose name has escapes with a leading backslash. */
static void print_line(const struct ctl *ctl, const char *hex, const char *path)
{
    static const char SPECIAL[] = "\\\n\r", LETTERS[] = "\\nr";
    char *name = ctl_alloc(2 * strlen(path) + 1), *end = name;
    for (const char *c = path; *c; c++) {
        const char *special = strchr(SPECIAL, *c);
        if (special) {
            *end++ = '\\';
        }
        *end++ = *(special ? LETTERS + (special - SPECIAL) : c);
    }
    *end = '\0';
    printf("%s%s  ", strpbrk(path, SPECIAL) ? "\\" : "", hex);
    out_name_line(ctl, name);
    free(name);
}

enum ctl_exit sha256_run(const struct ctl *ctl)
{
    const char *path = ctl->args[0];
    uint8_t digest[AUTH_DIGEST_BYTES] = {0};
    char hex[2 * AUTH_DIGEST_BYTES + 1];
    uint64_t size = 0;
    char *real = links_follow(ctl, path);
    enum ctl_exit result = real ? hash_file(ctl, real, digest, &size) : CTL_FAILED;
    free(real);
    if (result != CTL_OK) {
        return result;
    }
    hex_encode(digest, sizeof digest, hex);
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "path", path);
        out_add_text(object, "sha256", hex);
        out_add_u64(object, "size", size);
        out_json(object);
    } else {
        print_line(ctl, hex, path);
    }
    return CTL_OK;
}
