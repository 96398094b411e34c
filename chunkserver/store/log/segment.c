#include "segment.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "common/base/base.h"
#include "segment_file.h"
#include "segment_sealed.h"

#define SEGMENT_FORMAT     1
#define SEGMENT_MAGIC      0x53534647u /* "GFSS" */
#define SEGMENT_NOTE_MAGIC 0x50534647u /* "GFSP" */
#define SEGMENT_NOTE_BYTES 32u         /* before the places */
#define SEGMENT_PLACE_UNIT 4u
#define SEGMENT_BLOCK      16384u /* places */
#define SEGMENT_BLOCKS     1024u
#define SEGMENT_PLACES_MAX ((uint64_t)SEGMENT_BLOCK * SEGMENT_BLOCKS)
/* Unreadable pages tolerated while loading places. More mean that the disk is failing. */
#define SEGMENT_UNREAD_MAX 16u

struct segment {
    struct segment_file *file;
    uint64_t first_seq;
    uint64_t salt;
    pthread_mutex_t learning;
    _Atomic bool known;
    uint32_t unread;        /* pages, as places were learnt */
    _Atomic uint64_t count; /* of places, the missing ones too */
    _Atomic uint64_t end_bytes;
    /* 0: missing. A block stays until the segment is closed. */
    _Atomic(uint32_t *) blocks[SEGMENT_BLOCKS];
};

/* ---- the first page ----------------------------------------------------------------------------
 */

static void header_encode(const struct segment *segment, uint8_t *ret_page)
{
    memset(ret_page, 0, SEGMENT_PAGE_BYTES);
    le32_put(ret_page, SEGMENT_MAGIC);
    le32_put(ret_page + 4, SEGMENT_FORMAT);
    le64_put(ret_page + 8, segment->first_seq);
    le64_put(ret_page + 16, segment->salt);
    le32_put(ret_page + 24, crc32c(0, ret_page, 24));
}

static bool header_decode(struct segment *segment, const uint8_t *page)
{
    segment->salt = le64_get(page + 16);
    return le32_get(page) == SEGMENT_MAGIC && le32_get(page + 4) == SEGMENT_FORMAT &&
           le64_get(page + 8) == segment->first_seq && le32_get(page + 24) == crc32c(0, page, 24);
}

static struct segment *segment_new(uint64_t first_seq)
{
    struct segment *segment = calloc(1, sizeof(*segment));
    if (segment != NULL) {
        segment->first_seq = first_seq;
        pthread_mutex_init(&segment->learning, NULL);
    }
    return segment;
}

void segment_close(struct segment *segment)
{
    if (segment == NULL)
        return;
    segment_file_close(segment->file);
    for (size_t i = 0; i < SEGMENT_BLOCKS; i++)
        free(atomic_load(&segment->blocks[i]));
    pthread_mutex_destroy(&segment->learning);
    free(segment);
}

static enum gfs_err header_write(struct segment *segment)
{
    void *page;
    if (posix_memalign(&page, SEGMENT_PAGE_BYTES, SEGMENT_PAGE_BYTES) != 0)
        return GFS_ERR_NO_MEMORY;
    header_encode(segment, page);
    enum gfs_err err = segment_file_write(segment->file, 0, page, SEGMENT_PAGE_BYTES, false);
    free(page);
    return err;
}

enum gfs_err segment_make(const char *dir, uint64_t first_seq, struct segment_batch *first,
                          struct segment **ret_segment)
{
    struct segment *segment = segment_new(first_seq);
    if (segment == NULL)
        return GFS_ERR_NO_MEMORY;
    enum gfs_err err = GFS_ERR_LOCAL;
    if (getrandom(&segment->salt, sizeof(segment->salt), 0) == sizeof(segment->salt))
        err = segment_file_open(dir, true, &segment->file);
    if (err == GFS_OK)
        err = header_write(segment);
    segment->end_bytes = SEGMENT_PAGE_BYTES;
    segment->known = true;
    if (err == GFS_OK)
        err = segment_append(segment, first, true);
    if (err != GFS_OK) {
        segment_close(segment);
        return err;
    }
    *ret_segment = segment;
    return GFS_OK;
}

