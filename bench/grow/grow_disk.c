/*
 * A large disk, as far as a chunkserver's store can tell: one data database of real size, which
 * bench/growth links under many names, and an index. Every copy has the sequence numbers of the
 * original, so a read here is the store's two steps done by hand: index lookup, then record.
 */
#include <fcntl.h>
#include <glob.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "chunkserver/store/store.h"
#include "chunkserver/store/store_index.h"
#include "common/base/base.h"
#include "grow.h"

#define DISK_CHUNK_BLOCKS 1024u
#define DISK_WRITE_BLOCKS 16u
#define DISK_WRITE_BYTES  (DISK_WRITE_BLOCKS * GFS_BLOCK_SIZE_BYTES)
#define DISK_IN_FLIGHT    32u
#define DISK_BULK_BYTES   (8u << 20) /* the chunkserver's defaults */
#define DISK_BUFFER_BYTES (64u << 20)
#define DISK_OPEN_MAX     8192u /* the largest default of data_dbs_open */
#define DISK_WARM_READS   10u   /* for each database; they fill every cache */
#define DISK_WARM_CHUNKS  200u  /* a lookup for so many opens each table of the index */
#define DISK_COLD_READS   500u
#define DISK_HEADER_BYTES 1024u /* at most, for each record */
#define DISK_ORIGINAL     "original/data-0000000000000001"

static void write_done(struct store_mutation *mutation, enum gfs_err err)
{
    if (err != GFS_OK) {
        atomic_store((_Atomic enum gfs_err *)mutation->arg, err);
    }
}

/* Writes as a stream does, until a second database has begun. */
static enum gfs_err original_fill(const struct grow_options *options, const char *path)
{
    static struct store_mutation mutations[DISK_IN_FLIGHT];
    static struct store_piece pieces[DISK_WRITE_BLOCKS];
    static uint8_t data[GFS_BLOCK_SIZE_BYTES];
    static _Atomic enum gfs_err failure;
    const struct store_options store_options = {.data_log = options->data_log,
                                                .data_db_max_bytes = options->db_size,
                                                .bulk_bytes = DISK_BULK_BYTES,
                                                .free_min_bytes = 1,
                                                .sync = true};
    struct store *store = NULL;
    bench_fill(data, sizeof data, 1);
    for (size_t i = 0; i < DISK_WRITE_BLOCKS; i++) {
        pieces[i] = (struct store_piece){data, sizeof data, crc32c(0, data, sizeof data)};
    }
    enum gfs_err err = store_open(path, &store_options, &store);
    uint64_t writes = options->db_size / DISK_WRITE_BYTES + 2ull * DISK_IN_FLIGHT;
    for (uint64_t i = 0; err == GFS_OK && failure == GFS_OK && i < writes; i++) {
        uint64_t block = i * DISK_WRITE_BLOCKS;
        struct store_mutation *mutation = &mutations[i % DISK_IN_FLIGHT];
        *mutation = (struct store_mutation){.op = STORE_OP_WRITE,
                                            .handle = block / DISK_CHUNK_BLOCKS + 1,
                                            .version = 1,
                                            .serial = i + 1,
                                            .create = true,
                                            .offset_bytes = (uint32_t)(block % DISK_CHUNK_BLOCKS) *
                                                            GFS_BLOCK_SIZE_BYTES,
                                            .length_bytes = DISK_WRITE_BYTES,
                                            .pieces = pieces,
                                            .piece_count = DISK_WRITE_BLOCKS,
                                            .done = write_done,
                                            .arg = (void *)&failure};
        err = store_submit(store, mutation);
        if (err == GFS_OK && (i + 1) % DISK_IN_FLIGHT == 0) {
            err = store_sync(store);
        }
    }
    store_close(store);
    return err != GFS_OK ? err : failure;
}

