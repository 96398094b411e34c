/*
 * A directory keeps its entries in the order of their stored names, which is not that of keys: the
 * keys in a directory `a` follow `a-b`, and escaped names sort by their prefix. So each open
 * directory has one cursor for each form of name, and a heap merges the cursors of all of them.
 *
 * A cursor's key is a lower bound of all keys that it leads to. When it comes to a directory, a
 * further item stands for that directory's contents, and opens it when it is at the top of the
 * heap.
 *
 * Invariant: every key before `position` is done. The key of the directory of every item is a
 * prefix of `position`, so an item stores only its length. That also limits the heap to a few items
 * for each byte of a key.
 */
#include "key_list.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "master/fs/inodes/internal.h"
#include "master/fs/tree/tree.h"

struct item {
    const struct dentry *dentry;
    struct path_name text; /* its name without the prefix of the form */
    uint32_t dir_bytes;    /* the part of the position that is the key of its directory */
    uint32_t piece_bytes;  /* of its directory, if that is a piece; otherwise 0 */
    enum key_form form;
    bool opens; /* it stands for the contents of this entry, not for this and the later entries */
};

struct listing {
    const struct namespace *ns;
    const struct ns_user *user;
    const struct inode *base;
    const struct ns_key_query *query;
    struct ns_key_position *position;
    struct item *heap;
    size_t count, cap;
    uint64_t steps;
    bool has_moved; /* the position, since the call began */
    bool is_full;
    bool is_complete;
    enum gfs_err err;
};

/* ---- the heap ------------------------------------------------------------------------------ */

static size_t key_bytes(const struct item *item)
{
    return item->dir_bytes + item->text.len_bytes + (item->opens && item->form != KEY_PIECE);
}

static uint8_t key_byte(const struct listing *listing, const struct item *item, size_t at)
{
    if (at < item->dir_bytes) {
        return listing->position->data[at];
    }
    return at - item->dir_bytes < item->text.len_bytes ? item->text.data[at - item->dir_bytes]
                                                       : '/';
}

static int compare_keys(const struct listing *listing, const struct item *a, const struct item *b)
{
    size_t common_bytes = min_u64(key_bytes(a), key_bytes(b));
    for (size_t at = min_u64(a->dir_bytes, b->dir_bytes); at < common_bytes; at++) {
        int order = key_byte(listing, a, at) - key_byte(listing, b, at);
        if (order != 0) {
            return order;
        }
    }
    return (key_bytes(a) > common_bytes) - (key_bytes(b) > common_bytes);
}

/* Of two files with the same key the plain one comes first, and the other is then passed over. */
static bool precedes(const struct listing *listing, const struct item *a, const struct item *b)
{
    int order = compare_keys(listing, a, b);
    return order != 0 ? order < 0 : a->form < b->form;
}

static void push(struct listing *listing, const struct item *item)
{
    if (!ARRAY_RESERVE(listing->heap, listing->cap, listing->count + 1)) {
        listing->err = GFS_ERR_NO_MEMORY;
        return;
    }
    size_t at = listing->count++;
    for (; at > 0 && precedes(listing, item, &listing->heap[(at - 1) / 2]); at = (at - 1) / 2) {
        listing->heap[at] = listing->heap[(at - 1) / 2];
    }
    listing->heap[at] = *item;
}

static struct item pop(struct listing *listing)
{
    assert(listing->count > 0);
    struct item *heap = listing->heap;
    const struct item first = heap[0];
    const struct item last = heap[--listing->count];
    size_t at = 0;
    for (size_t child = 1; child < listing->count; child = 2 * at + 1) {
        child += child + 1 < listing->count && precedes(listing, &heap[child + 1], &heap[child]);
        if (!precedes(listing, &heap[child], &last)) {
            break;
        }
        heap[at] = heap[child];
        at = child;
    }
    heap[at] = last;
    return first;
}

/* ---- directories --------------------------------------------------------------------------- */

