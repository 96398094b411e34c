/* open: descriptors. Layer 6. */
#ifndef CLIENT_INODE_OPEN_H
#define CLIENT_INODE_OPEN_H

#include "inode.h"

/* A descriptor for an attached handle. */
enum gfs_err open_again(struct handle *take_handle, uint32_t chunk_size_bytes, uint64_t size_bytes,
                        struct gfs_file **ret_file) GFS_MUST_CHECK;

#endif
