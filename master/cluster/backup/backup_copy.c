/* The database of a running master as a new database here, without a file between. */
#include <stdio.h>
#include <unistd.h>

#include "backup_file.h"
#include "common/kv/kv.h"
#include "common/loop/loop.h"
#include "gfs_facts.h"

#define COPY_WRITE_BUFFER (32u << 20)
#define COPY_SLACK_MS     500u /* the pace is kept over so long */

struct copy {
    const struct backup_copy_options *options;
    struct kv *kv;
    struct backup_head head;
    struct backup_end seen;
    uint32_t number; /* of the next block */
    bool ended;
    uint64_t next_ms; /* earliest time to take the next part */
    char *detail;
};

static enum gfs_err copy_wrong(struct copy *copy, enum gfs_err err, const char *what)
{
    snprintf(copy->detail, BACKUP_DETAIL_BYTES, "%.200s: %.100s", copy->options->path, what);
    return err;
}

static enum gfs_err copy_records(struct copy *copy, const uint8_t *data, size_t len_bytes)
{
    struct kv_batch *batch = kv_batch_new();
    struct backup_record record;
    size_t at = 0;
    enum gfs_err err = batch != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    while (err == GFS_OK) {
        err = backup_get_record(data, len_bytes, &at, &record);
        if (err == GFS_OK) {
            kv_batch_put(batch, record.key, record.key_bytes, record.value, record.value_bytes);
            copy->seen.keys++;
            copy->seen.bytes += record.key_bytes + record.value_bytes;
        }
    }
    if (err == GFS_ERR_NOT_FOUND) { /* that was all */
        err = kv_write(copy->kv, batch, false);
    }
    kv_batch_free(batch);
    return err;
}

/* Limits the rate: the source master has other work. Time lost to a broken connection is not made
 * up. */
static void copy_pace(struct copy *copy, size_t len_bytes)
{
    uint64_t now_ms = loop_now_ms();
    if (copy->next_ms + COPY_SLACK_MS < now_ms) {
        copy->next_ms = now_ms;
    }
    copy->next_ms += len_bytes * 1000 / copy->options->bytes_per_s;
    if (copy->next_ms > now_ms) {
        clock_sleep_us((copy->next_ms - now_ms) * 1000);
    }
}

static enum gfs_err copy_end(struct copy *copy, const uint8_t *data)
{
    struct backup_end end;
    backup_get_end(data, &end);
    copy->ended = true;
    return end.keys == copy->seen.keys && end.bytes == copy->seen.bytes ? GFS_OK : GFS_ERR_CORRUPT;
}

/* A part is one block, the first has the head before it. */
static enum gfs_err copy_part(struct copy *copy, const uint8_t *data, size_t len_bytes)
{
    struct backup_block block;
    enum gfs_err err = GFS_OK;
    if (copy->number == 0) {
        err = len_bytes < BACKUP_HEAD_BYTES ? GFS_ERR_CORRUPT : backup_get_head(data, &copy->head);
        data += BACKUP_HEAD_BYTES;
        len_bytes -= BACKUP_HEAD_BYTES;
    }
    if (err == GFS_OK) {
        err = len_bytes < BACKUP_BLOCK_HEAD_BYTES
                  ? GFS_ERR_CORRUPT
                  : backup_get_block(copy->head.id, copy->number, data, &block);
    }
    data += BACKUP_BLOCK_HEAD_BYTES;
    if (err == GFS_OK && block.len_bytes != len_bytes - BACKUP_BLOCK_HEAD_BYTES) {
        err = GFS_ERR_CORRUPT;
    }
    if (err == GFS_OK) {
        err = backup_check_block(&block, data);
    }
    if (err != GFS_OK) {
        return err;
    }
    copy->number++;
    return block.kind == BACKUP_END ? copy_end(copy, data)
                                    : copy_records(copy, data, block.len_bytes);
}

static bool copy_goes_on(void *arg)
{
    const struct copy *copy = arg;
    return copy->options->goes_on(copy->options->arg);
}

static enum gfs_err copy_take(void *arg, const void *data, size_t len_bytes)
{
    struct copy *copy = arg;
    if (!copy_goes_on(copy)) {
        return copy_wrong(copy, GFS_ERR_CANCELLED, "given up");
    }
    enum gfs_err err = copy_part(copy, data, len_bytes);
    if (err != GFS_OK) {
        return copy_wrong(copy, err, gfs_err_text(err));
    }
    copy_pace(copy, len_bytes);
    return GFS_OK;
}

enum gfs_err backup_forget_copy(const char *path)
{
    if (access(path, F_OK) != 0) {
        return GFS_OK;
    }
    enum gfs_err err = kv_destroy(path, NULL);
    rmdir(path);
    return err;
}

static enum gfs_err copy_settle(struct copy *copy)
{
    enum gfs_err err = kv_flush(copy->kv);
    return err == GFS_OK ? err : copy_wrong(copy, err, gfs_err_text(err));
}

enum gfs_err backup_copy(const char *addr, const struct backup_copy_options *options,
                         struct backup_head *ret_head, char *ret_detail)
{
    struct copy copy = {.options = options, .detail = ret_detail, .next_ms = loop_now_ms()};
    struct kv_options kv_options = {.create = true,
                                    .must_be_new = true,
                                    .verify = true,
                                    .clear = gfs_fact_clear,
                                    .write_buffer_bytes = COPY_WRITE_BUFFER};
    struct kv_text text = {""};
    struct backup_taker taker = {copy_take, copy_goes_on, &copy, options->applied_index};
    enum gfs_err err = backup_forget_copy(options->path);
    if (err == GFS_OK) {
        err = kv_open(options->path, &kv_options, &copy.kv, &text);
    }
    if (err != GFS_OK) {
        return copy_wrong(&copy, err, text.text[0] != '\0' ? text.text : gfs_err_text(err));
    }
    const struct rpc_identity asker = {.role = GFS_ROLE_MASTER, .auth = options->auth};
    err = backup_fetch(addr, &asker, &taker, ret_detail);
    if (err == GFS_OK && !copy.ended) {
        err = copy_wrong(&copy, GFS_ERR_CORRUPT, "it ends too early");
    }
    if (err == GFS_OK) {
        err = copy_settle(&copy);
    }
    kv_close(copy.kv);
    if (err == GFS_OK) {
        *ret_head = copy.head;
    }
    return err;
}
