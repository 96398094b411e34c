#include "delta.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/lib/admin/admin.h"
#include "gfs_limits.h"

#define BLOCK_BYTES   ((size_t)GFS_BLOCK_SIZE_BYTES)
#define DIGEST_BYTES  ((size_t)AUTH_SHA256_BYTES)
#define SUMMARY_BYTES (ARCHIVE_LANES * DIGEST_BYTES)

#define PAGE_CHUNKS 256U

/* The source's and the target's file, each now and in the common snapshot. */
enum version { SOURCE_NOW, SOURCE_THEN, TARGET_NOW, TARGET_THEN, VERSIONS };

struct delta {
    struct run *run; /* NULL: it only compares, and stops at the first difference */
    const struct data *from;
    struct data *to;
    bool ignores_holes;  /* it compares, and stored zeros equal a hole */
    bool trusts_digests; /* it compares, and reads no block whose digests differ */
    uint32_t chunk_bytes;
    char *buffer;
    const struct baseline_node *base; /* NULL: there is no common snapshot */
    Gfs__ChunksReply *pages[VERSIONS];
    uint32_t page_end;
    /* Of the current chunk: where it starts, and where each file's data in it ends. */
    uint64_t start, from_end, to_end;
};

/* ---- digests ---- */

struct digests {
    const struct data *data;
    uint8_t summary[SUMMARY_BYTES];
    uint8_t *blocks; /* NULL: not known yet */
};

static bool ask_servers(const struct delta *delta, const struct data *data, uint32_t count,
                        bool is_summary, uint8_t *ret_digests)
{
    const struct archive_blocks blocks = {(uint32_t)(delta->start / delta->chunk_bytes), count,
                                          is_summary};
    return data->file != NULL && archive_call_digests(data->file, blocks, ret_digests);
}

static bool digest_blocks(const struct delta *delta, struct digests *digests, uint32_t count)
{
    const struct data *data = digests->data;
    if (digests->blocks != NULL) {
        return true;
    }
    digests->blocks = ctl_alloc(count * DIGEST_BYTES);
    if (ask_servers(delta, data, count, false, digests->blocks)) {
        return true;
    }
    for (size_t i = 0; i < count; i++) {
        size_t at = i * BLOCK_BYTES % DATA_PIECE_BYTES;
        size_t len_bytes = MIN((count - i) * BLOCK_BYTES, DATA_PIECE_BYTES);
        bwlimit_take(data->file != NULL ? BLOCK_BYTES : 0);
        if (at == 0 && !data_read(data, delta->start + i * BLOCK_BYTES, delta->buffer, len_bytes)) {
            return false;
        }
        if (!auth_sha256(delta->buffer + at, BLOCK_BYTES, digests->blocks + i * DIGEST_BYTES)) {
            return data_give_up(data->ctl, data->path);
        }
    }
    return true;
}

static bool summarize(const struct delta *delta, struct digests *digests, uint32_t count)
{
    return ask_servers(delta, digests->data, count, true, digests->summary) ||
           (digest_blocks(delta, digests, count) &&
            auth_sha256_lanes(digests->blocks, count, ARCHIVE_LANES, digests->summary));
}

/* ---- ranges that may differ ---- */

/* In a cluster a chunk's last block is always written: the next record is appended after it. */
static bool stays_hole(const struct delta *delta, uint64_t offset, const char *block, size_t len)
{
    bool is_last = delta->to->file != NULL && offset + len == delta->from_end;
    return delta->to->is_clean && offset >= delta->to_end && !is_last && block[0] == 0 &&
           memcmp(block, block + 1, len - 1) == 0;
}

static bool write_piece(const struct delta *delta, uint64_t offset, size_t len_bytes)
{
    for (size_t at = 0; at < len_bytes; at += BLOCK_BYTES) {
        size_t len = MIN(len_bytes - at, BLOCK_BYTES);
        bwlimit_take(len);
        if (!stays_hole(delta, offset + at, delta->buffer + at, len) &&
            !data_write(delta->to, offset + at, delta->buffer + at, len)) {
            return false;
        }
    }
    tally_add_bytes(&delta->run->tally, len_bytes);
    return true;
}

