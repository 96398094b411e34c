/*
 * paths: turns what people type for a path in the cluster into what libgfs takes.
 *
 *   /p  gfs:/p  gfs:///p    a path in the default cluster
 *   gfs://HOST:PORT/p       a path in the cluster of that master; without /p, its root
 *   p  gfs:p                relative to --cwd; without that option it stays relative, and fails
 *
 * "." and ".." are resolved as text, before any symbolic link is followed.
 */
#ifndef GFSCTL_PATHS_H
#define GFSCTL_PATHS_H

#include "ctl.h"

#define PATHS_SCHEME "gfs:"

struct paths_url {
    const char *master; /* not terminated */
    size_t master_len;  /* 0: the text names no master */
    const char *path;
    bool has_scheme;
};

struct paths_url paths_split(const char *text);
/* The path that `text` names, on the heap. cwd may be NULL. A trailing slash is kept. */
char *paths_resolve(const char *cwd, const char *text);
/* The rest of `path` after `dir`: "" or "/a/b". NULL: it is not inside. */
const char *paths_inside(const char *path, const char *dir);
/* Removes doubled and trailing slashes, in place. */
void paths_squeeze(char *path);
/* Whether the last component is "." or "..". */
bool paths_ends_in_dots(const char *text);

#endif