enum gfs_err segment_open(const char *dir, uint64_t first_seq, struct segment **ret_segment)
{
    uint8_t pages[2 * SEGMENT_PAGE_BYTES] = {0};
    size_t len = 0;
    struct segment *segment = segment_new(first_seq);
    if (segment == NULL)
        return GFS_ERR_NO_MEMORY;
    enum gfs_err err = segment_file_open(dir, false, &segment->file);
    if (err == GFS_OK)
        err = segment_file_read(segment->file, 0, pages, sizeof(pages), &len);
    if (err == GFS_OK) {
        struct segment_head head;
        /* Creation writes two whole pages. */
        uint64_t size = segment_file_size(segment->file);
        bool is_made = size > sizeof(pages) || size % SEGMENT_PAGE_BYTES != 0;
        bool is_good = header_decode(segment, pages);
        if (!is_made)
            is_made = is_good && segment_head_decode(pages + SEGMENT_PAGE_BYTES, segment->salt,
                                                     &head) == GFS_OK;
        err = !is_made ? GFS_ERR_NOT_FOUND : is_good ? GFS_OK : GFS_ERR_CORRUPT;
    }
    if (err != GFS_OK) {
        segment_close(segment);
        return err;
    }
    segment->end_bytes = segment_file_size(segment->file); /* until it is learnt */
    *ret_segment = segment;
    return GFS_OK;
}

/* ---- places ------------------------------------------------------------------------------------
 */

/* Blocks for the places of [from, to), counted from the first record. */
static enum gfs_err places_reserve(struct segment *segment, uint64_t from, uint64_t to)
{
    if (to > SEGMENT_PLACES_MAX)
        return GFS_ERR_TOO_LARGE;
    for (uint64_t i = from / SEGMENT_BLOCK; i * SEGMENT_BLOCK < to; i++) {
        if (atomic_load(&segment->blocks[i]) != NULL)
            continue;
        uint32_t *block = calloc(SEGMENT_BLOCK, sizeof(*block));
        if (block == NULL)
            return GFS_ERR_NO_MEMORY;
        atomic_store(&segment->blocks[i], block);
    }
    return GFS_OK;
}

static void place_set(struct segment *segment, uint64_t i, uint64_t at)
{
    atomic_load(&segment->blocks[i / SEGMENT_BLOCK])[i % SEGMENT_BLOCK] =
        (uint32_t)(at / SEGMENT_PLACE_UNIT);
}

/* 0: missing. */
static uint64_t place_of(const struct segment *segment, uint64_t i)
{
    const uint32_t *block = atomic_load(&((struct segment *)segment)->blocks[i / SEGMENT_BLOCK]);
    return (uint64_t)block[i % SEGMENT_BLOCK] * SEGMENT_PLACE_UNIT;
}

/* ---- noted places ------------------------------------------------------------------------------
 */

/* Caches a sealed segment's places, to spare the next start the slow read of all heads. */
static void places_note(const struct segment *segment)
{
    uint64_t count = segment->count;
    size_t len = SEGMENT_NOTE_BYTES + 4 * (size_t)count;
    uint8_t *bytes = malloc(len + 4);
    if (bytes == NULL)
        return;
    le32_put(bytes, SEGMENT_NOTE_MAGIC);
    le32_put(bytes + 4, SEGMENT_FORMAT);
    le64_put(bytes + 8, segment->salt);
    le64_put(bytes + 16, segment_file_size(segment->file));
    le64_put(bytes + 24, count);
    for (uint64_t i = 0; i < count; i++)
        le32_put(bytes + SEGMENT_NOTE_BYTES + 4 * i,
                 (uint32_t)(place_of(segment, i) / SEGMENT_PLACE_UNIT));
    le32_put(bytes + len, crc32c(0, bytes, len));
    segment_file_note(segment->file, bytes, len + 4);
    free(bytes);
}

