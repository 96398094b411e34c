/* A backup out of a database that somebody may be writing to. */
#include <stdlib.h>
#include <string.h>

#include "backup.h"
#include "common/base/base.h"
#include "common/kv/kv.h"
#include "common/loop/loop.h"
#include "common/process/process.h"
#include "common/seal/seal.h"
#include "master/core/journal/journal.h"
#include "store.pb-c.h"

struct backup_source {
    struct kv *kv;
    struct kv_iter *iter;
    struct backup_head head;
    struct backup_end end;
    uint32_t number; /* of the next block */
    char key_text[DATA_KEY_TEXT_BYTES];
};

static enum gfs_err read_cluster(struct kv *kv, uint8_t ret_cluster_id[GFS_UUID_BYTES])
{
    static const uint8_t key = RECORD_KIND_SUPER;
    struct kv_value value;
    enum gfs_err err = kv_get(kv, &key, 1, &value);
    if (err != GFS_OK) {
        return err;
    }
    Gfs__SuperRecord *super = gfs__super_record__unpack(NULL, value.len_bytes, value.data);
    kv_value_release(&value);
    if (super == NULL || super->cluster_id.len != GFS_UUID_BYTES) {
        err = GFS_ERR_CORRUPT;
    } else {
        memcpy(ret_cluster_id, super->cluster_id.data, GFS_UUID_BYTES);
    }
    gfs__super_record__free_unpacked(super, NULL);
    return err;
}

static void make_head(struct backup_head *head)
{
    uint8_t uuid[GFS_UUID_BYTES];
    head->made_ms = clock_wall_ms();
    head->boot_ms = loop_now_ms();
    uuid_make(uuid);
    memcpy(&head->id, uuid + 8, sizeof(head->id));
}

/* A record that does not parse is left to the restore to complain about. */
static enum gfs_err count_operations(struct kv_iter *iter, uint64_t *ret_operations)
{
    static const uint8_t kind = RECORD_KIND_OP;
    uint64_t operations = 1;
    for (kv_iter_seek(iter, &kind, 1); kv_iter_valid(iter); kv_iter_next(iter)) {
        size_t key_bytes;
        size_t value_bytes;
        const uint8_t *key = kv_iter_key(iter, &key_bytes);
        if (key_bytes == 0 || key[0] != kind) {
            break;
        }
        const uint8_t *value = kv_iter_value(iter, &value_bytes);
        Gfs__OpRecord *op = gfs__op_record__unpack(NULL, value_bytes, value);
        if (op != NULL && op->sequence + 2 > operations) {
            operations = op->sequence + 2;
        }
        gfs__op_record__free_unpacked(op, NULL);
    }
    enum gfs_err err = kv_iter_err(iter);
    if (err == GFS_OK) {
        *ret_operations = operations;
    }
    return err;
}

enum gfs_err backup_source_new(struct kv *kv, const char *data_dir,
                               struct backup_source **ret_source)
{
    if (!kv_hold(kv)) {
        return GFS_ERR_BUSY;
    }
    enum gfs_err err = GFS_OK;
    struct backup_source *source = calloc(1, sizeof(*source));
    if (source == NULL) {
        kv_let_go(kv);
        return GFS_ERR_NO_MEMORY;
    }
    source->kv = kv;
    make_head(&source->head);
    err = read_cluster(kv, source->head.cluster_id);
    if (err == GFS_OK) {
        err = epoch_read(data_dir, &source->head.epoch);
    }
    if (err == GFS_OK) {
        source->iter = kv_iter_new(kv);
        err = source->iter != NULL ? count_operations(source->iter, &source->head.operations)
                                   : GFS_ERR_NO_MEMORY;
    }
    if (err != GFS_OK) {
        backup_source_free(source);
        return err;
    }
    kv_iter_seek_first(source->iter);
    *ret_source = source;
    return GFS_OK;
}

