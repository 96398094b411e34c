#include "part.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "common/base/base.h"

#define PART_NAME_BYTES   200
#define PART_BUFFER_BYTES (1u << 20)

char *part_path(const char *target)
{
    const char *name = ctl_basename(target);
    size_t size = strlen(target) + 64;
    char *path = ctl_alloc(size);
    char tag[16] = "";
    if (strlen(name) > PART_NAME_BYTES)
        snprintf(tag, sizeof tag, ".%08x", crc32c(0, name, strlen(name)));
    snprintf(path, size, "%.*s.%.*s%s.gfspart", (int)(name - target), target, PART_NAME_BYTES, name,
             tag);
    return path;
}

bool part_crc(int fd, uint64_t len_bytes, uint32_t *ret_crc)
{
    char *buffer = ctl_alloc(PART_BUFFER_BYTES);
    uint32_t crc = 0;
    ssize_t len = 1;
    while (len_bytes > 0 && len > 0 && !interrupt_pending()) {
        len = read(fd, buffer, len_bytes < PART_BUFFER_BYTES ? len_bytes : PART_BUFFER_BYTES);
        if (len > 0) {
            crc = crc32c(crc, buffer, (size_t)len);
            len_bytes -= (uint64_t)len;
        }
    }
    if (len == 0)
        errno = 0;
    else if (len > 0 && len_bytes > 0)
        errno = EINTR;
    free(buffer);
    *ret_crc = crc;
    return len_bytes == 0;
}
