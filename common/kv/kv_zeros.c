#include "kv_zeros.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/process/process.h"
#include "kv_files.h"
#include "kv_log.h"

#define IDLE_SYNCS      64U         /* between two looks at a log without zeros */
#define SMALL_MAX_BYTES (16U << 10) /* on average; for larger writes the zeros cost too much */

bool kv_zeros_are_due(struct kv_zeros *zeros, uint64_t position)
{
    zeros->syncs++;
    if (zeros->end > zeros->from ? position < zeros->end : zeros->syncs < IDLE_SYNCS) {
        return false;
    }
    if (position - zeros->from <= (uint64_t)zeros->syncs * SMALL_MAX_BYTES) {
        return true;
    }
    zeros->from = zeros->end = position;
    zeros->syncs = 0;
    return false;
}

/* The length comes first, so that a crash leaves either the old one or the new one. The zeros go
 * page by page, or the kernel would use a large folio, and might write all of it at each sync. */
static bool fill_with_zeros(int fd, off_t from, off_t to)
{
    static const uint8_t ZEROS[4096];
    bool is_good = ftruncate(fd, to) == 0;
    while (is_good && from < to) {
        size_t bytes = sizeof(ZEROS) - (size_t)from % sizeof(ZEROS);
        is_good = pwrite(fd, ZEROS, bytes, from) == (ssize_t)bytes;
        from += (off_t)bytes;
    }
    return is_good;
}

/* Returns the number of zeros. */
static uint64_t extend_log(const char *path)
{
    struct kv_files files = {0};
    if (kv_files_list(path, false, &files) != GFS_OK) {
        return 0;
    }
    char name[WHOLE_FILE_PATH_BYTES];
    snprintf(name, sizeof(name), "%s/%06" PRIu64 ".log", path, files.newest_log);
    int fd = open(name, O_WRONLY | O_CLOEXEC);
    if (fd < 0) {
        return 0;
    }
    off_t end = lseek(fd, 0, SEEK_END);
    off_t new_end = end > 0 ? roundup(end, KV_LOG_STEP_BYTES) : end;
    if (new_end > end && !fill_with_zeros(fd, end, new_end)) {
        int result = ftruncate(fd, end); /* a full disk needs the space */
        (void)result;                    /* a hole reads as zeros too */
        new_end = end;
    }
    close(fd);
    return (uint64_t)(new_end - end);
}

void kv_zeros_write(struct kv_zeros *zeros, const char *path, uint64_t position)
{
    *zeros =
        (struct kv_zeros){.from = position, .end = position + extend_log(path), .has_begun = true};
}
