/* A new data directory of a backup: reads and checks it, and fills a fresh database with it. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "backup_file.h"
#include "common/kv/kv.h"
#include "common/process/process.h"
#include "common/seal/seal.h"

struct restore {
    struct fresh_meta fresh;
    int fd;
    struct backup_restored *out;
    struct backup_end seen;
    char *detail;
    struct seal *seal; /* of an encrypted backup */
    uint8_t data[BACKUP_PART_MAX_BYTES], sealed[BACKUP_PART_MAX_BYTES];
};

static enum gfs_err wrong(struct restore *restore, enum gfs_err err, const char *what)
{
    snprintf(restore->detail, BACKUP_DETAIL_BYTES, "%.150s: %.140s; nothing was restored",
             restore->out->name, what);
    return err;
}

/* ---- reading ------------------------------------------------------------------------------- */

static enum gfs_err read_exactly(struct restore *restore, void *ret_data, size_t len_bytes)
{
    uint8_t *at = ret_data;
    while (len_bytes > 0) {
        ssize_t got = read(restore->fd, at, len_bytes);
        if (got < 0 && errno == EINTR) {
            continue;
        }
        if (got < 0) {
            return wrong(restore, GFS_ERR_LOCAL, strerror(errno));
        }
        if (got == 0) {
            return wrong(restore, GFS_ERR_CORRUPT, "the backup is truncated");
        }
        at += got;
        len_bytes -= (size_t)got;
    }
    return GFS_OK;
}

static enum gfs_err read_head(struct restore *restore)
{
    uint8_t bytes[BACKUP_HEAD_BYTES];
    enum gfs_err err = read_exactly(restore, bytes, sizeof(bytes));
    if (err != GFS_OK) {
        return err;
    }
    err = backup_get_head(bytes, &restore->out->head);
    return err == GFS_OK
               ? err
               : wrong(restore, err,
                       err == GFS_ERR_BAD_FORMAT ? "not a backup, or of an unsupported format"
                                                 : "the backup is damaged in its header");
}

static enum gfs_err read_block(struct restore *restore, uint32_t number,
                               struct backup_block *ret_block)
{
    uint8_t bytes[BACKUP_BLOCK_HEAD_BYTES];
    enum gfs_err err = read_exactly(restore, bytes, sizeof(bytes));
    if (err == GFS_OK) {
        err = backup_get_block(restore->out->head.id, number, bytes, ret_block);
        if (err != GFS_OK) {
            return wrong(restore, err, "the backup is damaged");
        }
        err = read_exactly(restore, restore->data, ret_block->len_bytes);
    }
    if (err == GFS_OK && backup_check_block(ret_block, restore->data) != GFS_OK) {
        err =
            wrong(restore, GFS_ERR_CORRUPT, "the backup is damaged: bytes do not match their CRC");
    }
    return err;
}

static enum gfs_err read_key(struct restore *restore, const struct data_key_wanted *key)
{
    struct backup_block block;
    char why[DATA_KEY_DETAIL_BYTES];
    enum gfs_err err = read_block(restore, 0, &block);
    if (err != GFS_OK) {
        return err;
    }
    if (block.kind != BACKUP_KEY || block.len_bytes >= DATA_KEY_TEXT_BYTES) {
        return wrong(restore, GFS_ERR_CORRUPT, "the backup is damaged: its key is missing");
    }
    restore->data[block.len_bytes] = '\0';
    err = data_key_import(key, "the backup", (const char *)restore->data, &restore->seal, why);
    return err == GFS_OK ? err : wrong(restore, err, why);
}

static enum gfs_err decrypt_block(struct restore *restore, struct backup_block *block)
{
    uint8_t place[BACKUP_PLACE_BYTES];
    backup_put_place(&restore->out->head, block->kind, block->number, place);
    memcpy(restore->sealed, restore->data, block->len_bytes);
    enum gfs_err err = seal_open(restore->seal, &(struct seal_place){place, sizeof(place)},
                                 restore->sealed, block->len_bytes, restore->data);
    if (err != GFS_OK) {
        return wrong(restore, err, "the backup is damaged: it cannot be decrypted");
    }
    block->len_bytes -= SEAL_EXTRA_BYTES;
    return GFS_OK;
}

/* ---- writing ------------------------------------------------------------------------------- */

