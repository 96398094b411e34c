#include "facts_db.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "common/kv/kv.h"
#include "gfs_facts.h"

#define HEAD_BYTES   9u /* stamp, gone */
#define DROP_SLICE   20000u
#define WRITE_BUFFER (2u << 20)
#define STAMP_BYTES  8u

/* Cannot collide with a fact: no key of the master's begins with a zero. */
static const uint8_t PASS_KEY[1] = {0};
static const uint8_t PROGRESS_KEY[2] = {0, 1};

struct facts_db {
    struct kv *kv;
    uint64_t pass;
    struct facts_progress progress;
};

/* Leaves the numbers as they are if the key has none. */
static enum gfs_err read_numbers(struct facts_db *db, const uint8_t *key, size_t key_bytes,
                                 uint64_t *const *numbers, size_t count)
{
    struct kv_value value;
    enum gfs_err err = kv_get(db->kv, key, key_bytes, &value);

    if (err != GFS_OK) {
        return err == GFS_ERR_NOT_FOUND ? GFS_OK : err;
    }
    for (size_t i = 0; value.len_bytes == count * STAMP_BYTES && i < count; i++) {
        *numbers[i] = le64_get((const uint8_t *)value.data + i * STAMP_BYTES);
    }
    kv_value_release(&value);
    return GFS_OK;
}

static enum gfs_err read_state(struct facts_db *db)
{
    uint64_t *const pass[] = {&db->pass};
    uint64_t *const progress[] = {&db->progress.serial, &db->progress.position};
    enum gfs_err err = read_numbers(db, PASS_KEY, sizeof PASS_KEY, pass, 1);

    db->progress = (struct facts_progress){.serial = 1};
    return err == GFS_OK ? read_numbers(db, PROGRESS_KEY, sizeof PROGRESS_KEY, progress, 2) : err;
}

static enum gfs_err open_once(struct facts_db *db, const char *path)
{
    struct kv_options options = {.create = true,
                                 .paranoid = true,
                                 .verify = true,
                                 .clear = gfs_fact_clear,
                                 .write_buffer_bytes = WRITE_BUFFER};
    struct kv_text text;
    enum gfs_err err = kv_check_tail(path, text.text, sizeof(text.text));

    if (err == GFS_OK) {
        err = kv_open(path, &options, &db->kv, NULL);
    }
    if (err != GFS_OK)
        return err;
    err = read_state(db);
    if (err != GFS_OK) {
        kv_close(db->kv);
        db->kv = NULL;
    }
    return err;
}

enum gfs_err facts_db_open(const char *path, struct facts_db **ret_db)
{
    struct facts_db *db = calloc(1, sizeof *db);
    enum gfs_err err;

    if (!db)
        return GFS_ERR_NO_MEMORY;
    err = open_once(db, path);
    if (err == GFS_ERR_CORRUPT) {
        err = kv_destroy(path, NULL);
        if (err == GFS_OK)
            err = open_once(db, path);
    }
    if (err != GFS_OK) {
        free(db);
        return err;
    }
    *ret_db = db;
    return GFS_OK;
}

void facts_db_close(struct facts_db *db)
{
    if (!db)
        return;
    kv_close(db->kv);
    free(db);
}

enum gfs_err facts_db_mend(struct facts_db *db)
{
    return kv_mend(db->kv);
}

uint64_t facts_db_pass(const struct facts_db *db)
{
    return db->pass;
}

struct facts_progress facts_db_progress(const struct facts_db *db)
{
    return db->progress;
}

/* ---- telling ---- */

static bool is_sane(const Gfs__Fact *fact)
{
    return fact->key.len > 0 && fact->key.len <= FACTS_KEY_MAX_BYTES && fact->key.data[0] != 0 &&
           fact->value.len <= FACTS_VALUE_MAX_BYTES;
}

static enum gfs_err is_older(struct facts_db *db, const Gfs__Fact *fact, bool *ret_older)
{
    struct kv_value known;
    enum gfs_err err = kv_get(db->kv, fact->key.data, fact->key.len, &known);

    *ret_older = false;
    if (err == GFS_ERR_NOT_FOUND)
        return GFS_OK;
    if (err == GFS_OK) {
        *ret_older = known.len_bytes >= HEAD_BYTES && le64_get(known.data) > fact->stamp;
        kv_value_release(&known);
    }
    return err;
}