static const struct dentry *find(struct listing *listing, const struct inode *dir,
                                 struct path_name name)
{
    listing->steps++;
    return name.len_bytes > 0 && name.len_bytes <= GFS_NAME_MAX_BYTES
               ? entries_lookup(listing->ns, dir, &name)
               : NULL;
}

static const struct dentry *find_after(struct listing *listing, const struct inode *dir,
                                       struct path_name name)
{
    struct dentry *next = NULL;
    listing->steps++;
    (void)entries_list(listing->ns, dir, &name, &next, 1);
    return next;
}

static const struct dentry *find_from(struct listing *listing, const struct inode *dir,
                                      struct path_name name)
{
    const struct dentry *same = find(listing, dir, name);
    return same != NULL ? same : find_after(listing, dir, name);
}

/* Adds the item for this entry, if there is one of the item's form. */
static void push_entry(struct listing *listing, struct item item, const struct dentry *dentry)
{
    if (dentry == NULL || key_form_of(dentry_name(listing->ns, dentry)) != item.form) {
        return;
    }
    item.dentry = dentry;
    item.text = dentry_name(listing->ns, dentry);
    if (item.form != KEY_PLAIN) {
        item.text.data += KEY_PREFIX_BYTES;
        item.text.len_bytes -= KEY_PREFIX_BYTES;
    }
    push(listing, &item);
}

/* A cursor of plain names jumps over each range of escaped ones. */
static void push_cursor(struct listing *listing, struct item cursor, const struct dentry *dentry)
{
    while (cursor.form == KEY_PLAIN && dentry != NULL &&
           key_form_of(dentry_name(listing->ns, dentry)) != KEY_PLAIN) {
        uint8_t beyond[KEY_PREFIX_BYTES];
        memcpy(beyond, dentry_name(listing->ns, dentry).data, sizeof(beyond));
        beyond[KEY_PREFIX_BYTES - 1]++;
        dentry = find_from(listing, inode_at(listing->ns, dentry->parent),
                           (struct path_name){beyond, sizeof(beyond)});
    }
    push_entry(listing, cursor, dentry);
}

/* Adds the entries of one form that sort before `rest`, but may hold keys that do not. */
static void push_earlier_dirs(struct listing *listing, struct item item, const struct inode *dir,
                              struct path_name rest)
{
    uint8_t buffer[KEY_PREFIX_BYTES + GFS_NAME_MAX_BYTES];
    uint32_t piece_bytes =
        rest.len_bytes >= KEY_PIECE_MIN_BYTES ? key_piece_bytes(rest) : UINT32_MAX;
    item.opens = true;
    for (uint32_t bytes = 0; item.form != KEY_FILE && bytes < rest.len_bytes; bytes++) {
        if (item.form == KEY_PIECE ? bytes == piece_bytes : rest.data[bytes] <= '/') {
            struct path_name text = {rest.data, bytes};
            push_entry(listing, item, find(listing, dir, key_name(item.form, text, buffer)));
        }
        if (rest.data[bytes] == '/') {
            break;
        }
    }
}

/* REQUIRES: the first dir_bytes of the position are the directory's key. */
static void open_dir(struct listing *listing, const struct inode *dir, size_t dir_bytes,
                     uint32_t piece_bytes)
{
    const struct ns_key_position *position = listing->position;
    assert(dir_bytes <= position->len_bytes);
    /* One byte more than any name has is enough to compare with it. */
    uint8_t buffer[KEY_PREFIX_BYTES + GFS_NAME_MAX_BYTES + 1];
    const struct path_name rest = {position->data + dir_bytes,
                                   (uint32_t)min_u64(position->len_bytes - dir_bytes,
                                                     GFS_NAME_MAX_BYTES + 1)};
    for (enum key_form form = piece_bytes > 0 ? KEY_FILE : KEY_PLAIN; form < KEY_FORMS; form++) {
        const struct item item = {.dir_bytes = (uint32_t)dir_bytes,
                                  .piece_bytes = piece_bytes,
                                  .form = form};
        push_cursor(listing, item, find_from(listing, dir, key_name(form, rest, buffer)));
        push_earlier_dirs(listing, item, dir, rest);
    }
}

