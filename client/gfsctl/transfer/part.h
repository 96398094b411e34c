/*
 * part: what put --resume and get --resume keep of a file until all of it is there: .NAME.gfspart
 * beside the name. A resumed transfer verifies the whole part by its fingerprint at the end.
 */
#ifndef GFSCTL_PART_H
#define GFSCTL_PART_H

/* Heap. Names too long to keep whole get a checksum, so that they stay distinct. */
char *part_path(const char *target);

#endif
