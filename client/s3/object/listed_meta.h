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

/* Sets *ret_meta, and returns whether the caller may read its headers. */
bool listed_meta_read(struct request *request, const struct listed_file *file,
                      struct object_meta *ret_meta);
/* If the request has metadata=true, writes what the caller may read of the metadata and tags. */
void listed_meta_write(struct request *request, FILE *out, const struct listed_file *file);

#endif
