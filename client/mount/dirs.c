/*
 * Listings. The master resumes after a name, the kernel at a number: an entry's position in this
 * handle's listing. The handle keeps one page of entries, and the name before each page for
 * seekdir. The kernel sends one request at a time for a handle.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "deferred.h"
#include "handlers.h"

#define DOTS      2          /* "." and ".." come first */
#define PAGES_MAX (1U << 23) /* more than a master can hold */

struct page_start {
    off_t position;
    char *after;
};

struct dir {
    struct page_start *starts;
    size_t start_count;
    size_t page;                 /* index into starts */
    struct gfs_listing *listing; /* of that page; NULL: not fetched */
    uint64_t ticket;             /* taken before it was fetched */
};

static struct dir *dir_of(const struct fuse_file_info *info)
{
    return (struct dir *)(uintptr_t)info->fh; /* NOLINT(performance-no-int-to-ptr) */
}

static void turn_to(struct dir *dir, size_t page)
{
    gfs_free(dir->listing);
    dir->listing = NULL;
    dir->page = page;
}

static void drop_starts(struct dir *dir, size_t keep)
{
    while (dir->start_count > keep) {
        free(dir->starts[--dir->start_count].after);
    }
}

static enum gfs_err add_start(struct dir *dir, off_t position, const char *after)
{
    if (dir->start_count >= PAGES_MAX) {
        return GFS_ERR_TOO_LARGE;
    }
    struct page_start *starts = reallocarray(dir->starts, dir->start_count + 1, sizeof(*starts));
    if (starts == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    dir->starts = starts;
    starts[dir->start_count] = (struct page_start){position, strdup(after)};
    if (starts[dir->start_count].after == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    dir->start_count++;
    return GFS_OK;
}

/* Fetches the page that has the position, or the last one. */
static enum gfs_err seek(struct request *request, struct dir *dir, off_t position)
{
    while (position < dir->starts[dir->page].position) {
        turn_to(dir, dir->page - 1);
    }
    for (;;) {
        const struct page_start *start = &dir->starts[dir->page];
        enum gfs_err err = GFS_OK;
        if (dir->listing == NULL) {
            dir->ticket = cache_ticket(request->mount->cache);
            err = gfs_list_at(request->fs, request->inode, "", start->after, 0, &dir->listing,
                              &request->call);
        }
        if (err != GFS_OK) {
            return err;
        }
        size_t count = gfs_listing_count(dir->listing);
        off_t end = start->position + (off_t)count;
        if (position < end || count == 0 || !gfs_listing_more(dir->listing)) {
            return GFS_OK;
        }
        drop_starts(dir, dir->page + 1);
        err = add_start(dir, end, gfs_listing_entry(dir->listing, count - 1, NULL));
        if (err != GFS_OK) {
            return err;
        }
        turn_to(dir, dir->page + 1);
    }
}

struct reply {
    char *data;
    size_t used_bytes;
    size_t size_bytes;
    bool is_plus;
};

/* False: the reply is full. Attributes go along only if they are still right. */
static bool add_entry(struct request *request, struct reply *reply, const char *name,
                      const struct gfs_inode_attr *attr, off_t position)
{
    struct fuse_entry_param entry = {.attr = {.st_ino = attr->inode, .st_mode = attr->mode}};
    char *at = reply->data + reply->used_bytes;
    size_t left = reply->size_bytes - reply->used_bytes;
    size_t needed = reply->is_plus ? fuse_add_direntry_plus(request->req, NULL, 0, name, &entry, 0)
                                   : fuse_add_direntry(request->req, NULL, 0, name, NULL, 0);
    if (needed > left) {
        return false;
    }
    reply->used_bytes += needed;
    if (!reply->is_plus) {
        fuse_add_direntry(request->req, at, left, name, &entry.attr, position + 1);
        return true;
    }
    if (position >= DOTS && !deferred_has(request->mount, attr->inode) &&
        cache_is_current(request->mount->cache, request->ticket, request->inode, name,
                         attr->inode)) {
        entry = request_entry(request, name, attr);
    }
    fuse_add_direntry_plus(request->req, at, left, name, &entry, position + 1);
    return true;
}

static enum gfs_err fill(struct request *request, struct dir *dir, off_t position,
                         struct reply *reply)
{
    /* A directory does not know its parent's number; stat("..") has the right one. */
    const struct gfs_inode_attr self = {.inode = request->inode, .mode = S_IFDIR};
    for (; position < DOTS; position++) {
        if (!add_entry(request, reply, position == 0 ? "." : "..", &self, position)) {
            return GFS_OK;
        }
    }
    enum gfs_err err = seek(request, dir, position);
    request->ticket = dir->ticket;
    for (; err == GFS_OK; position++) {
        struct gfs_inode_attr attr = REQUEST_ATTR_INIT;
        size_t index = (size_t)(position - dir->starts[dir->page].position);
        const char *name = gfs_listing_entry(dir->listing, index, &attr);
        if (name == NULL || !add_entry(request, reply, name, &attr, position)) {
            break;
        }
    }
    return err;
}

static void list(fuse_req_t req, fuse_ino_t ino, size_t size, off_t position, struct dir *dir,
                 bool is_plus)
{
    struct request request;
    request_init(&request, req, ino);
    if (position == 0) {
        turn_to(dir, 0); /* rewinddir shows the present */
    }
    struct reply reply = {.data = malloc(size), .size_bytes = size, .is_plus = is_plus};
    enum gfs_err err =
        reply.data != NULL ? fill(&request, dir, position, &reply) : GFS_ERR_NO_MEMORY;
    if (err == GFS_OK) {
        fuse_reply_buf(req, reply.data, reply.used_bytes);
    } else {
        /* ENOENT is what the C library takes for a removed directory. */
        request_reply(req, err == GFS_ERR_STALE_HANDLE ? GFS_ERR_NOT_FOUND : err);
    }
    free(reply.data);
}

static void on_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t position,
                       struct fuse_file_info *info)
{
    list(req, ino, size, position, dir_of(info), false);
}

static void on_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t position,
                           struct fuse_file_info *info)
{
    list(req, ino, size, position, dir_of(info), true);
}

static void dir_free(struct dir *dir)
{
    if (dir != NULL) {
        gfs_free(dir->listing);
        drop_starts(dir, 0);
        free(dir->starts);
        free(dir);
    }
}

static void on_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info)
{
    struct dir *dir = calloc(1, sizeof(*dir));
    info->fh = (uintptr_t)dir;
    if (dir == NULL || add_start(dir, DOTS, "") != GFS_OK) {
        fuse_reply_err(req, ENOMEM);
        dir_free(dir);
    } else if (fuse_reply_open(req, info) != 0) {
        dir_free(dir);
    }
}

static void on_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *info)
{
    dir_free(dir_of(info));
    fuse_reply_err(req, 0);
}

void dirs_add_handlers(struct fuse_lowlevel_ops *ops)
{
    ops->opendir = on_opendir;
    ops->readdir = on_readdir;
    ops->readdirplus = on_readdirplus;
    ops->releasedir = on_releasedir;
}
