/* Lists and compares the directories of snapshots: see views.h. Layer 5. */
#include <stdlib.h>

#include "views.h"
#include "views_impl.h"

#define PAGE_STEPS 20000U /* a step is one name in one snapshot */
#define NAME_STEPS 8U     /* the cost of finding the next name */

/* Iterates in order over the names of a live directory and of its copies. */
struct names {
    const struct namespace *ns;
    uint32_t count;
    struct dentry *next[GFS_SNAPSHOTS_MAX + 1]; /* of each that has more */
};

static void names_add(struct names *names, const struct inode *dir, struct path_name after)
{
    if (dir != NULL && dir->is_dir) {
        names->count += (uint32_t)entries_list(names->ns, dir, after.len_bytes > 0 ? &after : NULL,
                                               &names->next[names->count], 1);
    }
}

/* REQUIRES: names->count > 0. */
static struct path_name names_take(struct names *names)
{
    const struct namespace *ns = names->ns;
    struct path_name least = dentry_name(ns, names->next[0]);
    for (uint32_t i = 1; i < names->count; i++) {
        const struct path_name name = dentry_name(ns, names->next[i]);
        least = path_name_compare(&name, &least) < 0 ? name : least;
    }
    for (uint32_t i = names->count; i > 0; i--) {
        const struct dentry *dentry = names->next[i - 1];
        const struct path_name name = dentry_name(ns, dentry);
        if (path_name_compare(&name, &least) == 0) {
            names->next[i - 1] = names->next[--names->count];
            names_add(names, inode_at(ns, dentry->parent), least);
        }
    }
    return least;
}

/* The entry of page->last at that moment; its inode is NULL if there was none. */
static enum gfs_err find_entry(const struct view_moment *moment, const struct inode *dir,
                               struct path_name name, struct ns_entry *ret_entry)
{
    *ret_entry = (struct ns_entry){.name = name};
    uint64_t id = saved_look_up(moment->ns, &moment->span, dir->id, name);
    enum gfs_err err = view_child(moment, dir, name, id, &ret_entry->inode);
    return err == GFS_ERR_NOT_FOUND ? GFS_OK : err;
}

static enum gfs_err list_dir(struct namespace *ns, const struct inode *dir, struct path_name after,
                             size_t max, struct ns_view_page *page)
{
    struct view_moment moment;
    struct names names = {.ns = ns};
    enum gfs_err err = view_moment_init(&moment, ns, ns_view_number(inode_id(dir)));
    names_add(&names, inode_find(ns, dir->id), after);
    for (uint32_t i = 0; err == GFS_OK && i < moment.span.count; i++) {
        names_add(&names, saved_child(ns, moment.span.snapshots[i], dir->id), after);
    }
    uint32_t left = PAGE_STEPS / (NAME_STEPS + moment.span.count);
    for (; err == GFS_OK && names.count > 0 && page->count < max && left > 0; left--) {
        page->last = names_take(&names);
        err = find_entry(&moment, dir, page->last, &page->entries[page->count]);
        page->count += page->entries[page->count].inode != NULL;
    }
    page->more = names.count > 0;
    return err;
}

static int by_name(const void *a, const void *b)
{
    const struct path_name one = view_name_of(*(const Gfs__SnapshotRecord *const *)a);
    const struct path_name other = view_name_of(*(const Gfs__SnapshotRecord *const *)b);
    return path_name_compare(&one, &other);
}

static enum gfs_err list_snapshots(struct namespace *ns, const struct inode *entrance,
                                   struct path_name after, size_t max, struct ns_view_page *page)
{
    const Gfs__SnapshotRecord *records[GFS_SNAPSHOTS_MAX];
    size_t count = ns_snapshots_of(ns, entrance->id, records);
    qsort((void *)records, count, sizeof(Gfs__SnapshotRecord *), by_name);
    size_t i = 0;
    for (; i < count && page->count < max; i++) {
        struct ns_entry entry = {.name = view_name_of(records[i])};
        if (after.len_bytes > 0 && path_name_compare(&entry.name, &after) <= 0) {
            continue;
        }
        if (view_top(ns, entrance, records[i], &entry.inode) == GFS_ERR_NO_MEMORY) {
            return GFS_ERR_NO_MEMORY;
        }
        page->last = entry.name;
        page->entries[page->count] = entry;
        page->count += entry.inode != NULL;
    }
    page->more = i < count;
    return GFS_OK;
}

