/* sim_kv_reader: common/kv/kv_reader.h on a simulated disk. It sees only what was flushed. */
#include <assert.h>
#include <endian.h>
#include <stdlib.h>

#include "sim_disk.h"

#define READER_TABLE_KEYS 5u
#define READER_MAX_US     60u
#define READER_FAILS_1000 50u

struct kv_reader {
    const char *path;
};

struct kv_run {
    unsigned refs;
    unsigned left;
    uint64_t flushed_number;
    const struct sim_key *key;
};

struct kv_reader *kv_reader_new(const char *path, size_t (*clear)(const void *key, size_t key_bytes,
                                                                  size_t *ret_handle_at))
{
    struct kv_reader *reader = malloc(sizeof(*reader));

    assert(reader);
    reader->path = path;
    return reader;
}

void kv_reader_free(struct kv_reader *reader)
{
    free(reader);
}

void kv_reader_load(struct kv_reader *reader)
{
}

void kv_reader_forget(struct kv_reader *reader)
{
}

struct kv_run *kv_reader_read(struct kv_reader *reader, uint64_t first, uint64_t last)
{
    struct sim_disk *disk = sim_disk_of_path(reader->path);
    uint64_t from = htobe64(first);

    sim_disk_wait(disk, 0, READER_MAX_US);
    struct sim_db *db = sim_db_find(disk, reader->path);
    if (!db || db->pages || db->damaged_manifest ||
        (sim->current && sim_chance(SIM_STREAM_DISK, READER_FAILS_1000))) {
        return NULL;
    }
    struct kv_run *run = malloc(sizeof(*run));
    assert(run);
    *run = (struct kv_run){1, READER_TABLE_KEYS, db->flushed_number,
                           sim_key_before(db, &from, sizeof(from), NULL)->next[0]};
    return run;
}

bool kv_run_next(struct kv_run *run, struct kv_scan_record *ret_record)
{
    while (run->key && run->left > 0) {
        const struct sim_key *key = run->key;
        const struct sim_version *version = sim_version_at(key, run->flushed_number);

        run->key = key->next[0];
        if (version) {
            run->left--;
            *ret_record = (struct kv_scan_record){key->bytes, version->bytes, key->len_bytes,
                                                  version->len_bytes};
            return true;
        }
    }
    return false;
}

void kv_run_read_ahead(const struct kv_run *run, size_t bytes)
{
}

void kv_run_ref(struct kv_run *run)
{
    run->refs++;
}

void kv_run_unref(struct kv_run *run)
{
    if (--run->refs == 0) {
        free(run);
    }
}
