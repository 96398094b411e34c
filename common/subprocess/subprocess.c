/* See subprocess.h. Layer 2. */
#include "subprocess.h"

#include <errno.h>
#include <sys/wait.h>
#include <unistd.h>

int subprocess_run(const char *program, const char *const *argv,
                   const posix_spawn_file_actions_t *files, const posix_spawnattr_t *attr,
                   int *ret_status)
{
    pid_t pid = 0;
    int error = posix_spawnp(&pid, program, files, attr, (char *const *)argv, environ);
    if (error == 0) {
        (void)TEMP_FAILURE_RETRY(waitpid(pid, ret_status, 0));
    }
    return error;
}

pid_t subprocess_fork(int parent_end, int child_end)
{
    pid_t pid = fork();
    int error = errno;
    close(pid == 0 ? parent_end : child_end);
    if (pid < 0) {
        close(parent_end);
        errno = error;
    }
    return pid;
}
