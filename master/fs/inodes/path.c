#include "path.h"

#include <string.h>

#include "gfs_limits.h"

bool path_name_is_dots(const struct path_name *name)
{
    return name->data[0] == '.' &&
           (name->len_bytes == 1 || (name->len_bytes == 2 && name->data[1] == '.'));
}

bool path_name_is_valid(const struct path_name *name)
{
    return name->len_bytes > 0 && name->len_bytes <= GFS_NAME_MAX_BYTES &&
           memchr(name->data, '/', name->len_bytes) == NULL &&
           memchr(name->data, 0, name->len_bytes) == NULL && !path_name_is_dots(name);
}

enum gfs_err path_init_relative(struct path *ret_path, const void *data, size_t len_bytes)
{
    struct path path = {.data = data, .len_bytes = len_bytes};
    if (len_bytes > GFS_PATH_MAX_BYTES) {
        return GFS_ERR_NAME_TOO_LONG;
    }
    if (len_bytes > 0 && memchr(data, 0, len_bytes) != NULL) {
        return GFS_ERR_BAD_PATH;
    }
    struct path_name name;
    while (path_next(&path, &name)) {
        if (name.len_bytes > GFS_NAME_MAX_BYTES) {
            return GFS_ERR_NAME_TOO_LONG;
        }
        if (path_name_is_dots(&name)) {
            return GFS_ERR_BAD_PATH;
        }
        path.depth++;
        path.last = name;
    }
    path.at = 0;
    *ret_path = path;
    return GFS_OK;
}

enum gfs_err path_init(struct path *ret_path, const void *data, size_t len_bytes)
{
    if (len_bytes <= GFS_PATH_MAX_BYTES && (len_bytes == 0 || *(const uint8_t *)data != '/')) {
        return GFS_ERR_BAD_PATH;
    }
    return path_init_relative(ret_path, data, len_bytes);
}

void path_init_target(struct path *ret_path, const void *data, size_t len_bytes)
{
    *ret_path = (struct path){.data = data, .len_bytes = len_bytes};
    while (path_next(ret_path, &ret_path->last)) {
        ret_path->depth++;
    }
    ret_path->at = 0;
}

int path_name_compare(const struct path_name *a, const struct path_name *b)
{
    uint32_t common = a->len_bytes < b->len_bytes ? a->len_bytes : b->len_bytes;
    int order = common > 0 ? memcmp(a->data, b->data, common) : 0;
    if (order != 0) {
        return order;
    }
    return a->len_bytes < b->len_bytes ? -1 : a->len_bytes > b->len_bytes;
}

size_t path_plain(const struct path *path, uint8_t *ret_text)
{
    struct path walk = *path;
    struct path_name name;
    size_t len = 0;
    while (path_next(&walk, &name)) {
        ret_text[len++] = '/';
        memcpy(ret_text + len, name.data, name.len_bytes);
        len += name.len_bytes;
    }
    return len;
}
