/* path: the calls of gfs.h that name a file by its path. Public header of client/lib/path. Layer 6.
 */
#ifndef CLIENT_PATH_H
#define CLIENT_PATH_H

#include "client/lib/inode/inode.h"

/* chunks.c: all chunks of an open file, without holes. Free the result with
 * gfs__chunks_reply__free_unpacked. */
enum gfs_err file_chunks(struct gfs_file *file, Gfs__ChunksReply **ret_all) GFS_MUST_CHECK;
/* The same for the file now at `path`. what: for the error text. */
enum gfs_err file_chunks_at(struct gfs *fs, const char *what, const char *path, bool skips_holes,
                            Gfs__ChunksReply **ret_all) GFS_MUST_CHECK;

/* integrity.c: sends one DigestRequest. It sets no error text. */
enum gfs_err integrity_call(struct gfs *fs, const Gfs__Replica *replica,
                            const ProtobufCMessage *msg, call_take_fn *take,
                            void *arg) GFS_MUST_CHECK;

#endif
