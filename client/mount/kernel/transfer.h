/*
 * transfer: reads requests from /dev/fuse, and writes replies. Layer 7.
 *
 * If a thread dies while the kernel copies a request or a reply, and that needs a page fault, the
 * kernel fails the request with EIO instead of keeping it for a successor.
 */
#ifndef MOUNT_TRANSFER_H
#define MOUNT_TRANSFER_H

#include <stdint.h>
#include <sys/uio.h>

ssize_t transfer_read(int fd, void *buffer, size_t size_bytes);
/* For struct fuse_custom_io. */
ssize_t transfer_write(int fd, struct iovec *parts, int count, void *arg);
/* Waits for the running transfers. Later ones never return. */
void transfer_stop(void);
/* Around the reply to INIT, with flags that libfuse does not know, and then with 0. */
void transfer_add_to_init(uint32_t flags2);

#endif
