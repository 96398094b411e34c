#include "rebuild_chunks.h"

#include <stdlib.h>
#include <uthash.h>

#include "gfs_limits.h"

#define VERSION_FIRST 1u

struct node {
    struct rebuild_chunk chunk; /* first */
    UT_hash_handle hh;
};

struct rebuild_chunks {
    struct node *nodes;
    struct rebuild_chunks_stat stat;
};

enum gfs_err rebuild_chunks_new(struct rebuild_chunks **ret_chunks)
{
    struct rebuild_chunks *chunks = calloc(1, sizeof(*chunks));
    if (chunks == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    *ret_chunks = chunks;
    return GFS_OK;
}

void rebuild_chunks_free(struct rebuild_chunks *chunks)
{
    struct node *node, *next;
    if (chunks == NULL) {
        return;
    }
    HASH_ITER (hh, chunks->nodes, node, next) {
        HASH_DEL(chunks->nodes, node);
        free(node);
    }
    free(chunks);
}

/* NULL: no memory. */
static struct rebuild_chunk *get(struct rebuild_chunks *chunks, uint64_t handle)
{
    struct node *node;
    HASH_FIND(hh, chunks->nodes, &handle, sizeof(handle), node);
    if (node == NULL) {
        node = calloc(1, sizeof(*node));
        if (node == NULL) {
            return NULL;
        }
        node->chunk.handle = handle;
        HASH_ADD(hh, chunks->nodes, chunk.handle, sizeof(handle), node);
    }
    return &node->chunk;
}

enum gfs_err rebuild_chunks_report(struct rebuild_chunks *chunks,
                                   const struct rebuild_report *report)
{
    struct rebuild_chunk *chunk = get(chunks, report->handle);
    if (chunk == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    if (report->version > chunk->best_version) {
        chunk->best_version = report->version;
        chunk->best_length_bytes = 0;
        chunk->agreed_bytes = UINT32_MAX;
        chunk->bad_only = true;
        chunk->replicas = 0;
    }
    if (report->version == chunk->best_version && !report->corrupt) {
        chunk->bad_only = false;
        chunk->replicas++;
        if (report->length_bytes > chunk->best_length_bytes) {
            chunk->best_length_bytes = report->length_bytes;
        }
        if (report->length_bytes < chunk->agreed_bytes) {
            chunk->agreed_bytes = report->length_bytes;
        }
    }
    return GFS_OK;
}

enum gfs_err rebuild_chunks_told(struct rebuild_chunks *chunks, const struct rebuild_chunk *told)
{
    struct rebuild_chunk *chunk = get(chunks, told->handle);
    if (chunk == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    chunk->told = true;
    chunk->version = told->version;
    chunk->length_bytes = told->length_bytes;
    chunk->goal = told->goal;
    chunk->cuts = told->cuts;
    chunk->family = told->family;
    chunk->truncating = told->truncating;
    chunk->encrypted = told->encrypted;
    chunk->stamp = told->stamp;
    return GFS_OK;
}

enum gfs_err rebuild_chunks_place(struct rebuild_chunks *chunks, const struct rebuild_place *place)
{
    struct rebuild_chunk *chunk = get(chunks, place->handle);
    if (chunk == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    uint32_t most_bytes = place->most_bytes < place->chunk_size_bytes ? (uint32_t)place->most_bytes
                                                                      : place->chunk_size_bytes;
    chunk->references++;
    chunk->place_stamp = place->stamp;
    chunk->place_inode = place->inode;
    chunk->begins_at = place->begins_at;
    chunk->chunk_size_bytes = place->chunk_size_bytes;
    chunk->most_bytes = most_bytes > chunk->most_bytes ? most_bytes : chunk->most_bytes;
    chunk->place_goal = place->goal > chunk->place_goal ? place->goal : chunk->place_goal;
    return GFS_OK;
}

static bool is_held(const struct rebuild_chunk *chunk)
{
    return chunk->best_version > 0 && !chunk->bad_only &&
           (!chunk->told || chunk->best_version >= chunk->version);
}

/* What was told, and what files and replicas say beside it. */
static void resolve_length(struct rebuild_chunk *chunk)
{
    if (!chunk->told || chunk->truncating || chunk->references != 1) {
        return;
    }
    if (chunk->place_stamp > chunk->stamp && chunk->most_bytes < chunk->length_bytes) {
        chunk->length_bytes = chunk->most_bytes;
        chunk->truncating = true;
        chunk->cuts = (chunk->cuts + GFS_CUTS_LOSS) & UINT16_MAX;
    } else if (is_held(chunk) && chunk->agreed_bytes > chunk->length_bytes) {
        chunk->length_bytes = chunk->agreed_bytes;
    }
}

static void resolve(struct rebuild_chunk *chunk)
{
    bool held = is_held(chunk);
    resolve_length(chunk);
    if (!chunk->told) {
        chunk->version = chunk->best_version > 0 ? chunk->best_version : VERSION_FIRST;
        chunk->length_bytes = chunk->most_bytes;
    }
    if (chunk->version < chunk->best_version) {
        chunk->version = chunk->best_version;
    }
    if (held && chunk->length_bytes > chunk->best_length_bytes) {
        chunk->length_bytes = chunk->best_length_bytes;
    }
    if (chunk->length_bytes > chunk->chunk_size_bytes) {
        chunk->length_bytes = chunk->chunk_size_bytes;
    }
    chunk->replicas = held ? chunk->replicas : 0;
    chunk->goal = chunk->goal > 0 ? chunk->goal : chunk->place_goal;
}

void rebuild_chunks_resolve(struct rebuild_chunks *chunks)
{
    struct rebuild_chunks_stat *stat = &chunks->stat;
    for (struct node *node = chunks->nodes; node != NULL; node = node->hh.next) {
        struct rebuild_chunk *chunk = &node->chunk;
        if (chunk->references == 0) {
            stat->unnamed += chunk->best_version > 0;
            continue;
        }
        uint32_t told_bytes = chunk->length_bytes;
        bool cut_before = chunk->truncating;
        resolve(chunk);
        stat->chunks++;
        stat->replicas += chunk->replicas;
        stat->untold += !chunk->told;
        bool is_cut = chunk->truncating && !cut_before;
        stat->cut += is_cut;
        stat->shorter += chunk->told && !is_cut && chunk->length_bytes < told_bytes;
        stat->longer += chunk->told && chunk->length_bytes > told_bytes;
        stat->lost += chunk->replicas == 0 && chunk->length_bytes > 0;
    }
}

const struct rebuild_chunk *rebuild_chunks_next(const struct rebuild_chunks *chunks,
                                                const struct rebuild_chunk *chunk)
{
    const struct node *next =
        chunk == NULL ? chunks->nodes : ((const struct node *)(const void *)chunk)->hh.next;
    return next != NULL ? &next->chunk : NULL;
}

const struct rebuild_chunk *rebuild_chunks_find(const struct rebuild_chunks *chunks,
                                                uint64_t handle)
{
    const struct node *node;
    HASH_FIND(hh, chunks->nodes, &handle, sizeof(handle), node);
    return node != NULL ? &node->chunk : NULL;
}

void rebuild_chunks_stat(const struct rebuild_chunks *chunks, struct rebuild_chunks_stat *ret_stat)
{
    *ret_stat = chunks->stat;
}
