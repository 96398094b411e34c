/* What the files of client/mount/nodes share. Layer 5. */
#ifndef CLIENT_NODES_TABLE_H
#define CLIENT_NODES_TABLE_H

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "common/base/base.h"
#include "gfs_limits.h"
#include "nodes.h"

#define NODE_STAMP_NAMES "" /* stamped like a name, it stands for all names of a directory */

#define PAGE_MIN_BYTES 4096U

/* table.c */
struct node *node_find(struct node_table *table, uint64_t inode);
struct node *node_add(struct node_table *table, uint64_t inode);
/* The caller then frees it. */
void node_remove(struct node_table *table, struct node *node);
/* Frees the node, of which node_find makes another. */
void node_pack(struct node_table *table, struct node *take_node);
bool node_mode_is_file(uint32_t mode);
bool node_is_file(const struct node *node);
bool node_is_dir(const struct node *node);
/* nodes_next must look at it: now, or at that time. The latter is true if the time has come. */
void node_touch(struct node_table *table, struct node *node);
bool node_is_due(struct node_table *table, struct node *node, uint64_t due_ms);
bool nodes_is_due(struct node_table *table, uint64_t due_ms);
/* The same by the kernel's clock, which times all that concerns its caches; see replies.c. */
static inline uint64_t nodes_kernel_ms(const struct node_table *table)
{
    return table->now_ms - table->lag_ms;
}

static inline bool node_is_kernel_due(struct node_table *table, struct node *node, uint64_t due_ms)
{
    return node_is_due(table, node, due_ms + table->lag_ms);
}

static inline bool nodes_is_kernel_due(struct node_table *table, uint64_t due_ms)
{
    return nodes_is_due(table, due_ms + table->lag_ms);
}

/* name NULL: the attributes. */
void nodes_stamp(struct node_table *table, uint64_t inode, const char *name);
/* The inode's attributes have changed, and its counter is at most `change` now. */
void nodes_stamp_version(struct node_table *table, uint64_t inode, uint64_t change);
void nodes_stamp_xattrs(struct node_table *table, uint64_t inode);
/* Whether attributes with this counter, fetched after the ticket, show all changes so far. */
bool nodes_is_latest(const struct node_table *table, uint64_t ticket, uint64_t inode,
                     uint64_t change);
bool nodes_is_unchanged(const struct node_table *table, uint64_t ticket, uint64_t inode,
                        const char *name);

/* invalidations.c */
void node_want(struct node_table *table, struct node *node, bool attrs, int64_t offset);
bool node_wants_any(const struct node *node);
/* Adds the node's running invalidation to stuck_count, if it may be waiting for a stalled task. */
static inline void node_count_stuck(struct node_table *table, struct node *node)
{
    struct node_invalidation *self = &node->invalidation;
    if (self->is_running && !self->is_stuck && self->offset != NODE_NO_PAGES &&
        node->stalled_tasks > 0) {
        self->is_stuck = true;
        table->stuck_count++;
    }
}

bool node_next_invalidation(struct node_table *table, struct node *node,
                            struct node_effect *ret_effect);
bool node_is_held(struct node_table *table, struct node *node);
bool node_is_in_use(const struct node *node);
/* A request of `thread`, or just time, may show that the kernel has handled its replies. */
void node_confirm_replies(struct node_table *table, struct node *node, uint32_t thread);
bool nodes_have_dropped(struct node_table *table, uint64_t ticket);

/* pages.c */
void node_limit_size(struct node_cache *cache, uint64_t size_bytes);
/* The kernel ignores the replies to all requests that it has made before it handles this one. */
void node_note_touch(const struct node_table *table, struct node_cache *cache);
/* The reply to the thread may change the size. */
void node_note_size_reply(struct node_table *table, struct node_cache *cache, uint32_t thread);
uint64_t node_size_to_show(const struct node *node, const struct node_task *task,
                           uint64_t size_bytes);
