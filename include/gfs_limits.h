/*
 * Limits that both ends of a boundary must agree on. Floor 0. Units are in the names.
 */
#ifndef GFS_LIMITS_H
#define GFS_LIMITS_H

#define GFS_PROTO_MAGIC 0x31534647u /* "GFS1", little-endian */
#define GFS_PROTO_VERSION \
    1u /* raised when a message changes its meaning; new fields need nothing */
/* The oldest version still supported: that of the previous release, to allow rolling upgrades. */
#define GFS_PROTO_VERSION_MIN 1u

#define GFS_BLOCK_SIZE_BYTES 65536u /* the unit of checksum */
#define GFS_BLOCK_SHIFT      16

#define GFS_CHUNK_SIZE_MIN_BYTES     (1u << 20)
#define GFS_CHUNK_SIZE_MAX_BYTES     (1u << 30)
#define GFS_CHUNK_SIZE_DEFAULT_BYTES (64u << 20)

#define GFS_MESSAGE_MAX_BYTES      (1u << 20)  /* protobuf part of a frame */
#define GFS_PAYLOAD_MAX_BYTES      (4u << 20)  /* raw part of a frame */
#define GFS_MUTATION_MAX_BYTES     (4u << 20)  /* data of one write */
#define GFS_READ_MAX_BYTES         (4u << 20)  /* data of one read reply */
#define GFS_STRIPES_HELD_MAX_BYTES (16U << 20) /* of a chunk, until a client begins to code it */
#define GFS_BUILD_MAX_BYTES        (16u << 20) /* of a chunk, in one BUILD */
#define GFS_WRITE_INLINE_MAX_BYTES (16u << 10) /* data that WRITE and APPLY carry themselves */

/* Record append. A record in a file is a header, then its bytes; it never crosses a chunk's end. */
#define GFS_RECORD_MAGIC        0x43525347u /* "GSRC", little-endian */
#define GFS_RECORD_HEADER_BYTES 32u
#define GFS_RECORD_MAX_BYTES    (16u << 20) /* with its header; also at most 1/4 of the chunk */
#define GFS_APPEND_WINDOW       16u    /* per producer: in flight, and kept to detect retries */
#define GFS_APPEND_ENTRIES_MAX  65536u /* appends tracked per chunk; more seal it */

/* Mutations, or reads, that the client library has in flight for one open file. */
#define GFS_CLIENT_WINDOW_MAX 64

#define GFS_NAME_MAX_BYTES 255u  /* one path component */
#define GFS_PATH_MAX_BYTES 4096u /* a whole path */

/* Read-only snapshots. */
#define GFS_SNAPSHOTS_DIR   ".snapshots"
#define GFS_SNAPSHOTS_MAX   256U                /* of one directory */
#define GFS_SNAPSHOTS_TIME  "%Y.%m.%d-%H.%M.%S" /* in default names, as UTC */
#define GFS_SNAPSHOTS_SHIFT 48U /* the lower bits of a file's inode number are its live one */

/* Begins the names of the snapshots that replication takes. */
#define GFS_PAIR_SNAPSHOT_PREFIX "replication-"
/* Each side has its own racks, code, code_after_s and snapshots: a bit for each policy's number. */
#define GFS_PAIR_OWN_POLICIES (1U << 5 | 1U << 8 | 1U << 9 | 1U << 13)

#define GFS_GOAL_MAX     16u
#define GFS_GOAL_DEFAULT 3u

#define GFS_QUOTA_MAX ((uint64_t)1 << 62)

#define GFS_UUID_BYTES 16u

/* A chunk's count of cuts (Lease.cuts): truncations in the low byte, losses in the bits above. */
#define GFS_CUTS_LOSS 0x100u

#define GFS_PORT_MASTER_DEFAULT 7400

#endif
