#include "follow.h"

#include <stdlib.h>
#include <string.h>

#include "common/objects/objects.h"
#include "image_chunk.h"
#include "image_record.h"
#include "master/fs/inodes/internal.h"

/* The last change to a key. */
struct follow_key {
    struct image_record record;
    uint32_t order;
    bool put;
};

struct follow {
    struct image image;
    struct namespace *ns;
    struct follow_key *keys; /* sorted: what is referred to comes first, see records.h */
    size_t count;
};

typedef enum gfs_err follow_fn(struct follow *follow, const struct follow_key *key);

static enum record_kind kind_of(const struct follow_key *key)
{
    return key->record.key[0];
}

/* ---- the last value of each key ------------------------------------------------------------ */
static int compare_bytes(const struct follow_key *a, const struct follow_key *b)
{
    const struct path_name one = {a->record.key, (uint32_t)a->record.key_bytes};
    const struct path_name other = {b->record.key, (uint32_t)b->record.key_bytes};
    return path_name_compare(&one, &other);
}

static int compare_keys(const void *a, const void *b)
{
    const struct follow_key *left = a, *right = b;
    int order = compare_bytes(left, right);
    return order != 0 ? order : (left->order > right->order) - (left->order < right->order);
}

static enum gfs_err follow_gather(struct follow *follow, const struct changes *changes)
{
    struct change change;
    size_t at = 0, count = 0;
    while (changes_next(changes, &at, &change)) {
        count++;
    }
    follow->keys = calloc(count + 1, sizeof(*follow->keys));
    if (follow->keys == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    at = count = 0;
    while (changes_next(changes, &at, &change)) {
        follow->keys[count] = (struct follow_key){
            .record = {change.key, change.key_bytes, change.value, change.value_bytes},
            .order = (uint32_t)count,
            .put = change.put,
        };
        count++;
    }
    qsort(follow->keys, count, sizeof(*follow->keys), compare_keys);
    for (size_t i = 0; i < count; i++) {
        if (i + 1 == count || compare_bytes(&follow->keys[i], &follow->keys[i + 1]) != 0) {
            follow->keys[follow->count++] = follow->keys[i];
        }
    }
    return GFS_OK;
}

static bool is_numbered(const struct follow_key *key)
{
    return key->record.key_bytes >= RECORD_NAME_KEY_BYTES;
}

static uint64_t number_of(const struct follow_key *key)
{
    return be64_get(key->record.key + 1);
}

/* ---- leaving places ------------------------------------------------------------------------ */
static enum gfs_err past_leaves(struct follow *follow, const struct follow_key *key)
{
    struct past *past =
        is_numbered(key) ? past_find(&trash_state(follow->ns)->past, number_of(key)) : NULL;
    if (past == NULL) {
        return GFS_OK;
    }
    if (!key->put) {
        ns_unhold_past(follow->ns, past);
        past_drop(&trash_state(follow->ns)->past, past);
        return GFS_OK;
    }
    const Gfs__PastRecord *stored =
        image_unpack(&follow->image, &gfs__past_record__descriptor, &key->record);
    if (stored == NULL || stored->inode != past->inode || (stored->holds && !past->holds)) {
        return image_damage(&follow->image, &key->record, "not what this record was");
    }
    past->uptime_ms = stored->uptime_ms;
    if (past->holds && !stored->holds) {
        ns_unhold_past(follow->ns, past);
        past_let_go(&trash_state(follow->ns)->past, past);
    }
    return GFS_OK;
}

/* The entry that now has the name in this key; NULL: none. */
static struct dentry *named_by(struct follow *follow, const struct follow_key *key)
{
    struct path_name name = {key->record.key + RECORD_NAME_KEY_BYTES,
                             (uint32_t)(key->record.key_bytes - RECORD_NAME_KEY_BYTES)};
    struct inode *dir = inode_find(follow->ns, number_of(key));
    return dir != NULL && dir->is_dir ? entries_lookup(follow->ns, dir, &name) : NULL;
}

static enum gfs_err name_leaves(struct follow *follow, const struct follow_key *key)
{
    if (key->record.key_bytes <= RECORD_NAME_KEY_BYTES) {
        return image_damage(&follow->image, &key->record, "bad entry record");
    }
    struct dentry *dentry = named_by(follow, key);
    if (dentry == NULL) {
        return GFS_OK;
    }
    const Gfs__EntryRecord *stored =
        key->put ? image_unpack(&follow->image, &gfs__entry_record__descriptor, &key->record)
                 : NULL;
    struct inode *inode = dentry_inode(follow->ns, dentry);
    /* Names of a file with several are always entered anew, with their order. */
    if (stored == NULL || stored->inode != inode->id || stored->order != 0 || inode->has_links) {
        link_sweep_request(follow->ns, inode);
        entries_remove(follow->ns, dentry);
        link_remove(follow->ns, dentry);
    }
    return GFS_OK;
}

/* Removes the inode from the anonymous or trash list if it no longer belongs there. */
static void list_leaves(struct namespace *ns, struct inode *inode, bool anonymous, bool trash)
{
    if (inode->anonymous && !anonymous) {
        ns_end_anonymous(ns, inode);
    }
    if (inode->trash && !trash) {
        ns_cancel_freeing(ns, inode);
    }
}

/* ---- taking places ------------------------------------------------------------------------- */
/* handle 0: a hole. */
static enum gfs_err put_place(struct follow *follow, const struct follow_key *key,
                              struct inode *file, uint32_t chunk_index, uint64_t handle)
{
    struct namespace *ns = follow->ns;
    struct chunkmap *map = ns_chunkmap(ns);
    struct chunk *was = chunkmap_at(map, inode_chunk_held(ns, file, chunk_index));
    struct chunk *chunk = handle != 0 ? chunkmap_find(map, handle) : NULL;
    uint32_t size_shift = file->chunk_shift - CHUNK_SIZE_SHIFT_MIN;
    if (handle != 0 && (chunk == NULL || chunk->references == CHUNK_REFERENCES_MAX ||
                        (chunk->references > 0 && chunk->size_shift != size_shift))) {
        return image_damage(&follow->image, &key->record, "chunk %016llx has no record, or another",
                            (unsigned long long)handle);
    }
    if (chunk == was) {
        return GFS_OK;
    }
    if (chunk != NULL) {
        enum gfs_err err = inode_chunks_reserve(ns, file, chunk_index);
        if (err != GFS_OK) {
            return err;
        }
        chunk->size_shift = size_shift;
        chunkmap_hold(map, chunk, inode_ref(ns, file));
    }
    if (was != NULL) {
        chunkmap_leave(map, was, inode_ref(ns, file));
    }
    inode_chunk_set(ns, file, chunk_index, chunk != NULL ? chunkmap_ref(map, chunk) : 0);
    return GFS_OK;
}

/* The last index counted is never a hole. */
static void trim_holes(struct namespace *ns, struct inode *file)
{
    if (file->count > 0 && inode_chunk_held(ns, file, file->count - 1) == 0) {
        inode_chunks_cut(ns, file, file->count - 1);
    }
}

static enum gfs_err put_chunk(struct follow *follow, const struct follow_key *key)
{
    const Gfs__ChunkRecord *stored = image_read_chunk(&follow->image, &key->record);
    if (stored == NULL) {
        return GFS_ERR_CORRUPT;
    }
    struct chunkmap *map = ns_chunkmap(follow->ns);
    struct chunk *chunk = chunkmap_find(map, number_of(key));
    if (chunk == NULL) {
        enum gfs_err err = image_add_chunk(&follow->image, number_of(key), stored, &chunk);
        if (err != GFS_OK) {
            return err;
        }
    }
    if (chunk_family(map, chunk) != (stored->family != 0 ? stored->family : chunk->handle)) {
        return image_damage(&follow->image, &key->record, "a chunk of another family");
    }
    return image_fill_chunk(&follow->image, chunk, stored);
}

static enum gfs_err put_inode(struct follow *follow, const struct follow_key *key)
{
    struct namespace *ns = follow->ns;
    const Gfs__InodeRecord *stored = image_read_inode(&follow->image, &key->record);
    if (stored == NULL) {
        return GFS_ERR_CORRUPT;
    }
    bool is_dir = stored->type == INODE_DIR;
    struct inode *inode = inode_find(ns, number_of(key));
    if (inode == NULL) {
        enum gfs_err err = ns_reserve_slots(ns, 1);
        if (err != GFS_OK) {
            return err;
        }
        inode = ns_add_inode(ns, number_of(key), is_dir);
    }
    if (inode->is_dir != is_dir ||
        ((inode_parent(ns, inode) != NULL || inode_dentry(ns, inode)->kept) &&
         (stored->anonymous || stored->trash))) {
        return image_damage(&follow->image, &key->record, "an inode that was another one");
    }
    orphan_end(ns, inode); /* see finish_inode */
    list_leaves(ns, inode, stored->anonymous, stored->trash);
    if (inode->cutting && !stored->cutting) {
        ns_cutting_remove(ns, inode);
    }
    enum gfs_err err = image_fill_inode(&follow->image, inode, stored);
    if (err == GFS_OK && !is_dir) {
        err = put_place(follow, key, inode, 0, stored->first_handle);
        trim_holes(ns, inode);
    }
    return err;
}

static enum gfs_err put_name(struct follow *follow, const struct follow_key *key)
{
    return named_by(follow, key) != NULL ? GFS_OK : image_name(&follow->image, &key->record);
}

static enum gfs_err put_policy(struct follow *follow, const struct follow_key *key)
{
    struct inode *dir = is_numbered(key) ? inode_find(follow->ns, number_of(key)) : NULL;
    if (dir != NULL && dir->is_dir) {
        policy_drop(follow->ns, dir);
    }
    return key->put ? image_policy(&follow->image, &key->record) : GFS_OK;
}

static enum gfs_err clear_segment(struct follow *follow, const struct follow_key *key)
{
    enum gfs_err err = GFS_OK;
    if (key->record.key_bytes != RECORD_SEGMENT_KEY_BYTES) {
        return image_damage(&follow->image, &key->record, "bad segment record");
    }
    struct inode *file = inode_find(follow->ns, number_of(key));
    if (file != NULL && file->is_dir) {
        return image_damage(&follow->image, &key->record, "a directory has no segments");
    }
    uint32_t first = be32_get(key->record.key + RECORD_NAME_KEY_BYTES) * NS_SEGMENT;
    for (uint32_t i = first == 0; err == GFS_OK && file != NULL && i < NS_SEGMENT; i++) {
        err = put_place(follow, key, file, first + i, 0);
    }
    if (file != NULL) {
        trim_holes(follow->ns, file);
    }
    return err;
}

/* Chunk 0 stands in the inode's record. */
static enum gfs_err put_segment(struct follow *follow, const struct follow_key *key)
{
    struct inode *file;
    uint32_t segment;
    if (!key->put) {
        return clear_segment(follow, key);
    }
    const Gfs__ChunkSegmentRecord *stored =
        image_read_segment(&follow->image, &key->record, &file, &segment);
    if (stored == NULL) {
        return GFS_ERR_CORRUPT;
    }
    enum gfs_err err = GFS_OK;
    for (uint32_t i = segment == 0; err == GFS_OK && i < NS_SEGMENT; i++) {
        err = put_place(follow, key, file, segment * NS_SEGMENT + i,
                        i < stored->n_handles ? stored->handles[i] : 0);
    }
    trim_holes(follow->ns, file);
    return err;
}

static enum gfs_err put_past(struct follow *follow, const struct follow_key *key)
{
    struct past_table *table = &trash_state(follow->ns)->past;
    uint64_t seq = is_numbered(key) ? number_of(key) : 0;
    if (seq != 0 && past_find(table, seq) != NULL) {
        return GFS_OK; /* past_leaves has seen to it */
    }
    /* A leader that has restarted numbers on from the newest record that is left. */
    if (seq != 0 && seq < table->next_seq &&
        past_behind(table, &(struct past_place){.seq = seq}) == NULL) {
        table->next_seq = seq;
    }
    if (seq != 0 && seq < table->next_seq) {
        return image_damage(&follow->image, &key->record, "a record of the past comes late");
    }
    return image_past(&follow->image, &key->record);
}

/* A record that shrinks loses its last parts; one that is deleted loses the first too. */
static enum gfs_err put_rare(struct follow *follow, const struct follow_key *key)
{
    if (key->put) {
        return image_rare(&follow->image, &key->record);
    }
    bool is_first =
        key->record.key_bytes == RARE_KEY_BYTES && key->record.key[RARE_KEY_BYTES - 1] == 0;
    struct inode *inode = is_first ? inode_find(follow->ns, number_of(key)) : NULL;
    if (inode != NULL) {
        rare_drop(follow->ns, inode);
    }
    return GFS_OK;
}

static enum gfs_err put_key(struct follow *follow, const struct follow_key *key)
{
    enum record_kind kind = kind_of(key);
    if (kind == RECORD_KIND_SEGMENT) {
        return put_segment(follow, key);
    }
    if (kind == RECORD_KIND_RARE) {
        return put_rare(follow, key);
    }
    if (kind == RECORD_KIND_POLICY) {
        return put_policy(follow, key);
    }
    if (!key->put) {
        return GFS_OK;
    }
    switch (kind) {
    case RECORD_KIND_SUPER:
        return image_super(&follow->image, &key->record);
    case RECORD_KIND_ORIGIN:
        return image_origin(&follow->image, &key->record);
    case RECORD_KIND_CHUNK:
        return put_chunk(follow, key);
    case RECORD_KIND_INODE:
        return put_inode(follow, key);
    case RECORD_KIND_NAME:
        return put_name(follow, key);
    case RECORD_KIND_OP:
        return image_op(&follow->image, &key->record);
    case RECORD_KIND_PAST:
        return put_past(follow, key);
    case RECORD_KIND_ACCOUNT:
        ns_note_account(follow->ns, key->record.key, key->record.key_bytes);
        return GFS_OK;
    default:
        return record_kind_lacks(kind, RECORD_OF_TREE)
                   ? GFS_OK /* its owner reads it */
                   : image_damage(&follow->image, &key->record, "unknown kind of key");
    }
}

/* ---- going --------------------------------------------------------------------------------- */
static enum gfs_err drop_inode(struct follow *follow, const struct follow_key *key)
{
    struct namespace *ns = follow->ns;
    struct inode *inode = is_numbered(key) ? inode_find(ns, number_of(key)) : NULL;
    if (inode == NULL) {
        return GFS_OK;
    }
    orphan_end(ns, inode);
    list_leaves(ns, inode, false, false);
    if (inode->cutting) {
        ns_cutting_remove(ns, inode);
    }
    if (!inode->is_dir) {
        enum gfs_err err = put_place(follow, key, inode, 0, 0);
        if (err != GFS_OK) {
            return err;
        }
        trim_holes(ns, inode);
    }
    if (inode_parent(ns, inode) != NULL || inode_dentry(ns, inode)->kept || inode->count != 0 ||
        inode->id == NS_ROOT_INODE) {
        return image_damage(&follow->image, &key->record, "an inode goes that is in use");
    }
    ns_drop_inode(ns, inode);
    return GFS_OK;
}

/* Before any chunk is dropped, since a part may have a lower handle than its chunk. */
static enum gfs_err detach_parts(struct follow *follow, const struct follow_key *key)
{
    struct chunkmap *map = ns_chunkmap(follow->ns);
    struct chunk *chunk = is_numbered(key) ? chunkmap_find(map, number_of(key)) : NULL;
    if (chunk != NULL) {
        image_detach_parts(&follow->image, chunk);
    }
    return GFS_OK;
}

static enum gfs_err drop_chunk(struct follow *follow, const struct follow_key *key)
{
    struct chunkmap *map = ns_chunkmap(follow->ns);
    struct chunk *chunk = is_numbered(key) ? chunkmap_find(map, number_of(key)) : NULL;
    if (chunk == NULL) {
        return GFS_OK;
    }
    if (chunk->references > 0) {
        return image_damage(&follow->image, &key->record, "a chunk goes that %u files hold",
                            chunk->references);
    }
    chunkmap_forget(map, chunk);
    return GFS_OK;
}

/* ---- what only shows at the end ------------------------------------------------------------ */
/* Its owner may be a file of the same batch, or its last holder, which has claimed it. */
static enum gfs_err finish_chunk(struct follow *follow, const struct follow_key *key)
{
    const Gfs__ChunkRecord *stored = image_read_chunk(&follow->image, &key->record);
    struct chunk *chunk = chunkmap_find(ns_chunkmap(follow->ns), number_of(key));
    uint32_t files = chunk->references;
    if (stored == NULL || stored->refcount != files) {
        return image_damage(&follow->image, &key->record, "held by %u files, not by %u", files,
                            stored != NULL ? stored->refcount : 0);
    }
    const struct inode *writer =
        stored->writer != 0 ? inode_find(follow->ns, stored->writer) : NULL;
    if (writer != NULL && files > 0) {
        chunk->owner = inode_ref(follow->ns, writer);
    }
    return GFS_OK;
}

/* Its names are all there now, and so is the directory that an orphan is charged to. */
static enum gfs_err finish_inode(struct follow *follow, const struct follow_key *key)
{
    struct namespace *ns = follow->ns;
    const Gfs__InodeRecord *stored = image_read_inode(&follow->image, &key->record);
    struct inode *inode = inode_find(ns, number_of(key));
    (void)link_refresh(ns, inode);
    const struct dentry *dentry = inode_dentry(ns, inode);
    bool is_orphan = stored != NULL && stored->orphan;
    int places = (dentry->parent != 0) + inode->anonymous + inode->trash +
                 (dentry->kept || is_orphan) +
                 (inode->id == NS_ROOT_INODE || dentry->inode == snapshot_state(ns)->top);
    if (places != 1 || (is_orphan && inode->has_links)) {
        return image_damage(&follow->image, &key->record, "an inode without a place");
    }
    if (is_orphan) {
        orphan_begin(ns, inode, stored->quota_dir);
    }
    return GFS_OK;
}

/* ---- the whole ----------------------------------------------------------------------------- */
enum follow_keys { KEYS_PUT = 1, KEYS_DELETED = 2, KEYS_ALL = KEYS_PUT | KEYS_DELETED };

static const struct follow_pass {
    enum record_kind kind; /* 0: any */
    enum follow_keys keys;
    follow_fn *fn;
} PASSES[] = {
    {RECORD_KIND_PAST, KEYS_ALL, past_leaves},
    {RECORD_KIND_NAME, KEYS_ALL, name_leaves},
    {0, KEYS_ALL, put_key},
    {RECORD_KIND_INODE, KEYS_DELETED, drop_inode},
    {RECORD_KIND_CHUNK, KEYS_DELETED, detach_parts},
    {RECORD_KIND_CHUNK, KEYS_DELETED, drop_chunk},
    {RECORD_KIND_CHUNK, KEYS_PUT, finish_chunk},
    {RECORD_KIND_INODE, KEYS_PUT, finish_inode},
};

static enum gfs_err run_pass(struct follow *follow, const struct follow_pass *pass)
{
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < follow->count; i++) {
        const struct follow_key *key = &follow->keys[i];
        if ((pass->kind == 0 || kind_of(key) == pass->kind) &&
            (pass->keys & (key->put ? KEYS_PUT : KEYS_DELETED)) != 0) {
            err = pass->fn(follow, key);
        }
    }
    return err;
}

enum gfs_err follow_changes(struct namespace *ns, struct opwindow *window,
                            const struct changes *changes, int64_t now_ms, char *ret_detail)
{
    struct follow follow = {.ns = ns};
    image_init(&follow.image, ns, window, now_ms, ret_detail);
    enum gfs_err err = follow_gather(&follow, changes);
    for (size_t i = 0; err == GFS_OK && i < sizeof(PASSES) / sizeof(PASSES[0]); i++) {
        err = run_pass(&follow, &PASSES[i]);
    }
    if (err == GFS_OK) {
        link_sweep(ns, now_ms, NULL);
    }
    free(follow.keys);
    return image_finish(&follow.image, err);
}
