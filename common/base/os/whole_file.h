/*
 * whole_file: a file that has its name only when all of it is there and on stable storage.
 * Floor 2. Blocks on the disk. Failures are in errno.
 */
#ifndef COMMON_WHOLE_FILE_H
#define COMMON_WHOLE_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#define WHOLE_FILE_PATH_BYTES 4352

struct whole_file {
    int fd; /* -1: none */
    char path[WHOLE_FILE_PATH_BYTES];
    char temporary[WHOLE_FILE_PATH_BYTES + 8];
};

/* In a directory that exists. EEXIST: the name is taken. */
bool whole_file_begin(struct whole_file *file, const char *dir, const char *name);
bool whole_file_write(struct whole_file *file, const void *data, size_t len_bytes);
/* Syncs it and gives it its name, durably. On failure nothing is left. */
bool whole_file_end(struct whole_file *file);
/* Removes the unfinished file. Does nothing after whole_file_end, or if none was begun. */
void whole_file_abandon(struct whole_file *file);

/* Creates or replaces the file, atomically and durably: a crash leaves the old or the new one,
 * complete. One caller at a time; it uses the name PATH.tmp. */
bool whole_file_replace(const char *path, mode_t mode, const void *data, size_t len_bytes);
/* Syncs the directory that contains path. */
bool whole_file_sync_name(const char *path);

#endif
