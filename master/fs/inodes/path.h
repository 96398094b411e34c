/*
 * path: walks over byte paths. Floor 5, pure.
 *
 * Accepted: "/" and "/a/b". Repeated slashes and a trailing slash are ignored ("/a//b/" is
 * "/a/b"), as people expect of POSIX. Refused: empty or relative paths, "." and ".." components,
 * NUL bytes (BAD_PATH); components over 255 or paths over 4096 bytes (NAME_TOO_LONG).
 */
#ifndef MASTER_PATH_H
#define MASTER_PATH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "gfs_err.h"

struct path_name {
    const uint8_t *data; /* into the path; not NUL-terminated */
    uint32_t len_bytes;  /* 1..255 */
};

/* A checked path and where the walk stands. The bytes are borrowed. */
struct path {
    const uint8_t *data;
    size_t len_bytes;
    size_t at;
    uint32_t depth;        /* components in all; 0 is the root */
    struct path_name last; /* the last component; empty for the root */
};

enum gfs_err path_init(struct path *ret_path, const void *data, size_t len_bytes) GFS_MUST_CHECK;
/* The same, but the path may be empty and needs no slash at its beginning. */
enum gfs_err path_init_relative(struct path *ret_path, const void *data,
                                size_t len_bytes) GFS_MUST_CHECK;
/* For the target of a symbolic link, whose components are not checked: they may be dots or long. */
void path_init_target(struct path *ret_path, const void *data, size_t len_bytes);
/* True for "." and "..". */
bool path_name_is_dots(const struct path_name *name);
/* Whether a directory entry can have it. */
bool path_name_is_valid(const struct path_name *name);
/* The next component; false after the last. */
static inline bool path_next(struct path *path, struct path_name *ret_name)
{
    size_t at = path->at;
    while (at < path->len_bytes && path->data[at] == '/') {
        at++;
    }
    if (at == path->len_bytes) {
        path->at = at;
        return false;
    }
    const uint8_t *end = memchr(path->data + at, '/', path->len_bytes - at);
    size_t stop = end != NULL ? (size_t)(end - path->data) : path->len_bytes;
    *ret_name = (struct path_name){path->data + at, (uint32_t)(stop - at)};
    path->at = stop;
    return true;
}

/* Like memcmp, a shorter name before the longer one it begins. */
int path_name_compare(const struct path_name *a, const struct path_name *b);
/* The path with single slashes and none at its end; the root: nothing. Returns its length, at most
 * that of the path. */
size_t path_plain(const struct path *path, uint8_t *ret_text);

#endif
