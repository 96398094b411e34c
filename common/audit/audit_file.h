/* audit_file: DIR/audit.log, and its rotated files. Floor 4. Blocks on the disk; one thread. */
#ifndef COMMON_AUDIT_FILE_H
#define COMMON_AUDIT_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define AUDIT_FILE_NAME       "audit.log"
#define AUDIT_FILE_PATH_BYTES 4128

struct audit_file {
    char path[AUDIT_FILE_PATH_BYTES];
    uint64_t max_bytes;
    uint32_t old_max; /* files kept besides it */
    int fd;           /* -1: not open */
    uint64_t bytes;
    dev_t device;
    ino_t inode;
};

/* False: the path is too long. The file is opened only when there is something to write. */
bool audit_file_init(struct audit_file *file, const char *dir, uint64_t max_bytes,
                     uint32_t old_max);
void audit_file_release(struct audit_file *file);
/* Opens the file, again if it was moved or removed. False: errno says why. */
bool audit_file_open(struct audit_file *file);
/* The file must be open. Writes all lines or none; rotates the file when it is full. */
bool audit_file_write(struct audit_file *file, const void *lines, size_t len_bytes);

#endif