static enum gfs_err put_one(struct facts_db *db, struct kv_batch *batch, const Gfs__Fact *fact)
{
    uint8_t value[HEAD_BYTES + FACTS_VALUE_MAX_BYTES];
    bool older;
    enum gfs_err err;

    if (!is_sane(fact))
        return GFS_ERR_INVAL;
    err = is_older(db, fact, &older);
    if (err != GFS_OK || older)
        return err;
    le64_put(value, fact->stamp);
    value[8] = fact->gone;
    if (fact->value.len > 0)
        memcpy(value + HEAD_BYTES, fact->value.data, fact->value.len);
    kv_batch_put(batch, fact->key.data, fact->key.len, value, HEAD_BYTES + fact->value.len);
    return GFS_OK;
}

/* The marker lets the next start tell damage to this write from a torn one. */
static enum gfs_err write_durably(struct facts_db *db, struct kv_batch *batch)
{
    enum gfs_err err = kv_write(db->kv, batch, true);

    return err == GFS_OK ? kv_mark_synced(db->kv) : err;
}

static enum gfs_err remove_one(struct facts_db *db, struct kv_batch *batch, const Gfs__Fact *fact)
{
    bool older = false;
    enum gfs_err err = is_sane(fact) ? is_older(db, fact, &older) : GFS_ERR_INVAL;

    if (err == GFS_OK && !older) {
        kv_batch_delete(batch, fact->key.data, fact->key.len);
    }
    return err;
}

enum gfs_err facts_db_apply(struct facts_db *db, const Gfs__TellRequest *msg)
{
    if (msg->n_facts + msg->n_moved == 0) {
        return GFS_OK;
    }
    struct facts_progress next = {db->progress.serial + 1, msg->position};
    struct kv_batch *batch = kv_batch_new();
    enum gfs_err err = batch ? GFS_OK : GFS_ERR_NO_MEMORY;

    for (size_t i = 0; err == GFS_OK && i < msg->n_facts; i++) {
        err = put_one(db, batch, msg->facts[i]);
        /* Thus a database that was created again overtakes the serials of the old one. */
        next.serial = max_u64(next.serial, msg->facts[i]->stamp);
    }
    for (size_t i = 0; err == GFS_OK && i < msg->n_moved; i++) {
        err = remove_one(db, batch, msg->moved[i]);
    }
    if (err == GFS_OK) {
        uint8_t value[2 * STAMP_BYTES];

        le64_put(value, next.serial);
        le64_put(value + STAMP_BYTES, next.position);
        kv_batch_put(batch, PROGRESS_KEY, sizeof PROGRESS_KEY, value, sizeof value);
        err = write_durably(db, batch);
    }
    if (err == GFS_OK) {
        db->progress = next;
    }
    kv_batch_free(batch);
    return err;
}

enum gfs_err facts_db_end_pass(struct facts_db *db, uint64_t pass)
{
    uint8_t value[STAMP_BYTES];
    enum gfs_err err;

    le64_put(value, pass);
    err = kv_put(db->kv, PASS_KEY, sizeof PASS_KEY, value, sizeof value, true);
    if (err == GFS_OK)
        db->pass = pass;
    return err;
}

static void seek_behind(struct kv_iter *iter, const uint8_t *after, size_t after_bytes)
{
    static const uint8_t first = 1;

    if (after_bytes == 0) {
        kv_iter_seek(iter, &first, 1);
        return;
    }
    kv_iter_seek(iter, after, after_bytes);
    if (kv_iter_valid(iter)) {
        size_t len;
        const void *key = kv_iter_key(iter, &len);

        if (len == after_bytes && memcmp(key, after, len) == 0)
            kv_iter_next(iter);
    }
}

