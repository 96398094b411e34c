#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "attrs.h"
#include "entries.h"
#include "inode.h"
#include "link_table.h"
#include "pending_table.h"
#include "policy_inner.h"
#include "rare.h"
#include "record.h"
#include "retention_default.h"
#include "saved_table.h"
#include "super.h"

#define NS_COUNT_MAX           (1u << 31)
#define NS_XATTR_DEFAULT_BYTES (1u << 30)
#define QUOTA_PATH_BYTES       96u /* of the directory's path in an error; of a longer one the end */

static_assert(offsetof(struct namespace, chunkmap) == 0, "see ns_chunkmap");

enum gfs_err ns_new(const struct ns_options *options, struct namespace **ret_ns)
{
    struct namespace *ns = calloc(1, sizeof(*ns));
    struct ns_owner *owners = calloc(NS_OWNERS_MAX, sizeof(*owners));
    if (ns == NULL || owners == NULL) {
        free(ns);
        free(owners);
        return GFS_ERR_NO_MEMORY;
    }
    ns->options = *options;
    if (ns->options.goal_default == 0) {
        ns->options.goal_default = GFS_GOAL_DEFAULT;
    }
    if (ns->options.chunk_size_bytes == 0) {
        ns->options.chunk_size_bytes = GFS_CHUNK_SIZE_DEFAULT_BYTES;
    }
    if (ns->options.inodes_max == 0 || ns->options.inodes_max > NS_COUNT_MAX) {
        ns->options.inodes_max = NS_COUNT_MAX;
    }
    if (ns->options.chunks_max == 0 || ns->options.chunks_max > NS_COUNT_MAX) {
        ns->options.chunks_max = NS_COUNT_MAX;
    }
    if (ns->options.xattr_max_bytes == 0) {
        ns->options.xattr_max_bytes = NS_XATTR_DEFAULT_BYTES;
    }
    if (ns->options.memory_max_bytes == 0) {
        ns->options.memory_max_bytes = UINT64_MAX;
    }
    ns->owners = owners;
    ns->owner_count = 1; /* 0: root's */
    slab_init(&ns->inodes, sizeof(struct inode));
    slab_init(&ns->dentries, sizeof(struct dentry));
    for (uint32_t i = 0; i < NS_NAME_SLABS; i++) {
        slab_init(&ns->names[i], (i + 1) * 8);
    }
    slab_init(&ns->links.tables, sizeof(struct link_table));
    slab_init(&ns->uses, sizeof(struct dir_more));
    slab_init(&ns->tables, sizeof(struct chunk_table));
    slab_init(&ns->segments, sizeof(struct chunk_segment));
    index_init(&ns->by_id, &ns->inodes, offsetof(struct inode, id_next), inode_hash_item, ns);
    index_init(&ns->by_name, &ns->dentries, offsetof(struct dentry, name_next), entries_hash_item,
               ns);
    chunkmap_init(&ns->chunkmap, ns->options.seed);
    rare_init(ns);
    past_init(&ns->trash.past, ns->options.seed);
    ns->format = RECORD_FORMAT_BASE;
    ns->trash.history_ms = NS_HISTORY_NONE;
    ns_uptime_set(ns, 0);
    *ret_ns = ns;
    return GFS_OK;
}

void ns_free(struct namespace *ns)
{
    if (ns == NULL) {
        return;
    }
    for (uint32_t ref = slab_next_used(&ns->tables, 1); ref != 0;
         ref = slab_next_used(&ns->tables, ref + 1)) {
        free(((struct chunk_table *)slab_at(&ns->tables, ref))->segments);
    }
    pending_free(ns->pending);
    policy_release(ns);
    rare_release(ns);
    link_tables_release(ns);
    past_release(&ns->trash.past);
    chunkmap_release(&ns->chunkmap);
    index_release(&ns->by_name);
    index_release(&ns->by_id);
    slab_release(&ns->segments);
    slab_release(&ns->tables);
    slab_release(&ns->uses);
    for (uint32_t i = 0; i < NS_NAME_SLABS; i++) {
        slab_release(&ns->names[i]);
    }
    slab_release(&ns->dentries);
    slab_release(&ns->inodes);
    for (uint32_t i = 0; i < ns->owner_count; i++) {
        free(ns->owners[i].acl);
    }
    free(ns->owners);
    free(ns->cutting);
    free(ns->open_files.reservations.items);
    free(ns);
}