/* Full chunks, written in the order of their handles. */
static enum gfs_err index_fill(const char *path, uint64_t chunks)
{
    struct store_index *index = NULL;
    struct kv_batch *batch = kv_batch_new();
    enum gfs_err err = batch != NULL ? store_index_open(path, true, &index) : GFS_ERR_NO_MEMORY;
    uint64_t seq = 0;
    for (uint64_t handle = 1; err == GFS_OK && handle <= chunks; handle++) {
        for (uint32_t block = 0; block < DISK_CHUNK_BLOCKS; block++) {
            const struct store_extent extent = {++seq, 0, GFS_BLOCK_SIZE_BYTES};
            store_index_put_block(batch, handle, block, &extent, 1);
        }
        store_index_put_chunk(batch, &(struct store_entry){.handle = handle, .family = handle});
        store_index_put_applied(batch, seq);
        err = store_index_write(index, batch);
        kv_batch_clear(batch);
    }
    if (err == GFS_OK) {
        err = store_index_flush(index);
    }
    store_index_close(index);
    kv_batch_free(batch);
    return err;
}

bool grow_disk_fill(const struct grow_options *options, cJSON *report)
{
    char path[STORE_PATH_MAX];
    snprintf(path, sizeof path, "%s/original", options->data);
    enum gfs_err err = original_fill(options, path);
    if (err == GFS_OK) {
        snprintf(path, sizeof path, "%s/index", options->data);
        err = index_fill(path, options->files);
    }
    return err == GFS_OK || bench_fail("%s: %s", path, gfs_err_text(err));
}

struct disk {
    struct store_index *index;
    struct store_table chunks;
    struct store_log log;
    struct store_set *one; /* the database being read */
    uint64_t records;      /* in each database */
    uint64_t random;
};

static enum gfs_err disk_open(const struct grow_options *options, struct disk *disk)
{
    const struct store_log_options log_options = {.write_buffer_bytes = DISK_BUFFER_BYTES,
                                                  .needed_seq = UINT64_MAX,
                                                  .open_max = DISK_OPEN_MAX};
    char path[STORE_PATH_MAX];
    snprintf(path, sizeof path, "%s/index", options->data);
    enum gfs_err err = store_index_open(path, false, &disk->index);
    if (err == GFS_OK) {
        err = store_index_load(disk->index, &disk->chunks);
    }
    snprintf(path, sizeof path, "%s/copies", options->data);
    if (err == GFS_OK) {
        err = store_log_open(&disk->log, path, &log_options);
    }
    for (size_t i = 0; err == GFS_OK && i < disk->log.set->count; i++) {
        struct store_db *db = disk->log.set->dbs[i];
        db->first_seq = 1;
        db->upto_seq = disk->records + 1;
        db->aside = false; /* a segment has refused to open under the copy's name */
    }
    return err;
}

static enum gfs_err block_look_up(struct disk *disk, uint64_t handle)
{
    static struct store_extent extents[STORE_EXTENTS_MAX];
    struct store_block_iter iter = {0};
    uint32_t block = (uint32_t)(bench_random(&disk->random) % DISK_CHUNK_BLOCKS);
    size_t count;
    enum gfs_err err = store_block_iter_start(disk->index, &iter);
    if (err == GFS_OK) {
        store_block_iter_seek(&iter, handle, block);
        err = store_block_iter_next(&iter, &handle, &block, extents, &count);
    }
    store_block_iter_release(&iter);
    return err;
}

static enum gfs_err record_read(struct disk *disk, size_t database)
{
    struct store_pin pin = {0};
    disk->one->dbs[0] = disk->log.set->dbs[database];
    enum gfs_err err =
        store_log_read(disk->one, bench_random(&disk->random) % disk->records + 2, &pin);
    store_pin_release(&pin);
    return err;
}

