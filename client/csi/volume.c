#include "volume.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/auth/auth.h"

#define ID_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."

bool volume_is_plain_path(const char *path)
{
    if (path[0] != '/' || strlen(path) >= GFS_PATH_MAX_BYTES) {
        return false;
    }
    for (const char *at = path; at != NULL; at = strchr(at + 1, '/')) {
        size_t len = strcspn(at + 1, "/");
        if (len <= 2 && strspn(at + 1, ".") == len) {
            return false;
        }
    }
    return true;
}

bool volume_is_id(const char *id)
{
    size_t len = strlen(id);
    return len > 0 && len <= VOLUME_ID_MAX_BYTES && id[0] != '.' && strspn(id, ID_LETTERS) == len;
}

char *volume_digest(struct csi_call *call, const char *text)
{
    uint8_t digest[AUTH_SHA256_BYTES];
    if (!auth_sha256(text, strlen(text), digest)) {
        call_fail(call, GRPC_UNAVAILABLE, "out of memory");
        return NULL;
    }
    char *hex = call_alloc(call, 2 * sizeof(digest) + 1);
    hex_encode(digest, sizeof(digest), hex);
    return hex;
}

char *volume_id_of(struct csi_call *call, const char *name)
{
    if (name[0] == '\0' || strlen(name) > VOLUME_ID_MAX_BYTES) {
        call_fail(call, GRPC_INVALID_ARGUMENT, "name must have 1 to %d bytes", VOLUME_ID_MAX_BYTES);
        return NULL;
    }
    if (volume_is_id(name) && name[0] != '_') {
        return call_format(call, "%s", name);
    }
    const char *digest = volume_digest(call, name);
    return digest != NULL ? call_format(call, "_%s", digest) : NULL;
}

char *volume_path(struct csi_call *call, const char *kind, const char *id)
{
    if (!call_require(call, id, "the id")) {
        return NULL;
    }
    if (volume_is_id(id)) {
        return call_format(call, "%s/%s/%s", call->driver->options.root, kind, id);
    }
    size_t len = strlen(id);
    char *path = call_format(call, "%.*s", (int)(id[len - 1] == '/' ? len - 1 : len), id);
    if (strcmp(kind, VOLUMES) == 0 && volume_is_plain_path(path)) {
        return path;
    }
    call_fail(call, GRPC_NOT_FOUND,
              "'%.200s' is not an id; that of a static volume is a path such as /data/images", id);
    return NULL;
}

bool volume_find(struct csi_call *call, const char *path, uint64_t *ret_inode)
{
    const struct gfs_caller root = {.struct_size = sizeof(root)};
    const struct gfs_call how = {.struct_size = sizeof(how),
                                 .flags = GFS_CALL_NO_SYMLINKS,
                                 .caller = call->driver->options.role == ROLE_NODE ? &root : NULL};
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    if (!call_connect(call) || !call_check(call, gfs_stat_at(call->fs, 0, path, &attr, &how))) {
        return false;
    }
    if (!S_ISDIR(attr.mode)) {
        return call_fail(call, GRPC_NOT_FOUND, "%s is not a directory", path);
    }
    if (ret_inode != NULL) {
        *ret_inode = attr.inode;
    }
    return true;
}

bool volume_check_capability(struct csi_call *call, const Csi__Capability *capability,
                             enum grpc_status unsupported)
{
    if (capability == NULL || capability->access == NULL ||
        (capability->mount == NULL && capability->block == NULL)) {
        return call_fail(call, GRPC_INVALID_ARGUMENT,
                         "the volume capability, or its access type or mode, is missing");
    }
    if (capability->block != NULL) {
        return call_fail(call, unsupported, "block volumes are not supported; use a file system");
    }
    if (capability->access->value < CSI__ACCESS__SINGLE_NODE_WRITER ||
        capability->access->value > CSI__ACCESS__MULTI_NODE_MULTI_WRITER) {
        return call_fail(call, unsupported, "the access mode is not supported");
    }
    return true;
}
