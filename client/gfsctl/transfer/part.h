/*
 * part: what put --resume and get --resume keep of a file until all of it is there: .NAME.gfspart
 * beside the name. A resumed transfer verifies the whole part by CRC-32C at the end.
 */
#ifndef GFSCTL_PART_H
#define GFSCTL_PART_H

#include <stdbool.h>
#include <stdint.h>

/* Heap. Names too long to keep whole get a checksum, so that they stay distinct. */
char *part_path(const char *target);
/* Reads the next len_bytes of fd and returns their CRC-32C. False on a short read, with errno set:
 * 0 at the end of the file, EINTR if interrupted. */
bool part_crc(int fd, uint64_t len_bytes, uint32_t *ret_crc);

#endif
