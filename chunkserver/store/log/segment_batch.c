#include "segment_batch.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "segment_file.h"
#include "segment_sealed.h"

#define SEGMENT_MAGIC       0x4d474553u /* "SEGM" */
#define SEGMENT_FIRST_BYTES (1u << 20)
/* Taken in one step: pages cost nothing until they are used, and each move would use new ones. */
#define SEGMENT_BULK_BYTES (32u << 20)

enum {
    AT_MAGIC = 0,
    AT_COUNT = 4,
    AT_RECORDS = 8,
    AT_FIRST_SEQ = 16,
    AT_SALT = 24,
    AT_PLACES_CRC = 32,
    AT_CRC = 36,
};

struct segment_batch {
    uint8_t *bytes; /* begins at a page */
    size_t used_bytes;
    size_t capacity_bytes;
    uint32_t count;
    bool lacks_memory;
    uint32_t places[SEGMENT_COUNT_MAX];
};

static size_t round_up(size_t bytes, size_t to)
{
    return (bytes + to - 1) / to * to;
}

/* Room for so many bytes in all. */
static bool reserve(struct segment_batch *batch, size_t bytes)
{
    if (bytes <= batch->capacity_bytes)
        return true;
    size_t capacity = batch->capacity_bytes > 0 ? batch->capacity_bytes : SEGMENT_FIRST_BYTES;
    while (capacity < bytes)
        capacity = capacity == 2 * SEGMENT_FIRST_BYTES ? SEGMENT_BULK_BYTES : 2 * capacity;
    void *grown;
    if (capacity > SEGMENT_RECORDS_MAX ||
        posix_memalign(&grown, SEGMENT_ALIGN_MAX_BYTES, capacity) != 0) {
        batch->lacks_memory = true;
        return false;
    }
    if (batch->bytes != NULL)
        memcpy(grown, batch->bytes, batch->used_bytes);
    free(batch->bytes);
    batch->bytes = grown;
    batch->capacity_bytes = capacity;
    return true;
}

struct segment_batch *segment_batch_new(void)
{
    struct segment_batch *batch = calloc(1, sizeof(*batch));
    if (batch != NULL)
        segment_batch_clear(batch);
    return batch;
}

void segment_batch_free(struct segment_batch *batch)
{
    if (batch != NULL)
        free(batch->bytes);
    free(batch);
}

void segment_batch_clear(struct segment_batch *batch)
{
    batch->used_bytes = SEGMENT_HEAD_BYTES;
    batch->count = 0;
    batch->lacks_memory = false;
}

void segment_batch_add(struct segment_batch *batch, const uint8_t key[STORE_RECORD_KEY_BYTES],
                       const void *value, size_t value_bytes)
{
    struct seal *seal = seal_installed();
    size_t record_bytes =
        STORE_RECORD_KEY_BYTES + value_bytes + (seal != NULL ? SEGMENT_SEALED_EXTRA_BYTES : 0);
    size_t end = round_up(batch->used_bytes + record_bytes, 4);
    if (batch->count == SEGMENT_COUNT_MAX)
        batch->lacks_memory = true;
    if (batch->lacks_memory || !reserve(batch, end))
        return;
    uint8_t *at = batch->bytes + batch->used_bytes;
    if (seal == NULL) {
        memcpy(at, key, STORE_RECORD_KEY_BYTES);
        memcpy(at + STORE_RECORD_KEY_BYTES, value, value_bytes);
    } else if (segment_sealed_put(seal, key, value, value_bytes, at) != GFS_OK) {
        batch->lacks_memory = true;
        return;
    }
    memset(at + record_bytes, 0, end - batch->used_bytes - record_bytes);
    batch->places[batch->count++] = (uint32_t)batch->used_bytes;
    batch->used_bytes = end;
}

uint32_t segment_batch_count(const struct segment_batch *batch)
{
    return batch->count;
}

uint32_t segment_batch_place(const struct segment_batch *batch, uint32_t i)
{
    return batch->places[i];
}

uint64_t segment_batch_first_seq(const struct segment_batch *batch)
{
    return be64_get(batch->bytes + SEGMENT_HEAD_BYTES);
}

enum gfs_err segment_batch_end(struct segment_batch *batch, uint64_t salt, size_t align_bytes,
                               const uint8_t **ret_pages, size_t *ret_len_bytes)
{
    const struct segment_head head = {.count = batch->count,
                                      .records_bytes = (uint32_t)batch->used_bytes};
    size_t len = round_up(segment_head_pages_bytes(&head), align_bytes);
    if (batch->lacks_memory || !reserve(batch, len))
        return GFS_ERR_NO_MEMORY;
    uint8_t *bytes = batch->bytes;
    uint8_t *places = bytes + batch->used_bytes;
    for (uint32_t i = 0; i < batch->count; i++)
        le32_put(places + 4 * (size_t)i, batch->places[i]);
    size_t end = batch->used_bytes + 4 * (size_t)batch->count;
    memset(bytes + end, 0, len - end);
    memset(bytes, 0, SEGMENT_HEAD_BYTES);
    le32_put(bytes + AT_MAGIC, SEGMENT_MAGIC);
    le32_put(bytes + AT_COUNT, batch->count);
    le32_put(bytes + AT_RECORDS, head.records_bytes);
    le64_put(bytes + AT_FIRST_SEQ, segment_batch_first_seq(batch));
    le64_put(bytes + AT_SALT, salt);
    le32_put(bytes + AT_PLACES_CRC, crc32c(0, places, 4 * (size_t)batch->count));
    le32_put(bytes + AT_CRC, crc32c(0, bytes, AT_CRC));
    *ret_pages = bytes;
    *ret_len_bytes = len;
    return GFS_OK;
}

size_t segment_head_pages_bytes(const struct segment_head *head)
{
    return round_up((size_t)head->records_bytes + 4 * (size_t)head->count, SEGMENT_PAGE_BYTES);
}

enum gfs_err segment_head_decode(const uint8_t *bytes, uint64_t salt, struct segment_head *ret_head)
{
    const struct segment_head head = {
        .first_seq = le64_get(bytes + AT_FIRST_SEQ),
        .count = le32_get(bytes + AT_COUNT),
        .records_bytes = le32_get(bytes + AT_RECORDS),
        .places_crc = le32_get(bytes + AT_PLACES_CRC),
    };
    if (le32_get(bytes + AT_MAGIC) != SEGMENT_MAGIC || le64_get(bytes + AT_SALT) != salt ||
        le32_get(bytes + AT_CRC) != crc32c(0, bytes, AT_CRC) || head.count == 0 ||
        head.count > SEGMENT_COUNT_MAX || head.records_bytes > SEGMENT_RECORDS_MAX ||
        head.records_bytes < SEGMENT_HEAD_BYTES + head.count * STORE_RECORD_KEY_BYTES)
        return GFS_ERR_CORRUPT;
    *ret_head = head;
    return GFS_OK;
}
