/*
 * nodes: what a mount knows of each inode, and what its kernel may have cached. Public header of
 * client/mount/nodes. Layer 5. docs/internals/mount.md.
 *
 * The shell sets the time, reports events, and then performs the effects of nodes_next until there
 * are none. It calls nodes_next again at due_ms.
 */
#ifndef CLIENT_NODES_H
#define CLIENT_NODES_H

#include "common/filter/inode_filter.h"
#include "node.h"

enum node_effect_kind {
    NODE_RESUME,           /* the wait of `task` has ended */
    NODE_SYNC,             /* call node_begin_sync */
    NODE_INVALIDATE_INODE, /* from `offset` on; then call node_invalidated */
    NODE_INVALIDATE_NAME,  /* then call node_name_invalidated */
    NODE_CHECK_THREAD,     /* begin a task for `thread`; then call nodes_thread_checked */
    NODE_CLOSE_PIN,        /* nobody has taken it */
    NODE_FOLLOW,           /* fetch the attributes; then call node_follow */
    NODE_WRITE_BACK,       /* call nodes_begin_batch */
};

struct node_effect {
    enum node_effect_kind kind;
    struct node *node;
    struct node_task *task;
    int64_t offset;
    const char *name;
    void *pin;
    uint32_t thread;
};

struct node_table *nodes_new(const struct gfs_inode_attr *root, uint32_t names_max,
                             uint64_t memory_max_bytes);
/* REQUIRES: no task, handle, pin or running effect is left. */
void nodes_free(struct node_table *table);
size_t nodes_count(const struct node_table *table);
void nodes_set_time(struct node_table *table, uint64_t now_ms);
bool nodes_next(struct node_table *table, struct node_effect *ret_effect);

/* A successor restores between these two. The second invalidates everything. */
void nodes_begin_restore(struct node_table *table);
void nodes_end_restore(struct node_table *table);
/* Takes a predecessor's copies over, and keeps its own there from now on. */
void nodes_restore(struct node_table *table, struct saved *saved);
/* Returns the pin, unless that thread repeats a call. */
void *nodes_restore_pin(struct node_table *table, uint32_t thread, void *pin);

/* ---- references ---- */

/* For an inode that a request names, so the kernel has it. */
struct node *node_ref(struct node_table *table, uint64_t inode);
void node_unref(struct node_table *table, struct node *node);
void node_forget(struct node_table *table, uint64_t inode, uint64_t lookups);
/* The kernel takes its inode of a removed directory for empty as long as it has that inode. If the
 * directory returns, a new generation makes the kernel replace it. Other inodes are ignored. */
void nodes_dir_removed(struct node_table *table, uint64_t inode);
uint32_t nodes_generation(struct node_table *table, uint64_t inode);
/* An invalidation from the master, or the like for a change whose result the kernel never got.
 * change: the inode's counter afterwards; 0: not known. */
void nodes_invalidate(struct node_table *table, const struct gfs_invalidation *what,
                      uint64_t change);
/* It was last seen before everything was invalidated, so a restore may have dropped it. */
bool node_may_be_lost(const struct node_table *table, const struct node *node);

/* ---- replies that the kernel may not have handled ---- */

enum node_thread_state {
    NODE_THREAD_RUNNABLE, /* it may not have run since its reply */
    NODE_THREAD_BLOCKED,  /* it waits for a page or a dentry, as it may while it handles a reply */
    NODE_THREAD_RETURNED, /* it waits for anything else, or is gone */
};

/* The thread gets a reply that concerns the kernel's caches. Thread 0 is taken to be on time. */
void nodes_replied(struct node_table *table, uint32_t thread);
/* It has sent a request that it would not send while it handles a reply. */
void nodes_thread_returned(struct node_table *table, uint32_t thread);
/* cpu_ms: for how long the thread has run so far; 0: not known. */
void nodes_thread_checked(struct node_table *table, const struct node_task *check,
                          enum node_thread_state state, uint64_t cpu_ms);

