/*
 * kv_readdir: keeps LevelDB from opening a database of which it has not seen all files. Floor 4.
 *
 * LevelDB takes a failed readdir for the end of the directory. It then does not replay the logs
 * that it missed, and deletes them as obsolete. It cannot be told of the error, so the process ends
 * before anything is changed. That is rare: kv_open has just read the same directory.
 *
 * This readdir overrides libc's. It is linked into the daemons only, never into a library.
 */
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/process/process.h"
#include "kv.h"

static struct dirent *(*next_readdir)(DIR *dir);

__attribute__((constructor)) static void kv_readdir_find(void)
{
    next_readdir = dlsym(RTLD_NEXT, "readdir");
}

__attribute__((visibility("default"))) struct dirent *readdir(DIR *dir)
{
    const char *path = kv_opening();
    if (next_readdir == NULL) /* called by a library's constructor */
        kv_readdir_find();
    if (path == NULL)
        return next_readdir(dir);
    errno = 0;
    struct dirent *entry = next_readdir(dir);
    if (entry == NULL && errno != 0) {
        char safe[ESCAPE_BYTES(PATH_MAX)];
        escape_text(safe, sizeof(safe), path);
        fprintf(stderr, "cannot list %s: %m; check the disk and start again\n", safe);
        log_flush();
        _exit(EXIT_FAILURE);
    }
    return entry;
}
