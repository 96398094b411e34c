#include "recount.h"

#include <stdlib.h>
#include <string.h>

#include "master/fs/inodes/internal.h"

#define RECOUNT_PAGE       64u  /* entries looked up at once */
#define RECOUNT_TRIES      16u  /* of a directory that changes all the time */
#define RECOUNT_LINK_STEPS 256u /* entries of a link table that cost as much as one inode */
#define RECOUNT_TOUCHED    UINT32_MAX

struct recount {
    struct namespace *ns;
    struct ns_recounted watch; /* what the namespace tells of changes meanwhile */
    uint32_t inode;            /* slab reference: here now */
    uint32_t chunk;            /* of this file, the next */
    struct dir_use sum;        /* of this directory, up to `after` */
    uint32_t subdirectories;
    uint8_t after[GFS_NAME_MAX_BYTES];
    uint32_t after_bytes;
    uint32_t tries;
    bool inodes_done;
    uint32_t chunk_at; /* of chunkmap_walk */
    struct recount_found found[RECOUNT_FOUND_MAX];
    uint64_t found_count;
};

enum gfs_err recount_new(struct namespace *ns, struct recount **ret_recount)
{
    if (ns_chunkmap(ns)->seen != NULL) {
        return GFS_ERR_BUSY;
    }
    struct recount *recount = calloc(1, sizeof(*recount));
    uint32_t chunks = ns_chunkmap(ns)->chunks.next;
    uint32_t *seen = calloc(chunks + 1u, sizeof(*seen));
    if (recount == NULL || seen == NULL) {
        free(recount);
        free(seen);
        return GFS_ERR_NO_MEMORY;
    }
    recount->ns = ns;
    dir_use_watch(ns, &recount->watch);
    ns_chunkmap(ns)->seen = seen;
    ns_chunkmap(ns)->seen_count = chunks;
    *ret_recount = recount;
    return GFS_OK;
}

void recount_free(struct recount *recount)
{
    if (recount != NULL) {
        free(ns_chunkmap(recount->ns)->seen);
        ns_chunkmap(recount->ns)->seen = NULL;
        ns_chunkmap(recount->ns)->seen_count = 0;
        dir_use_watch(recount->ns, NULL);
        free(recount);
    }
}

static void differs(struct recount *recount, enum recount_kind kind, uint64_t id, uint64_t says,
                    uint64_t is)
{
    if (says == is) {
        return;
    }
    if (recount->found_count < RECOUNT_FOUND_MAX) {
        recount->found[recount->found_count] = (struct recount_found){kind, id, says, is};
    }
    recount->found_count++;
}

/* ---- links ---------------------------------------------------------------------------------- */
static void spend(uint32_t *inout_left, uint32_t work)
{
    *inout_left -= work < *inout_left ? work : *inout_left;
}

/* An entry in a directory must be one that its inode knows of. */
static void check_entry(struct recount *recount, const struct dentry *dentry, uint32_t *inout_left)
{
    const struct namespace *ns = recount->ns;
    const struct inode *inode = dentry_inode(ns, dentry);
    uint32_t count = inode_dentry_count(ns, inode);
    if (link_position(ns, dentry) == count) {
        uint32_t nlink = inode_nlink(ns, inode);
        differs(recount, RECOUNT_LINKS, inode->id, nlink, nlink + 1);
    }
    spend(inout_left, count / RECOUNT_LINK_STEPS);
}

/* Counts the names of the file that a lookup finds. */
static void count_links(struct recount *recount, const struct inode *file, uint32_t *inout_left)
{
    const struct namespace *ns = recount->ns;
    if (link_sweep_is_due(ns) && file->has_links) {
        return;
    }
    uint32_t count = inode_dentry_count(ns, file);
    uint32_t found = 0;
    uint32_t live = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct dentry *dentry = inode_dentry_at(ns, file, i);
        const struct inode *dir = inode_at(ns, dentry->parent);
        struct path_name name = dentry_name(ns, dentry);
        if (dir != NULL && entries_find(ns, dir, &name) == file) {
            found++;
            live += (file->has_links || file->held) && !ns_is_removed(ns, dir);
        }
    }
    differs(recount, RECOUNT_LINKS, file->id, inode_nlink(ns, file),
            live > 0 || file->held ? live : found);
    spend(inout_left, count - 1);
}

/* ---- directories ---------------------------------------------------------------------------- */
static void begin_directory(struct recount *recount, uint32_t ref)
{
    recount->watch.dir = ref;
    recount->watch.changed = false;
    recount->sum = (struct dir_use){0};
    recount->subdirectories = 0;
    recount->after_bytes = 0;
}

