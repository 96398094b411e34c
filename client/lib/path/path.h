/* path: the calls of gfs.h that name a file by its path. Public header of client/lib/path. Layer 6.
 */
#ifndef CLIENT_PATH_H
#define CLIENT_PATH_H

#include "client/lib/inode/inode.h"

/* chunks.c: like gfs_chunks, for an open file and without holes. *ret_passes: malloc'd, one per
 * replica in chunk order; ret_passes may be NULL. With passes, a coded chunk is followed by one
 * entry for each part, which has the chunk's index and length. */
enum gfs_err file_chunks(struct gfs_file *file, struct gfs_chunk_info **ret_chunks,
                         struct token_pass **ret_passes, size_t *ret_count) GFS_MUST_CHECK;
/* The same for the file now at `path`, with its holes. */
enum gfs_err file_chunks_at(struct gfs *fs, const char *path, struct gfs_chunk_info **ret_chunks,
                            struct token_pass **ret_passes, size_t *ret_count) GFS_MUST_CHECK;
typedef enum gfs_err chunks_visit_fn(void *arg, const Gfs__ChunkInfo *chunk);
/* Calls `visit` for each chunk of the file, on the loop's thread. what: for the error text. */
enum gfs_err chunks_visit(struct gfs *fs, const char *what, const char *path, bool skips_holes,
                          chunks_visit_fn *visit, void *arg) GFS_MUST_CHECK;

/* integrity.c: sends one DigestRequest. It sets no error text. */
enum gfs_err integrity_call(struct gfs *fs, const Gfs__Replica *replica,
                            const ProtobufCMessage *msg, call_take_fn *take,
                            void *arg) GFS_MUST_CHECK;

#endif