/* Adds the deletes of a slice to the batch. */
static enum gfs_err collect_old(struct kv_iter *iter, uint64_t pass, struct facts_key *at,
                                struct kv_batch *batch)
{
    for (unsigned i = 0; i < DROP_SLICE && kv_iter_valid(iter); i++, kv_iter_next(iter)) {
        size_t key_bytes, value_bytes;
        const uint8_t *key = kv_iter_key(iter, &key_bytes);
        const uint8_t *value = kv_iter_value(iter, &value_bytes);

        if (value_bytes < HEAD_BYTES || key_bytes > sizeof at->data || le64_get(value) < pass)
            kv_batch_delete(batch, key, key_bytes);
        if (key_bytes <= sizeof at->data) {
            memcpy(at->data, key, key_bytes);
            at->len_bytes = key_bytes;
        }
    }
    if (!kv_iter_valid(iter))
        at->len_bytes = 0;
    return kv_iter_err(iter);
}

enum gfs_err facts_db_drop(struct facts_db *db, uint64_t pass, struct facts_key *at)
{
    struct kv_iter *iter = kv_iter_new(db->kv);
    struct kv_batch *batch = kv_batch_new();
    enum gfs_err err = iter && batch ? GFS_OK : GFS_ERR_NO_MEMORY;

    if (err == GFS_OK) {
        seek_behind(iter, at->data, at->len_bytes);
        err = collect_old(iter, pass, at, batch);
    }
    kv_iter_free(iter);
    if (err == GFS_OK && kv_batch_count(batch) > 0)
        err = write_durably(db, batch);
    kv_batch_free(batch);
    return err;
}

/* ---- handing out ---- */

static size_t add_fact(struct facts_page *page, uint8_t *at, const uint8_t *key, size_t key_bytes,
                       const uint8_t *value, size_t value_bytes)
{
    Gfs__Fact *fact = page->facts[page->count++];

    gfs__fact__init(fact);
    memcpy(at, key, key_bytes);
    memcpy(at + key_bytes, value + HEAD_BYTES, value_bytes - HEAD_BYTES);
    fact->key.data = at;
    fact->key.len = key_bytes;
    fact->value.data = at + key_bytes;
    fact->value.len = value_bytes - HEAD_BYTES;
    fact->stamp = le64_get(value);
    fact->gone = value[8] != 0;
    return key_bytes + value_bytes - HEAD_BYTES;
}

static enum gfs_err fill_page(struct kv_iter *iter, struct facts_page *page, uint8_t *bytes)
{
    size_t used = 0;

    for (; kv_iter_valid(iter); kv_iter_next(iter)) {
        size_t key_bytes, value_bytes;
        const uint8_t *key = kv_iter_key(iter, &key_bytes);
        const uint8_t *value = kv_iter_value(iter, &value_bytes);

        if (value_bytes < HEAD_BYTES || value_bytes - HEAD_BYTES > FACTS_VALUE_MAX_BYTES ||
            key_bytes > FACTS_KEY_MAX_BYTES)
            continue; /* none of ours */
        if (page->count == FACTS_PAGE_COUNT || used + key_bytes + value_bytes > FACTS_PAGE_BYTES) {
            page->more = true;
            break;
        }
        used += add_fact(page, bytes + used, key, key_bytes, value, value_bytes);
    }
    return kv_iter_err(iter);
}

enum gfs_err facts_db_page(struct facts_db *db, const uint8_t *after, size_t after_bytes,
                           struct facts_page *ret_page)
{
    size_t pointers = FACTS_PAGE_COUNT * sizeof(Gfs__Fact *);
    size_t facts = FACTS_PAGE_COUNT * sizeof(Gfs__Fact);
    struct facts_page page = {.memory = malloc(pointers + facts + FACTS_PAGE_BYTES)};
    struct kv_iter *iter = kv_iter_new(db->kv);
    enum gfs_err err = page.memory && iter ? GFS_OK : GFS_ERR_NO_MEMORY;

    if (err == GFS_OK) {
        Gfs__Fact *first = (Gfs__Fact *)(void *)(page.memory + pointers);

        page.facts = (Gfs__Fact **)(void *)page.memory;
        for (size_t i = 0; i < FACTS_PAGE_COUNT; i++)
            page.facts[i] = first + i;
        seek_behind(iter, after, after_bytes);
        err = fill_page(iter, &page, page.memory + pointers + facts);
    }
    kv_iter_free(iter);
    if (err != GFS_OK) {
        free(page.memory);
        return err;
    }
    *ret_page = page;
    return GFS_OK;
}

void facts_page_release(struct facts_page *page)
{
    free(page->memory);
}