/* ---- tasks: each wait ends with NODE_RESUME, and all but a pause give up the place ---- */

void node_task_begin(struct node_table *table, struct node_task *task, uint64_t inode,
                     uint32_t thread);
/* Also ends its wait. */
void node_task_end(struct node_table *table, struct node_task *task);
/* It is about to ask the cluster again. */
void node_task_renew(struct node_table *table, struct node_task *task);
void node_task_leave(struct node_table *table, struct node_task *task);
/* Until the matching call with `false`, no change or query of the node begins. */
void node_interrupt(struct node_table *table, struct node *node, bool begins);

void node_wait_place(struct node_table *table, struct node_task *task, enum node_queue queue);
void node_wait_rate(struct node_table *table, struct node_task *task, uint32_t pause_ms);
void node_pause(struct node_table *table, struct node_task *task, uint32_t pause_ms);
/* A pause because the cluster has not answered. */
void node_stall(struct node_table *table, struct node_task *task, uint32_t pause_ms);
/* For the sync of all that was written so far, which begins at once. */
void node_wait_sync(struct node_table *table, struct node_task *task);
/* For the node's wanted and running invalidations. */
void node_wait_drop(struct node_table *table, struct node_task *task);
/* A file that replaces a private S3 object gets its mode, which the kernel does not expect. */
bool nodes_may_inherit(struct node_table *table, uint64_t moved, uint64_t replaced);
/* Until the kernel has dropped the attributes of another inode, which it knows. */
void node_wait_attr_drop(struct node_table *table, struct node_task *task, uint64_t inode);
/* For the threads that may still zero a part of its last page. */
void node_wait_resizers(struct node_table *table, struct node_task *task);
void node_wait_extensions(struct node_table *table, struct node_task *task);
/* For the invalidations of all files, but not for long. */
void node_wait_all_drops(struct node_table *table, struct node_task *task);
/* For the syncs that earlier closes have not waited for. */
void node_wait_closes(struct node_table *table, struct node_task *task);
/* Until the master has the changes up to that position, or an attempt to send them has failed. */
void node_wait_log(struct node_table *table, struct node_task *task, uint64_t position,
                   bool awaits_returns);
bool node_log_has_reached(const struct node_table *table, const struct node_task *task);
/* Until the master has answered the request for the delegation of its node, or that has failed. */
void node_wait_grant(struct node_table *table, struct node_task *task);
void node_wait_memory(struct node_table *table, struct node_task *task, uint64_t len_bytes);

/* ---- attributes ---- */

/* Takes note of attributes that the task has fetched. Replaces them if it has later ones. */
void node_learn(struct node_table *table, const struct node_task *task, struct node *node,
                struct gfs_inode_attr *inout_attr);
/* The same for a reply, which counts as so many lookups. Changes them into what the kernel may be
 * shown, and returns for how many seconds. */
uint32_t node_give_attr(struct node_table *table, const struct node_task *task,
                        struct gfs_inode_attr *inout_attr, uint32_t lookups);
/* Whether the master would still give node->attr, as far as is known here. */
bool node_has_current_attr(const struct node_table *table, const struct node *node);
/* Likewise for attributes that the task has fetched. */
bool node_is_latest(const struct node_table *table, const struct node_task *task,
                    const struct gfs_inode_attr *attr);
/* Whether the task may show node->attr, with the unsynced writes, instead of asking the master. */
bool node_knows_attr(const struct node_table *table, const struct node_task *task);
/* Whether an open may use node->attr, if the file is delegated. */
bool node_may_reopen(const struct node_table *table, const struct node_task *task);
/* Whether these changes would only set the ctime of a new file, within a tick of its creation. */
bool node_is_idle_chown(const struct node_table *table, const struct node_task *task,
                        uint32_t which, const struct gfs_inode_attr *wanted);
/* The task has changed the node, and got these attributes. */
void node_changed_to(struct node_table *table, const struct node_task *task, struct node *node,
                     const struct gfs_inode_attr *attr);
