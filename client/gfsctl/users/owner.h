/* owner: permissions and owners as people write and read them. */
#ifndef GFSCTL_OWNER_H
#define GFSCTL_OWNER_H

#include "client/gfsctl/core/core.h"

#define OWNER_MODE_TEXT_BYTES 11
#define OWNER_NAME_BYTES      33

/* The path whose permissions apply to `path`, since those of a symbolic link have no effect. It is
 * on the heap, or NULL after printing the error. */
char *owner_follow(const struct ctl *ctl, const char *path);
/* Calls `make` for each PATH after the first operand, and prints what was changed. */
enum ctl_exit owner_change_each(struct ctl *ctl, bool follows,
                                enum gfs_err (*make)(struct ctl *ctl, const void *change,
                                                     const char *path, uint64_t *ret_changed),
                                const void *change);
/* A name that accounts.h knows, or a number. */
enum ctl_exit owner_find_user(const struct ctl *ctl, const char *text, uint32_t *ret_uid);
enum ctl_exit owner_find_group(const struct ctl *ctl, const char *text, uint32_t *ret_gid);
/* "drwxr-xr-x" */
void owner_mode_text(const struct gfs_attr *attr, char ret_text[OWNER_MODE_TEXT_BYTES]);
/* What the number is called; the number itself when it has no name. Valid until the next call of
 * the same function. */
const char *owner_user(uint32_t uid);
const char *owner_group(uint32_t gid);

#endif