enum gfs_err ns_format(struct namespace *ns, const uint8_t cluster_id[GFS_UUID_BYTES],
                       int64_t now_ms, struct changes *changes)
{
    assert(ns->root == 0);
    enum gfs_err err = changes_reserve(changes, RECORD_SUPER_MAX_BYTES + RECORD_INODE_MAX_BYTES);
    if (err != GFS_OK) {
        return err;
    }
    ns->inode_ids = (struct ns_ids){NS_ROOT_INODE, NS_ID_RANGE};
    ns->handle_ids = (struct ns_ids){1, NS_ID_RANGE};
    err = ns_reserve_inodes(ns, 1);
    if (err != GFS_OK) {
        return err;
    }
    memcpy(ns->cluster_id, cluster_id, GFS_UUID_BYTES);
    ns->format = RECORD_FORMAT;
    struct inode *root = ns_add_inode(ns, ns_new_inode_id(ns, changes), true);
    root->goal = ns->options.goal_default;
    root->mode = 0755;
    ns_stamp(ns, root, NS_STAMP_ALL, now_ms);
    record_put_super(ns, changes);
    record_put_inode(ns, root, changes);
    return GFS_OK;
}

enum gfs_err ns_pending_start(struct namespace *ns, uint64_t durable)
{
    assert(ns->pending == NULL);
    ns->pending = pending_new(ns->options.seed, durable);
    return ns->pending != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
}

void ns_pending_stop(struct namespace *ns)
{
    pending_free(ns->pending);
    ns->pending = NULL;
}

void ns_worklists_init(const struct namespace *ns, struct chunk_worklists *ret_lists)
{
    worklist_init(&ret_lists->chunks, &ns->chunkmap.chunks);
    worklist_init(&ret_lists->degraded, &ns->chunkmap.chunks);
    worklist_init(&ret_lists->inodes, &ns->inodes);
}

void ns_counters(const struct namespace *ns, struct ns_counters *ret_counters)
{
    uint64_t memory = slab_memory_bytes(&ns->inodes) + slab_memory_bytes(&ns->tables) +
                      slab_memory_bytes(&ns->segments) + slab_memory_bytes(&ns->uses) +
                      index_memory_bytes(&ns->by_id) + index_memory_bytes(&ns->by_name) +
                      chunkmap_memory_bytes(&ns->chunkmap) + past_memory_bytes(&ns->trash.past) +
                      slab_memory_bytes(&ns->dentries) + slab_memory_bytes(&ns->links.tables) +
                      ns->links.bytes + ns->table_bytes + rare_memory_bytes(ns);
    for (uint32_t i = 0; i < NS_NAME_SLABS; i++) {
        memory += slab_memory_bytes(&ns->names[i]);
    }
    *ret_counters = (struct ns_counters){
        .files = ns->files,
        .directories = ns->directories,
        .chunks = ns->chunkmap.live_count - ns->chunkmap.part_count,
        .length_bytes = ns->length_bytes,
        .anonymous = ns->anonymous.count,
        .trash = ns->trash.freeing.count,
        .kept_entries = ns->trash.past.totals.entries,
        .kept_files = ns->trash.past.totals.files,
        .kept_directories = ns->trash.past.totals.directories,
        .kept_bytes = ns->trash.past.totals.bytes,
        .memory_bytes = memory,
        .xattr_bytes = ns_limit_use(ns, LIMIT_XATTR_MEMORY).used,
        .xattr_max_bytes = ns->options.xattr_max_bytes,
    };
}

/* ---- inodes -------------------------------------------------------------------------------- */
enum gfs_err ns_inode_live(const struct namespace *ns, uint64_t inode_id, struct inode **ret_inode)
{
    struct inode *inode;
    enum gfs_err err = ns_inode(ns, inode_id, &inode);
    if (err == GFS_OK && ns_is_removed(ns, inode)) {
        err = GFS_ERR_STALE_HANDLE;
    }
    if (err == GFS_OK) {
        *ret_inode = inode;
    }
    return err;
}

void ns_drop_inode(struct namespace *ns, struct inode *inode)
{
    assert(inode_parent(ns, inode) == NULL && !inode_dentry(ns, inode)->kept && inode->count == 0);
    assert(!inode->has_links && !inode->held && !inode->orphan);
    assert(!inode->anonymous && !inode->is_view && inode != ns_root(ns));
    assert(inode->saved || (inode->is_dir ? ns->directories : ns->files) > 0);
    if (inode->is_dir) {
        assert(dir_use_at(ns, inode)->inodes == 0 && dir_use_at(ns, inode)->linked == 0);
        assert(dir_use_at(ns, inode)->retained == 0);
        assert(dir_use_at(ns, inode)->bytes == dir_more_at(ns, inode)->orphan_bytes);
        slab_free(&ns->uses, (uint32_t)inode->length_bytes);
        policy_drop(ns, inode);
        ns->directories -= !inode->saved;
    } else if (!inode->saved) {
        ns->length_bytes -= inode->length_bytes;
        ns->files--;
    }
    ns_set_owner(ns, inode, 0);
    rare_drop(ns, inode);
    retention_set_due(ns, inode, false);
    goal_set_due(ns, inode, false);
    uint32_t ref = inode_ref(ns, inode);
    index_remove(&ns->by_id, inode_hash_item(ns, inode), ref);
    slab_free(&ns->dentries, inode->dentry);
    slab_free(&ns->inodes, ref);
}

