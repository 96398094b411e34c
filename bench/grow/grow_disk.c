/*
 * A large disk, as far as a chunkserver's store can tell. The store has one data database of real
 * size, and the chunks of the whole disk as snapshots of one chunk. bench/growth links that
 * database under many names. The links have the sequence numbers of the original, so no store
 * accepts them: they are a second data log in the same process, whose records are read by number.
 */
#include <fcntl.h>
#include <glob.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "chunkserver/repair/scrub.h"
#include "chunkserver/store/store_impl.h"
#include "common/base/base.h"
#include "grow.h"

#define DISK_CHUNK_BLOCKS   1024u
#define DISK_WRITE_BLOCKS   16u
#define DISK_WRITE_BYTES    (DISK_WRITE_BLOCKS * GFS_BLOCK_SIZE_BYTES)
#define DISK_IN_FLIGHT      32u
#define DISK_BULK_BYTES     (8u << 20) /* the chunkserver's defaults */
#define DISK_BUFFER_BYTES   (64u << 20)
#define DISK_OPEN_MAX       8192u /* the largest default of data_dbs_open */
#define DISK_WARM_READS     10u   /* for each database; they fill every cache */
#define DISK_WARM_READS_MAX 50000u
#define DISK_WARM_CHUNKS    200u /* a lookup for so many opens each table of the index */
#define DISK_COLD_READS     500u
#define DISK_HEADER_BYTES   1024u        /* at most, for each record */
#define DISK_FIRST_HANDLE   (1ull << 32) /* of the snapshots */
#define DISK_INDEX          "original/index"
#define DISK_ORIGINAL       "original/data-0000000000000001"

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

/* The records of the original's first chunk. */
struct source {
    struct store_entry entry;
    struct store_extent extents[DISK_CHUNK_BLOCKS + STORE_EXTENTS_MAX];
};

static enum gfs_err source_load(struct store_index *index, struct source *ret_source)
{
    struct store_table table;
    size_t count;
    store_table_init(&table);
    enum gfs_err err = store_index_load(index, &table);
    if (err == GFS_OK) {
        ret_source->entry = *store_table_find(&table, 1);
    }
    for (uint32_t block = 0; err == GFS_OK && block < DISK_CHUNK_BLOCKS; block++) {
        err = store_index_block(index, 1, block, &ret_source->extents[block], &count);
    }
    store_table_release(&table);
    return err;
}

/* Adds snapshots of the first chunk up to options->indexed, then empty chunks. */
static enum gfs_err index_fill(const struct grow_options *options, const char *path)
{
    static struct source source;
    struct store_index *index = NULL;
    struct kv_batch *batch = kv_batch_new();
    enum gfs_err err = batch != NULL ? store_index_open(path, false, &index) : GFS_ERR_NO_MEMORY;
    if (err == GFS_OK) {
        err = source_load(index, &source);
    }
    for (uint64_t i = 0; err == GFS_OK && i < options->files; i++) {
        struct store_entry entry = source.entry;
        entry.handle = DISK_FIRST_HANDLE + i;
        if (i >= options->indexed) {
            entry.family = entry.handle;
            entry.length_bytes = 0;
        }
        for (uint32_t block = 0; block < entry.length_bytes / GFS_BLOCK_SIZE_BYTES; block++) {
            store_index_put_block(batch, entry.handle, block, &source.extents[block], 1);
        }
        store_index_put_chunk(batch, &entry);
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
        snprintf(path, sizeof path, "%s/" DISK_INDEX, options->data);
        err = index_fill(options, path);
    }
    return err == GFS_OK || bench_fail("%s: %s", path, gfs_err_text(err));
}

struct disk {
    struct store *store;
    uint64_t indexed; /* chunks that have blocks */
    uint32_t blocks;  /* in each of them */
    _Atomic bool scrub_stops;
    enum gfs_err scrub_err;
    struct store_index *index; /* once the store is closed */
    struct store_log log;      /* of the links */
    struct store_set *one;     /* the database being read */
    uint64_t records;          /* in each database */
    uint64_t random;
};