/* The copies share their pages. Pages that the process has mapped stay. */
static void uncache(const char *data, const char *folder)
{
    char pattern[STORE_PATH_MAX];
    glob_t files = {0};
    snprintf(pattern, sizeof pattern, "%s/%s/*", data, folder);
    glob(pattern, GLOB_NOSORT, NULL, &files);
    for (size_t i = 0; i < files.gl_pathc; i++) {
        int fd = open(files.gl_pathv[i], O_RDONLY | O_CLOEXEC);
        if (fd >= 0) {
            posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
            close(fd);
        }
    }
    globfree(&files);
}

/* The number behind `label` in a file of the kernel's; 0 if there is none. */
static double counter(const char *path, const char *label)
{
    char text[4096] = "";
    FILE *file = fopen(path, "re");
    if (file != NULL) {
        text[fread(text, 1, sizeof text - 1, file)] = '\0';
        fclose(file);
    }
    const char *at = strstr(text, label);
    return at != NULL ? strtod(at + strlen(label), NULL) : 0;
}

static enum gfs_err cold_measure(const char *data, struct disk *disk, cJSON *report)
{
    char device[64];
    struct stat info = {0};
    enum gfs_err err = stat(data, &info) == 0 ? GFS_OK : GFS_ERR_LOCAL;
    snprintf(device, sizeof device, "/sys/dev/block/%u:%u/stat", major(info.st_dev),
             minor(info.st_dev));
    uncache(data, "index");
    double index_reads = 0, data_reads = 0;
    double bytes = counter("/proc/self/io", "read_bytes:");
    for (size_t i = 0; err == GFS_OK && i < DISK_COLD_READS; i++) {
        uncache(data, DISK_ORIGINAL);
        double before = counter(device, "");
        err = block_look_up(disk, bench_random(&disk->random) % disk->chunks.count + 1);
        double between = counter(device, "");
        if (err == GFS_OK) {
            err = record_read(disk, bench_random(&disk->random) % disk->log.set->count);
        }
        index_reads += between - before;
        data_reads += counter(device, "") - between;
    }
    cJSON_AddNumberToObject(report, "index_reads", index_reads / DISK_COLD_READS);
    cJSON_AddNumberToObject(report, "data_reads", data_reads / DISK_COLD_READS);
    cJSON_AddNumberToObject(report, "read_kib",
                            (counter("/proc/self/io", "read_bytes:") - bytes) / 1024 /
                                DISK_COLD_READS);
    return err;
}

/* The process ends right after this, so nothing is closed. */
bool grow_disk_read(const struct grow_options *options, cJSON *report)
{
    static struct disk disk = {.random = 1};
    glob_t descriptors = {0};
    disk.records = options->db_size / (GFS_BLOCK_SIZE_BYTES + DISK_HEADER_BYTES);
    disk.one = calloc(1, sizeof(*disk.one) + sizeof(struct store_db *));
    if (disk.one == NULL) {
        return bench_fail("out of memory");
    }
    disk.one->count = 1;
    enum gfs_err err = disk_open(options, &disk);
    for (size_t i = 0; err == GFS_OK && i < DISK_WARM_READS * disk.log.set->count; i++) {
        err = record_read(&disk, i % disk.log.set->count);
    }
    for (size_t i = 1; err == GFS_OK && i <= disk.chunks.count; i += DISK_WARM_CHUNKS) {
        err = block_look_up(&disk, i);
    }
    cJSON_AddNumberToObject(report, "memory_mib", counter("/proc/self/status", "RssAnon:") / 1024);
    cJSON_AddNumberToObject(report, "mapped_mib", counter("/proc/self/status", "RssFile:") / 1024);
    glob("/proc/self/fd/*", GLOB_NOSORT, NULL, &descriptors);
    cJSON_AddNumberToObject(report, "descriptors", (double)descriptors.gl_pathc);
    globfree(&descriptors);
    if (err == GFS_OK) {
        err = cold_measure(options->data, &disk, report);
    }
    return err == GFS_OK || bench_fail("%s: %s", options->data, gfs_err_text(err));
}