/* False for an entry that no key resolves to. It was made by other means. */
static bool has_key(const struct listing *listing, const struct item *item)
{
    if (key_bytes(item) > GFS_OBJECT_KEY_MAX_BYTES || key_bytes(item) == 0) {
        return false;
    }
    if (item->form == KEY_PIECE) {
        return item->text.len_bytes >= KEY_PIECE_MIN_BYTES &&
               item->text.len_bytes == key_piece_bytes(item->text);
    }
    if (item->form != KEY_PLAIN) {
        return item->piece_bytes == 0 ||
               item->piece_bytes + item->text.len_bytes > KEY_TEXT_MAX_BYTES;
    }
    const struct inode *dir = inode_at(listing->ns, item->dentry->parent);
    return key_can_be_plain(item->text, dir == listing->base) &&
           (!item->opens ||
            key_find_escaped(listing->ns, dir, KEY_DIR, item->text, NULL, NULL) == NULL);
}

static bool has_files(const struct namespace *ns, const struct inode *inode)
{
    return inode->is_dir && dir_use_at(ns, inode)->inodes > dir_use_at(ns, inode)->directories;
}

static bool may_list(const struct listing *listing, const struct inode *dir)
{
    return ns_may(listing->ns, listing->user, dir, NS_MAY_READ) &&
           ns_may_search(listing->ns, listing->user, dir);
}

/* ---- the position -------------------------------------------------------------------------- */

static bool has_prefix(struct ns_bytes text, struct ns_bytes prefix)
{
    return prefix.len_bytes == 0 || (text.len_bytes >= prefix.len_bytes &&
                                     memcmp(text.data, prefix.data, prefix.len_bytes) == 0);
}

static struct ns_bytes bytes_of(const struct ns_key_position *position)
{
    return (struct ns_bytes){position->data, position->len_bytes};
}

static void note_moved(struct listing *listing)
{
    listing->has_moved = true;
    listing->is_complete |= !has_prefix(bytes_of(listing->position), listing->query->prefix);
}

/* The length of the common prefix that the position belongs to; 0: none. */
static size_t common_prefix_bytes(const struct listing *listing)
{
    const struct ns_key_query *query = listing->query;
    const struct ns_bytes key = bytes_of(listing->position);
    if (query->delimiter.len_bytes == 0 || !has_prefix(key, query->prefix)) {
        return 0;
    }
    const uint8_t *found =
        memmem(key.data + query->prefix.len_bytes, key.len_bytes - query->prefix.len_bytes,
               query->delimiter.data, query->delimiter.len_bytes);
    return found != NULL ? (size_t)(found - key.data) + query->delimiter.len_bytes : 0;
}

/* Moves beyond the key at the position, or beyond all that begin with its first common_bytes. */
static void pass(struct listing *listing, size_t common_bytes)
{
    struct ns_key_position *position = listing->position;
    if (common_bytes == 0) {
        position->data[position->len_bytes++] = 1; /* no key has a NUL */
        return;
    }
    while (common_bytes > 0 && position->data[common_bytes - 1] == UINT8_MAX) {
        common_bytes--;
    }
    position->len_bytes = common_bytes;
    if (common_bytes > 0) {
        position->data[common_bytes - 1]++;
    }
    listing->is_complete = common_bytes == 0;
    listing->count = 0;
}

/* Sets the position to the beginning of `bound`, if that sorts after it. */
static void raise_position(struct ns_key_position *position, struct ns_bytes bound,
                           size_t max_bytes)
{
    const struct path_name from = {position->data, (uint32_t)position->len_bytes};
    const struct path_name to = {bound.data, (uint32_t)min_u64(bound.len_bytes, max_bytes)};
    if (to.len_bytes > 0 && path_name_compare(&to, &from) > 0) {
        memcpy(position->data, to.data, to.len_bytes);
        position->len_bytes = to.len_bytes;
    }
}