/* What is known of a change of names that has ended, also by failing. */
struct node_name_change {
    const struct gfs_inode_attr *dirs; /* two, of which inode 0 is none. NULL: nothing is known */
    uint64_t named[2];                 /* have lost a name, or were moved; 0: none */
    bool may_unlink;
};
/* In the task's node, and in dir2 unless that is NULL. */
void nodes_names_changed(struct node_table *table, const struct node_task *task, struct node *dir2,
                         const struct node_name_change *change);
/* False: it has some, or that is not known. */
bool node_has_no_xattrs(const struct node_table *table, const struct node *node);
/* The kernel gets an extended attribute, which it caches if that is an ACL. */
void node_give_xattr(struct node *node);
/* This mount has changed the inode, and the kernel knows. */
void node_changed(struct node_table *table, const struct node *node, bool may_have_xattrs);
void node_defer(struct node_table *table, struct node *node, const struct node_deferred *changes);
/* `changes` may be NULL. */
void node_overlay(const struct node_deferred *changes, struct gfs_inode_attr *inout_attr);

/* ---- names in the task's node, or in `dir` ---- */

/* From now on, only a name that is known to have changed is invalidated. Others are left to expire,
 * so all are cached only briefly. */
void nodes_spare_names(struct node_table *table);
/* Returns for how many seconds the kernel may cache it. attr NULL: the name is missing. */
uint32_t node_give_name(struct node_table *table, const struct node_task *task, struct node *dir,
                        const char *name, const struct gfs_inode_attr *attr);
/* Neither the name nor its inode has changed since the task's ticket. */
bool node_is_current(const struct node_table *table, const struct node_task *task, const char *name,
                     uint64_t inode);
/* What the kernel was last told of the name, unless that is outdated. NULL: not known. */
struct node *node_named(struct node_table *table, const struct node *dir, const char *name);
void node_name_removed(struct node_table *table, struct node *dir, const char *name);
/* The kernel moves its entry, with the rest of its lifetime. */
void node_name_moved(struct node_table *table, struct node *from_dir, const char *from,
                     struct node *to_dir, const char *to, bool swaps);
void node_name_invalidated(struct node_table *table, struct node *dir);

/* ---- missing names ---- */

/* No other client changes a name unnoticed until then. */
void nodes_set_lease(struct node_table *table, uint64_t end_ms, const struct inode_filter *dirs);
/* Whether the master would have no invalidation of a name for the task, if it were asked now. */
bool node_has_lease(const struct node_table *table, const struct node_task *task);
/* Whether the directory lacks the name, but for invalidations that are on their way. */
bool node_lacks_name(struct node_table *table, struct node *dir, const char *name);
/* The task has found the name missing, or has removed it. */
void node_note_missing(struct node_table *table, const struct node_task *task, const char *name);
/* The task has made or listed the directory. False: that may be outdated. Otherwise call
 * node_note_listed for all of its names. */
bool node_begin_listing(struct node_table *table, const struct node_task *task, uint64_t inode,
                        uint64_t change);
void node_note_listed(const struct node_task *task, const char *name);
/* After that, for a listing with a grant. The second returns it while the names and nearly all
 * attributes are current, and otherwise NULL. It REQUIRES node_knows_attr. */
void node_keep_listing(struct node_table *table, const struct node_task *task,
                       struct node_listing *listing);
struct node_listing *node_kept_listing(struct node_table *table, const struct node_task *task);
/* This mount has added the name, or may have. is_pending: it may still do so later. */
void node_note_added(struct node_table *table, struct node *dir, const char *name, bool is_pending);

/* ---- pages and the size ---- */

/* For an open or a lock: wants the invalidations that bring the kernel up to `attr`. True: wait for
 * them with node_wait_drop. own_change: what this mount's syncs have made of cache.page_change. */
bool node_revalidate(struct node_table *table, struct node_task *task,
                     const struct gfs_inode_attr *attr, uint64_t own_change);
