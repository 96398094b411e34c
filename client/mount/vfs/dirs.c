/*
 * Listings. The master resumes after a name, the kernel at a number: an entry's position in this
 * handle's listing. The handle keeps one page of entries, and the name before each page for
 * seekdir. The kernel sends one request at a time for a handle. Layer 6.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "op.h"

#define DOTS            2U         /* "." and ".." come first */
#define PAGES_MAX       (1U << 23) /* more than a master can hold */
#define ALIGN_BYTES     8U
#define REPLY_MAX_BYTES 32768U /* so that its names fit into a record */

static void turn_to(struct dir *dir, size_t page)
{
    node_listing_unref(dir->listing);
    dir->listing = NULL;
    dir->page = page;
}

/* It replaces those behind the current one. */
static enum gfs_err add_page(struct dir *dir, uint64_t position, const char *after)
{
    while (dir->page_count > dir->page + 1) {
        free(dir->pages[--dir->page_count].after);
    }
    if (dir->page_count >= PAGES_MAX) {
        return GFS_ERR_TOO_LARGE;
    }
    struct dir_page *pages = reallocarray(dir->pages, dir->page_count + 1, sizeof(*pages));
    if (pages == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    dir->pages = pages;
    pages[dir->page_count] = (struct dir_page){position, strdup(after)};
    if (pages[dir->page_count].after == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    turn_to(dir, dir->page_count++);
    return GFS_OK;
}

/* Turns to the page that has the position, or the last one. WOULD_BLOCK: it must be fetched. */
static enum gfs_err seek(struct dir *dir, uint64_t position)
{
    enum gfs_err err = dir->page_count == 0 ? add_page(dir, DOTS, "") : GFS_OK;
    while (err == GFS_OK && dir->page > 0 && position < dir->pages[dir->page].position) {
        turn_to(dir, dir->page - 1);
    }
    if (err != GFS_OK || dir->listing == NULL) {
        return err != GFS_OK ? err : GFS_ERR_WOULD_BLOCK;
    }
    size_t count = gfs_listing_count(dir->listing->entries);
    uint64_t end = dir->pages[dir->page].position + count;
    if (position < end || count == 0 || !gfs_listing_more(dir->listing->entries)) {
        return GFS_OK;
    }
    err = add_page(dir, end, gfs_listing_entry(dir->listing->entries, count - 1, NULL));
    return err != GFS_OK ? err : GFS_ERR_WOULD_BLOCK;
}

/* NULL: the end. A directory does not know its parent's number; stat("..") has the right one. */
static const char *entry_at(const struct op *op, uint64_t position, struct gfs_inode_attr *ret_attr)
{
    const struct dir *dir = op->handle->dir;
    *ret_attr = (struct gfs_inode_attr){.struct_size = sizeof(*ret_attr),
                                        .inode = op->req->inode,
                                        .mode = S_IFDIR};
    if (position < DOTS) {
        return position == 0 ? "." : "..";
    }
    return gfs_listing_entry(dir->listing->entries, position - dir->pages[dir->page].position,
                             ret_attr);
}

/* The names follow the entries. Attributes go along only if they are still right. */
static enum gfs_err fill(struct op *op)
{
    struct vfs_op *req = op->req;
    struct node_table *nodes = op->vfs->nodes;
    req->len_bytes = MIN(req->len_bytes, REPLY_MAX_BYTES);
    size_t most = req->len_bytes / req->mode + 1;
    struct vfs_dirent *entries = malloc(most * sizeof(*entries) + req->len_bytes);
    if (entries == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    char *names = (char *)&entries[most];
    req->result = entries;
    op->task.ticket = op->handle->dir->listing->ticket;
    for (uint64_t used_bytes = 0;; req->count++) {
        uint64_t position = req->offset + req->count;
        struct vfs_dirent *at = &entries[req->count];
        *at = (struct vfs_dirent){.name = names, .next = position + 1};
        const char *name = entry_at(op, position, &at->entry.attr);
        if (name == NULL) {
            return GFS_OK;
        }
        used_bytes += (req->mode + strlen(name) + ALIGN_BYTES - 1) / ALIGN_BYTES * ALIGN_BYTES;
        if (used_bytes > req->len_bytes) {
            return GFS_OK;
        }
        names = stpcpy(names, name) + 1;
        at->is_entry = (req->flags & VFS_PLUS) && position >= DOTS &&
                       node_is_current(nodes, &op->task, name, at->entry.attr.inode) &&
                       !node_delays_reply(nodes, &at->entry.attr);
        if (at->is_entry) {
            at->entry.attr_s = node_give_attr(nodes, &op->task, &at->entry.attr, 1);
            at->entry.generation = nodes_generation(nodes, at->entry.attr.inode);
            at->entry.name_s =
                node_give_name(nodes, &op->task, op->task.node, name, &at->entry.attr);
        }
        if (at->is_entry && S_ISDIR(at->entry.attr.mode)) {
            node_expect_removals(nodes, at->entry.attr.inode, req->uid);
        }
    }
}

/* The kernel goes on anywhere in the reply. Counting entries would not find that place again once
 * earlier ones are removed. */
static void save_reply(const struct op *op)
{
    const struct vfs_op *req = op->req;
    struct saved *saved = op->vfs->options.saved;
    struct dir *dir = op->handle->dir;
    const struct dir_page *page = &dir->pages[dir->page];
    struct gfs_inode_attr attr;
    const char *before =
        req->offset > page->position ? entry_at(op, req->offset - 1, &attr) : page->after;
    if (saved == NULL || before == NULL) {
        return;
    }
    char names[GFS_NAME_MAX_BYTES + 1 + REPLY_MAX_BYTES];
    char *end = stpcpy(names, before) + 1;
    for (size_t i = 0; i < req->count; i++) {
        end = stpcpy(end, ((const struct vfs_dirent *)req->result)[i].name) + 1;
    }
    const struct saved_listing head = {.handle = op->handle->number,
                                       .position = req->offset,
                                       .count = req->count + 1};
    struct saved_listing *earlier = dir->saved;
    dir->saved = saved_add(saved, SAVED_LISTING, &head, sizeof(head), names, (size_t)(end - names));
    saved_remove(saved, earlier);
}

/* For the first READDIR after a predecessor's. */
static enum gfs_err resume_at(struct dir *dir, uint64_t position)
{
    const struct saved_listing *saved = dir->saved;
    if (saved == NULL || position <= DOTS || position - saved->position >= saved->count) {
        return GFS_OK;
    }
    const char *after = saved->names;
    for (uint64_t at = saved->position; at < position; at++) {
        after += strlen(after) + 1;
    }
    enum gfs_err err = add_page(dir, DOTS, "");
    return err == GFS_OK ? add_page(dir, position, after) : err;
}

static enum gfs_err fetch(struct op *op)
{
    const struct dir *dir = op->handle->dir;
    const struct node_listing *kept = op->readdir.kept;
    struct op_call storage;
    const struct gfs_call *call = op_call_with_extras(op, &storage);
    free(op->user);
    op->user = node_user_new(&storage.caller, call->caller != NULL);
    if (kept != NULL && node_users_equal(kept->user, op->user) &&
        kept->grant == inode_listing_grant(op->vfs->fs)) {
        return GFS_OK;
    }
    return gfs_list_at(op->vfs->fs, op->req->inode, "", dir->pages[dir->page].after, 0,
                       &op->readdir.entries, call);
}

static struct node_listing *take_listing(struct op *op)
{
    struct node_listing *listing = need_memory(sizeof(*listing));
    *listing = (struct node_listing){.entries = op->readdir.entries,
                                     .ticket = op->task.ticket,
                                     .change = op->readdir.change,
                                     .refs = 1,
                                     .grant = op->extras.listing_grant,
                                     .user = op->user};
    op->user = NULL;
    return listing;
}

static void list(struct op *op);

static void fetched(struct op *op)
{
    struct dir *dir = op->handle->dir;
    struct node_delegation *delegation = op->task.node->delegation;
    if (op->err == GFS_OK && op->readdir.entries == NULL) {
        dir->listing = op->readdir.kept;
        list(op);
        return;
    }
    node_listing_unref(op->readdir.kept);
    if (op->err == GFS_OK) {
        dir->listing = take_listing(op);
    }
    bool is_whole = op->err == GFS_OK && dir->page == 0 && !gfs_listing_more(dir->listing->entries);
    if (is_whole && delegation != NULL && op_is_user(op, delegation->user)) {
        node_listing_unref(delegation->listing);
        delegation->listing = dir->listing;
        dir->listing->refs++;
    }
    if (is_whole && node_begin_listing(op->vfs->nodes, &op->task, op->req->inode, 0)) {
        for (size_t i = 0; i < gfs_listing_count(dir->listing->entries); i++) {
            node_note_listed(&op->task, gfs_listing_entry(dir->listing->entries, i, NULL));
        }
        if (dir->listing->grant != 0 && dir->listing->change != 0 && delegation == NULL) {
            node_keep_listing(op->vfs->nodes, &op->task, dir->listing);
        }
    }
    list(op);
}

static void begin_fetch(struct op *op)
{
    struct node_table *nodes = op->vfs->nodes;
    op->readdir.change = node_knows_attr(nodes, &op->task) ? op->task.node->attr.change : 0;
    op->readdir.entries = NULL;
    op->extras.wants_delegation = op->handle->dir->page == 0 && op->readdir.change != 0;
    op->readdir.kept = op->extras.wants_delegation ? node_kept_listing(nodes, &op->task) : NULL;
    if (op->readdir.kept != NULL) {
        op->readdir.kept->refs++;
    }
    op_work(op, fetch, fetched);
}

static void queue_fetch(struct op *op)
{
    op_queue(op, NODE_QUERIES, begin_fetch);
}

/* Until it is recalled, only this mount can change the directory, or who may list it. */
static bool reuses_listing(const struct op *op)
{
    const struct node *node = op->task.node;
    struct node_listing *kept = node_is_delegated(node) ? node->delegation->listing : NULL;
    if (kept != NULL && op->handle->dir->page == 0 && kept->change == node->attr.change &&
        op_is_user(op, node->delegation->user) && node_knows_attr(op->vfs->nodes, &op->task)) {
        op->handle->dir->listing = kept;
        kept->refs++;
    }
    return op->handle->dir->listing != NULL;
}

static void list(struct op *op)
{
    if (op->err != GFS_OK || op->req->is_abandoned) {
        /* The C library takes ENOENT for the end of a directory that was emptied and removed. */
        bool was_emptied = op->err == GFS_ERR_STALE_HANDLE && !op_is_in_snapshot(op) &&
                           !node_may_be_lost(op->vfs->nodes, op->task.node);
        op_end(op, was_emptied ? GFS_ERR_NOT_FOUND : op->err);
        return;
    }
    enum gfs_err err = seek(op->handle->dir, op->req->offset);
    err = err == GFS_ERR_WOULD_BLOCK && reuses_listing(op) ? GFS_OK : err;
    if (err == GFS_ERR_WOULD_BLOCK) {
        if (!op_awaits_log(op, queue_fetch)) {
            queue_fetch(op);
        }
        return;
    }
    if (err == GFS_OK) {
        err = fill(op);
    }
    if (err == GFS_OK) {
        save_reply(op);
    }
    op_end(op, err);
}

static void begin_list(struct op *op)
{
    if (op->req->offset == 0) {
        turn_to(op->handle->dir, 0); /* rewinddir shows the present */
    } else if (op->handle->dir->page_count == 0) {
        op->err = resume_at(op->handle->dir, op->req->offset);
    }
    list(op);
}

/* In the queue, it waits for an abandoned one. */
void op_readdir(struct op *op)
{
    op_queue(op, NODE_QUERIES, begin_list);
}

/* ---- listing ahead ---- */

static enum gfs_err fetch_ahead(struct op *op)
{
    const struct gfs_call call = {.struct_size = sizeof(call),
                                  .flags = GFS_CALL_NO_SYMLINKS | GFS_CALL_OPEN_FILES,
                                  .caller = op->user->is_sent ? &op->user->caller : NULL};
    return gfs_list_at(op->vfs->fs, op->task.node->inode, "", "", 0, &op->readdir.entries, &call);
}

static void fetched_ahead(struct op *op)
{
    struct node *dir = op->task.node;
    struct node_listing *listing = op->err == GFS_OK ? take_listing(op) : NULL;
    if (listing != NULL && !gfs_listing_more(listing->entries) &&
        node_delegation_id(op->vfs->nodes, dir->inode) == op->readdir.delegation &&
        dir->delegation->listing == NULL) {
        dir->delegation->listing = listing;
    } else {
        node_listing_unref(listing);
    }
    op_end(op, GFS_OK);
}

void vfs_list_ahead(struct vfs *vfs, uint64_t inode)
{
    const struct node_user *user = node_lister_ahead(vfs->nodes, inode);
    if (user == NULL) {
        return;
    }
    struct op *op = op_begin(vfs, NULL, inode);
    op->user = node_user_new(&user->caller, user->is_sent);
    op->readdir.change = op->task.node->attr.change;
    op->readdir.delegation = node_delegation_id(vfs->nodes, inode);
    op_work_in(op, VFS_SPARES, fetch_ahead, fetched_ahead);
}

/* ---- opening ---- */

static enum gfs_err check_dir(struct op *op)
{
    struct op_call storage;
    struct gfs_call *call = op_call(op, &storage);
    call->flags |= GFS_CALL_AFTER_INVALIDATIONS;
    return gfs_stat_at(op->vfs->fs, op->req->inode, "", &op->attr, call);
}

static void give_dir(struct op *op)
{
    if (!op->req->is_abandoned) {
        struct vfs_handle *handle = vfs_handle_new(op->vfs, op->req->inode, NULL, 0);
        handle->dir = memset(need_memory(sizeof(struct dir)), 0, sizeof(struct dir));
        op->req->opened = vfs_handle_give(handle, op->req);
    }
    op_end(op, GFS_OK);
}

/* A removed directory can be opened, and a listing reports what is not permitted. */
static void dir_checked(struct op *op)
{
    bool is_outdated =
        op->err == GFS_ERR_STALE_HANDLE || node_is_path_outdated(op->vfs->nodes, &op->task);
    if (gfs_err_class(op->err) == GFS_ERR_CLASS_RETRY) {
        op_complete(op);
    } else if (is_outdated && op_may_refuse(op)) {
        op_refuse_path(op);
    } else if (op->err == GFS_OK) {
        op_revalidate(op, NULL, give_dir);
    } else {
        give_dir(op);
    }
}

void op_opendir(struct op *op)
{
    struct node_table *nodes = op->vfs->nodes;
    node_expect_removals(nodes, op->req->inode, op->req->uid);
    op->wants_lease = node_knows_attr(nodes, &op->task) && op->task.node->attr.nlink > 0;
    if (op->wants_lease && node_has_lease(nodes, &op->task)) {
        op->attr = op->task.node->attr;
        op_revalidate(op, NULL, give_dir);
    } else {
        op_run(op, NODE_QUERIES, check_dir, dir_checked);
    }
}
