#include "bdi.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

void bdi_raise_read_ahead(const char *mountpoint)
{
    /* An ordinary stat would wait for this daemon. */
    struct statx st;
    if (statx(AT_FDCWD, mountpoint, AT_STATX_DONT_SYNC, 0, &st) != 0 || st.stx_dev_major != 0) {
        return;
    }
    char path[64];
    snprintf(path, sizeof(path), "/sys/class/bdi/0:%u/read_ahead_kb", st.stx_dev_minor);
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd >= 0) {
        dprintf(fd, "%u\n", BDI_READ_AHEAD_BYTES >> 10);
        close(fd);
    }
}