/* After that wait. False: wait again, because the kernel cannot be shown this size yet. */
bool node_admits_size(struct node_table *table, struct node_task *task, uint64_t size_bytes);
enum node_follow { NODE_FOLLOW_END, NODE_FOLLOW_AFTER_DROP, NODE_FOLLOW_EXTEND };
/* For attributes that the task has fetched because another client has changed an open file. */
enum node_follow node_follow(struct node_table *table, struct node_task *task,
                             const struct gfs_inode_attr *attr);
/* Not 0: the kernel may lack the size that it can be shown. Raise it to the result, and then call
 * node_end_extension. No truncation may begin in between. */
uint64_t node_begin_extension(struct node_table *table, const struct node_task *task,
                              struct gfs_inode_attr *inout_attr);
void node_end_extension(struct node_table *table, const struct node_task *task,
                        uint64_t size_bytes);
/* Instead of the task's caller, this thread is about to ask for the size. */
void node_ask_instead(struct node_table *table, const struct node_task *task, uint32_t thread);
/* That call has returned. */
void node_asked(struct node_table *table, struct node *node, uint32_t thread);
/* Whether a reply with these attributes must wait: it would limit the size again, which a drop is
 * lifting, hold up a drop that is overdue, or be undone by an extension. */
bool node_delays_reply(struct node_table *table, const struct gfs_inode_attr *attr);
/* Wants the file's dirty pages written. False: it has none. */
bool node_write_back(struct node_table *table, struct node *node);
void node_drop_pages(struct node_table *table, struct node *node, uint64_t offset);
void node_invalidated(struct node_table *table, struct node *node, bool was_cached);
/* Until the task ends, the kernel ignores the size in other replies. */
void node_begin_truncation(struct node_task *task);
/* The reply sets the kernel's size in any case: that of a truncation or creation. */
void node_set_size(struct node_table *table, const struct node_task *task, uint64_t inode,
                   uint64_t size_bytes);

/* Only reads that fill pages concern the core. */
enum node_read_kind {
    NODE_READ_PAGE, /* one page, so the caller may be waiting for this very request */
    NODE_READ_AHEAD,
};
/* No invalidation may cross the repetition of a failed read. */
void node_begin_read(struct node_task *task, uint64_t offset, uint64_t end,
                     enum node_read_kind kind);
/* Where to end a read. libgfs would ask the master about any bytes behind the end of the file. */
uint64_t node_read_end(const struct node_table *table, const struct node_task *task,
                       uint64_t offset, uint64_t end);
/* If the read is short and ends below the result, store the size that the kernel has cached in
 * task->read.seen_size, if it can be found. */
uint64_t node_begin_size_check(const struct node_table *table, struct node_task *task);
enum node_read_result {
    NODE_READ_GOOD,
    NODE_READ_AGAIN,   /* the size has grown past its end */
    NODE_READ_LATER,   /* again, after NODE_REPLY_MS */
    NODE_READ_REFRESH, /* likewise, and meanwhile make the kernel ask for the size */
    NODE_READ_REFUSE,  /* the kernel would take zeros for the rest, and repeats it if it fails */
};
/* The read was asked for up to `end`, and got to `got_end`. */
enum node_read_result node_end_read(struct node_table *table, struct node_task *task,
                                    uint64_t offset, uint64_t end, uint64_t got_end,
                                    enum node_read_kind kind);
void node_fail_read(struct node_table *table, const struct node_task *task, uint64_t offset,
                    uint64_t end);

/* After this reply, the task's thread may copy a write into the pages. */
void node_announce_write(struct node_table *table, const struct node_task *task);
/* The kernel has copied a write into its pages. Until the task ends, reads of them wait. */
void node_expect_page_write(const struct node_task *task, uint64_t offset, uint64_t end);
/* Around a change after which the kernel's size is at least `end`, unless it fails (end 0). */
void node_begin_write(struct node_task *task, uint64_t end, bool fills_pages);
void node_end_write(struct node_table *table, struct node_task *task, uint64_t end);
/* For a write that has begun. True: before it ends, wait until no reader has a dropped page. */
bool node_write_awaits_readers(const struct node_task *task);
/* For a write that has gone through the pages, before that. */
void node_wrote_pages(struct node_task *task, uint64_t offset);
/* A write has bypassed the pages. The kernel meant it for `meant`, and it went to `offset`. True:
 * wait with node_wait_drop before node_end_write. */
