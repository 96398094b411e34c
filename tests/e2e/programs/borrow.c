/* borrow MASTER PATH: copies a file to stdout with gfs_read_borrow, in requests of 256 KiB. */
#include <gfs.h>
#include <stdio.h>

int main(int argc, char **argv)
{
    const struct gfs_options options = {.request_bytes = 256U << 10};
    struct gfs *fs = NULL;
    struct gfs_file *file = NULL;
    if (argc != 3 || gfs_connect(argv[1], &options, &fs) != GFS_OK ||
        gfs_open(fs, argv[2], GFS_OPEN_READ, NULL, &file) != GFS_OK) {
        return 1;
    }
    for (size_t len_bytes = 1; len_bytes > 0;) {
        const void *data = NULL;
        if (gfs_read_borrow(file, UINT64_MAX, &data, &len_bytes) != GFS_OK ||
            len_bytes > options.request_bytes || fwrite(data, 1, len_bytes, stdout) != len_bytes) {
            return 2;
        }
    }
    gfs_abandon(file);
    gfs_disconnect(fs);
    return 0;
}