static void begin(struct listing *listing)
{
    const struct ns_key_query *query = listing->query;
    struct ns_key_position *position = listing->position;
    position->len_bytes = 0;
    if (query->after.len_bytes > 0) {
        raise_position(position, query->after, GFS_OBJECT_KEY_MAX_BYTES);
        pass(listing, common_prefix_bytes(listing));
    }
    raise_position(position, query->prefix, GFS_OBJECT_KEY_MAX_BYTES);
    raise_position(position, query->resume, sizeof(position->data));
    listing->is_complete |= !has_prefix(bytes_of(position), query->prefix);
    open_dir(listing, listing->base, 0, 0);
}

/* ---- the merge ----------------------------------------------------------------------------- */

/* The position is the file's key. */
static void report(struct listing *listing, const struct inode *file)
{
    const struct ns_key_query *query = listing->query;
    struct ns_bytes key = bytes_of(listing->position);
    size_t common_bytes = common_prefix_bytes(listing);
    key.len_bytes = common_bytes > 0 ? common_bytes : key.len_bytes;
    listing->is_full = !query->each(query->arg, key, common_bytes > 0 ? NULL : file);
    pass(listing, common_bytes);
    note_moved(listing);
    if (common_bytes > 0 && !listing->is_full && !listing->is_complete) {
        open_dir(listing, listing->base, 0, 0);
    }
}

/* is_due: the item's key is the position, and not before it. */
static void visit(struct listing *listing, const struct item *item, bool is_due)
{
    const struct namespace *ns = listing->ns;
    const struct inode *inode = dentry_inode(ns, item->dentry);
    if (item->opens) {
        if (has_files(ns, inode) && may_list(listing, inode) && has_key(listing, item)) {
            open_dir(listing, inode, key_bytes(item),
                     item->form == KEY_PIECE ? item->text.len_bytes : 0);
        }
        return;
    }
    push_cursor(listing, *item,
                find_after(listing, inode_at(ns, item->dentry->parent),
                           dentry_name(ns, item->dentry)));
    if (item->form != KEY_FILE && has_files(ns, inode)) {
        struct item contents = *item;
        contents.opens = true;
        push(listing, &contents);
    } else if (is_due && !inode->is_dir && key_form_fits(item->form, inode) &&
               has_key(listing, item)) {
        report(listing, inode);
    }
}

static void advance(struct listing *listing)
{
    struct ns_key_position *position = listing->position;
    const struct item item = pop(listing);
    int order =
        compare_keys(listing, &item, &(struct item){.dir_bytes = (uint32_t)position->len_bytes});
    if (order > 0) {
        assert(key_bytes(&item) <= sizeof(position->data));
        position->len_bytes = key_bytes(&item);
        for (size_t at = item.dir_bytes; at < position->len_bytes; at++) {
            position->data[at] = key_byte(listing, &item, at);
        }
        note_moved(listing);
    }
    if (!listing->is_complete) {
        visit(listing, &item, order >= 0);
    }
}

enum gfs_err ns_key_list(const struct namespace *ns, const struct ns_user *user,
                         const struct inode *base, const struct ns_key_query *query,
                         struct ns_key_position *ret_resume)
{
    if (!base->is_dir) {
        return GFS_ERR_NOT_DIR;
    }
    struct listing listing = {
        .ns = ns, .user = user, .base = base, .query = query, .position = ret_resume};
    begin(&listing);
    while (listing.err == GFS_OK && !listing.is_complete && !listing.is_full &&
           (listing.steps < query->steps_max || !listing.has_moved)) {
        if (listing.count > 0) {
            advance(&listing);
        } else {
            listing.is_complete = true;
        }
    }
    if (listing.is_complete) {
        ret_resume->len_bytes = 0;
    }
    free(listing.heap);
    return listing.err;
}
