/*
 * kv_reader: reads a database's tables without opening the database. Part of kv.h. Layer 4.
 *
 * Opening a LevelDB writes and syncs a manifest, and each open table keeps its index in memory. A
 * reader writes nothing, holds no descriptor and no mapping, and keeps 16 bytes for each table. The
 * indexes of the tables are in one cache of fixed size for the whole process.
 *
 * It is for databases whose keys begin with a number (8 bytes, big-endian, not encrypted) that only
 * grows, and are longer than that. It does not see LevelDB's log or deletions, and does not verify
 * values. So the caller must verify each record, and must ask LevelDB about any that it does not
 * get: a reader reports no errors. Thread-safe; LevelDB may have the database open.
 */
#ifndef COMMON_KV_READER_H
#define COMMON_KV_READER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct kv_reader;
struct kv_run;

/* Of a run, or of a kv_scan. */
struct kv_scan_record {
    const uint8_t *key;
    const uint8_t *value;
    size_t key_bytes;
    size_t value_bytes;
};

/* No I/O. path must outlive it; clear is that of struct kv_options. NULL: no memory. */
struct kv_reader *kv_reader_new(const char *path, size_t (*clear)(const void *key, size_t key_bytes,
                                                                  size_t *ret_handle_at));
/* All its runs must be gone. NULL is fine. */
void kv_reader_free(struct kv_reader *reader);
/* Reads the list of tables from the manifest, unless it has one. The first read does that too. */
void kv_reader_load(struct kv_reader *reader);
/* Drops that list, because the database may have changed. */
void kv_reader_forget(struct kv_reader *reader);

/* Reads the records with the numbers [first, last] in one request, as far as they are in the same
 * table. One more request fetches that table's index if it is not cached. NULL: any failure. */
struct kv_run *kv_reader_read(struct kv_reader *reader, uint64_t first, uint64_t last);
/* The key is valid until the next call, the value as long as the run. For one thread. */
bool kv_run_next(struct kv_run *run, struct kv_scan_record *ret_record);
/* A hint: this many bytes after the run will be read soon. */
void kv_run_read_ahead(const struct kv_run *run, size_t bytes);
void kv_run_ref(struct kv_run *run);
void kv_run_unref(struct kv_run *run);

#endif