/* The kernel may be given this size at any moment now; 0: it has been. */
void node_note_extension(struct node_table *table, struct node *node, uint64_t size_bytes);
uint64_t node_give_size(struct node_table *table, const struct node_task *task, struct node *node,
                        uint64_t size_bytes);

/* replies.c */
/* The thread's reply may change the size that the kernel has. */
void node_add_resizer(struct node_table *table, struct node *node, uint32_t thread);
bool nodes_next_check(struct node_table *table, struct node_effect *ret_effect);
/* The thread is not known to have returned since that reply. */
bool nodes_is_in_call(const struct node_table *table, uint32_t thread, uint64_t replied_at);
void nodes_free_callers(struct node_table *table);

/* names.c */
/* The directories and symbolic links among the first so many names that the kernel has. Returns
 * their number. */
size_t node_first_dirs(const struct node *dir, size_t names, uint64_t *ret_inodes);
void node_invalidate_name(struct node_table *table, struct node *dir, const char *name);
void node_invalidate_names(struct node_table *table, struct node *dir);
bool node_next_name(struct node_table *table, struct node *dir, struct node_effect *ret_effect);
void node_free_names(struct node_table *table, struct node *dir);
void nodes_expire_names(struct node_table *table);

/* missing.c */
/* The name may exist now. NULL: any may. */
void node_note_present(struct node_table *table, struct node *dir, const char *name);

/* syncs.c */
void node_sync_now(struct node_table *table, struct node *node);
bool node_next_sync(struct node_table *table, struct node *node, struct node_effect *ret_effect);
void node_add_memory(struct node_table *table, struct node *node, int64_t bytes);
bool node_may_take_memory(struct node_table *table, const struct node_task *task);

/* tasks.c */
struct node_task *node_next_waiter(struct node_table *table, struct node *node);
struct node_task *node_next_in_queue(struct node_table *table, struct node *node);
struct node_task *nodes_next_waiter(struct node_table *table);

/* growth.c */
bool node_next_follow(struct node *node, struct node_effect *ret_effect);

/* writeback.c */
bool nodes_next_batch(struct node_table *table, struct node_effect *ret_effect);
/* Adds the node's changes in the log to attributes that the task has fetched. */
void node_keep_logged(const struct node_task *task, const struct node *node,
                      struct gfs_inode_attr *inout_attr);

/* retries.c */
/* Whether it is the last name that a repeated system call has looked up. */
bool nodes_is_name_repeated(const struct node_table *table, const struct node *dir,
                            const char *name);
void *nodes_expire_retries(struct node_table *table);
/* For node_task.walked_ms. */
uint64_t nodes_walked_ms(const struct node_table *table, uint32_t thread);
/* A task with is_retry has ended. */
void node_end_retry(struct node_table *table, const struct node_task *task);

/* ---- copies, for a successor ---- */

static inline void *nodes_copy(const struct node_table *table, enum saved_type kind,
                               uint64_t number, const char *name)
{
    size_t name_bytes = name != NULL ? strlen(name) + 1 : 0;
    return saved_add(table->saved, kind, &number, sizeof(number), name, name_bytes);
}

static inline void nodes_drop_copy(const struct node_table *table, void **inout_copy)
{
    saved_remove(table->saved, *inout_copy);
    *inout_copy = NULL;
}

/* Replaces the copy with one whose name is these numbers. */
void nodes_copy_numbers(const struct node_table *table, enum saved_type kind, uint64_t number,
                        const uint64_t *values, size_t count, void **inout_copy);
uint64_t nodes_next_number(const char **inout_text);
void node_restore_name(struct node_table *table, struct node *dir, const char *name, void *copy);
void node_restore_attr(struct node *node, const char *text);
void node_copy_size(struct node_table *table, struct node *node);
void node_restore_size(struct node_table *table, struct node *node, const char *text);
bool nodes_restore_retry(struct node_table *table, uint32_t thread, const char *text, void *copy);
bool nodes_restore_caller(struct node_table *table, uint32_t thread, void *copy);
bool node_restore_resizer(struct node_table *table, struct node *node, const char *text,
                          void *copy);

#endif
