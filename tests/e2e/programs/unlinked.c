/*
 * Keeps files open while the test removes them and restarts the master. It prints a line after each
 * step, and reads one before the next. Run by test_master_sessions.py:
 * unlinked ADDR:PORT PATH...
 */
#include <gfs_inode.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FILES_MAX 8

#define CHECK(condition)                                                                          \
    do {                                                                                          \
        if (!(condition)) {                                                                       \
            fprintf(stderr, "%s:%d: %s: %s\n", __FILE__, __LINE__, #condition, gfs_last_error()); \
            exit(1);                                                                              \
        }                                                                                         \
    } while (0)

static void end_step(const char *name)
{
    CHECK(puts(name) >= 0 && fflush(stdout) == 0);
    CHECK(getchar() == '\n');
}

static void write_at(struct gfs_file *file, uint64_t offset, const char *text)
{
    CHECK(gfs_pwrite(file, offset, text, strlen(text)) == GFS_OK);
    CHECK(gfs_sync(file) == GFS_OK);
}

static void expect(struct gfs *fs, struct gfs_file *file, const char *text)
{
    char data[64];
    size_t len_bytes = 0;
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    const struct gfs_call call = {.struct_size = sizeof(call), .file = file};
    CHECK(gfs_pread(file, 0, data, sizeof(data), &len_bytes) == GFS_OK);
    CHECK(len_bytes == strlen(text) && memcmp(data, text, len_bytes) == 0);
    CHECK(gfs_stat_at(fs, gfs_file_inode(file), "", &attr, &call) == GFS_OK);
    CHECK(attr.nlink == 0 && attr.size_bytes == len_bytes);
}

int main(int argc, char **argv)
{
    struct gfs *fs = NULL;
    struct gfs_file *files[FILES_MAX];
    int count = argc - 2;
    CHECK(count > 0 && count <= FILES_MAX);
    CHECK(gfs_connect(argv[1], NULL, &fs) == GFS_OK);
    for (int i = 0; i < count; i++) {
        CHECK(gfs_open_at(fs, 0, argv[2 + i], GFS_OPEN_READ | GFS_OPEN_WRITE | GFS_OPEN_CREATE,
                          NULL, &files[i], NULL, NULL) == GFS_OK);
        write_at(files[i], 0, "named");
    }
    end_step("opened");
    for (int i = 0; i < count; i++) {
        write_at(files[i], 5, " removed");
        expect(fs, files[i], "named removed");
    }
    end_step("written");
    for (int i = 0; i < count; i++) {
        expect(fs, files[i], "named removed");
        CHECK(gfs_ftruncate(files[i], 8) == GFS_OK);
        write_at(files[i], 8, "started");
        expect(fs, files[i], "named restarted");
        CHECK(gfs_close(files[i]) == GFS_OK);
    }
    end_step("closed");
    gfs_disconnect(fs);
    return 0;
}
