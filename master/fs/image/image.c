#include "image.h"

#include "common/kv/kv.h"
#include "follow.h"
#include "image_chunk.h"
#include "image_record.h"
#include "master/fs/inodes/internal.h"

#define IMAGE_KEY_BYTES   48u /* about what a key takes in a table */
#define IMAGE_PRESIZE_MAX (1U << 30U)

/* ---- one function a kind of key ------------------------------------------------------------ */
static enum gfs_err image_chunk(struct image *image, const struct image_record *record)
{
    const Gfs__ChunkRecord *stored = image_read_chunk(image, record);
    struct chunk *chunk;
    if (stored == NULL) {
        return GFS_ERR_CORRUPT;
    }
    uint64_t handle = be64_get(record->key + 1);
    chunkmap_prefetch(ns_chunkmap(image->ns), handle + IMAGE_AHEAD);
    enum gfs_err err = image_add_chunk(image, handle, stored, &chunk);
    if (err == GFS_OK) {
        err = image_fill_chunk(image, chunk, stored);
        /* Kept to compare with what the files say, until image_check: there are no locations yet.
         */
        chunk->overflow = stored->refcount;
    }
    return err;
}

/* Gives the file its chunk at an index. */
static enum gfs_err image_hold(struct image *image, const struct image_record *record,
                               struct inode *file, uint32_t chunk_index, uint64_t handle)
{
    struct chunkmap *map = ns_chunkmap(image->ns);
    /* Inode numbers and handles both rise with time, so it is often the next one in memory. */
    struct chunk *chunk = chunkmap_walk(map, &image->held_ref);
    image->is_in_order = chunk != NULL && chunk->handle == handle;
    if (!image->is_in_order) {
        chunk = chunkmap_find(map, handle);
        image->held_ref = chunk != NULL ? chunkmap_ref(map, chunk) : 0;
    }
    if (chunk == NULL || chunk_is_part(chunk)) {
        return image_damage(image, record, "chunk %016llx has no record",
                            (unsigned long long)handle);
    }
    uint32_t size_shift = file->chunk_shift - CHUNK_SIZE_SHIFT_MIN;
    if (chunk->references == chunk->overflow ||
        (chunk->references > 0 && chunk->size_shift != size_shift)) {
        return image_damage(image, record, "chunk %016llx is held by too many files, or others",
                            (unsigned long long)handle);
    }
    enum gfs_err err = inode_chunks_reserve(image->ns, file, chunk_index);
    if (err != GFS_OK) {
        return err;
    }
    chunk->size_shift = size_shift;
    chunkmap_hold(map, chunk, inode_ref(image->ns, file));
    inode_chunk_set(image->ns, file, chunk_index, image->held_ref);
    return GFS_OK;
}

static enum gfs_err image_inode(struct image *image, const struct image_record *record)
{
    struct namespace *ns = image->ns;
    const Gfs__InodeRecord *stored = image_read_inode(image, record);
    if (stored == NULL) {
        return GFS_ERR_CORRUPT;
    }
    uint64_t id = be64_get(record->key + 1);
    inode_prefetch(ns, id + IMAGE_AHEAD);
    if (!image->is_in_order) {
        chunkmap_prefetch(ns_chunkmap(ns), stored->first_handle + IMAGE_AHEAD);
    }
    enum gfs_err err = ns_reserve_slots(ns, 1);
    if (err != GFS_OK) {
        return err;
    }
    struct inode *inode = ns_add_inode(ns, id, stored->type == INODE_DIR);
    err = image_fill_inode(image, inode, stored);
    if (err != GFS_OK) {
        return err;
    }
    if (stored->orphan) {
        orphan_mark(ns, inode, stored->quota_dir);
    }
    image->stat.inodes++;
    return stored->first_handle != 0 ? image_hold(image, record, inode, 0, stored->first_handle)
                                     : GFS_OK;
}

static enum gfs_err image_segment(struct image *image, const struct image_record *record)
{
    struct inode *file;
    uint32_t segment;
    const Gfs__ChunkSegmentRecord *stored = image_read_segment(image, record, &file, &segment);
    if (stored == NULL) {
        return GFS_ERR_CORRUPT;
    }
    enum gfs_err err = GFS_OK;
    for (uint32_t i = 0; err == GFS_OK && i < stored->n_handles; i++) {
        if (stored->handles[i] != 0) {
            err = image_hold(image, record, file, segment * NS_SEGMENT + i, stored->handles[i]);
        }
    }
    return err;
}

static uint32_t guess_count(struct kv *kv, uint8_t kind)
{
    const uint8_t to = kind + 1;
    uint64_t count = kv_approximate_bytes(kv, &kind, 1, &to, 1) / IMAGE_KEY_BYTES;
    return (uint32_t)min_u64(count, IMAGE_PRESIZE_MAX);
}

/* Splitting buckets of what was loaded before costs more cache misses than all else: the indexes
 * begin at about the size they will have. A wrong guess costs only time or a little memory. */
static enum gfs_err image_presize(struct image *image, struct kv *kv)
{
    enum gfs_err err =
        index_presize(&ns_chunkmap(image->ns)->by_handle, guess_count(kv, RECORD_KIND_CHUNK));
    return err == GFS_OK ? entries_begin_load(image->ns, guess_count(kv, RECORD_KIND_INODE)) : err;
}

