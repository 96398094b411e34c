/*
 * dedup: RareRecords in memory, where S3 objects share what they have in common. Public header of
 * master/fs/dedup. Layer 5.
 *
 * An object's record is split into a template and its own bytes, such as time, size, ETag and
 * checksum. The template is the record with those bytes zeroed, and equal templates are stored
 * once. Any other record is stored whole. xattr_memory limits the number of templates.
 */
#ifndef MASTER_FS_DEDUP_H
#define MASTER_FS_DEDUP_H

#include "master/core/tables/tables.h"
#include "store.pb-c.h"

/* A record with a longer list of attributes is stored whole. */
#define DEDUP_LIST_MAX_BYTES 512U
#define DEDUP_OWN_SLABS      (DEDUP_LIST_MAX_BYTES / 8)
/* What a record costs beside its packed bytes: the entry, the unpacked struct, malloc's headers. */
#define DEDUP_OVERHEAD_BYTES 140U

/* What counts towards metadata_memory and xattr_memory. */
struct dedup_cost {
    uint64_t bytes;
    uint64_t xattr_bytes;
};

struct dedup {
    struct slab entries;
    struct index templates;
    struct slab own[DEDUP_OWN_SLABS]; /* of 1..8, 9..16, ... bytes */
    struct dedup_cost used;
    uint64_t seed;
};

struct dedup_ref {
    uint32_t entry;
    uint32_t own; /* 0: the record is stored whole */
};

void dedup_init(struct dedup *dedup, uint64_t seed);
void dedup_release(struct dedup *dedup);
/* Makes sure that the next `count` calls of dedup_add succeed. */
enum gfs_err dedup_reserve(struct dedup *dedup, uint32_t count) GFS_MUST_CHECK;
/* The record was unpacked from packed_bytes. `object` is the value of OBJECT_RECORD_XATTR within
 * its xattrs, or empty. */
struct dedup_ref dedup_add(struct dedup *dedup, Gfs__RareRecord *take_record, size_t packed_bytes,
                           ProtobufCBinaryData object);
void dedup_remove(struct dedup *dedup, struct dedup_ref ref);

/* The record or its template. A template has no descriptor, so packing it fails an assertion. */
const Gfs__RareRecord *dedup_peek(const struct dedup *dedup, struct dedup_ref ref);
/* The record as it was added. It points into the table and the buffer. */
Gfs__RareRecord dedup_get(const struct dedup *dedup, struct dedup_ref ref,
                          uint8_t buffer[DEDUP_LIST_MAX_BYTES]);
size_t dedup_packed_bytes(const struct dedup *dedup, struct dedup_ref ref);

/* What dedup_add would add to dedup->used. */
struct dedup_cost dedup_cost_to_add(const struct dedup *dedup, const Gfs__RareRecord *record,
                                    size_t packed_bytes, ProtobufCBinaryData object);
/* The record's part of dedup->used. A template is divided among its records. */
struct dedup_cost dedup_cost_of(const struct dedup *dedup, struct dedup_ref ref);
/* Memory of removed records that is kept for later ones. */
uint64_t dedup_spare_bytes(const struct dedup *dedup);

#endif
