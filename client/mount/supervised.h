/*
 * supervised: a daemon's side of supervisor.h. Layer 7.
 *
 * A daemon ends with its supervisor. It leaves a process behind for a moment, which fails the
 * kernel's requests (device_refuse).
 */
#ifndef MOUNT_SUPERVISED_H
#define MOUNT_SUPERVISED_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "options.h"

struct fuse_session;

struct supervised {
    int state_fd; /* for client/mount/saved */
    bool is_successor;
    bool is_upgrade;  /* its predecessor still runs */
    uint64_t root;    /* of a successor: the mounted inode */
    const char *user; /* of a successor: as its predecessor gave it to supervised_attach */
};

/* Returns only if the daemon cannot retire, with the reason. Otherwise calls supervised_retire. */
typedef const char *supervised_retire_fn(void *arg);

/* Whether a supervisor has started this program. */
bool supervised_is_successor(void);
/* For a successor. Corrects the options that depend on when and where they were given. Exits if it
 * fails. */
void supervised_join(struct options *inout_options, struct supervised *ret_daemon);
/* For the first daemon; see supervisor_start. */
void supervised_fork(const struct options *options, char **argv, int ready_fd,
                     struct supervised *ret_daemon);
/* A successor waits here until its predecessor has ended. */
void supervised_await_turn(void);
/* Mounts the file system unless it is mounted, and connects the session to it. Logs its failure. */
bool supervised_attach(struct fuse_session *session, uint64_t root, const char *user,
                       const char *kernel_options);
/* Then it answers the kernel's INIT, which libfuse needs too. The kernel ignores all answers but
 * the first daemon's. Asks for these of flags2, and returns those that the kernel has. */
uint32_t supervised_init(struct fuse_session *session, uint32_t flags2);
/* The number of the mounted file system, after that. */
dev_t supervised_device(void);
/* Reports that requests are being served. */
void supervised_ready(supervised_retire_fn *retire, void *arg);
/* Ends the process if its supervisor has just ended, so that it cannot pass for a healthy mount. */
void supervised_check(void);
__attribute__((noreturn)) void supervised_retire(void);
/* The mount ends when this process does. */
void supervised_ending(void);
/* REQUIRES: nothing uses the device any more. Without supervised_attach, it does nothing. */
void supervised_unmount(void);

#endif
