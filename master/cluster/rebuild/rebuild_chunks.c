#include "rebuild_chunks.h"

#include <stdlib.h>
#include <uthash.h>

#include "common/base/base.h"
#include "gfs_limits.h"

#define VERSION_FIRST 1u

struct node {
    struct rebuild_chunk chunk; /* first */
    /* Of the family that has this handle: its members with facts. */
    uint32_t members, coded_members;
    const struct rebuild_chunk *member;   /* any of them */
    const struct rebuild_chunk *replaced; /* the latest that no file names */
    UT_hash_handle hh;
};

struct rebuild_chunks {
    struct node *nodes;
    bool has_parts;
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
    if (chunks == NULL) {
        return;
    }
    HASH_FREE_ALL(chunks->nodes);
    free(chunks);
}

static struct node *find(const struct rebuild_chunks *chunks, uint64_t handle)
{
    struct node *node;
    HASH_FIND(hh, chunks->nodes, &handle, sizeof(handle), node);
    return node;
}

static uint64_t family_of(const struct rebuild_chunk *chunk)
{
    return chunk->family != 0 ? chunk->family : chunk->handle;
}

/* NULL: no memory. */
static struct rebuild_chunk *get(struct rebuild_chunks *chunks, uint64_t handle)
{
    struct node *node = find(chunks, handle);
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
    if (report->family != 0) {
        chunk->reported_family = report->family;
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
    if (chunk == NULL || get(chunks, family_of(told)) == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    for (uint32_t i = 0; i < code_parts(told->layout.striping.code); i++) {
        if (get(chunks, told->layout.first_part + i) == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
    }
    chunks->has_parts = chunks->has_parts || told->is_part || told->codings > 0;
    chunk->told = true;
    chunk->layout = told->layout;
    chunk->codings = told->codings;
    chunk->writer = told->writer;
    chunk->version = told->version;
    chunk->length_bytes = told->length_bytes;
    chunk->goal = told->goal;
    chunk->cuts = told->cuts;
    chunk->uncommitted_end = told->uncommitted_end;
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
    } else if (is_held(chunk) && chunk->agreed_bytes > chunk->length_bytes &&
               chunk->agreed_bytes != chunk->uncommitted_end) {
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
    chunk->is_lost = chunk->replicas == 0 && chunk->length_bytes > 0;
}

/* ---- coded chunks -------------------------------------------------------------------------- */

static void count_families(struct rebuild_chunks *chunks)
{
    for (const struct node *node = chunks->nodes; node != NULL; node = node->hh.next) {
        const struct rebuild_chunk *chunk = &node->chunk;
        if (!chunk->told) {
            continue;
        }
        struct node *family = find(chunks, family_of(chunk));
        family->members++;
        family->coded_members += chunk->layout.first_part != 0;
        family->member = chunk;
        if (chunk->references == 0 &&
            (family->replaced == NULL || family->replaced->handle < chunk->handle)) {
            family->replaced = chunk;
        }
    }
}

/* The chunk that a copy without a fact was made from, or one as good; NULL: that is uncertain. */
static const struct rebuild_chunk *original_of(const struct rebuild_chunks *chunks,
                                               const struct rebuild_chunk *copy)
{
    const struct node *family = find(chunks, copy->reported_family);
    if (family == NULL) {
        return NULL;
    }
    const struct rebuild_chunk *replaced = family->replaced;
    if (replaced != NULL && replaced->writer == copy->place_inode &&
        replaced->handle < copy->handle) {
        return replaced;
    }
    return family->members == 1 || family->coded_members == 0 ? family->member : NULL;
}

/* The holes of an overlay must not be read as the file's data. */
static void inherit_layout(struct rebuild_chunks *chunks, struct rebuild_chunk *copy)
{
    const struct rebuild_chunk *original = original_of(chunks, copy);
    if (original != NULL && original->layout.first_part == 0) {
        return;
    }
    copy->told = true;
    copy->stamp = copy->place_stamp;
    copy->family = copy->reported_family;
    copy->version = copy->best_version + 1; /* its replicas are stale */
    copy->length_bytes = copy->most_bytes;
    if (original == NULL) {
        return;
    }
    chunks->stat.reverted++;
    copy->layout = original->layout;
    copy->codings = original->codings;
    copy->encrypted = original->encrypted;
    if (original->layout.striping.has_overlay) {
        copy->version = copy->best_version;
    } else if (copy->length_bytes > original->length_bytes) {
        copy->length_bytes = original->length_bytes;
    }
}

/* A part has the same bytes at every version. */
static bool part_is_good(const struct rebuild_chunk *part, uint32_t length_bytes)
{
    return length_bytes == 0 || (part->replicas > 0 && part->best_length_bytes >= length_bytes);
}

static bool has_enough_parts(const struct rebuild_chunks *chunks, const struct layout *layout)
{
    const struct code code = layout->striping.code;
    uint32_t good = 0;
    for (uint32_t i = 0; i < code_parts(code); i++) {
        good += part_is_good(&find(chunks, layout->first_part + i)->chunk,
                             code_part_bytes(code, layout->striping.length_bytes, i));
    }
    return good >= code.data;
}

static void hold_parts(struct rebuild_chunks *chunks, const struct rebuild_chunk *chunk)
{
    for (uint32_t i = 0; i < code_parts(chunk->layout.striping.code); i++) {
        struct rebuild_chunk *part = &find(chunks, chunk->layout.first_part + i)->chunk;
        chunks->stat.parts += !part->is_part && part->replicas > 0;
        part->is_part = true;
        part->references = 1;
        part->goal = 1;
        part->encrypted = part->told ? part->encrypted : chunk->encrypted;
        if (part->best_version > 0 || !part->told) {
            part->version = part->best_version > 0 ? part->best_version : VERSION_FIRST;
        }
    }
}

/* For a chunk that was told without replicas. Those of a copy may be left of an overlay. */
static bool is_decoded(const struct rebuild_chunk *chunk, bool has_parts)
{
    bool is_later = chunk->best_version > chunk->version;
    return is_held(chunk) && (chunk->family != 0 ? is_later && !has_parts : is_later || !has_parts);
}

static void resolve_coded(struct rebuild_chunks *chunks, struct rebuild_chunk *chunk)
{
    struct striping *striping = &chunk->layout.striping;
    bool has_parts = has_enough_parts(chunks, &chunk->layout);
    if (striping->has_overlay) {
        uint32_t told_bytes = chunk->length_bytes;
        resolve(chunk);
        if (chunk->length_bytes < told_bytes && chunk->length_bytes < striping->coded_bytes) {
            striping->coded_bytes = chunk->length_bytes;
        }
        chunk->is_lost =
            !has_parts || (chunk->is_lost &&
                           (striping->filled != 0 || chunk->length_bytes > striping->coded_bytes));
    } else if (is_decoded(chunk, has_parts)) {
        chunk->layout = (struct layout){0};
        resolve(chunk);
        return;
    } else {
        chunk->replicas = 0;
        chunk->is_lost = !has_parts;
        chunk->goal = chunk->goal > 0 ? chunk->goal : chunk->place_goal;
    }
    chunks->stat.coded++;
    hold_parts(chunks, chunk);
}

/* ---- the whole ----------------------------------------------------------------------------- */

static void resolve_and_count(struct rebuild_chunks *chunks, struct rebuild_chunk *chunk)
{
    struct rebuild_chunks_stat *stat = &chunks->stat;
    uint32_t told_bytes = chunk->length_bytes;
    bool cut_before = chunk->truncating;
    if (chunk->layout.first_part != 0) {
        resolve_coded(chunks, chunk);
    } else {
        resolve(chunk);
    }
    stat->chunks++;
    stat->replicas += chunk->replicas;
    bool is_cut = chunk->truncating && !cut_before;
    stat->cut += is_cut;
    stat->shorter += chunk->told && !is_cut && chunk->length_bytes < told_bytes;
    stat->longer += chunk->told && chunk->length_bytes > told_bytes;
    stat->lost += chunk->is_lost;
}

void rebuild_chunks_resolve(struct rebuild_chunks *chunks)
{
    count_families(chunks);
    for (struct node *node = chunks->nodes; node != NULL; node = node->hh.next) {
        struct rebuild_chunk *chunk = &node->chunk;
        if (chunk->references == 0 || chunk->told) {
            continue;
        }
        chunks->stat.untold++;
        if (chunks->has_parts && chunk->reported_family != 0) {
            inherit_layout(chunks, chunk);
        }
    }
    for (struct node *node = chunks->nodes; node != NULL; node = node->hh.next) {
        if (node->chunk.references > 0 && !node->chunk.is_part) {
            resolve_and_count(chunks, &node->chunk);
        }
    }
    for (const struct node *node = chunks->nodes; node != NULL; node = node->hh.next) {
        chunks->stat.unnamed += node->chunk.references == 0 && node->chunk.best_version > 0;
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
    const struct node *node = find(chunks, handle);
    return node != NULL ? &node->chunk : NULL;
}

void rebuild_chunks_stat(const struct rebuild_chunks *chunks, struct rebuild_chunks_stat *ret_stat)
{
    *ret_stat = chunks->stat;
}
