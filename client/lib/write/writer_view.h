/*
 * writer_view: what a read of the same open file needs to know about unsynced writes. Floor 6.
 *
 * An unsynced write is in one of two places. Until every replica has acknowledged it, its bytes are
 * in the writer's memory: a view holds references to them. After that they are on the replicas,
 * possibly beyond the length that the master knows: writer_stored_bytes tells how far.
 */
#ifndef CLIENT_WRITER_VIEW_H
#define CLIENT_WRITER_VIEW_H

#include "writer.h"

struct writer_view_piece {
    uint64_t offset; /* in the file */
    uint64_t end;
    struct buf *data;
};

struct writer_view {
    uint64_t generation; /* as writer_generation */
    uint64_t end_bytes;  /* of the unsynced writes; 0: there are none */
    size_t piece_count;
    struct writer_view_piece pieces[WRITE_WINDOW_MAX + 1]; /* oldest first */
};

/* Waits for no server, unless direct stripes are under way. Fails with the writer's error if writes
 * were lost. */
enum gfs_err writer_view_take(struct writer *writer, struct writer_view *ret_view) GFS_MUST_CHECK;
void writer_view_release(struct writer_view *view);

/* What the next sync will change in the attributes. All 0: nothing, or writes were lost. */
struct writer_unsynced {
    uint64_t end_bytes;       /* as in a view */
    uint64_t allocated_bytes; /* at most */
    int64_t written_ns;       /* 0: not known */
    bool is_restamped;        /* so a later mtime is from before the clock was set back */
};
/* It never waits, so that a stuck sync does not hold up a listing. */
struct writer_unsynced writer_unsynced(struct writer *writer);
/* If the attributes have a later change of the data than the last write, that write gets a new
 * time. The master would otherwise replace its time by that of the commit. */
void writer_unsynced_restamp(struct writer *writer, const struct gfs_inode_attr *attr,
                             struct writer_unsynced *inout_unsynced);
/* Shows them in attributes from the master. */
void writer_unsynced_apply(const struct writer_unsynced *unsynced, struct gfs_inode_attr *attr);

/* When a commit last succeeded, by clock_now_us; 0: never. */
uint64_t writer_committed_us(struct writer *writer);
/* The file's change counter after that commit. 0: there was none. UINT64_MAX: not known. */
uint64_t writer_committed_change(struct writer *writer);
/* See gfs_change_after_syncs. */
uint64_t writer_change_after(struct writer *writer, uint64_t change);
/* Whether every later write and sync fails. */
bool writer_has_failed(struct writer *writer);

/* Grows whenever chunk locations that were fetched earlier may hide this writer's data. */
uint64_t writer_generation(struct writer *writer);
/* The end of the acknowledged, uncommitted bytes in a chunk; 0: none. `there` has the handle,
 * version and cuts that the master gave the reader. If they do not fit the writer's lease, the
 * result is 0 and the generation grows. */
uint32_t writer_stored_bytes(struct writer *writer, uint32_t chunk_index,
                             const struct write_lease *there);

#endif