/* ---- the whole ----------------------------------------------------------------------------- */
static enum gfs_err image_record_load(struct image *image, const struct image_record *record)
{
    uint8_t kind = record->key_bytes > 0 ? record->key[0] : 0;
    if (ns_inode_next(image->ns) == 0 && kind != RECORD_KIND_SUPER) {
        return image_damage(image, record, "there is no super record before it");
    }
    image->stat.keys++;
    switch (kind) {
    case RECORD_KIND_SUPER:
        return image_super(image, record);
    case RECORD_KIND_ORIGIN:
        return image_origin(image, record);
    case RECORD_KIND_CHUNK:
        return image_chunk(image, record);
    case RECORD_KIND_INODE:
        return image_inode(image, record);
    case RECORD_KIND_NAME:
        return image_name(image, record);
    case RECORD_KIND_OP:
        return image_op(image, record);
    case RECORD_KIND_POLICY:
        return image_policy(image, record);
    case RECORD_KIND_RARE:
        return image_rare(image, record);
    case RECORD_KIND_SEGMENT:
        return image_segment(image, record);
    case RECORD_KIND_PAST:
        return image_past(image, record);
    case RECORD_KIND_ACCOUNT:
        ns_note_account(image->ns, record->key, record->key_bytes);
        return GFS_OK;
    default:
        return record_kind_lacks(kind, RECORD_OF_TREE)
                   ? GFS_OK /* its owner reads it */
                   : image_damage(image, record, "unknown kind of key");
    }
}

/* Entries come by name, and their inodes are anywhere in memory: they are fetched together. */
static enum gfs_err image_some_load(struct image *image, const struct kv_scan_record *read,
                                    size_t count)
{
    struct image_record records[INDEX_PREFETCH_MAX];
    uint64_t ids[INDEX_PREFETCH_MAX] = {0};
    size_t id_count = 0;
    for (size_t i = 0; i < count; i++) {
        records[i] = (struct image_record){read[i].key, read[i].key_bytes, read[i].value,
                                           read[i].value_bytes};
        if (read[i].key_bytes > 0 && read[i].key[0] == RECORD_KIND_NAME) {
            const Gfs__EntryRecord *stored =
                image_unpack(image, &gfs__entry_record__descriptor, &records[i]);
            ids[id_count++] = stored != NULL ? stored->inode : 0;
        }
    }
    inode_prefetch_all(image->ns, ids, id_count);
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < count; i++) {
        err = image_record_load(image, &records[i]);
    }
    return err;
}

/* Checks that need the whole database loaded. */
static enum gfs_err image_check(struct image *image)
{
    struct namespace *ns = image->ns;
    if (ns_root(ns) == NULL || !ns_root(ns)->is_dir || ns_root(ns)->trash) {
        return image_damage(image, NULL, "there is no root directory");
    }
    if (ns_chunkmap(ns)->part_count > 0 && ns_format_number(ns) < RECORD_FORMAT_CODING) {
        return image_damage(image, NULL, "there are coded chunks in format %u",
                            ns_format_number(ns));
    }
    for (uint32_t ref = inode_next_ref(ns, 1); ref != 0; ref = inode_next_ref(ns, ref + 1)) {
        const struct inode *inode = inode_at(ns, ref);
        const struct dentry *dentry = inode_dentry(ns, inode);
        if (dentry->parent == 0 && !inode->anonymous && !inode->trash && !dentry->kept &&
            !inode->orphan && inode != ns_root(ns) && ref != snapshot_state(ns)->top) {
            return image_damage(image, NULL, "inode %llu has no entry",
                                (unsigned long long)inode->id);
        }
    }
    uint32_t at = 0;
    struct chunk *chunk;
    while ((chunk = chunkmap_walk(ns_chunkmap(ns), &at)) != NULL) {
        uint32_t files = chunk->references;
        uint32_t stored = chunk->overflow;
        chunk->overflow = 0;
        if (files != stored) {
            return image_damage(image, NULL, "chunk %016llx is held by %u files, not by %u",
                                (unsigned long long)chunk->handle, files, stored);
        }
    }
    return GFS_OK;
}

enum gfs_err image_load(struct kv *kv, struct namespace *ns, struct opwindow *window,
                        int64_t now_ms, char *ret_detail, struct image_stat *ret_stat)
{
    struct image image;
    struct kv_scan *scan;
    image_init(&image, ns, window, now_ms, ret_detail);
    enum gfs_err err = kv_scan_new(kv, &scan);
    if (err != GFS_OK) {
        return err;
    }
    err = image_presize(&image, kv);
    image.is_load = true;
    struct kv_scan_record read[INDEX_PREFETCH_MAX];
    size_t count;
    while (err == GFS_OK && (count = kv_scan_some(scan, read, INDEX_PREFETCH_MAX)) > 0) {
        err = image_some_load(&image, read, count);
    }
    if (err == GFS_OK) {
        err = kv_scan_err(scan);
        if (err != GFS_OK) {
            image_damage(&image, NULL, "the database: %s", gfs_err_text(err));
        }
    }
    kv_scan_free(scan);
    err = image_finish(&image, err);
    if (err == GFS_OK) {
        link_refresh_all(ns);
        orphan_charge_all(ns);
        err = entries_index(ns);
    }
    if (err == GFS_OK) {
        err = image.stat.keys == 0 ? GFS_ERR_NOT_FOUND : image_check(&image);
    }
    if (err == GFS_OK && ret_stat != NULL) {
        *ret_stat = image.stat;
    }
    return err;
}
