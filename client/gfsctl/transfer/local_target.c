#include "local_target.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static bool is_directory(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

enum ctl_exit local_target_make_dirs(const struct ctl *ctl, const char *path)
{
    char *prefix = ctl_join(path, "");
    enum ctl_exit result = CTL_OK;
    for (char *slash = strchr(prefix + 1, '/'); slash && result == CTL_OK;
         slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        int error = mkdir(prefix, 0777) == 0 ? 0 : errno;
        if (error && !is_directory(prefix)) {
            result = ctl_fail(ctl, "%s: %s", prefix, strerror(error == EEXIST ? ENOTDIR : error));
        }
        *slash = '/';
    }
    free(prefix);
    return result;
}

enum ctl_exit local_target_prepare(const struct ctl *ctl, const char *local, bool *ret_is_dir)
{
    enum ctl_exit result = CTL_OK;
    if (is_directory(local)) {
        *ret_is_dir = true;
    } else if (ctl_ends_in_slash(local)) {
        result = local_target_make_dirs(ctl, local);
        *ret_is_dir = true;
    } else if (ctl->number > 0 || !*local) {
        result = ctl_fail(ctl, "%s: no such local directory; end it with / to create it", local);
    } else {
        *ret_is_dir = false;
    }
    if (result != CTL_OK) {
        ctl_give_up(ctl); /* every other source would fail in the same way */
    }
    return result;
}
