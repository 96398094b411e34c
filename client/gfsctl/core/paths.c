#include "paths.h"

#include <stdlib.h>
#include <string.h>

struct paths_url paths_split(const char *text)
{
    struct paths_url url = {.path = text};
    url.has_scheme = strncmp(text, PATHS_SCHEME, strlen(PATHS_SCHEME)) == 0;
    if (!url.has_scheme) {
        return url;
    }
    url.path += strlen(PATHS_SCHEME);
    if (strncmp(url.path, "//", 2) == 0) {
        url.master = url.path + 2;
        url.master_len = strcspn(url.master, "/");
        url.path = url.master[url.master_len] ? url.master + url.master_len : "/";
    }
    return url;
}

static bool is_dots(const char *name, size_t len)
{
    return (len == 1 || len == 2) && strspn(name, ".") == len;
}

bool paths_ends_in_dots(const char *text)
{
    const char *path = paths_split(text).path;
    size_t end = strlen(path);
    while (end > 0 && path[end - 1] == '/') {
        end--;
    }
    size_t begin = end;
    while (begin > 0 && path[begin - 1] != '/') {
        begin--;
    }
    return is_dots(path + begin, end - begin);
}

/* In place. Everything else, doubled slashes included, stays as it was typed. */
static void remove_dots(char *path)
{
    char *to = path;
    for (const char *at = path; *at;) {
        size_t slashes = strspn(at, "/"), len = strcspn(at + slashes, "/");
        if (!is_dots(at + slashes, len)) {
            memmove(to, at, slashes + len);
            to += slashes + len;
        } else if (len == 2) {
            while (to > path && to[-1] != '/') {
                to--;
            }
            while (to > path && to[-1] == '/') {
                to--;
            }
        }
        at += slashes + len;
    }
    if (to == path) {
        *to++ = '/';
    }
    *to = '\0';
}

char *paths_resolve(const char *cwd, const char *text)
{
    const char *path = paths_split(text).path;
    char *resolved = cwd && *path && *path != '/' ? ctl_join(cwd, path) : ctl_escape(path, false);
    if (*resolved == '/') {
        remove_dots(resolved);
    }
    return resolved;
}

void paths_squeeze(char *path)
{
    char *to = path;
    for (const char *at = path; *at; at++) {
        if (*at != '/' || (at[1] != '/' && (at[1] || to == path))) {
            *to++ = *at;
        }
    }
    *to = '\0';
}

const char *paths_inside(const char *path, const char *dir)
{
    size_t len = strcmp(dir, "/") == 0 ? 0 : strlen(dir);
    if (strncmp(path, dir, len) != 0 || (path[len] != '/' && path[len] != '\0')) {
        return NULL;
    }
    return strcmp(path, "/") == 0 ? "" : path + len;
}
