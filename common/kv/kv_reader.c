/*
 * kv_reader: see kv_reader.h; the file formats are in kv_format.h. Layer 4.
 *
 * A table is opened for each read. A cached descriptor would keep the space of a table that LevelDB
 * has removed. The lock is never held while the disk works.
 */
#include "kv_reader.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utlist.h>

#include "common/seal/seal.h"
#include "kv_format.h"
#include "kv_sealed.h"

#define CACHE_BYTES        (32u << 20) /* the indexes of about 200 GiB in records of 64 KiB */
#define CACHE_BUCKETS      16384u
#define NAME_BYTES         64u
#define MANIFEST_MAX_BYTES (64u << 20)
#define ADVICE_BYTES       (512u << 10) /* Linux's limit for one request, on many disks */

struct kv_reader {
    const char *path;
    struct kv_sealed sealed;
    uint64_t id;
    /* under the cache's lock */
    struct kv_table_file *tables; /* NULL: not loaded */
    size_t table_count;
};

struct table_index {
    struct table_index *prev, *next; /* the one used last is last */
    struct table_index *in_bucket;
    uint64_t reader_id;
    uint32_t file_number;
    struct kv_block *blocks;
    size_t block_count;
};

struct kv_run {
    atomic_uint refs;
    const struct kv_reader *reader;
    struct kv_table_file table;
    uint64_t first, last;
    uint32_t start_bytes; /* of data, in the file */
    uint8_t *data;
    struct kv_entries entries;
    struct kv_bytes key, value; /* decrypted */
    size_t next_block;
    size_t block_count;
    struct kv_block blocks[];
};

static struct {
    pthread_mutex_t lock;
    _Atomic uint64_t last_id;
    size_t bytes;
    struct table_index *all;
    struct table_index *buckets[CACHE_BUCKETS];
} cache = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* ---- files ---- */

static int file_open(const struct kv_reader *reader, const char *name)
{
    char path[PATH_MAX + NAME_BYTES];
    snprintf(path, sizeof(path), "%s/%s", reader->path, name);
    /* Without O_NOATIME a random read would also write the inode. It needs the file's owner. */
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOATIME);
    return fd < 0 && errno == EPERM ? open(path, O_RDONLY | O_CLOEXEC) : fd;
}

static int table_open(const struct kv_reader *reader, const struct kv_table_file *table)
{
    char name[NAME_BYTES];
    snprintf(name, sizeof(name), "%06u.ldb", (unsigned)table->file_number);
    return file_open(reader, name);
}

/* malloc'd, with a NUL behind it. NULL: any failure. */
static uint8_t *range_read(int fd, uint64_t offset, size_t len_bytes)
{
    uint8_t *data = malloc(len_bytes + 1);
    if (data == NULL || pread(fd, data, len_bytes, (off_t)offset) != (ssize_t)len_bytes) {
        free(data);
        return NULL;
    }
    data[len_bytes] = '\0';
    return data;
}

/* Likewise, a whole file of at most max_bytes. */
static uint8_t *file_read(const struct kv_reader *reader, const char *name, size_t max_bytes,
                          size_t *ret_bytes)
{
    struct stat info;
    uint8_t *data = NULL;
    int fd = file_open(reader, name);
    if (fd < 0) {
        return NULL;
    }
    if (fstat(fd, &info) == 0 && (uint64_t)info.st_size <= max_bytes) {
        *ret_bytes = (size_t)info.st_size;
        data = range_read(fd, 0, *ret_bytes);
    }
    close(fd);
    return data;
}

/* ---- the list of tables ---- */

struct kv_reader *kv_reader_new(const char *path, size_t (*clear)(const void *key, size_t key_bytes,
                                                                  size_t *ret_handle_at))
{
    struct kv_reader *reader = malloc(sizeof(*reader));
    if (reader != NULL) {
        *reader = (struct kv_reader){.path = path,
                                     .sealed = {seal_installed(), clear},
                                     .id = ++cache.last_id};
    }
    return reader;
}

/* Its indexes leave the cache by age. */
void kv_reader_free(struct kv_reader *reader)
{
    if (reader != NULL) {
        free(reader->tables);
    }
    free(reader);
}

static void tables_set(struct kv_reader *reader, struct kv_table_file *take_tables, size_t count)
{
    pthread_mutex_lock(&cache.lock);
    free(reader->tables);
    reader->tables = take_tables;
    reader->table_count = take_tables != NULL ? count : 0;
    pthread_mutex_unlock(&cache.lock);
}