static size_t path_of(const struct namespace *ns, const struct dentry *dentry, void *ret_path,
                      size_t cap)
{
    size_t bytes = 0;
    for (const struct dentry *at = dentry; at->parent != 0; at = dentry_above(ns, at)) {
        bytes += 1 + (size_t)at->name_bytes;
    }
    bytes = bytes > 0 ? bytes : 1;
    if (bytes > cap) {
        return bytes;
    }
    uint8_t *end = (uint8_t *)ret_path + bytes;
    *(uint8_t *)ret_path = '/';
    for (const struct dentry *at = dentry; at->parent != 0; at = dentry_above(ns, at)) {
        struct path_name name = dentry_name(ns, at);
        end -= name.len_bytes;
        memcpy(end, name.data, name.len_bytes);
        *--end = '/';
    }
    return bytes;
}

size_t ns_path(const struct namespace *ns, const struct inode *inode, void *ret_path, size_t cap)
{
    return path_of(ns, inode_dentry(ns, inode), ret_path, cap);
}

size_t ns_nth_path(const struct namespace *ns, const struct inode *inode, uint32_t nth,
                   void *ret_path, size_t cap)
{
    if (nth >= inode_dentry_count(ns, inode)) {
        return 0;
    }
    const struct dentry *dentry = inode_dentry_at(ns, inode, nth);
    return dentry_is_live(ns, dentry, &(uint32_t){0}) ? path_of(ns, dentry, ret_path, cap)
                                                      : SIZE_MAX;
}

void ns_note_refusal(struct namespace *ns, struct ns_refusal refusal)
{
    ns->refusal = refusal;
}

void ns_refusal_text(const struct namespace *ns, char *ret_text, size_t text_bytes)
{
    const struct ns_refusal *refusal = &ns->refusal;
    const struct inode *dir = inode_find(ns, refusal->dir);
    uint8_t path[GFS_PATH_MAX_BYTES];
    size_t bytes = dir != NULL ? ns_path(ns, dir, path, sizeof(path)) : 0;
    size_t begin = bytes > QUOTA_PATH_BYTES ? bytes - QUOTA_PATH_BYTES : 0;
    if (bytes > sizeof(path)) {
        begin = bytes = 0;
    }
    snprintf(ret_text, text_bytes, "%s%.*s has quota_%s=%llu, uses %llu, and %llu more are needed",
             begin > 0 ? "..." : "", (int)(bytes - begin), (const char *)path + begin,
             refusal->key == POLICY_QUOTA_BYTES ? "bytes" : "files",
             (unsigned long long)refusal->limit, (unsigned long long)refusal->used,
             (unsigned long long)refusal->more);
}

bool ns_is_populated(const struct inode *inode)
{
    return inode->is_dir && inode->count > 0;
}

struct inode *ns_only_entry(const struct namespace *ns, const struct inode *inode)
{
    return inode->is_dir && inode->count == 1 ? dentry_inode(ns, entries_any(ns, inode)) : NULL;
}

const struct acl *ns_acl(const struct namespace *ns, const struct inode *inode)
{
    return ns->owners[inode->owner].acl;
}

/* Tools take 1 to mean that a directory's subdirectories are not counted. */
static uint32_t view_nlink(const struct namespace *ns, const struct inode *view)
{
    const Gfs__SavedRecord *extra = rare_of(ns, view)->saved;
    return extra != NULL && extra->names > 0 ? extra->names
                                             : inode_dentry_count(ns, view_source(ns, view));
}

