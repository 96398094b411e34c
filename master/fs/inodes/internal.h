/*
 * internal: the structures behind inodes.h, for the cores that change them. Internal header of
 * master/fs/inodes. Layer 5.
 */
#ifndef MASTER_FS_INODES_INTERNAL_H
#define MASTER_FS_INODES_INTERNAL_H

#include "entries.h"
#include "inode.h"
#include "inodes.h"
#include "link_table.h"
#include "pending_table.h"
#include "policy_inner.h"
#include "rare.h"
#include "record.h"
#include "retention_default.h"
#include "saved_table.h"

/* What master/fs/files and master/fs/tree offer to these cores alone. */

/* ---- namespace_cut.c ----------------------------------------------------------------------- */
/* Gives back what the file has from this index on. Room for ns_cut_room_bytes of as many. Chunk 0
 * stands in the inode's record: the caller writes that. */
void ns_cut_tail(struct namespace *ns, struct inode *file, uint32_t count, int64_t now_ms,
                 struct changes *changes);
size_t ns_cut_room_bytes(uint32_t chunks);

/* Releases the chunk at the index, which becomes a hole. Room for RECORD_CHUNK. */
void ns_release_chunk(struct namespace *ns, struct inode *file, uint32_t chunk_index,
                      int64_t now_ms, struct changes *changes);
/* The same for a chunk that the file has replaced already. */
void ns_let_go_chunk(struct namespace *ns, const struct inode *file, struct chunk *chunk,
                     int64_t now_ms, struct changes *changes);
/* Updates a directory's times after its entries changed. Room for RECORD_INODE. */
void ns_dir_changed(struct namespace *ns, struct inode *dir, int64_t now_ms,
                    struct changes *changes);
/* Puts a chunk with a new handle into the hole, with one reference, not yet in the changes. After
 * chunkmap_reserve and inode_chunks_reserve. */
struct chunk *ns_add_chunk(struct namespace *ns, struct inode *file, uint32_t chunk_index,
                           uint64_t handle);
/* Writes what names the chunk at this index. Room for RECORD_INODE + RECORD_SEGMENT. */
void ns_put_place(struct namespace *ns, const struct inode *file, uint32_t chunk_index,
                  struct changes *changes);
/* To the trash, with all that is in it. Room for RECORD_INODE. */
void ns_discard_tree(struct namespace *ns, struct inode *inode, struct changes *changes);
/* Drops a nameless inode and releases its chunk. One with entries or a chunk table goes to the
 * trash, and an open file stays as an orphan. Room for RECORD_INODE + RECORD_CHUNK. now_ms may be
 * CHUNK_AT_ONCE_MS. */
void ns_discard(struct namespace *ns, struct inode *inode, int64_t now_ms, struct changes *changes);
/* Frees a disconnected entry, and discards the inode with its last one. Room and now_ms as for
 * ns_discard. Returns the steps that link_refresh took. */
uint32_t ns_release_dentry(struct namespace *ns, struct dentry *dentry, int64_t now_ms,
                           struct changes *changes);
/* Connects the entry, as a new name of its inode. After entries_reserve. Room for 2 RECORD_INODE +
 * RECORD_NAME. */
void ns_give_name(struct namespace *ns, struct dentry *dentry, struct inode *dir,
                  const struct path_name *name, int64_t now_ms, struct changes *changes);

/* ---- namespace_names.c --------------------------------------------------------------------- */
/* Makes a file with the policies of from_dir; parent NULL: an anonymous one. Checks no quota. */
enum gfs_err ns_make_file(struct namespace *ns, struct inode *parent, const struct path_name *name,
                          const struct ns_create_args *args, const struct inode *from_dir,
                          int64_t now_ms, struct changes *changes,
                          struct inode **ret_inode) GFS_MUST_CHECK;
struct ns_memo;
/* Takes away a name that is removed or replaced. An inode's last name goes to the trash if the memo
 * has a text. Room as for ns_take_name and ns_discard. */
void ns_displace(struct namespace *ns, const struct ns_resolved *at, struct ns_memo *take_memo,
                 int64_t now_ms, struct changes *changes);

