/*
 * sim_segment: the files of segments, in place of segment_file.c. A segment is a directory like a
 * database, with pages instead of keys.
 *
 * What was written since the last sync, also in the very write that the crash cuts off, loses some
 * of its pages when the power goes, in no order. A kill loses nothing.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "chunkserver/store/log/segment_file.h"
#include "sim_disk.h"

#define SEGMENT_WRITE_MIN_US 100u
#define SEGMENT_WRITE_MAX_US 3000u

struct segment_file {
    struct sim_disk *disk;
    struct sim_db *db;
};

enum gfs_err segment_file_open(const char *dir, bool make, struct segment_file **ret_file)
{
    struct sim_disk *disk = sim_disk_of_path(dir);
    struct segment_file *file = calloc(1, sizeof(*file));

    assert(file);
    file->disk = disk;
    file->db = sim_db_find(disk, dir);
    if (make ? file->db != NULL : !file->db)
        sim_fail("%s: segment %s", dir, make ? "made twice" : "is not there");
    if (make && sim_disk_is_full(disk, SEGMENT_PAGE_BYTES)) {
        free(file);
        return GFS_ERR_NO_SPACE;
    }
    if (make) {
        file->db = sim_db_add(disk, dir);
        file->db->pages = calloc(1, 1);
        assert(file->db->pages);
    }
    *ret_file = file;
    return GFS_OK;
}

void segment_file_close(struct segment_file *file)
{
    free(file);
}

bool segment_file_is_in(const char *dir)
{
    const struct sim_db *db = sim_db_find(sim_disk_of_path(dir), dir);

    return db && db->pages;
}

enum gfs_err segment_file_remove(const char *dir)
{
    sim_db_remove(sim_disk_of_path(dir), dir);
    return GFS_OK;
}

uint64_t segment_file_size(const struct segment_file *file)
{
    return file->db->size_bytes;
}

size_t segment_file_alignment(const struct segment_file *file)
{
    return SEGMENT_PAGE_BYTES;
}

/* ---- writing --------------------------------------------------------------------------------- */

static void pages_put(struct sim_disk *disk, struct sim_db *db, uint64_t at, const void *bytes,
                      size_t len_bytes)
{
    uint64_t end = at + len_bytes;

    if (end > db->size_bytes) {
        db->pages = realloc(db->pages, end);
        assert(db->pages);
        memset(db->pages + db->size_bytes, 0, end - db->size_bytes);
        db->used_bytes += end - db->size_bytes;
        disk->used_bytes += end - db->size_bytes;
        db->size_bytes = end;
    }
    memcpy(db->pages + at, bytes, len_bytes);
}

static void unsynced_add(struct sim_db *db, uint64_t at, size_t len_bytes)
{
    for (uint64_t page = at; page < at + len_bytes; page += SEGMENT_PAGE_BYTES) {
        struct sim_page *before = calloc(1, sizeof(*before));

        assert(before);
        before->at = page;
        before->older = db->unsynced;
        if (page < db->size_bytes)
            memcpy(before->bytes, db->pages + page, SEGMENT_PAGE_BYTES);
        db->unsynced = before;
    }
}

static void unsynced_drop(struct sim_db *db)
{
    while (db->unsynced) {
        struct sim_page *before = db->unsynced;

        db->unsynced = before->older;
        free(before);
    }
}

void sim_segment_lose(struct sim_db *db)
{
    size_t lost = 0;

    for (const struct sim_page *before = db->unsynced; before; before = before->older)
        if (sim_chance(SIM_STREAM_DISK, 500)) {
            if (memcmp(db->pages + before->at, before->bytes, SEGMENT_PAGE_BYTES) != 0)
                db->torn_at = before->at;
            memcpy(db->pages + before->at, before->bytes, SEGMENT_PAGE_BYTES);
            lost++;
        }
    if (lost)
        sim_trace("%s loses %zu unsynced pages", db->path, lost);
    unsynced_drop(db);
}

enum gfs_err segment_file_write(struct segment_file *file, uint64_t at, const void *pages,
                                size_t len_bytes, bool sync)
{
    struct sim_disk *disk = file->disk;

    assert(at % SEGMENT_PAGE_BYTES == 0 && len_bytes % SEGMENT_PAGE_BYTES == 0);
    if (sim_disk_is_full(disk, len_bytes))
        return GFS_ERR_NO_SPACE;
    unsynced_add(file->db, at, len_bytes);
    pages_put(disk, file->db, at, pages, len_bytes);
    sim_disk_wait(disk, SEGMENT_WRITE_MIN_US, SEGMENT_WRITE_MAX_US);
    if (!sync)
        return GFS_OK;
    if (disk->fails_next_sync) {
        disk->fails_next_sync = false;
        disk->had_failure = true;
        return GFS_ERR_IO;
    }
    unsynced_drop(file->db);
    return GFS_OK;
}

enum gfs_err segment_file_cut(struct segment_file *file, uint64_t size_bytes)
{
    struct sim_db *db = file->db;

    /* Promise: nothing stays of a torn commit. Where bytes flip, a lost page may have been padding.
     */
    if (db->torn_at && db->torn_at < size_bytes && !sim_disk_rots(file->disk))
        sim_fail("%s keeps a commit whose page at %llu was lost", db->path,
                 (unsigned long long)db->torn_at);
    db->torn_at = 0;
    if (db->size_bytes > size_bytes) {
        db->used_bytes -= db->size_bytes - size_bytes;
        file->disk->used_bytes -= db->size_bytes - size_bytes;
        db->size_bytes = size_bytes;
    }
    unsynced_drop(db);
    return GFS_OK;
}

void segment_file_read_ahead(struct segment_file *file, uint64_t at, size_t len_bytes)
{
}

void segment_file_trim(struct segment_file *file)
{
}

void segment_file_note(const struct segment_file *file, const void *bytes, size_t len_bytes)
{
}

/* ---- reading --------------------------------------------------------------------------------- */

enum gfs_err segment_file_noted(const struct segment_file *file, size_t max_bytes,
                                uint8_t **ret_bytes, size_t *ret_len_bytes)
{
    return GFS_ERR_NOT_FOUND;
}

enum gfs_err segment_file_read(const struct segment_file *file, uint64_t at, void *ret_bytes,
                               size_t len_bytes, size_t *ret_len_bytes)
{
    const struct sim_db *db = file->db;
    uint64_t left = at < db->size_bytes ? db->size_bytes - at : 0;

    *ret_len_bytes = len_bytes < left ? len_bytes : left;
    memcpy(ret_bytes, db->pages + at, *ret_len_bytes);
    return GFS_OK;
}

/* The pages move when the file grows, so they cannot stand for a mapping. */
const uint8_t *segment_file_cached(struct segment_file *file, uint64_t at, size_t len_bytes)
{
    return NULL;
}

bool segment_file_note_read(struct segment_file *file, uint64_t at, size_t len_bytes)
{
    return true;
}

bool segment_file_read_direct(const struct segment_file *file, uint64_t at, void *ret_bytes,
                              size_t len_bytes, size_t *ret_len_bytes)
{
    return segment_file_read(file, at, ret_bytes, len_bytes, ret_len_bytes) == GFS_OK;
}

bool sim_segment_flip(struct sim_db *db)
{
    if (db->size_bytes <= 2 * SEGMENT_PAGE_BYTES)
        return false;
    db->pages[sim_between(SIM_STREAM_DISK, SEGMENT_PAGE_BYTES, db->size_bytes - 1)] ^= 0x10;
    return true;
}