static bool note_fits(const struct segment *segment, const uint8_t *bytes, size_t len)
{
    return len > SEGMENT_NOTE_BYTES + 4 && le32_get(bytes) == SEGMENT_NOTE_MAGIC &&
           le32_get(bytes + 4) == SEGMENT_FORMAT && le64_get(bytes + 8) == segment->salt &&
           le64_get(bytes + 16) == segment_file_size(segment->file) &&
           le64_get(bytes + 24) == (len - SEGMENT_NOTE_BYTES - 4) / 4 &&
           le32_get(bytes + len - 4) == crc32c(0, bytes, len - 4);
}

/* False: no cached places match the file. */
static bool places_recall(struct segment *segment)
{
    uint8_t *bytes;
    size_t len;
    if (segment_file_noted(segment->file, SEGMENT_NOTE_BYTES + 4 * SEGMENT_PLACES_MAX + 4, &bytes,
                           &len) != GFS_OK)
        return false;
    bool fits = note_fits(segment, bytes, len);
    uint64_t count = fits ? le64_get(bytes + 24) : 0;
    fits = fits && places_reserve(segment, 0, count) == GFS_OK;
    for (uint64_t i = 0; fits && i < count; i++)
        place_set(segment, i,
                  (uint64_t)le32_get(bytes + SEGMENT_NOTE_BYTES + 4 * i) * SEGMENT_PLACE_UNIT);
    if (fits)
        segment->count = count;
    free(bytes);
    return fits;
}

struct segment *segment_reopen(const char *dir, uint64_t first_seq, uint64_t salt)
{
    struct segment *segment = segment_new(first_seq);
    if (segment == NULL) {
        return NULL;
    }
    segment->salt = salt;
    if (segment_file_open(dir, false, &segment->file) != GFS_OK || !places_recall(segment)) {
        segment_close(segment);
        return NULL;
    }
    segment->end_bytes = segment_file_size(segment->file);
    segment->known = true;
    return segment;
}

uint64_t segment_salt(const struct segment *segment)
{
    return segment->salt;
}

void segment_seal(struct segment *segment)
{
    segment_file_trim(segment->file);
    if (atomic_load(&segment->known) && segment_saw_all(segment))
        places_note(segment);
}

/* ---- learning ----------------------------------------------------------------------------------
 */

/* A commit that was found. */
struct segment_step {
    uint64_t at;
    struct segment_head head;
    uint64_t count_before;
};

/* May loading continue past an unreadable page? */
static bool unread_passes(struct segment *segment, enum gfs_err err, uint32_t most)
{
    if (err != GFS_ERR_IO || segment->unread >= most)
        return false;
    segment->unread++;
    return true;
}

/* A valid CRC does not prove that the numbers are in range. */
static bool head_fits(const struct segment *segment, const struct segment_head *head)
{
    return head->first_seq >= segment->first_seq + segment->count &&
           head->first_seq - segment->first_seq <= SEGMENT_PLACES_MAX - head->count;
}

/* Finds the next commit at or after `at`, skipping damage. NOT_FOUND: none. */
static enum gfs_err step_find(struct segment *segment, uint64_t at, uint32_t unread_max,
                              struct segment_step *ret_step)
{
    uint8_t bytes[SEGMENT_HEAD_BYTES];
    size_t len;
    for (;; at += SEGMENT_PAGE_BYTES) {
        enum gfs_err err = segment_file_read(segment->file, at, bytes, sizeof(bytes), &len);
        if (unread_passes(segment, err, unread_max))
            continue;
        if (err != GFS_OK)
            return err;
        if (len < sizeof(bytes))
            return GFS_ERR_NOT_FOUND;
        ret_step->at = at;
        if (segment_head_decode(bytes, segment->salt, &ret_step->head) == GFS_OK &&
            head_fits(segment, &ret_step->head))
            return GFS_OK;
    }
}