void ns_attr(const struct namespace *ns, const struct inode *inode, struct inode_attr *ret_attr)
{
    enum ns_file_format format = ns_file_format(inode);
    *ret_attr = (struct inode_attr){
        .inode = inode_id(inode),
        .type = inode_type(inode),
        .anonymous = inode->anonymous,
        .encrypted = inode->encrypted,
        .goal_is_set = inode->goal_is_set,
        .length_bytes = inode->is_dir ? 0 : inode->length_bytes,
        .below_bytes = inode->is_dir ? inode_use(ns, inode).bytes : 0,
        .goal = ns_goal_of(ns, inode),
        .chunk_size_bytes = inode->is_dir ? 0 : 1u << inode->chunk_shift,
        .mtime_ms = inode->mtime_ms,
        .ctime_ms = inode->ctime_ms,
        .atime_ms = inode->atime_ms,
        .mtime_extra_ns = inode->mtime_extra_ns,
        .mtime_sets = inode->mtime_sets,
        .ctime_extra_ns = inode->ctime_extra_ns,
        .atime_extra_ns = inode->atime_extra_ns,
        .format = format,
        .change = ns_change(ns, inode),
        .mode = inode->mode & (format == NS_FORMAT_LINK ? UINT32_MAX : NS_MODE_MASK),
        .uid = ns->owners[inode->owner].uid,
        .gid = ns->owners[inode->owner].gid,
        .chunk_count = inode_chunk_count(inode),
        .entry_count = inode->is_dir ? inode->count : 0,
        .nlink = inode->is_view ? view_nlink(ns, inode) : inode_nlink(ns, inode),
    };
}

enum gfs_err ns_list(const struct namespace *ns, const struct inode *dir, const void *after,
                     size_t after_bytes, struct ns_entry *ret_entries, size_t max,
                     size_t *ret_count, bool *ret_more)
{
    if (!dir->is_dir) {
        return GFS_ERR_NOT_DIR;
    }
    if (max == 0 || max > NS_LIST_MAX || after_bytes > GFS_NAME_MAX_BYTES) {
        return GFS_ERR_INVAL;
    }
    struct path_name behind = {after, (uint32_t)after_bytes};
    struct dentry *entries[NS_LIST_MAX + 1];
    size_t count = entries_list(ns, dir, after_bytes > 0 ? &behind : NULL, entries, max + 1);
    *ret_more = count > max;
    *ret_count = count > max ? max : count;
    for (size_t i = 0; i < *ret_count; i++) {
        ret_entries[i] = (struct ns_entry){dentry_name(ns, entries[i]),
                                           dentry_inode(ns, entries[i]), entries[i]};
    }
    return GFS_OK;
}

struct path_name ns_name(const struct namespace *ns, const struct inode *inode)
{
    return entries_name(ns, inode);
}

/* ---- inodes without a name ----------------------------------------------------------------- */
void ns_begin_freeing(struct namespace *ns, struct inode *top)
{
    assert(!top->anonymous && !top->orphan);
    if (!top->trash) { /* an unfinished clone has the mark from its start */
        link_sweep_request(ns, top);
        top->trash = 1;
    }
    ns_list_append(ns, &ns->trash.freeing, top);
}

void ns_cancel_freeing(struct namespace *ns, struct inode *top)
{
    assert(top->trash);
    ns_list_remove(ns, &ns->trash.freeing, top);
    top->trash = 0;
    link_sweep_request(ns, top);
}

void ns_begin_anonymous(struct namespace *ns, struct inode *file, int64_t now_ms)
{
    assert(!file->is_dir && !file->anonymous && !file->trash && !file->orphan);
    file->anonymous = 1;
    inode_dentry(ns, file)->seen_ms = now_ms;
    ns_list_append(ns, &ns->anonymous, file);
}

void ns_end_anonymous(struct namespace *ns, struct inode *file)
{
    assert(file->anonymous);
    ns_list_remove(ns, &ns->anonymous, file);
    file->anonymous = 0;
    inode_dentry(ns, file)->seen_ms = 0;
    inode_dentry(ns, file)->placement_at = 0;
}

void ns_anonymous_touch(struct namespace *ns, struct inode *inode, int64_t now_ms)
{
    if (inode->anonymous) {
        ns_list_remove(ns, &ns->anonymous, inode);
        inode_dentry(ns, inode)->seen_ms = now_ms;
        ns_list_append(ns, &ns->anonymous, inode);
    }
}

void ns_anonymous_begin(struct namespace *ns, int64_t now_ms)
{
    for (uint32_t ref = ns->anonymous.first; ref != 0; ref = dentry_at(ns, ref)->right) {
        dentry_at(ns, ref)->seen_ms = now_ms;
    }
}

struct inode *ns_anonymous_oldest(const struct namespace *ns, int64_t *ret_seen_ms)
{
    struct inode *inode = ns_list_first(ns, &ns->anonymous);
    if (inode != NULL) {
        *ret_seen_ms = inode_dentry(ns, inode)->seen_ms;
    }
    return inode;
}

uint64_t ns_removals(const struct namespace *ns)
{
    return ns->trash.past.next_seq + ns->open_files.late_removals + 1;
}