/* False: not to its end in this slice. */
static bool count_directory(struct recount *recount, const struct inode *dir, uint32_t *inout_left)
{
    struct namespace *ns = recount->ns;
    if (recount->watch.dir != recount->inode) {
        recount->tries = 0;
        begin_directory(recount, recount->inode);
    } else if (recount->watch.changed) {
        if (++recount->tries > RECOUNT_TRIES) {
            return true;
        }
        begin_directory(recount, recount->inode);
    }
    struct dentry *entries[RECOUNT_PAGE];
    for (size_t count = RECOUNT_PAGE; count == RECOUNT_PAGE;) {
        if (*inout_left == 0) {
            return false;
        }
        struct path_name after = {recount->after, recount->after_bytes};
        count = entries_list(ns, dir, after.len_bytes > 0 ? &after : NULL, entries, RECOUNT_PAGE);
        for (size_t i = 0; i < count; i++) {
            struct dir_use use = dentry_use(ns, entries[i]);
            check_entry(recount, entries[i], inout_left);
            recount->subdirectories += dentry_inode(ns, entries[i])->is_dir;
            recount->sum.bytes += use.bytes;
            recount->sum.inodes += use.inodes;
            recount->sum.directories += use.directories;
        }
        if (count > 0) {
            struct path_name last = dentry_name(ns, entries[count - 1]);
            memcpy(recount->after, last.data, last.len_bytes);
            recount->after_bytes = last.len_bytes;
        }
        *inout_left -= count < *inout_left ? (uint32_t)count : *inout_left;
    }
    const struct dir_use *use = dir_use_at(ns, dir);
    differs(recount, RECOUNT_BYTES, dir->id, use->bytes,
            recount->sum.bytes + dir_more_at(ns, dir)->orphan_bytes);
    differs(recount, RECOUNT_FILES, dir->id, use->inodes, recount->sum.inodes);
    differs(recount, RECOUNT_DIRECTORIES, dir->id, use->directories, recount->sum.directories);
    differs(recount, RECOUNT_LINKS, dir->id, inode_nlink(ns, dir), 2 + recount->subdirectories);
    return true;
}

/* ---- chunks --------------------------------------------------------------------------------- */
/* False: not finished in this slice. Chunks that are being cut off still count as held. */
static bool count_file(struct recount *recount, const struct inode *file, uint32_t *inout_left)
{
    struct chunkmap *map = ns_chunkmap(recount->ns);
    for (; recount->chunk < file->count; recount->chunk++) {
        if (*inout_left == 0) {
            return false;
        }
        uint32_t ref = inode_chunk_held(recount->ns, file, recount->chunk);
        if (ref != 0 && ref < map->seen_count && map->seen[ref] != RECOUNT_TOUCHED) {
            map->seen[ref]++;
        }
        --*inout_left;
    }
    count_links(recount, file, inout_left);
    return true;
}

static bool compare_chunks(struct recount *recount, uint32_t left)
{
    const struct chunkmap *map = ns_chunkmap(recount->ns);
    for (; left > 0; left--) {
        const struct chunk *chunk = chunkmap_walk(map, &recount->chunk_at);
        if (chunk == NULL) {
            return false;
        }
        uint32_t ref = chunkmap_ref(map, chunk);
        if (ref < map->seen_count && map->seen[ref] != RECOUNT_TOUCHED && !chunk_is_part(chunk)) {
            differs(recount, RECOUNT_HOLDERS, chunk->handle, chunk->references, map->seen[ref]);
        }
    }
    return true;
}

bool recount_run(struct recount *recount, uint32_t max)
{
    uint32_t left = max;
    while (!recount->inodes_done) {
        uint32_t ref = inode_next_ref(recount->ns, recount->inode > 0 ? recount->inode : 1);
        if (ref == 0) {
            recount->inodes_done = true;
            recount->watch.dir = 0;
            break;
        }
        if (ref != recount->inode) {
            recount->inode = ref;
            recount->chunk = 0;
        }
        if (left == 0) {
            return true;
        }
        left--;
        const struct inode *inode = inode_at(recount->ns, ref);
        if (!(inode->is_dir ? count_directory(recount, inode, &left)
                            : count_file(recount, inode, &left))) {
            return true;
        }
        recount->inode = ref + 1;
        recount->chunk = 0;
        recount->watch.dir = 0;
    }
    return compare_chunks(recount, left > 0 ? left : 1);
}

uint64_t recount_found(const struct recount *recount, const struct recount_found **ret_found,
                       size_t *ret_count)
{
    *ret_found = recount->found;
    *ret_count =
        recount->found_count < RECOUNT_FOUND_MAX ? (size_t)recount->found_count : RECOUNT_FOUND_MAX;
    return recount->found_count;
}