static bool has_piece(const struct delta *delta, uint64_t offset, size_t len_bytes)
{
    char *other = ctl_alloc(len_bytes);
    bwlimit_take(len_bytes);
    bool is_equal = data_read(delta->to, offset, other, len_bytes) &&
                    memcmp(other, delta->buffer, len_bytes) == 0;
    free(other);
    return is_equal;
}

static bool visit_range(const struct delta *delta, uint64_t offset, uint64_t end)
{
    for (; offset < end; offset += DATA_PIECE_BYTES) {
        size_t len_bytes = MIN(end - offset, DATA_PIECE_BYTES);
        if (!data_read(delta->from, offset, delta->buffer, len_bytes) ||
            !(delta->run != NULL ? write_piece : has_piece)(delta, offset, len_bytes)) {
            return false;
        }
    }
    return true;
}

static bool visit_changed_blocks(const struct delta *delta, uint32_t count)
{
    struct digests from = {.data = delta->from}, to = {.data = delta->to};
    bool is_done = summarize(delta, &from, count) && summarize(delta, &to, count);
    if (is_done && memcmp(from.summary, to.summary, SUMMARY_BYTES) != 0) {
        is_done = !delta->trusts_digests && digest_blocks(delta, &from, count) &&
                  digest_blocks(delta, &to, count);
        for (size_t i = 0; is_done && i < count; i++) {
            size_t first = i;
            while (i < count && memcmp(from.blocks + i * DIGEST_BYTES, to.blocks + i * DIGEST_BYTES,
                                       DIGEST_BYTES) != 0) {
                i++;
            }
            is_done = visit_range(delta, delta->start + first * BLOCK_BYTES,
                                  delta->start + i * BLOCK_BYTES);
        }
    }
    free(from.blocks);
    free(to.blocks);
    return is_done;
}

/* ---- what the common snapshot tells ---- */

/* The current chunk of each version. False: one has none, or it is not known. */
static bool find_chunks(struct delta *delta, const Gfs__ChunkInfo *ret_chunks[VERSIONS])
{
    uint32_t index = (uint32_t)(delta->start / delta->chunk_bytes);
    if (delta->base == NULL || delta->start >= delta->base->size_bytes ||
        delta->to_end == delta->start) {
        return false;
    }
    const uint64_t inodes[] = {gfs_file_inode(delta->from->file),
                               delta->base->inodes[BASELINE_SOURCE],
                               gfs_file_inode(delta->to->file),
                               delta->base->inodes[BASELINE_TARGET]};
    bool is_new_page = index >= delta->page_end, has_all = true;
    delta->page_end = is_new_page ? index + PAGE_CHUNKS : delta->page_end;
    for (enum version version = 0; version < VERSIONS; version++) {
        Gfs__ChunksReply **page = &delta->pages[version];
        if (is_new_page) {
            const struct data *data = version < TARGET_NOW ? delta->from : delta->to;
            entry_free(*page);
            *page = archive_call_chunks(data->ctl->fs, inodes[version], index, PAGE_CHUNKS);
        }
        size_t count = *page != NULL ? (*page)->n_chunks : 0, at = 0;
        while (at < count && (*page)->chunks[at]->index != index) {
            at++;
        }
        if (count > 0) { /* a page of coded chunks is shorter */
            delta->page_end = MIN(delta->page_end, (*page)->chunks[count - 1]->index + 1);
        }
        ret_chunks[version] = at < count ? (*page)->chunks[at] : NULL;
        has_all = has_all && at < count && ret_chunks[version]->handle != 0;
    }
    return has_all;
}

static bool is_same_chunk(const Gfs__ChunkInfo *now, const Gfs__ChunkInfo *then)
{
    return now->handle == then->handle && now->length == then->length;
}

