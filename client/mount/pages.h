/*
 * pages: drops a file's pages from the kernel's cache, on threads of its own. Thread-safe.
 *
 * The kernel drops a page only after its READ has been answered, or its WRITE if it is dirty. A
 * thread that serves requests must therefore never wait for that: with enough such calls, no thread
 * is left to answer. A handler calls pages_drop instead, and replies from `done`.
 *
 * A file occupies at most one thread while the kernel is busy with it, and all calls that have
 * queued up for it meanwhile share the next invalidation.
 */
#ifndef MOUNT_PAGES_H
#define MOUNT_PAGES_H

#include <stdint.h>
#include <sys/types.h>

struct mount;
struct pages;

/* invalidate_pages. */
typedef void pages_invalidate_fn(struct mount *mount, uint64_t inode, off_t offset);
/* It may wait for the cluster and call pages_drop, but must not wait for the kernel. */
typedef void pages_done_fn(void *arg);

/* NULL: no thread could be started. */
struct pages *pages_start(pages_invalidate_fn *invalidate, struct mount *mount);
/* Finishes what is queued. Later calls of pages_drop drop nothing, and call `done` at once. It
 * may be repeated, and NULL is fine. */
void pages_stop(struct pages *pages);
/* REQUIRES: it is stopped, or NULL. */
void pages_free(struct pages *pages);

/* Drops the inode's attributes and its pages from `offset` on, writing back dirty ones. Then calls
 * `done`, unless that is NULL. The queue has one entry for each inode, and one for each request of
 * the kernel that waits for `done`. */
void pages_drop(struct pages *pages, uint64_t inode, off_t offset, pages_done_fn *done, void *arg);

#endif
