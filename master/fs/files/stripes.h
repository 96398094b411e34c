/*
 * stripes: changes of a chunk's layout. Layer 5, pure. All of them need metadata format 3.
 *
 *   replicas --ns_chunk_encode--> parts --ns_chunk_replace--> parts and an overlay, as a new chunk
 *       ^                          | ^                         | |  ns_chunk_fill
 *       +------ns_chunk_decode-----+ +-----ns_chunk_encode-----+ |
 *       +------------------------------ns_chunk_decode-----------+
 *
 * The caller has stored the data in its new place before. Parts that no chunk needs any more are
 * released.
 */
#ifndef MASTER_NAMESPACE_STRIPES_H
#define MASTER_NAMESPACE_STRIPES_H

#include "master/fs/inodes/inodes.h"

/* Consecutive handles for the parts of one chunk, never given out again. BUSY, STARTING. */
enum gfs_err ns_take_part_handles(struct namespace *ns, struct code code, struct changes *changes,
                                  uint64_t *ret_first) GFS_MUST_CHECK;

struct ns_parts {
    uint64_t first; /* from ns_take_part_handles */
    struct code code;
    uint32_t length_bytes; /* that they encode: at least the chunk's committed length */
    uint16_t hole_blocks;  /* as in struct layout */
    bool encrypted;        /* they may be on encrypting servers only */
};
/* These parts, at version 1, now hold all of the chunk. It has no replicas and no other parts any
 * more. BUSY: there would be too many chunks. */
enum gfs_err ns_chunk_encode(struct namespace *ns, struct chunk *chunk,
                             const struct ns_parts *parts, struct changes *changes) GFS_MUST_CHECK;
/* Fills a hole with a new chunk that consists of these parts, and makes the file at least that
 * long. Fails like ns_chunk_create and ns_commit. */
enum gfs_err ns_chunk_create_coded(struct namespace *ns, struct inode *file, uint32_t chunk_index,
                                   const struct ns_parts *parts, int64_t written_ns, int64_t now_ms,
                                   struct changes *changes) GFS_MUST_CHECK;
/* The overlay now holds these segments too. */
enum gfs_err ns_chunk_fill(struct namespace *ns, struct chunk *chunk, segment_set segments,
                           struct changes *changes) GFS_MUST_CHECK;
/* The replicas now hold all of the chunk. */
enum gfs_err ns_chunk_decode(struct namespace *ns, struct chunk *chunk,
                             struct changes *changes) GFS_MUST_CHECK;
/* Sets `encrypted` on the chunk and on its parts, if it has any. Any format will do. */
enum gfs_err ns_chunk_require_encryption(struct namespace *ns, struct chunk *chunk,
                                         struct changes *changes) GFS_MUST_CHECK;

/* ---- within the module ---- */
/* Gives parts to a chunk without any. Needs chunkmap_reserve_parts, and room for all their records.
 */
void stripes_attach(struct namespace *ns, struct chunk *chunk, const struct ns_parts *parts,
                    struct changes *changes);
/* Takes the chunk's parts from it, if it has any. Needs room for one RECORD_CHUNK_MAX_BYTES, which
 * also covers the deletion of the chunk's own record. */
void stripes_release(struct namespace *ns, struct chunk *chunk, int64_t now_ms,
                     struct changes *changes);
/* A new copy of a chunk gets the original's parts, if there are any, with an overlay. */
void stripes_share(struct namespace *ns, struct chunk *copy, const struct chunk *original);
/* The chunk ends here at the latest. */
void stripes_cut(struct namespace *ns, struct chunk *chunk, uint32_t length_bytes);

#endif
