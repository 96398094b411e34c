#include "local_files.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/subprocess/subprocess.h"

bool local_files_exist(const char *dir, const char *name)
{
    char *path = ctl_join(dir, name);
    bool exists = access(path, F_OK) == 0;
    free(path);
    return exists;
}

bool local_files_equal(const char *path, const char *text)
{
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return false;
    }
    while (*text != '\0' && getc(file) == (unsigned char)*text) {
        text++;
    }
    bool is_equal = *text == '\0' && getc(file) == EOF;
    fclose(file);
    return is_equal;
}

enum ctl_exit local_files_write(const struct ctl *ctl, const char *path, mode_t mode,
                                const char *text)
{
    if (local_files_equal(path, text) || whole_file_replace(path, mode, text, strlen(text))) {
        return CTL_OK;
    }
    return ctl_fail(ctl, "cannot write %s: %s", path, strerror(errno));
}

enum ctl_exit local_files_mkdir(const struct ctl *ctl, const char *path, mode_t mode)
{
    if (mkdir(path, mode) == 0 ? whole_file_sync_name(path) : errno == EEXIST) {
        return CTL_OK;
    }
    return ctl_fail(ctl, "cannot create %s: %s", path, strerror(errno));
}

enum ctl_exit local_files_move(const struct ctl *ctl, const char *dir, const char *from,
                               const char *to)
{
    char *old = ctl_join(dir, from), *new = ctl_join(dir, to);
    enum ctl_exit result =
        rename(old, new) == 0 && whole_file_sync_name(new) && whole_file_sync_name(old)
            ? CTL_OK
            : ctl_fail(ctl, "cannot rename %s to %s: %s", old, new, strerror(errno));
    free(old);
    free(new);
    return result;
}

void local_files_dated_name(const char *prefix, char ret_name[LOCAL_FILES_NAME_BYTES])
{
    time_t now = time(NULL);
    struct tm parts = {0};
    gmtime_r(&now, &parts);
    char *end = stpcpy(ret_name, prefix);
    strftime(end, LOCAL_FILES_NAME_BYTES - (size_t)(end - ret_name), "-%Y%m%d-%H%M%S", &parts);
}

bool local_files_run(const struct ctl *ctl, const char *const *argv)
{
    int status = 1;
    int error = subprocess_run(argv[0], argv, NULL, NULL, &status);
    if (error != 0) {
        ctl_fail(ctl, "cannot run %s: %s", argv[0], strerror(error));
    }
    return status == 0;
}