static enum gfs_err disk_open(const struct grow_options *options, struct disk *disk)
{
    const struct store_log_options log_options = {.write_buffer_bytes = DISK_BUFFER_BYTES,
                                                  .needed_seq = UINT64_MAX,
                                                  .open_max = DISK_OPEN_MAX};
    char path[STORE_PATH_MAX];
    snprintf(path, sizeof path, "%s/original", options->data);
    enum gfs_err err = store_open(path, NULL, &disk->store);
    /* index_fill has not counted the snapshots as live, so the keeper would compact their data. */
    for (size_t i = 0; err == GFS_OK && i < disk->store->log.set->count; i++) {
        __atomic_add_fetch(&disk->store->log.set->dbs[i]->live_bytes,
                           options->indexed * DISK_CHUNK_BLOCKS * GFS_BLOCK_SIZE_BYTES,
                           __ATOMIC_RELAXED);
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
    uint32_t block = (uint32_t)(bench_random(&disk->random) % disk->blocks);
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
    uncache(data, DISK_INDEX);
    double index_reads = 0, data_reads = 0;
    double bytes = counter("/proc/self/io", "read_bytes:");
    for (size_t i = 0; err == GFS_OK && i < DISK_COLD_READS; i++) {
        uncache(data, DISK_ORIGINAL);
        double before = counter(device, "");
        err = block_look_up(disk, DISK_FIRST_HANDLE + bench_random(&disk->random) % disk->indexed);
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

/* As the scrubber, but without pauses, and only one step of each chunk. */
static void *scrub_main(void *arg)
{
    struct disk *disk = arg;
    for (uint64_t i = 0; !disk->scrub_stops && disk->scrub_err == GFS_OK; i++) {
        struct store_digest digest = {0};
        disk->scrub_err = store_digest(disk->store, DISK_FIRST_HANDLE + i % disk->indexed, 0, 0,
                                       SCRUB_STEP_BLOCKS, true, &digest);
        free(digest.crcs);
    }
    return NULL;
}

static enum gfs_err block_read(struct disk *disk)
{
    struct store_read *read = NULL;
    uint64_t handle = DISK_FIRST_HANDLE + bench_random(&disk->random) % disk->indexed;
    uint32_t block = (uint32_t)(bench_random(&disk->random) % disk->blocks);
    enum gfs_err err = store_read(disk->store, handle, 0, block * GFS_BLOCK_SIZE_BYTES,
                                  GFS_BLOCK_SIZE_BYTES, &read);
    store_read_release(read);
    return err;
}

/* Reads the store and every linked database at random, during a scrub. */
static enum gfs_err memory_measure(struct disk *disk, cJSON *report)
{
    pthread_t scrubber;
    struct store_chunk chunk;
    enum gfs_err err = store_chunk_get(disk->store, DISK_FIRST_HANDLE, &chunk);
    if (err != GFS_OK) {
        return err;
    }
    disk->blocks = chunk.length_bytes / GFS_BLOCK_SIZE_BYTES;
    if (pthread_create(&scrubber, NULL, scrub_main, disk) != 0) {
        return GFS_ERR_NO_MEMORY;
    }
    size_t count = disk->log.set->count;
    size_t reads = count + MIN(DISK_WARM_READS * count, DISK_WARM_READS_MAX);
    double peak_kib = 0;
    for (size_t i = 0; err == GFS_OK && i < reads; i++) {
        err = record_read(disk, i % count);
        if (err == GFS_OK) {
            err = block_read(disk);
        }
        double kib = counter("/proc/self/status", "RssAnon:");
        peak_kib = MAX(peak_kib, kib);
    }
    disk->scrub_stops = true;
    pthread_join(scrubber, NULL);
    cJSON_AddNumberToObject(report, "memory_mib", peak_kib / 1024);
    cJSON_AddNumberToObject(report, "resident_mib", counter("/proc/self/status", "VmHWM:") / 1024);
    return err != GFS_OK ? err : disk->scrub_err;
}

static enum gfs_err index_warm(const char *data, struct disk *disk)
{
    char path[STORE_PATH_MAX];
    snprintf(path, sizeof path, "%s/" DISK_INDEX, data);
    enum gfs_err err = store_index_open(path, false, &disk->index);
    for (size_t i = 0; err == GFS_OK && i < disk->indexed; i += DISK_WARM_CHUNKS) {
        err = block_look_up(disk, DISK_FIRST_HANDLE + i);
    }
    return err;
}

/* The process ends right after this, so nothing is closed. */
bool grow_disk_read(const struct grow_options *options, cJSON *report)
{
    static struct disk disk = {.random = 1};
    glob_t descriptors = {0};
    disk.indexed = options->indexed;
    disk.records = options->db_size / (GFS_BLOCK_SIZE_BYTES + DISK_HEADER_BYTES);
    disk.one = calloc(1, sizeof(*disk.one) + sizeof(struct store_db *));
    if (disk.one == NULL) {
        return bench_fail("out of memory");
    }
    disk.one->count = 1;
    enum gfs_err err = disk_open(options, &disk);
    if (err == GFS_OK) {
        err = memory_measure(&disk, report);
    }
    /* Pages that the store has mapped cannot be evicted, so its index is opened anew. */
    store_close(disk.store);
    glob("/proc/self/fd/*", GLOB_NOSORT, NULL, &descriptors);
    cJSON_AddNumberToObject(report, "descriptors", (double)descriptors.gl_pathc);
    globfree(&descriptors);
    if (err == GFS_OK) {
        err = index_warm(options->data, &disk);
    }
    if (err == GFS_OK) {
        err = cold_measure(options->data, &disk, report);
    }
    return err == GFS_OK || bench_fail("%s: %s", options->data, gfs_err_text(err));
}