enum gfs_err ns_view_list(struct namespace *ns, const struct inode *dir, struct path_name after,
                          size_t max, struct ns_view_page *ret_page)
{
    assert(max <= NS_VIEW_PAGE);
    ret_page->count = 0;
    ret_page->last = (struct path_name){0};
    if (dir->is_view && dir->is_dir) {
        return ns_view_number(inode_id(dir)) == NS_VIEW_ENTRANCE
                   ? list_snapshots(ns, dir, after, max, ret_page)
                   : list_dir(ns, dir, after, max, ret_page);
    }
    enum gfs_err err = ns_list(ns, dir, after.data, after.len_bytes, ret_page->entries, max,
                               &ret_page->count, &ret_page->more);
    if (ret_page->count > 0) {
        ret_page->last = ret_page->entries[ret_page->count - 1].name;
    }
    return err;
}

enum gfs_err ns_view_add_entry(struct namespace *ns, const struct inode *dir, struct path_name name,
                               struct ns_view_page *inout_page)
{
    struct view_moment moment;
    assert(inout_page->count < NS_VIEW_PAGE);
    if (!dir->is_dir || !path_name_is_valid(&name) ||
        view_moment_init(&moment, ns, ns_view_number(inode_id(dir))) != GFS_OK) {
        return GFS_ERR_INVAL;
    }
    struct ns_entry *entry = &inout_page->entries[inout_page->count];
    enum gfs_err err = find_entry(&moment, dir, name, entry);
    inout_page->count += entry->inode != NULL;
    return err;
}

static void names_add_saved(struct names *names, uint64_t dir, const struct view_moment *older,
                            const struct view_moment *newer, struct path_name after)
{
    for (uint32_t i = newer->span.count; i < older->span.count; i++) {
        names_add(names, saved_child(names->ns, older->span.snapshots[i], dir), after);
    }
}

enum gfs_err ns_view_changes(struct namespace *ns, const struct inode *dir, uint32_t until_number,
                             struct path_name after, struct ns_view_page *ret_page)
{
    struct view_moment older, newer;
    if (view_moment_init(&older, ns, ns_view_number(inode_id(dir))) != GFS_OK ||
        view_moment_init(&newer, ns, until_number) != GFS_OK) {
        return GFS_ERR_STALE_HANDLE;
    }
    if (older.number == 0 || newer.span.count > older.span.count ||
        (newer.number != 0 && newer.top != older.top)) {
        return GFS_ERR_INVAL;
    }
    struct names names = {.ns = ns};
    names_add_saved(&names, dir->id, &older, &newer, after);
    ret_page->last = (struct path_name){0};
    for (ret_page->count = 0; names.count > 0 && ret_page->count < NS_VIEW_PAGE;) {
        ret_page->last = names_take(&names);
        ret_page->entries[ret_page->count++] = (struct ns_entry){.name = ret_page->last};
    }
    ret_page->more = names.count > 0;
    return GFS_OK;
}

static const struct inode *source_of(const struct namespace *ns, const struct inode *inode)
{
    return inode != NULL && inode->is_view ? view_source(ns, inode) : inode;
}

enum gfs_err ns_view_compare(struct namespace *ns, const struct inode *const dirs[2],
                             struct path_name after, struct ns_view_page *ret_page)
{
    struct view_moment moments[2];
    if (!dirs[0]->is_dir || dirs[0]->id != dirs[1]->id ||
        view_moment_init(&moments[0], ns, ns_view_number(inode_id(dirs[0]))) != GFS_OK ||
        view_moment_init(&moments[1], ns, ns_view_number(inode_id(dirs[1]))) != GFS_OK) {
        return GFS_ERR_INVAL;
    }
    const struct view_moment *older = &moments[moments[1].span.count > moments[0].span.count];
    const struct view_moment *newer = &moments[older == &moments[0]];
    if (newer->number != 0 && newer->top != older->top) {
        return GFS_ERR_INVAL;
    }
    struct names names = {.ns = ns};
    names_add_saved(&names, dirs[0]->id, older, newer, after);
    enum gfs_err err = GFS_OK;
    ret_page->count = 0;
    ret_page->last = (struct path_name){0};
    uint32_t left = PAGE_STEPS / 2 / (NAME_STEPS + older->span.count);
    for (; err == GFS_OK && names.count > 0 && ret_page->count < NS_VIEW_PAGE && left > 0; left--) {
        struct ns_entry *pair = &ret_page->entries[ret_page->count];
        ret_page->last = names_take(&names);
        for (size_t i = 0; err == GFS_OK && i < 2; i++) {
            err = find_entry(&moments[i], dirs[i], ret_page->last, &pair[i]);
        }
        if (err == GFS_OK && source_of(ns, pair[0].inode) != source_of(ns, pair[1].inode)) {
            ret_page->count += 2;
        }
    }
    ret_page->more = names.count > 0;
    return err;
}
