/*
 * libgfs: how chunks are stored, and the state of erasure coding. Reading and writing coded files
 * needs none of this. See docs/reference/erasure-coding.md. Layer 0.
 */
#ifndef GFS_CODING_H
#define GFS_CODING_H

#include "gfs.h"

#ifdef __cplusplus
extern "C" {
#endif

/* How a chunk is stored. A coded chunk has replicas only if it was written after it was coded: its
 * overlay. Otherwise chunk.goal is 0. */
struct gfs_layout {
    struct gfs_chunk_info chunk;
    char code[8];          /* "4+2"; "none": it has no parts */
    uint32_t needed_parts; /* to read it */
    uint32_t good_parts;   /* that are empty, or up to date on a server that is up */
    uint32_t part_count;
    const struct gfs_chunk_info *parts; /* data, then parity; `index` is the part's number */
    uint64_t stored_bytes;              /* an estimate for all replicas and parts */
};
/* gfs_chunks with the parts. layout_size: the caller's sizeof. Free *ret_layouts with gfs_free. */
GFS_API enum gfs_err gfs_layouts(struct gfs *fs, const char *path, struct gfs_layout **ret_layouts,
                                 size_t layout_size, size_t *ret_count) GFS_MUST_CHECK;
/* For a result of gfs_fsck, gfs_why or gfs_whatif that has not been freed. "4+2": its goal, good,
 * racks and replicas are those of its parts. "none": they are those of its replicas, which for a
 * coded chunk means that its overlay is in a worse state than its parts. */
GFS_API const char *gfs_checked_code(const struct gfs_checked_chunk *chunk);

struct gfs_coding {
    uint64_t coded_chunks;
    uint64_t overlay_chunks; /* of those: written since they were coded */
    uint64_t coded_bytes;    /* their length */
    uint64_t stored_bytes;   /* their parts and overlays */
    int64_t saved_bytes;     /* compared with replicas at their goals */
    /* Chunks that are not stored as their policy asks, by the master's last walk over all files. */
    uint64_t left_chunks, left_bytes;
    uint64_t hot_chunks;     /* of those: being written, or changed within code_after_s */
    uint64_t stalled_chunks; /* of those: waiting for the operator */
    uint32_t running;
    uint64_t done_chunks, done_bytes, failed; /* conversions since the master started */
    /* What most stalled chunks wait for: "servers", "space", "upgrade", "unreadable" or "metadata".
     * If none are stalled: "failing", "repair" or "". */
    char reason[32];
    char advice[200]; /* the same in words */
};
/* gfs_statfs, and the state of erasure coding, which is all zero with an older master. coding_size:
 * the caller's sizeof. */
GFS_API enum gfs_err gfs_statfs_coding(struct gfs *fs, struct gfs_statfs *ret_statfs,
                                       struct gfs_coding *ret_coding,
                                       size_t coding_size) GFS_MUST_CHECK;

#ifdef __cplusplus
}
#endif

#endif
