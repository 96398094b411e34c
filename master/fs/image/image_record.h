/*
 * image_record: records of the master's database as memory takes them; for image.c, which loads all
 * of them, and follow.c, which takes those that have changed. Floor 5, pure.
 */
#ifndef MASTER_IMAGE_RECORD_H
#define MASTER_IMAGE_RECORD_H

#include "image_stat.h"
#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"
#include "master/fs/tree/tree.h"
#include "store.pb-c.h"

#define IMAGE_ARENA_BYTES 8192u
/* Ids are given out in order, so the next records usually have the next ids. Buckets are prefetched
 * this far ahead, so that loading seldom waits for memory. */
#define IMAGE_AHEAD 16u

struct image {
    struct namespace *ns;
    struct opwindow *window;
    int64_t now_ms;
    char *detail;
    bool is_load; /* of the whole database */
    struct image_stat stat;
    struct rare_join rare;
    struct inode *dir;   /* of the last entry: entries of a directory come together */
    struct dentry *last; /* in a load: the one with the highest name in it; NULL: not known */
    uint32_t held_ref;   /* in a load: the chunk that a file got last */
    bool is_in_order;    /* ... and it followed the one before */
    /* Where protobuf-c puts the record being read: no allocation per record, and a bound. */
    ProtobufCAllocator allocator;
    size_t arena_used;
    _Alignas(16) uint8_t arena[IMAGE_ARENA_BYTES];
};

struct image_record {
    const uint8_t *key;
    size_t key_bytes;
    const uint8_t *value;
    size_t value_bytes;
};

/* The struct must not be moved afterwards. */
void image_init(struct image *image, struct namespace *ns, struct opwindow *window, int64_t now_ms,
                char *detail);
/* Call after the last record, with the outcome so far. CORRUPT: parts of a record are missing. */
enum gfs_err image_finish(struct image *image, enum gfs_err err) GFS_MUST_CHECK;
/* Writes the detail and returns CORRUPT. record may be NULL. */
enum gfs_err image_damage(struct image *image, const struct image_record *record,
                          const char *format, ...) __attribute__((format(printf, 3, 4)));
/* NULL: does not parse. Valid until the next call. */
void *image_unpack(struct image *image, const ProtobufCMessageDescriptor *type,
                   const struct image_record *record);

/* Records that are taken whole. CORRUPT, NO_MEMORY, BUSY. */
enum gfs_err image_super(struct image *image, const struct image_record *record) GFS_MUST_CHECK;
enum gfs_err image_origin(struct image *image, const struct image_record *record) GFS_MUST_CHECK;
enum gfs_err image_op(struct image *image, const struct image_record *record) GFS_MUST_CHECK;
enum gfs_err image_policy(struct image *image, const struct image_record *record) GFS_MUST_CHECK;
enum gfs_err image_name(struct image *image, const struct image_record *record) GFS_MUST_CHECK;
enum gfs_err image_rare(struct image *image, const struct image_record *record) GFS_MUST_CHECK;
enum gfs_err image_past(struct image *image, const struct image_record *record) GFS_MUST_CHECK;

/* Other records take two steps: read (NULL: damaged, detail is set), then fill. The result of a
 * read is valid until the next unpack. */
const Gfs__InodeRecord *image_read_inode(struct image *image, const struct image_record *record);
/* Fills all but the chunk. Adds the inode to lists; removing it from them is up to the caller. */
enum gfs_err image_fill_inode(struct image *image, struct inode *inode,
                              const Gfs__InodeRecord *stored) GFS_MUST_CHECK;
const Gfs__ChunkSegmentRecord *image_read_segment(struct image *image,
                                                  const struct image_record *record,
                                                  struct inode **ret_file, uint32_t *ret_segment);

#endif