/* Damaged places are as good as none: their records are missing. */
static enum gfs_err step_take(struct segment *segment, uint32_t unread_max,
                              struct segment_step *step)
{
    const struct segment_head *head = &step->head;
    size_t places_bytes = 4 * (size_t)head->count;
    size_t len = 0;
    uint8_t *places = malloc(places_bytes);
    uint64_t first = head->first_seq - segment->first_seq;
    step->count_before = segment->count;
    enum gfs_err err = places == NULL
                           ? GFS_ERR_NO_MEMORY
                           : places_reserve(segment, segment->count, first + head->count);
    if (err == GFS_OK)
        err = segment_file_read(segment->file, step->at + head->records_bytes, places, places_bytes,
                                &len);
    if (unread_passes(segment, err, unread_max))
        err = GFS_OK; /* and len is 0 */
    if (err == GFS_OK && len == places_bytes && crc32c(0, places, len) == head->places_crc) {
        for (uint32_t i = 0; i < head->count; i++)
            place_set(segment, first + i, step->at + le32_get(places + 4 * (size_t)i));
    }
    if (err == GFS_OK)
        segment->count = first + head->count;
    free(places);
    return err;
}

/* Is every record of the commit as it was written? */
static enum gfs_err step_check(const struct segment *segment, const struct segment_step *step,
                               bool *ret_whole)
{
    size_t len;
    uint8_t *bytes = malloc(STORE_RECORD_KEY_BYTES + GFS_BLOCK_SIZE_BYTES);
    enum gfs_err err = bytes == NULL ? GFS_ERR_NO_MEMORY : GFS_OK;
    bool whole = true;
    for (uint32_t i = 0; err == GFS_OK && whole && i < step->head.count; i++) {
        err = segment_read(segment, step->head.first_seq + i, bytes,
                           STORE_RECORD_KEY_BYTES + GFS_BLOCK_SIZE_BYTES, &len);
        if (err == GFS_ERR_NOT_FOUND) {
            err = GFS_OK;
            whole = false;
        } else if (err == GFS_OK) {
            whole = store_record_is_whole(bytes, len);
        }
    }
    free(bytes);
    if (err == GFS_OK)
        *ret_whole = whole;
    return err;
}

/* Where a commit may begin. It shares no sector with the one before, which a torn write could
 * otherwise damage. */
static uint64_t sector_after(const struct segment *segment, uint64_t at)
{
    uint64_t align = segment_file_alignment(segment->file);
    return (at + align - 1) / align * align;
}

static enum gfs_err learn_heads(struct segment *segment, bool may_be_torn)
{
    struct segment_step step, last = {0};
    uint64_t at = SEGMENT_PAGE_BYTES;
    uint32_t unread_max = may_be_torn ? 0 : SEGMENT_UNREAD_MAX;
    enum gfs_err err;
    segment->count = 0;
    segment->unread = 0;
    while ((err = step_find(segment, at, unread_max, &step)) == GFS_OK) {
        err = step_take(segment, unread_max, &step);
        if (err != GFS_OK)
            return err;
        last = step;
        at = step.at + segment_head_pages_bytes(&step.head);
    }
    if (err != GFS_ERR_NOT_FOUND)
        return err;
    bool whole = true;
    if (may_be_torn && last.at > 0) {
        err = step_check(segment, &last, &whole);
        if (err != GFS_OK)
            return err;
    }
    at = whole ? sector_after(segment, at) : last.at;
    if (!whole) {
        for (uint64_t i = last.count_before; i < segment->count; i++)
            place_set(segment, i, 0);
        segment->count = last.count_before;
    }
    segment->end_bytes = at;
    return may_be_torn ? segment_file_cut(segment->file, at) : GFS_OK;
}

static enum gfs_err learn(struct segment *segment, bool may_be_torn)
{
    if (!may_be_torn && places_recall(segment))
        return GFS_OK;
    enum gfs_err err = learn_heads(segment, may_be_torn);
    if (err == GFS_OK && !may_be_torn && segment_saw_all(segment))
        places_note(segment);
    return err;
}

