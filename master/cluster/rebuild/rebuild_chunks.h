/*
 * rebuild_chunks: works out each chunk's state from its replicas, its fact, and the files that
 * refer to it. Floor 5, pure.
 *
 * The version is the highest known; replicas below it are stale. The last commits may be missing
 * from the facts, but are on every replica of that version: so the length is that of the shortest
 * replica, if that exceeds the fact's. Unacknowledged bytes may appear, but no acknowledged byte is
 * dropped. This does not apply to a shared chunk, which has not been written since, nor to one that
 * is being cut:
 *
 *   the file was told later, and   it was cut since the chunk was told: the replicas are cut before
 *   ends within the chunk          the next lease
 *   a replica has less than told   it was cut, and that was not told: as much as the longest has
 *
 * A chunk that files name and nobody holds stays, as a lost one: its bytes must read as an error,
 * not as zeros.
 *
 * A coded chunk keeps the layout of its fact, and its parts need no facts of their own. Exceptions:
 *
 *   it has only parts, but replicas of a later      it was decoded since: the replicas count
 *   version exist, or the parts are too few
 *   a copy has no fact, so it may be an overlay     it gets the layout of the chunk that it
 * replaced; if that is uncertain, it is lost
 */
#ifndef MASTER_REBUILD_CHUNKS_H
#define MASTER_REBUILD_CHUNKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "master/chunks/map/chunkmap.h"

struct rebuild_chunks;

struct rebuild_chunk {
    uint64_t handle;
    uint32_t references; /* places in files */
    uint32_t replicas;   /* reports of good ones at `version` */
    bool is_lost;        /* some of its bytes are nowhere */
    bool is_part;        /* of a chunk that files name; it then has one reference */
    /* what was told */
    bool told;
    uint32_t version; /* after rebuild_chunks_resolve: the chunk's, as are length and goal */
    uint32_t length_bytes;
    uint32_t goal;
    uint32_t cuts;
    uint32_t uncommitted_end;
    uint64_t family;
    bool truncating;
    bool encrypted;
    struct layout layout; /* without `replicas` */
    uint32_t codings;
    uint64_t writer;
    uint64_t stamp; /* of the telling */
    /* what was reported */
    uint32_t best_version;      /* 0: nothing */
    uint32_t best_length_bytes; /* of the longest good replica at best_version */
    uint32_t agreed_bytes;      /* of the shortest */
    bool bad_only;              /* all reports at best_version were of corrupt replicas */
    uint64_t reported_family;
    /* what files say */
    uint32_t most_bytes; /* the file's length allows */
    uint32_t chunk_size_bytes;
    uint32_t place_goal;
    uint64_t place_stamp; /* of the file's telling; this and what follows: of the last place */
    uint64_t place_inode;
    uint64_t begins_at; /* in the file */
};

struct rebuild_chunks_stat {
    uint64_t chunks;  /* that files name */
    uint64_t lost;    /* of them, without a good replica */
    uint64_t untold;  /* of them, without a fact of their own */
    uint64_t unnamed; /* reported, and no file names them */
    uint64_t shorter; /* of which replicas have less than was told */
    uint64_t longer;  /* of which all replicas have more than was told */
    uint64_t cut;     /* that reach past the end of a newer file fact */
    uint64_t replicas;
    uint64_t coded;    /* chunks that have parts */
    uint64_t parts;    /* good ones */
    uint64_t reverted; /* overlays without a fact: what was written to them is missing */
};

enum gfs_err rebuild_chunks_new(struct rebuild_chunks **ret_chunks) GFS_MUST_CHECK;
void rebuild_chunks_free(struct rebuild_chunks *chunks);
struct rebuild_report {
    uint64_t handle;
    uint32_t version;
    uint32_t length_bytes;
    bool corrupt;
    uint64_t family; /* 0: it is no copy */
};
/* A report of a replica; the same again does no harm. */
enum gfs_err rebuild_chunks_report(struct rebuild_chunks *chunks,
                                   const struct rebuild_report *report) GFS_MUST_CHECK;
/* Adds the fact of a chunk or a part: is_part, and the fields from `version` to `stamp`. Once per
 * handle. */
enum gfs_err rebuild_chunks_told(struct rebuild_chunks *chunks,
                                 const struct rebuild_chunk *told) GFS_MUST_CHECK;
/* A file names it. */
struct rebuild_place {
    uint64_t handle;
    uint64_t most_bytes; /* from where the chunk begins to the file's end */
    uint32_t chunk_size_bytes;
    uint32_t goal;
    uint64_t stamp; /* of what was told of the file */
    uint64_t inode;
    uint64_t begins_at;
};
enum gfs_err rebuild_chunks_place(struct rebuild_chunks *chunks,
                                  const struct rebuild_place *place) GFS_MUST_CHECK;
void rebuild_chunks_resolve(struct rebuild_chunks *chunks);
/* As rebuild_tree_next. Those without references are not the namespace's. */
const struct rebuild_chunk *rebuild_chunks_next(const struct rebuild_chunks *chunks,
                                                const struct rebuild_chunk *chunk);
const struct rebuild_chunk *rebuild_chunks_find(const struct rebuild_chunks *chunks,
                                                uint64_t handle);
void rebuild_chunks_stat(const struct rebuild_chunks *chunks, struct rebuild_chunks_stat *ret_stat);

#endif
