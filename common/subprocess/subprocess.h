/* subprocess: starting child processes. Public header of common/subprocess. Layer 2. */
#ifndef COMMON_SUBPROCESS_H
#define COMMON_SUBPROCESS_H

#include <spawn.h>

/* Starts a program as posix_spawnp does, and waits for it. Returns 0, or the errno of starting it.
 * ret_status is that of waitpid; it may be NULL, and stays untouched if there is none. */
int subprocess_run(const char *program, const char *const *argv,
                   const posix_spawn_file_actions_t *files, const posix_spawnattr_t *attr,
                   int *ret_status);
/* Returns as fork does. Each process closes the other's end of a pipe; a failure closes both. */
pid_t subprocess_fork(int parent_end, int child_end);

#endif