static enum gfs_err write_records(struct restore *restore, const struct backup_block *block)
{
    struct kv_batch *batch = kv_batch_new();
    struct backup_record record;
    size_t at = 0;
    enum gfs_err err = batch != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    while (err == GFS_OK) {
        err = backup_get_record(restore->data, block->len_bytes, &at, &record);
        if (err == GFS_OK) {
            /* Gateways and mounts that still run register again; the others would show as down. */
            if (!record_is(RECORD_TYPE_FRONTEND, record.key, record.key_bytes)) {
                kv_batch_put(batch, record.key, record.key_bytes, record.value, record.value_bytes);
            }
            restore->seen.keys++;
            restore->seen.bytes += record.key_bytes + record.value_bytes;
        }
    }
    if (err == GFS_ERR_CORRUPT) {
        err = wrong(restore, err, "the backup is damaged: records that overlap");
    } else if (err == GFS_ERR_NOT_FOUND) {
        /* What is not synced here is covered by the flush before the database gets its name. */
        err = kv_write(restore->fresh.kv, batch, false);
        if (err != GFS_OK) {
            err = wrong(restore, err, gfs_err_text(err));
        }
    }
    kv_batch_free(batch);
    return err;
}

static enum gfs_err write_all(struct restore *restore)
{
    struct backup_block block = {.kind = BACKUP_RECORDS};
    for (uint32_t number = restore->seal != NULL; block.kind != BACKUP_END; number++) {
        enum gfs_err err = read_block(restore, number, &block);
        if (err == GFS_OK && restore->seal != NULL) {
            err = decrypt_block(restore, &block);
        }
        if (err == GFS_OK && block.kind == BACKUP_RECORDS) {
            err = write_records(restore, &block);
        }
        if (err != GFS_OK) {
            return err;
        }
    }
    struct backup_end end;
    backup_get_end(restore->data, &end);
    if (end.keys != restore->seen.keys || end.bytes != restore->seen.bytes) {
        return wrong(restore, GFS_ERR_CORRUPT, "the backup's records do not match its trailer");
    }
    restore->out->keys = end.keys;
    return GFS_OK;
}

/* ---- the whole ----------------------------------------------------------------------------- */

/* Passes on the error detail of fresh_meta. */
static enum gfs_err of_fresh(struct restore *restore, enum gfs_err err)
{
    if (err != GFS_OK) {
        snprintf(restore->detail, BACKUP_DETAIL_BYTES, "%.280s", restore->fresh.detail);
    }
    return err;
}

/* The backup is looked at before the directory is: a wrong name leaves no trace. */
static enum gfs_err run(struct restore *restore, const char *data_dir, const char *from,
                        const struct data_key_wanted *key)
{
    if (fresh_meta_exists(data_dir)) { /* before the backup is looked for */
        return of_fresh(restore, fresh_meta_open(&restore->fresh, data_dir));
    }
    restore->fd = backup_file_open(from, &restore->out->choices, restore->out->name,
                                   sizeof(restore->out->name));
    if (restore->fd < 0 && errno == ENOTUNIQ) {
        return wrong(restore, GFS_ERR_OTHER_CLUSTER, "it has backups of several clusters");
    }
    if (restore->fd < 0) {
        return wrong(restore, GFS_ERR_LOCAL,
                     errno == ENODATA ? "no backup is in this directory" : strerror(errno));
    }
    enum gfs_err err = read_head(restore);
    if (err == GFS_OK && restore->out->head.is_encrypted) {
        err = read_key(restore, key);
    }
    if (err != GFS_OK) {
        return err;
    }
    err = fresh_meta_open(&restore->fresh, data_dir);
    if (err == GFS_OK) {
        err = fresh_meta_begin(&restore->fresh, restore->out->head.cluster_id);
    }
    if (err != GFS_OK) {
        return of_fresh(restore, err);
    }
    err = write_all(restore);
    if (err != GFS_OK) {
        return err;
    }
    struct ns_origin origin = {
        .kind = NS_ORIGIN_BACKUP,
        .as_of_ms = restore->out->head.made_ms,
    };
    return of_fresh(restore, fresh_meta_finish(&restore->fresh, &origin, restore->out->head.epoch));
}

enum gfs_err backup_restore(const char *data_dir, const char *from,
                            const struct data_key_wanted *key, struct backup_restored *ret_restored,
                            char *ret_detail)
{
    struct restore *restore = calloc(1, sizeof(*restore));
    if (restore == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    ret_detail[0] = '\0';
    fresh_meta_init(&restore->fresh);
    restore->fd = -1;
    restore->out = ret_restored;
    restore->detail = ret_detail;
    enum gfs_err err = run(restore, data_dir, from, key);
    if (restore->fd >= 0) {
        close(restore->fd);
    }
    seal_free(restore->seal);
    fresh_meta_release(&restore->fresh);
    free(restore);
    return err;
}