/* ---- namespace_memo.c ---------------------------------------------------------------------- */
/* A name that is about to be taken away, and what is to be remembered of it. */
struct ns_memo {
    uint8_t *text; /* NULL: nothing */
    uint16_t text_bytes;
    uint8_t name_bytes;
    uint8_t by_bytes;
    uint32_t keep_s;
    bool forgets; /* without a text: see struct ns_bin */
};
/* bin NULL: nothing. whole: the path, for what is to be kept, else the name. Room for `count`
 * memos of the operation, this one included. BUSY. */
enum gfs_err ns_memo_init(struct namespace *ns, const struct ns_bin *bin, const struct path *path,
                          bool whole, uint32_t count, struct ns_memo *ret_memo) GFS_MUST_CHECK;
/* The same with the whole path of a name, however it was reached. */
enum gfs_err ns_memo_init_at(struct namespace *ns, const struct ns_bin *bin,
                             const struct ns_resolved *at, uint32_t count,
                             struct ns_memo *ret_memo) GFS_MUST_CHECK;
void ns_memo_release(struct ns_memo *memo);
/* Disconnects the entry and remembers its name. Room for RECORD_NAME + RECORD_PAST. */
void ns_take_name(struct namespace *ns, struct dentry *dentry, struct ns_memo *take_memo, bool keep,
                  int64_t now_ms, struct changes *changes);

/* For the load: a record with its text, and the entry that it holds. After past_reserve. */
void ns_restore_past(struct namespace *ns, const struct past *past, struct dentry *held);
/* For follow.c. Detaches the entry that the record holds, if any; the record stays. */
void ns_unhold_past(struct namespace *ns, struct past *past);

/* ---- namespace_past.c ---------------------------------------------------------------------- */
/* Drops the record early, and discards what it holds. NO_MEMORY. */
enum gfs_err ns_evict_past(struct namespace *ns, struct past *past, int64_t now_ms,
                           struct changes *changes) GFS_MUST_CHECK;

/* ---- namespace_links.c --------------------------------------------------------------------- */
/* Makes sure that ns_add_link and ns_give_name succeed; they must follow. TOO_MANY_LINKS, BUSY. */
enum gfs_err ns_reserve_link(struct namespace *ns, const struct inode *file, uint32_t name_bytes,
                             struct changes *changes, struct link **ret_room) GFS_MUST_CHECK;
/* Returns a further entry of a named file, still disconnected. */
struct dentry *ns_add_link(struct namespace *ns, struct inode *file, struct link *take_room,
                           struct changes *changes);

/* ---- orphans.c ----------------------------------------------------------------------------- */
/* Whether the inode must stay when it has no name. */
bool orphan_is_due(const struct namespace *ns, const struct inode *inode);
/* An orphan that can be freed; NULL: none. */
struct inode *orphan_next_closed(const struct namespace *ns);
/* Makes a nameless file an orphan, and charges it to that directory. Writes no record. */
void orphan_begin(struct namespace *ns, struct inode *file, uint64_t quota_dir);
/* The same in two steps, for a load, which may meet the directory later. */
void orphan_mark(struct namespace *ns, struct inode *file, uint64_t quota_dir);
void orphan_charge_all(struct namespace *ns);
/* Undoes orphan_begin. Does nothing for other inodes. */
void orphan_end(struct namespace *ns, struct inode *file);

/* ---- namespace_at.c ------------------------------------------------------------------------ */
/* Call before a record is dropped early: history is incomplete up to it. Room for RECORD_NAME. */
void ns_history_ends(struct namespace *ns, const struct past *past, int64_t now_ms,
                     struct changes *changes);
/* The same for the record's directory alone, which may be gone. Room for RECORD_INODE. */
void ns_dir_forgets(struct namespace *ns, const struct past *past, int64_t now_ms,
                    struct changes *changes);
/* Uptime since the record was made; 0 if that is not known. */
int64_t ns_past_age_ms(const struct namespace *ns, const struct past *past);

#endif