enum gfs_err backup_source_encrypt(struct backup_source *source, const char *data_dir)
{
    source->head.is_encrypted = seal_installed() != NULL;
    return source->head.is_encrypted ? data_key_export(data_dir, source->key_text) : GFS_OK;
}

void backup_source_mark_stopped(struct backup_source *source)
{
    source->head.boot_ms = 0;
}

void backup_source_free(struct backup_source *source)
{
    if (source != NULL) {
        kv_iter_free(source->iter);
        kv_let_go(source->kv);
        free(source);
    }
}

/* The block's bytes are at the end of the part, after room for its head. */
static enum gfs_err close_block(struct backup_source *source, enum backup_kind kind,
                                struct buf *part, size_t block_at)
{
    uint8_t *data = part->data + block_at + BACKUP_BLOCK_HEAD_BYTES;
    size_t len_bytes = (size_t)(part->data + part->len_bytes - data);
    if (source->head.is_encrypted && kind != BACKUP_KEY) {
        uint8_t place[BACKUP_PLACE_BYTES];
        uint8_t *plain = malloc(len_bytes);
        if (plain == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
        memcpy(plain, data, len_bytes);
        backup_put_place(&source->head, kind, source->number, place);
        enum gfs_err err = seal_close(seal_installed(), &(struct seal_place){place, sizeof(place)},
                                      plain, len_bytes, data);
        free(plain);
        if (err != GFS_OK) {
            return err;
        }
        len_bytes += SEAL_EXTRA_BYTES;
        part->len_bytes += SEAL_EXTRA_BYTES;
    }
    backup_put_block(source->head.id, kind, source->number++, data, (uint32_t)len_bytes,
                     part->data + block_at);
    return GFS_OK;
}

/* As many records as go into one block. */
static enum gfs_err fill(struct backup_source *source, struct buf *part)
{
    size_t begin = part->len_bytes;
    while (kv_iter_valid(source->iter) && part->len_bytes - begin < BACKUP_BLOCK_BYTES) {
        struct backup_record record;
        record.key = kv_iter_key(source->iter, &record.key_bytes);
        record.value = kv_iter_value(source->iter, &record.value_bytes);
        size_t bytes = backup_record_bytes(&record);
        if (record.key_bytes > UINT16_MAX ||
            bytes + SEAL_EXTRA_BYTES > part->cap_bytes - part->len_bytes) {
            return GFS_ERR_TOO_LARGE;
        }
        backup_put_record(&record, part->data + part->len_bytes);
        part->len_bytes += bytes;
        source->end.keys++;
        source->end.bytes += record.key_bytes + record.value_bytes;
        kv_iter_next(source->iter);
    }
    return kv_iter_err(source->iter);
}

enum gfs_err backup_source_next(struct backup_source *source, struct buf **ret_part, bool *ret_last)
{
    bool last = !kv_iter_valid(source->iter);
    struct buf *part = buf_new(BACKUP_PART_MAX_BYTES);
    if (part == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    if (source->number == 0) {
        backup_put_head(&source->head, part->data);
        part->len_bytes = BACKUP_HEAD_BYTES;
    }
    enum gfs_err err = GFS_OK;
    enum backup_kind kind = last ? BACKUP_END : BACKUP_RECORDS;
    size_t block_at = part->len_bytes;
    part->len_bytes += BACKUP_BLOCK_HEAD_BYTES;
    if (source->number == 0 && source->head.is_encrypted) {
        kind = BACKUP_KEY;
        memcpy(part->data + part->len_bytes, source->key_text, strlen(source->key_text));
        part->len_bytes += strlen(source->key_text);
    } else if (last) {
        backup_put_end(&source->end, part->data + part->len_bytes);
        part->len_bytes += BACKUP_END_BYTES;
    } else {
        err = fill(source, part);
    }
    if (err == GFS_OK) {
        err = close_block(source, kind, part, block_at);
    }
    if (err != GFS_OK) {
        buf_unref(part);
        return err;
    }
    *ret_part = part;
    *ret_last = kind == BACKUP_END;
    return GFS_OK;
}