enum gfs_err segment_learn(struct segment *segment, bool may_be_torn)
{
    if (atomic_load(&segment->known))
        return GFS_OK;
    pthread_mutex_lock(&segment->learning);
    enum gfs_err err = atomic_load(&segment->known) ? GFS_OK : learn(segment, may_be_torn);
    if (err == GFS_OK)
        atomic_store(&segment->known, true);
    pthread_mutex_unlock(&segment->learning);
    return err;
}

/* ---- appending and reading ---------------------------------------------------------------------
 */

enum gfs_err segment_append(struct segment *segment, struct segment_batch *batch, bool sync)
{
    const uint8_t *pages;
    size_t len;
    uint64_t first = 0;
    uint32_t count = segment_batch_count(batch);
    enum gfs_err err = segment_learn(segment, true);
    /* On every disk the first commit is page 1: segment_open relies on that. */
    bool is_first = segment->end_bytes == SEGMENT_PAGE_BYTES;
    uint64_t at = is_first ? SEGMENT_PAGE_BYTES : sector_after(segment, segment->end_bytes);
    size_t align = is_first ? SEGMENT_PAGE_BYTES : segment_file_alignment(segment->file);
    if (err == GFS_OK)
        err = segment_batch_end(batch, segment->salt, align, &pages, &len);
    if (err == GFS_OK) {
        first = segment_batch_first_seq(batch) - segment->first_seq;
        err = places_reserve(segment, segment->count, first + count);
    }
    if (err == GFS_OK)
        err = segment_file_write(segment->file, at, pages, len, sync);
    if (err != GFS_OK) {
        segment_file_trim(segment->file);
        return err;
    }
    for (uint32_t i = 0; i < count; i++)
        place_set(segment, first + i, at + segment_batch_place(batch, i));
    segment->end_bytes = at + len;
    segment->count = first + count;
    return GFS_OK;
}

bool segment_saw_all(const struct segment *segment)
{
    return segment->unread == 0;
}

size_t segment_memory_bytes(const struct segment *segment)
{
    return sizeof(*segment) + (segment->count + SEGMENT_BLOCK) * sizeof(uint32_t);
}

bool segment_is_full(const struct segment *segment, uint64_t max_bytes)
{
    uint64_t end = segment->end_bytes;
    return end >= max_bytes || end >= SEGMENT_FULL_BYTES ||
           segment->count + SEGMENT_COUNT_MAX >= SEGMENT_PLACES_MAX;
}

uint64_t segment_next_seq(const struct segment *segment)
{
    return segment->first_seq + atomic_load(&((struct segment *)segment)->count);
}

/* A record that fails to decrypt returns no bytes: it counts as damaged, as with a bad CRC. */
static enum gfs_err read_sealed(const struct segment *segment, uint64_t at, uint64_t end,
                                void *ret_bytes, size_t max_bytes, size_t *ret_len_bytes)
{
    size_t stored_bytes = max_bytes == STORE_RECORD_KEY_BYTES
                              ? SEGMENT_SEALED_KEY_BYTES
                              : max_bytes + SEGMENT_SEALED_EXTRA_BYTES;
    if (end - at < stored_bytes)
        stored_bytes = (size_t)(end - at);
    uint8_t *stored = malloc(stored_bytes);
    if (stored == NULL)
        return GFS_ERR_NO_MEMORY;
    size_t len;
    enum gfs_err err = segment_file_read(segment->file, at, stored, stored_bytes, &len);
    if (err == GFS_OK)
        err =
            segment_sealed_get(seal_installed(), stored, len, ret_bytes, max_bytes, ret_len_bytes);
    free(stored);
    if (err != GFS_ERR_CORRUPT)
        return err;
    *ret_len_bytes = 0;
    return GFS_OK;
}

bool segment_locate(const struct segment *segment, uint64_t seq, uint64_t *ret_at,
                    uint64_t *ret_end)
{
    uint64_t i = seq - segment->first_seq;
    uint64_t count = segment_next_seq(segment) - segment->first_seq;
    uint64_t next = i < count && i + 1 < count ? place_of(segment, i + 1) : 0;
    *ret_at = i < count ? place_of(segment, i) : 0;
    *ret_end = next > *ret_at ? next : UINT64_MAX;
    return *ret_at != 0;
}

