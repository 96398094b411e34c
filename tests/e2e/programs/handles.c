/*
 * Mixes records with other calls on one open file, and uses a connection after a fork. Prints "ok"
 * at the end. Run by test_libgfs.py: handles ADDR:PORT.
 */
#include <gfs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK(condition)                                                                          \
    do {                                                                                          \
        if (!(condition)) {                                                                       \
            fprintf(stderr, "%s:%d: %s: %s\n", __FILE__, __LINE__, #condition, gfs_last_error()); \
            _exit(1);                                                                             \
        }                                                                                         \
    } while (0)

static struct gfs_file *make(struct gfs *fs, const char *path)
{
    struct gfs_file *file = NULL;
    int flags = GFS_OPEN_READ | GFS_OPEN_WRITE | GFS_OPEN_CREATE;
    CHECK(gfs_open(fs, path, flags, NULL, &file) == GFS_OK);
    return file;
}

static uint64_t append(struct gfs_file *file, const char *text)
{
    uint64_t offset = 0;
    CHECK(gfs_append(file, text, strlen(text) + 1, &offset) == GFS_OK);
    return offset;
}

static bool has_record(struct gfs_file *file, uint64_t offset, const char *text)
{
    const void *record = NULL;
    size_t len = 0;
    return gfs_read_record(file, &offset, &record, &len) == GFS_OK && record != NULL &&
           strcmp(record, text) == 0;
}

static void records_follow_truncations(struct gfs *fs)
{
    struct gfs_file *file = make(fs, "/log");
    uint64_t size = 0;
    append(file, "first");
    uint64_t second = append(file, "old");
    CHECK(has_record(file, 0, "first") && gfs_ftruncate(file, second) == GFS_OK);
    CHECK(append(file, "own") == second && has_record(file, second, "own"));
    CHECK(gfs_truncate(fs, "/log", second) == GFS_OK);
    struct gfs_file *other = make(fs, "/log");
    CHECK(append(other, "new") == second && gfs_close(other) == GFS_OK);
    CHECK(gfs_wait(file, second, 1000, &size) == GFS_OK && has_record(file, second, "new"));
    CHECK(has_record(file, 0, "first") && !has_record(file, UINT64_MAX, ""));
    CHECK(gfs_close(file) == GFS_OK);
}

static void a_record_follows_buffered_writes(struct gfs *fs)
{
    struct gfs_file *file = make(fs, "/mixed");
    CHECK(gfs_write(file, "header", 6) == GFS_OK);
    uint64_t offset = append(file, "record");
    CHECK(gfs_sync(file) == GFS_OK && offset >= 6 && has_record(file, offset, "record"));
    CHECK(gfs_close(file) == GFS_OK);
}

static void a_child_is_refused_and_harms_nothing(struct gfs *fs)
{
    struct gfs_file *file = make(fs, "/parents"), *other = make(fs, "/parents");
    struct gfs_attr attr;
    size_t len = 0;
    int status = 0;
    CHECK(gfs_write(file, "data", 4) == GFS_OK);
    if (fork() == 0) {
        alarm(60);
        CHECK(gfs_stat(fs, "/", &attr) == GFS_ERR_INVAL && strstr(gfs_last_error(), "fork"));
        CHECK(gfs_pread(file, 0, &attr, 1, &len) == GFS_ERR_INVAL);
        CHECK(gfs_write(file, "x", 1) == GFS_ERR_INVAL && gfs_sync(file) == GFS_ERR_INVAL);
        CHECK(gfs_append(file, "x", 1, NULL) == GFS_ERR_INVAL && gfs_close(file) == GFS_ERR_INVAL);
        gfs_abandon(other);
        gfs_disconnect(fs);
        _exit(0);
    }
    CHECK(wait(&status) > 0 && status == 0);
    CHECK(gfs_close(file) == GFS_OK && gfs_close(other) == GFS_OK);
    CHECK(gfs_stat(fs, "/parents", &attr) == GFS_OK && attr.size_bytes == 4);
}

int main(int argc, char **argv)
{
    struct gfs *fs = NULL;
    CHECK(argc == 2 && gfs_connect(argv[1], NULL, &fs) == GFS_OK);
    records_follow_truncations(fs);
    a_record_follows_buffered_writes(fs);
    a_child_is_refused_and_harms_nothing(fs);
    gfs_disconnect(fs);
    puts("ok");
    return 0;
}
