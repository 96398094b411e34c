/*
 * archive_calls: the requests behind gfsctl mirror --archive and gfsctl replication.
 * libgfs does not export them. Public header of client/lib/archive. Layer 6.
 */
#ifndef CLIENT_ARCHIVE_CALLS_H
#define CLIENT_ARCHIVE_CALLS_H

#include "access_key.pb-c.h"
#include "archive.pb-c.h"
#include "common/auth/auth.h"
#include "gfs_inode.h"
#include "gfs_msg.h"
#include "replication.pb-c.h"

/* For changes of names that assign no version ids, pass every quota and get no default retention.
 */
extern const struct gfs_call ARCHIVE_RESTORE;

/* A snapshot without a name, which ends with the connection's session. One for each connection. */
enum gfs_err archive_call_snapshot(struct gfs *fs, const char *path,
                                   uint64_t *ret_snapshot) GFS_MUST_CHECK;
/* Here and below, `path` is for error texts. Free replies with protobuf_c_message_free_unpacked. */
enum gfs_err archive_call_list(struct gfs *fs, const char *path, const Gfs__ArchiveListRequest *msg,
                               Gfs__ArchiveListing **ret_page) GFS_MUST_CHECK;
enum gfs_err archive_call_set(struct gfs *fs, const char *path, uint64_t inode,
                              const Gfs__ArchiveAttrs *attrs) GFS_MUST_CHECK;
/* Opens a listed file for reading. */
enum gfs_err archive_call_open(struct gfs *fs, const char *path, const Gfs__ArchiveEntry *entry,
                               struct gfs_file **ret_file) GFS_MUST_CHECK;
/* A page of the S3 keys, with their secrets. */
enum gfs_err archive_call_keys(struct gfs *fs, const char *after,
                               Gfs__AccessKeysReply **ret_page) GFS_MUST_CHECK;

/* Any of the requests REPLICATION_*. ret_reply is the address of a pointer to its reply, or NULL.
 */
enum gfs_err archive_call_pair(struct gfs *fs, enum gfs_msg type, const ProtobufCMessage *msg,
                               const char *path, void *ret_reply) GFS_MUST_CHECK;

/* Sets the path and the operation id. */
enum gfs_err archive_call_change_pair(struct gfs *fs, const char *path,
                                      const Gfs__ReplicationChangeRequest *change) GFS_MUST_CHECK;

/* Every erasure code has a number of data parts that divides it. */
#define ARCHIVE_LANES 8U

struct archive_blocks {
    uint32_t chunk;  /* its index in the file */
    uint32_t count;  /* of complete blocks, from the start of the chunk; ARCHIVE_LANES at least */
    bool is_summary; /* ARCHIVE_LANES digests, as from auth_sha256_lanes, not one for each block */
};
/* Has the chunkservers hash the blocks. False: they could not, so the caller must read them. */
bool archive_call_digests(struct gfs_file *file, struct archive_blocks blocks,
                          uint8_t *ret_digests);
/* At most `limit` chunks of a file, from this index on. NULL: it failed. */
Gfs__ChunksReply *archive_call_chunks(struct gfs *fs, uint64_t inode, uint32_t first,
                                      uint32_t limit);
/* Which of their first `count` blocks a chunk still shares with the one that it was copied from: a
 * bit for each. False: no server knows. */
bool archive_call_shared(struct gfs *fs, const Gfs__ChunkInfo *chunk,
                         const Gfs__ChunkInfo *original, uint32_t count, uint8_t *ret_bits);

#endif
