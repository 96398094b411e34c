#include "leveldb_direct.h"

#include "common/base/base.h"
#include "common/kv/kv.h"
#include "store_db.h"
#include "store_medium.h"

/* The medium of a database is unknown until it was open. */
static bool may_be_sealed_leveldb(const struct store_db *db)
{
    return store_db_is_sealed(db) && store_db_is_usable(db) &&
           (!db->was_open || db->medium == &store_medium_leveldb);
}

static bool pin_verified(struct store_db *db, struct kv_run *run, uint64_t seq,
                         struct store_pin *ret_pin)
{
    struct kv_scan_record found;
    struct store_record record;
    if (!kv_run_next(run, &found) ||
        store_record_decode(found.key, found.key_bytes, &record) != GFS_OK || record.seq != seq ||
        found.value_bytes != record.length_bytes ||
        crc32c(0, found.value, found.value_bytes) != record.data_crc) {
        return false;
    }
    kv_run_ref(run);
    *ret_pin = (struct store_pin){.record = record, .data = found.value, .db = db, .run = run};
    return true;
}

/* Likewise, within one table. */
static size_t table_read(struct store_db *db, uint64_t first_seq, size_t count,
                         struct store_pin *ret_pins)
{
    struct kv_run *run = kv_reader_read(db->reader, first_seq, first_seq + count - 1);
    if (run == NULL) {
        return 0;
    }
    size_t pinned = 0;
    while (pinned < count && pin_verified(db, run, first_seq + pinned, &ret_pins[pinned])) {
        pinned++;
    }
    kv_run_unref(run);
    return pinned;
}

size_t leveldb_direct_read(struct store_db *db, uint64_t first_seq, size_t count,
                           struct store_pin *ret_pins)
{
    size_t pinned = 0;
    while (pinned < count && may_be_sealed_leveldb(db)) {
        size_t more = table_read(db, first_seq + pinned, count - pinned, &ret_pins[pinned]);
        if (more == 0) {
            kv_reader_forget(db->reader); /* LevelDB may have written or merged tables */
            break;
        }
        pinned += more;
    }
    return pinned;
}

void leveldb_direct_prepare(struct store_db *db)
{
    if (may_be_sealed_leveldb(db)) {
        kv_reader_load(db->reader);
    }
}