bool node_wrote_directly(struct node_table *table, struct node_task *task, uint64_t meant,
                         uint64_t offset, uint64_t len_bytes, bool appends);

/* ---- open files and unsynced data ---- */

void node_add_handle(struct node_table *table, struct node_handle *handle, uint64_t inode);
/* The kernel has closed it. It stays with the node until it is removed. */
void node_release_handle(struct node_table *table, struct node_handle *handle);
void node_remove_handle(struct node_table *table, struct node_handle *handle);
/* The next sync includes the handle, and the task's memory. `task` may be NULL. */
void node_mark_unsynced(struct node_table *table, struct node_handle *handle,
                        struct node_task *task);
/* The handle has taken the lock of GFS_LOCK_OWNER_APPEND, which the next sync releases. */
void node_hold_append_lock(struct node_table *table, struct node_handle *handle);
/* The next sync releases it. The caller must mark the handle as unsynced. */
void node_hold_close_lock(struct node_handle *handle);
/* A close has not waited for the next sync. locked: it holds the lock of GFS_LOCK_OWNER_CLOSE. */
void node_close_early(struct node_table *table, struct node_handle *handle, bool locked);
/* The kernel need not know the inode. */
struct node_handle *node_handles_if_unsynced(struct node_table *table, uint64_t inode);
/* For a caller that will wait for the next sync. data_only: as for fdatasync. */
void node_ask_sync(struct node *node, bool data_only);
/* The task has the place for changes, and syncs the handles that are unsynced now. */
void node_begin_sync(struct node_table *table, struct node_task *task);
/* Before the next, if the master has given the attributes that resulted. */
void node_synced_to(struct node_table *table, struct node_task *task,
                    const struct gfs_inode_attr *attr);
void node_end_sync(struct node_table *table, struct node_task *task, uint64_t own_change);
/* Keeps it for the handle's next close or fsync, or else the next fsync of its file. */
void node_keep_error(struct node_table *table, struct node_handle *handle, enum gfs_err err);
/* of_file: also that of another handle, which may be closed by now. */
enum gfs_err node_take_error(struct node_table *table, struct node_handle *handle, bool of_file);
/* Data is lost whose close may have succeeded. That lasts until the file's error is taken or
 * cleared. */
void node_note_loss(struct node_table *table, struct node *node);
bool node_has_loss(struct node_table *table, uint64_t inode);
void node_clear_error(struct node_table *table, struct node *node);
/* GFS_ERR_IO, once, if any file has had such a loss. */
enum gfs_err nodes_take_loss(struct node_table *table);
/* The handle has created its file. */
void node_note_creator(const struct node_table *table, struct node_handle *handle);
/* REQUIRES: the reply to the task gives the kernel that directory. */
void node_note_maker(struct node_table *table, const struct node_task *task, uint64_t dir);
void node_note_lock(struct node *node, enum gfs_lock_type type);

/* ---- delegated directories, and the log of changes in them ---- */

