/* listed_meta: MinIO's extension of listings, by which `mc find` filters. Layer 7. */
#ifndef S3_LISTED_META_H
#define S3_LISTED_META_H

#include "object.h"

struct listed_file {
    const char *key;
    const char *version; /* NULL: the listing has only current ones */
    const struct gfs_inode_attr *attr;
    const void *record;
    size_t record_bytes;
};

/* If the request has metadata=true, writes what the caller may read of the metadata and tags. */
void listed_meta_write(struct request *request, FILE *out, const struct listed_file *file);

#endif