/* Sends those of the first `count` blocks that have changed. chunks: NULL if they do not tell. */
static bool visit_blocks(const struct delta *delta, const Gfs__ChunkInfo *const *chunks,
                         uint32_t count)
{
    uint8_t bits[(GFS_CHUNK_SIZE_MAX_BYTES >> GFS_BLOCK_SHIFT) / 8];
    if (chunks == NULL || count > 8 * sizeof bits ||
        !archive_call_shared(delta->from->ctl->fs, chunks[SOURCE_NOW], chunks[SOURCE_THEN], count,
                             bits)) {
        return visit_changed_blocks(delta, count);
    }
    bool is_done = true;
    for (size_t i = 0; is_done && i < count; i++) {
        size_t first = i;
        while (i < count && (bits[i / 8] >> i % 8 & 1) == 0) {
            i++;
        }
        is_done =
            visit_range(delta, delta->start + first * BLOCK_BYTES, delta->start + i * BLOCK_BYTES);
    }
    return is_done;
}

/* ---- files ---- */

/* An extent in a cluster begins with a chunk. */
static bool visit_chunk(struct delta *delta, struct gfs_extent extent)
{
    const struct gfs_extent had = data_next_extent(delta->to, extent.offset);
    delta->start = extent.offset;
    delta->from_end = extent.offset + MIN(extent.len_bytes, delta->chunk_bytes);
    delta->to_end = extent.offset + (had.offset == extent.offset ? had.len_bytes : 0);
    uint32_t count = (uint32_t)((MIN(delta->from_end, delta->to_end) - delta->start) / BLOCK_BYTES);
    const Gfs__ChunkInfo *chunks[VERSIONS];
    bool has_old_chunk =
        find_chunks(delta, chunks) && is_same_chunk(chunks[TARGET_NOW], chunks[TARGET_THEN]);
    if (has_old_chunk && is_same_chunk(chunks[SOURCE_NOW], chunks[SOURCE_THEN]) &&
        delta->from_end <= delta->to_end) {
        return true;
    }
    if (has_old_chunk) {
        /* The snapshot's replicas may hold uncommitted blocks, which were not sent. */
        count = MIN(count, chunks[SOURCE_THEN]->length / BLOCK_BYTES);
    }
    if (count < ARCHIVE_LANES) {
        count = 0;
    } else if (!visit_blocks(delta, has_old_chunk ? chunks : NULL, count)) {
        return false;
    }
    if (!visit_range(delta, delta->start + count * BLOCK_BYTES, delta->from_end)) {
        return false;
    }
    return delta->run == NULL || delta->to->file == NULL || data_sync(delta->to);
}

static bool visit_hole(const struct delta *delta, uint64_t offset, uint64_t end)
{
    for (;;) {
        const struct gfs_extent had = data_next_extent(delta->to, offset);
        if (had.len_bytes == 0 || had.offset >= end) {
            return true;
        }
        if (!delta->ignores_holes) {
            return delta->run != NULL && data_clear(delta->to, offset, end);
        }
        offset = MIN(had.offset + had.len_bytes, end);
        if (!visit_range(delta, had.offset, offset)) {
            return false;
        }
    }
}

static bool visit_file(struct delta *delta)
{
    bool is_done = true;
    delta->buffer = ctl_alloc(MIN(delta->from->size_bytes + 1, DATA_PIECE_BYTES));
    for (uint64_t at = 0; is_done && at < delta->from->size_bytes;) {
        const struct gfs_extent next = data_next_extent(delta->from, at);
        is_done = !ctl_is_over(delta->from->ctl) && visit_hole(delta, at, next.offset) &&
                  (next.len_bytes == 0 || visit_chunk(delta, next));
        at = next.offset + MIN(next.len_bytes, delta->chunk_bytes);
    }
    free(delta->buffer);
    for (enum version version = 0; version < VERSIONS; version++) {
        entry_free(delta->pages[version]);
    }
    return is_done;
}

static uint64_t stored_bytes(const struct data *data)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < data->bound_count; i += 2) {
        bytes += data->extents[i + 1] - data->extents[i];
    }
    return bytes;
}