/* Free it with free. */
struct node_user *node_user_new(const struct gfs_caller *caller, bool is_sent);
bool node_users_equal(const struct node_user *a, const struct node_user *b);
void node_listing_unref(struct node_listing *listing); /* NULL is fine */
static inline bool node_is_delegated(const struct node *dir)
{
    return dir->delegation != NULL && dir->delegation->state == NODE_DIR_HELD;
}
static inline bool node_awaits_grant(const struct node *dir)
{
    return dir->delegation != NULL && dir->delegation->state <= NODE_DIR_ASKED;
}
void node_want_delegation(struct node_table *table, uint64_t inode, const struct node_user *user);
/* While the user is removing a tree, a directory that is opened or listed is wanted at once. */
void nodes_note_name_change(struct node_table *table, bool is_removal);
void node_expect_removals(struct node_table *table, uint64_t inode, uint32_t uid);
/* Likewise for the next directories in one that has just lost a subdirectory. */
void node_expect_more_removals(struct node_table *table, const struct node *parent, uint32_t uid);
/* After its grant: the user for whom it should be listed now, or NULL. */
const struct node_user *node_lister_ahead(struct node_table *table, uint64_t inode);
/* NULL: the directory is not delegated. */
struct node_delegation *node_held_delegation(struct node_table *table, uint64_t inode);
/* The same, and keeps it from becoming idle. */
struct node_delegation *node_use_delegation(struct node_table *table, uint64_t inode);
uint64_t node_delegation_id(struct node_table *table, uint64_t inode); /* 0: likewise */
/* is_certain: the master has a delegation of the inode, even if this table has none. */
void nodes_recall(struct node_table *table, uint64_t inode, bool is_certain);
void nodes_return_all(struct node_table *table);

/* The number for a directory that the next change makes; 0: there is none. */
uint64_t nodes_next_inode(struct node_table *table, const struct node_delegation *parent);
/* Copies the change, and applies it to the attributes of its nodes. */
void nodes_log(struct node_table *table, const struct node_change *given);
/* The position of the last change of that name which the master lacks; 0: none. */
uint64_t node_last_change_of(const struct node_table *table, const struct node *dir,
                             const char *name);

/* A file that this user has closed has lost data. */
void nodes_note_loss_of(struct node_table *table, uint32_t uid);
/* Cancels all changes of the users who may rely on lost data, and returns how many that adds.
 * REQUIRES: no request is under way. */
uint32_t nodes_cancel_changes(struct node_table *table);
bool nodes_has_cancelled(const struct node_table *table, uint32_t uid);

/* One of the last three follows the first. The batch borrows from the table until then. */
void nodes_begin_batch(struct node_table *table, struct inode_batch *ret_batch);
void nodes_end_batch(struct node_table *table, const struct node_task *task,
                     const struct inode_batch *batch);
void nodes_fail_batch(struct node_table *table, bool is_refused);
/* Gives up all changes and delegations. True: the caller must invalidate the effects of lost or
 * cancelled changes. */
bool nodes_lose_log(struct node_table *table);

/* ---- system calls that the kernel repeats after ESTALE ---- */

enum node_request {
    NODE_WALKS,        /* may be followed by others of the same call */
    NODE_OPENS,        /* ends the call */
    NODE_CHANGES_NAME, /* likewise, and may follow a lookup that found nothing */
};
/* Sets task->is_retry. Returns the flags of the open that is being repeated, or 0. */
int node_begin_request(struct node_table *table, struct node_task *task, enum node_request kind,
                       const char *name);
/* Whether the kernel may have reached the task's node through an outdated name. */
bool node_is_path_outdated(const struct node_table *table, const struct node_task *task);
/* An open may follow this query in the same call. The time that it took is not part of
 * NODE_WALK_MS. */
void node_end_query(struct node_table *table, const struct node_task *task);
bool node_may_refuse(const struct node_table *table, const struct node_task *task);
/* The task ends with ESTALE. open_flags: enum gfs_open_flags, or 0. */
void node_refuse(struct node_table *table, const struct node_task *task, int open_flags);
/* A repeated lookup has found the inode, or nothing (0). `pin` keeps it from being deleted, and may
 * be NULL. Returns the pin that is no longer needed. */
void *node_found(struct node_table *table, const struct node_task *task, uint64_t inode, void *pin);
/* Some call has been refused lately. Its repetition may share the lookup of any other thread. */
bool nodes_has_retries(const struct node_table *table);
/* For a repeated readlink, which must not find the symbolic link removed. May take the target. */
void node_keep_target(struct node_table *table, uint64_t inode, char **inout_target);
/* For a repeated open: the pin of its inode, or NULL. */
void *node_take_pin(struct node_table *table, const struct node_task *task);
/* Ends all repetitions, so that their pins are closed. */
void nodes_end_retries(struct node_table *table);

#endif