void kv_reader_forget(struct kv_reader *reader)
{
    tables_set(reader, NULL, 0);
}

void kv_reader_load(struct kv_reader *reader)
{
    size_t len_bytes = 0, count = 0;
    pthread_mutex_lock(&cache.lock);
    bool is_loaded = reader->tables != NULL;
    pthread_mutex_unlock(&cache.lock);
    char *name = is_loaded ? NULL : (char *)file_read(reader, "CURRENT", NAME_BYTES, &len_bytes);
    if (name == NULL) {
        return;
    }
    name[strcspn(name, "\n/")] = '\0';
    uint8_t *manifest = file_read(reader, name, MANIFEST_MAX_BYTES, &len_bytes);
    if (manifest != NULL) {
        struct kv_table_file *tables = kv_format_manifest(manifest, len_bytes, &count);
        tables_set(reader, tables, count);
    }
    free(manifest);
    free(name);
}

/* The last table that begins at or before the number. */
static bool table_find(const struct kv_reader *reader, uint64_t number,
                       struct kv_table_file *ret_table)
{
    size_t low = 0;
    pthread_mutex_lock(&cache.lock);
    for (size_t high = reader->table_count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (reader->tables[middle].first_number <= number) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (low > 0) {
        *ret_table = reader->tables[low - 1];
    }
    pthread_mutex_unlock(&cache.lock);
    return low > 0;
}

/* ---- the cache of indexes: under its lock ---- */

static struct table_index **bucket_of(uint64_t reader_id, uint32_t file_number)
{
    return &cache.buckets[(reader_id * 2654435761u + file_number) % CACHE_BUCKETS];
}

static size_t index_bytes(const struct table_index *index)
{
    return sizeof(*index) + index->block_count * sizeof(index->blocks[0]);
}

static struct table_index *cache_find(uint64_t reader_id, uint32_t file_number)
{
    struct table_index *index = *bucket_of(reader_id, file_number);
    while (index != NULL && (index->reader_id != reader_id || index->file_number != file_number)) {
        index = index->in_bucket;
    }
    if (index != NULL) {
        DL_DELETE(cache.all, index);
        DL_APPEND(cache.all, index);
    }
    return index;
}

/* Two threads may add the same index; the unused one ages. */
static void cache_add(struct table_index *take_index)
{
    while (cache.all != NULL && cache.bytes + index_bytes(take_index) > CACHE_BYTES) {
        struct table_index *oldest = cache.all;
        DL_DELETE(cache.all, oldest);
        LL_DELETE2(*bucket_of(oldest->reader_id, oldest->file_number), oldest, in_bucket);
        cache.bytes -= index_bytes(oldest);
        free(oldest->blocks);
        free(oldest);
    }
    DL_APPEND(cache.all, take_index);
    LL_PREPEND2(*bucket_of(take_index->reader_id, take_index->file_number), take_index, in_bucket);
    cache.bytes += index_bytes(take_index);
}

/* ---- reading ---- */

static struct table_index *index_read(const struct kv_reader *reader,
                                      const struct kv_table_file *table, int fd)
{
    struct stat info;
    struct table_index *index = fstat(fd, &info) == 0 ? malloc(sizeof(*index)) : NULL;
    if (index == NULL) {
        return NULL;
    }
    *index = (struct table_index){.reader_id = reader->id, .file_number = table->file_number};
    uint64_t file_bytes = (uint64_t)info.st_size;
    size_t len_bytes = table->tail_bytes < file_bytes ? table->tail_bytes : (size_t)file_bytes;
    uint8_t *tail = range_read(fd, file_bytes - len_bytes, len_bytes);
    if (tail != NULL) {
        index->blocks =
            kv_format_index(tail, len_bytes, file_bytes, table->first_number, &index->block_count);
    }
    free(tail);
    if (index->blocks == NULL) {
        free(index);
        return NULL;
    }
    return index;
}

/* The block that has the number, counted from the table's first; at most the last block. */
static size_t block_find(const struct table_index *index, uint64_t number)
{
    size_t low = 0;
    for (size_t high = index->block_count - 1; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (index->blocks[middle].end_number <= number) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* A run with its blocks, but without their data. */
static struct kv_run *run_new(const struct kv_reader *reader, const struct kv_table_file *table,
                              const struct table_index *index, uint64_t first, uint64_t last)
{
    size_t from = block_find(index, first - table->first_number);
    size_t to = block_find(index, last - table->first_number);
    size_t count = to > from ? to - from + 1 : 1;
    struct kv_run *run = malloc(sizeof(*run) + count * sizeof(run->blocks[0]));
    if (run == NULL) {
        return NULL;
    }
    *run = (struct kv_run){.refs = 1,
                           .reader = reader,
                           .table = *table,
                           .first = first,
                           .last = last,
                           .start_bytes = from > 0 ? index->blocks[from - 1].end_bytes : 0,
                           .block_count = count};
    memcpy(run->blocks, &index->blocks[from], count * sizeof(run->blocks[0]));
    return run;
}

static struct kv_run *run_locate(const struct kv_reader *reader, const struct kv_table_file *table,
                                 int fd, uint64_t first, uint64_t last)
{
    pthread_mutex_lock(&cache.lock);
    struct table_index *index = cache_find(reader->id, table->file_number);
    if (index == NULL) {
        pthread_mutex_unlock(&cache.lock);
        index = index_read(reader, table, fd);
        if (index == NULL) {
            return NULL;
        }
        pthread_mutex_lock(&cache.lock);
        cache_add(index);
    }
    struct kv_run *run = run_new(reader, table, index, first, last);
    pthread_mutex_unlock(&cache.lock);
    return run;
}

static uint32_t run_end_bytes(const struct kv_run *run)
{
    return run->blocks[run->block_count - 1].end_bytes;
}

struct kv_run *kv_reader_read(struct kv_reader *reader, uint64_t first, uint64_t last)
{
    struct kv_table_file table;
    kv_reader_load(reader);
    int fd = table_find(reader, first, &table) ? table_open(reader, &table) : -1;
    if (fd < 0) {
        return NULL;
    }
    struct kv_run *run = run_locate(reader, &table, fd, first, last);
    if (run != NULL) {
        run->data = range_read(fd, run->start_bytes, run_end_bytes(run) - run->start_bytes);
    }
    close(fd);
    if (run != NULL && run->data == NULL) {
        free(run);
        return NULL;
    }
    return run;
}

static bool run_step(struct kv_run *run)
{
    while (!kv_entries_next(&run->entries)) {
        size_t i = run->next_block;
        if (i == run->block_count) {
            return false;
        }
        uint32_t start_bytes = i > 0 ? run->blocks[i - 1].end_bytes : run->start_bytes;
        kv_entries_start(&run->entries, run->data + (start_bytes - run->start_bytes),
                         run->blocks[i].end_bytes - start_bytes);
        run->next_block++;
    }
    return true;
}

/* The plaintext replaces the longer ciphertext. */
static bool run_decrypt(struct kv_run *run, struct kv_scan_record *record)
{
    const struct kv_sealed *sealed = &run->reader->sealed;
    if (kv_sealed_show(sealed, record->key, record->key_bytes, &run->key) != GFS_OK ||
        kv_sealed_open(sealed, run->key.data, run->key.len_bytes, record->key, record->key_bytes,
                       record->value, record->value_bytes, &run->value) != GFS_OK) {
        return false;
    }
    memcpy(run->data + (record->value - run->data), run->value.data, run->value.len_bytes);
    record->key = run->key.data;
    record->key_bytes = run->key.len_bytes;
    record->value_bytes = run->value.len_bytes;
    return true;
}

bool kv_run_next(struct kv_run *run, struct kv_scan_record *ret_record)
{
    const struct kv_entries *entry = &run->entries;
    while (run_step(run) && entry->number <= run->last) {
        if (entry->is_deletion || entry->number < run->first) {
            continue;
        }
        struct kv_scan_record record = {entry->key, entry->value.at, entry->key_bytes,
                                        (size_t)(entry->value.end - entry->value.at)};
        if (run->reader->sealed.seal != NULL && !run_decrypt(run, &record)) {
            return false;
        }
        *ret_record = record;
        return true;
    }
    return false;
}

void kv_run_read_ahead(const struct kv_run *run, size_t bytes)
{
    int fd = table_open(run->reader, &run->table);
    if (fd < 0) {
        return;
    }
    for (size_t done = 0; done < bytes; done += ADVICE_BYTES) {
        size_t step = bytes - done < ADVICE_BYTES ? bytes - done : ADVICE_BYTES;
        posix_fadvise(fd, (off_t)(run_end_bytes(run) + done), (off_t)step, POSIX_FADV_WILLNEED);
    }
    close(fd);
}

void kv_run_ref(struct kv_run *run)
{
    run->refs++;
}

void kv_run_unref(struct kv_run *run)
{
    if (--run->refs > 0) {
        return;
    }
    kv_bytes_release(&run->key);
    kv_bytes_release(&run->value);
    free(run->data);
    free(run);
}
