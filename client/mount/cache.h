/*
 * cache: what the kernel may have cached, and whether a reply is still fit to be cached. No I/O;
 * thread-safe. Floor 7.
 *
 * An invalidation can overtake the reply that it is about. So a request takes a ticket before it
 * asks the master, and its reply may be cached only if nothing that it shows has changed since.
 */
#ifndef MOUNT_CACHE_H
#define MOUNT_CACHE_H

#include "gfs_inode.h"

/* The kernel drops what it has cached after this time, so that the table of names can too. */
#define CACHE_LIFETIME_S 600
/* For names that do not fit into the table: they cannot be invalidated all at once. */
#define CACHE_UNTRACKED_S 1

struct cache;

struct cache_name {
    uint64_t dir;
    char name[];
};

/* NULL: out of memory. The root is known from the start. */
struct cache *cache_new(uint64_t root, size_t names_max);
void cache_free(struct cache *cache);

uint64_t cache_ticket(struct cache *cache);

/* ---- replies: these return the seconds for which the kernel may cache them ---- */
/* Counts `lookups` more references of the kernel to the inode. */
unsigned cache_give_attr(struct cache *cache, uint64_t ticket, const struct gfs_inode_attr *attr,
                         unsigned lookups);
/* The name exists, or is missing. */
unsigned cache_give_name(struct cache *cache, uint64_t ticket, uint64_t dir, const char *name,
                         uint64_t now_s);
/* Neither the entry nor its inode has changed since the ticket was taken. */
bool cache_is_current(struct cache *cache, uint64_t ticket, uint64_t dir, const char *name,
                      uint64_t inode);
void cache_forget(struct cache *cache, uint64_t inode, uint64_t lookups);

/* ---- changes, by this mount or elsewhere ---- */
void cache_inode_changed(struct cache *cache, uint64_t inode);
/* The same, but it has gained no extended attribute. */
void cache_attr_changed(struct cache *cache, uint64_t inode);
/* The same, but the master does not have the change yet. */
void cache_attr_deferred(struct cache *cache, uint64_t inode);
void cache_name_changed(struct cache *cache, uint64_t dir, const char *name);
/* Any entry of the directory may have changed; with dir 0, anything at all. */
void cache_dir_changed(struct cache *cache, uint64_t dir);

/* ---- questions ---- */
bool cache_has_inode(struct cache *cache, uint64_t inode);
bool cache_has_dir(struct cache *cache, uint64_t inode);
/* Whether the master would still give the attributes that it gave under the ticket, as far as is
 * known here. Any change of a name counts, since it may have changed the number of links. */
bool cache_is_same_at_master(struct cache *cache, uint64_t ticket, uint64_t inode);
/* False: it has some, or that is not known. */
bool cache_has_no_xattrs(struct cache *cache, uint64_t inode);
/* Whether the kernel was given the attributes of this version of the inode, and of no other. */
bool cache_knows_only(struct cache *cache, uint64_t inode, uint64_t change);
/* Whether the kernel's pages of the file are known to be of this version of it. */
bool cache_keeps_data(struct cache *cache, uint64_t inode, uint64_t change);
/* Call only after the kernel has dropped the pages from before this version: from now on, other
 * opens and locks trust what it has. With 0, they trust nothing. */
void cache_data_dropped(struct cache *cache, uint64_t inode, uint64_t change);
/* The version of the kernel's pages; 0: unknown. */
uint64_t cache_data_change(struct cache *cache, uint64_t inode);
/* Pages of the version `from` are also of `to`: the writes in between went through them. */
void cache_data_written(struct cache *cache, uint64_t inode, uint64_t from, uint64_t to);
/* All inodes that the kernel has. Free the array. NULL: out of memory. */
uint64_t *cache_list_inodes(struct cache *cache, size_t *ret_count);
/* Removes the names of a directory (0: of all) from the table. Free the array and each name. NULL:
 * out of memory. */
struct cache_name **cache_take_names(struct cache *cache, uint64_t dir, size_t *ret_count);

#endif
