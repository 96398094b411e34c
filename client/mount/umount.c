#include "umount.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/mounts/mounts.h"
#include "common/process/process.h"

#define HELPER_NAME "umount.fuse.gfs"
#define UMOUNT_PATH "/bin/umount"
#define EXIT_USAGE  1 /* the statuses of umount(8) */
#define EXIT_SYSTEM 2

bool umount_is_helper(void)
{
    return strcmp(program_invocation_short_name, HELPER_NAME) == 0;
}

/* umount(8) passes the mount point, and then each option as an argument of its own. */
int umount_run_helper(int argc, char **argv)
{
    if (argc < 2 || argv[1][0] == '-') {
        log_plain("usage: " HELPER_NAME " MOUNTPOINT [-flnrv]; umount(8) runs it");
        return EXIT_USAGE;
    }
    /* No helper again, and no access to the mount. */
    char *const first[] = {(char[]){"umount"}, (char[]){"-i"}, (char[]){"-c"}};
    const size_t first_count = sizeof(first) / sizeof(first[0]);
    char **args = (char **)need_memory(sizeof(first) + (size_t)argc * sizeof(*args));
    memcpy((void *)args, (const void *)first, sizeof(first));
    bool waits = true;
    for (int i = 1; i <= argc; i++) {
        args[first_count + (size_t)i - 1] = argv[i];
        waits &= i == argc || (strcmp(argv[i], "-l") != 0 && strcmp(argv[i], "-f") != 0);
    }
    if (waits) {
        (void)getxattr(argv[1], MOUNTS_DRAIN_XATTR, NULL, 0);
    }
    execv(UMOUNT_PATH, args);
    log_plain(HELPER_NAME ": " UMOUNT_PATH ": %s", strerror(errno));
    free((void *)args);
    return EXIT_SYSTEM;
}
