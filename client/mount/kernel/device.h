/* device: the kernel's end of a mount, for a process that serves no requests. Layer 7. */
#ifndef MOUNT_DEVICE_H
#define MOUNT_DEVICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define DEVICE_RESENT (1ULL << 63) /* in the number of a request that the kernel sends again */

struct device {
    struct fuse_session *session; /* NULL: not mounted */
    int fd;
    dev_t number; /* of the file system */
    bool can_resend;
    size_t init_bytes;
    uint64_t init[1024]; /* the kernel's first request; a read needs so much space */
};

/* Logs its failure. */
bool device_mount(struct device *device, const char *mountpoint, const char *options);
/* Follows a mount that has moved, and leaves another one at `mountpoint` alone. */
void device_unmount(struct device *device, const char *mountpoint);
/* The number of the file system there, without a request to it. 0: see errno. */
dev_t device_number(const char *mountpoint);
/* Whether it was unmounted or aborted. */
bool device_is_gone(int fd);
/* Queues the unanswered requests again. False: the kernel is older than 6.9. */
bool device_resend(int fd);
/*
 * Fails all requests with ENOTCONN until nobody has the pipe open for writing. A killed daemon
 * cannot exit while one of its invalidations waits for a request. Async-signal-safe.
 */
void device_refuse(int fd, dev_t number, int pipe_fd);
/* Raises the kernel's size of a file, if that is smaller. It may wait for the last page. */
void device_extend_size(int fd, uint64_t node, uint64_t size_bytes);

#endif