/* 0: it is not known. */
static uint64_t min_replicas(struct gfs *fs)
{
    struct gfs_option *options = NULL;
    size_t count = 0;
    uint64_t value = 0;
    bool is_known = gfs_options(fs, &options, &count) == GFS_OK;
    for (size_t i = 0; is_known && i < count; i++) {
        if (strcmp(options[i].name, "min_replicas") == 0) {
            value = strtoull(options[i].value, NULL, 10);
        }
    }
    gfs_free(options);
    return value;
}

/* Servers that are merely down are no reason. */
static const char *why_unfit(const struct data *from, const struct data *to, uint32_t goal)
{
    const Gfs__StatfsRequest msg = GFS__STATFS_REQUEST__INIT;
    Gfs__StatfsReply *fs = NULL;
    if (stored_bytes(from) == 0 ||
        newer_ask(to->ctl->fs, GFS_MSG_STATFS, &msg.base, "free space", &fs) != GFS_OK) {
        return NULL;
    }
    uint32_t servers = fs->servers_up + fs->servers_down;
    /* When the safe space is used up, writes go on in the rest. */
    uint64_t free_bytes = fs->status != NULL ? fs->status->writable_bytes : UINT64_MAX;
    if (free_bytes == 0 && fs->status->write_blocker[0] == '\0') {
        free_bytes = fs->status->unusable_bytes;
    }
    uint64_t new_bytes = stored_bytes(from) - MIN(stored_bytes(from), stored_bytes(to));
    bool lacks_space = free_bytes == 0 ? fs->status->servers_full > 0
                                       : new_bytes * MIN(goal, fs->servers_up) > free_bytes;
    entry_free(fs);
    if (goal > servers && min_replicas(to->ctl->fs) > servers) {
        return "the standby has too few chunkservers for its goal";
    }
    return lacks_space ? "the standby has too little space for it" : NULL;
}

/* Each of these would fail only after a time-out. */
static const char *why_hopeless(const struct delta *delta, const Gfs__ArchiveEntry *source)
{
    if (delta->from->file != NULL && source->unreadable) {
        return "one of its chunks has no reachable replica; see gfsctl fsck in its cluster";
    }
    return delta->run->round != NULL ? why_unfit(delta->from, delta->to, source->goal) : NULL;
}

bool delta_copy(struct run *run, const struct data *from, struct data *to,
                const struct run_pair *pair)
{
    struct delta delta = {.run = run,
                          .from = from,
                          .to = to,
                          .chunk_bytes = pair->source->chunk_size,
                          .base = pair->base};
    const char *why = run->has_failed ? why_hopeless(&delta, pair->source) : NULL;
    if (why != NULL) {
        (void)ctl_fail(run->ctl, "%s: %s", pair->from, why);
        return false;
    }
    if ((to->size_bytes > from->size_bytes && !data_resize(to, from->size_bytes)) ||
        !visit_file(&delta) || !tree_confirm(&run->source)) {
        run->has_failed = true;
        return false;
    }
    bool may_be_short = to->file == NULL || delta.from_end < from->size_bytes;
    return (!may_be_short || data_resize(to, from->size_bytes)) && data_sync(to);
}

static bool compare(struct delta delta)
{
    return delta.from->size_bytes == delta.to->size_bytes && visit_file(&delta);
}

bool delta_is_equal(const struct data *from, struct data *to, uint32_t chunk_bytes)
{
    return compare((struct delta){.from = from, .to = to, .chunk_bytes = chunk_bytes});
}

bool delta_is_surely_equal(const struct data *from, struct data *to, uint32_t chunk_bytes)
{
    return compare(
        (struct delta){.from = from, .to = to, .trusts_digests = true, .chunk_bytes = chunk_bytes});
}

bool delta_has_same_bytes(const struct run *run, const struct run_pair *pair)
{
    struct data from = DATA_CLOSED, to = DATA_CLOSED;
    bool is_same =
        tree_open_file(&run->source, pair->from, pair->source, &from) &&
        tree_open_file(&run->target, pair->to, pair->target, &to) &&
        compare((struct delta){.from = &from,
                               .to = &to,
                               .ignores_holes = run->round != NULL && run->round->only_compares,
                               .chunk_bytes = pair->source->chunk_size});
    data_close(&from);
    data_close(&to);
    return is_same;
}
