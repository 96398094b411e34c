/* open: descriptors. Layer 6. */
#ifndef CLIENT_INODE_OPEN_H
#define CLIENT_INODE_OPEN_H

#include "inode.h"

/* A descriptor for an attached handle that has a record. */
enum gfs_err open_resumed(struct handle *take_handle, struct gfs_file **ret_file) GFS_MUST_CHECK;

#endif
