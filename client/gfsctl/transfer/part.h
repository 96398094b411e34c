/*
 * part: what put --resume and get --resume keep of a file until all of it is there: .NAME.gfspart
 * beside the name. Whoever goes on with one checks at the end, by CRC-32C, that it is the file.
 */
#ifndef GFSCTL_PART_H
#define GFSCTL_PART_H

#include <stdbool.h>
#include <stdint.h>

/* Heap. Names that begin alike and are too long to be kept whole differ by a checksum. */
char *part_path(const char *target);
/* CRC-32C of the next len_bytes of fd, whose position is then behind them. False: there are fewer,
 * errno says why, 0 for the end of the file, or we were interrupted: EINTR. */
bool part_crc(int fd, uint64_t len_bytes, uint32_t *ret_crc);

#endif