struct segment_file *segment_file_of(const struct segment *segment)
{
    return segment->file;
}

enum gfs_err segment_read(const struct segment *segment, uint64_t seq, void *ret_bytes,
                          size_t max_bytes, size_t *ret_len_bytes)
{
    uint64_t at, end;
    if (!segment_locate(segment, seq, &at, &end))
        return segment_saw_all(segment) ? GFS_ERR_NOT_FOUND : GFS_ERR_IO;
    if (seal_installed() != NULL)
        return read_sealed(segment, at, end, ret_bytes, max_bytes, ret_len_bytes);
    if (end - at < max_bytes)
        max_bytes = (size_t)(end - at);
    return segment_file_read(segment->file, at, ret_bytes, max_bytes, ret_len_bytes);
}

void segment_read_ahead(const struct segment *segment, uint64_t seq, size_t bytes)
{
    segment_file_read_ahead(segment->file, place_of(segment, seq - segment->first_seq), bytes);
}

/* ---- truncating ------------------------------------------------------------------------------ */

/* Where the commit begins whose first record is number i. NOT_FOUND: it is the first of none. */
static enum gfs_err commit_start(const struct segment *segment, uint64_t i, uint64_t *ret_at)
{
    uint8_t bytes[SEGMENT_HEAD_BYTES] = {0};
    struct segment_head head;
    size_t len;
    uint64_t place = place_of(segment, i);
    if (place % SEGMENT_PAGE_BYTES != SEGMENT_HEAD_BYTES) {
        return GFS_ERR_NOT_FOUND;
    }
    uint64_t at = place - SEGMENT_HEAD_BYTES;
    enum gfs_err err = segment_file_read(segment->file, at, bytes, sizeof(bytes), &len);
    if (err != GFS_OK) {
        return err;
    }
    if (segment_head_decode(bytes, segment->salt, &head) != GFS_OK ||
        head.first_seq != segment->first_seq + i) {
        return GFS_ERR_NOT_FOUND;
    }
    *ret_at = at;
    return GFS_OK;
}

enum gfs_err segment_tail_find(const struct segment *segment, uint64_t upto_seq, uint64_t max_bytes,
                               uint64_t *ret_seq)
{
    uint64_t next_seq = segment_next_seq(segment);
    uint64_t count = (upto_seq < next_seq ? upto_seq + 1 : next_seq) - segment->first_seq;
    uint64_t size = segment_file_size(segment->file);
    uint64_t from = size > max_bytes ? size - max_bytes : 0;
    uint64_t first = 0;
    uint64_t at;
    while (first < count && place_of(segment, first) < from) {
        first++;
    }
    /* The first commit from there on, or else the last one before. */
    enum gfs_err err = GFS_ERR_NOT_FOUND;
    uint64_t i = 0;
    for (uint64_t tried = 0; tried < count && err == GFS_ERR_NOT_FOUND; tried++) {
        i = first + tried < count ? first + tried : count - 1 - tried;
        err = commit_start(segment, i, &at);
    }
    if (err != GFS_OK && err != GFS_ERR_NOT_FOUND) {
        return err;
    }
    *ret_seq = segment->first_seq + (err == GFS_OK ? i : 0);
    return GFS_OK;
}

enum gfs_err segment_truncate(struct segment *segment, uint64_t from_seq)
{
    uint64_t at;
    if (from_seq >= segment_next_seq(segment)) {
        return GFS_OK;
    }
    enum gfs_err err = commit_start(segment, from_seq - segment->first_seq, &at);
    if (err != GFS_OK) {
        return err == GFS_ERR_NOT_FOUND ? GFS_ERR_CORRUPT : err;
    }
    err = segment_file_cut(segment->file, at);
    if (segment_file_size(segment->file) == at) {
        segment->count = from_seq - segment->first_seq;
        segment->end_bytes = at;
        places_note(segment);
    }
    return err;
}
