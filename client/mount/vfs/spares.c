/*
 * Temporary files that are made in advance, with or without a first chunk. A create in a delegated
 * directory takes one, and only its name has to reach the master later. Layer 6.
 *
 * A pool lasts as long as the delegation of the directory in which its files are made, so they have
 * the policies of that time.
 */
#include <stdlib.h>
#include <sys/param.h>
#include <utlist.h>

#include "op.h"

#define POOLS_MAX 16U
#define STOCK_MAX 128U

struct spare {
    struct job job;
    struct vfs *vfs;
    struct gfs_file *file;
    struct gfs_inode_attr attr;
    struct spare *prev, *next;
};

struct spare_pool {
    struct spare_kind kind; /* owns its user */
    struct spare *stock;
    uint32_t count, running;
    uint32_t wanted; /* grows with each create that finds none */
    uint32_t refs;
    struct spare_pool *prev, *next;
};

static void close_spare(struct job *job)
{
    struct spare *spare = container_of(job, struct spare, job);
    struct vfs *vfs = spare->vfs;
    gfs_abandon(spare->file);
    free(spare);
    pthread_mutex_lock(&vfs->lock);
    vfs->busy_count--;
    pthread_mutex_unlock(&vfs->lock);
}

static void discard(struct spare *take_spare)
{
    take_spare->vfs->busy_count++;
    workers_post(&take_spare->vfs->pools[NODE_CHANGES], &take_spare->job);
}

void spare_pool_unref(struct spare_pool *pool)
{
    if (pool != NULL && --pool->refs == 0) {
        free(pool->kind.user);
        free(pool);
    }
}

static void drop(struct vfs *vfs, struct spare_pool *pool)
{
    for (struct spare *spare = pool->stock, *next; spare != NULL; spare = next) {
        next = spare->next;
        discard(spare);
    }
    pool->stock = NULL;
    pool->count = pool->wanted = 0;
    pool->kind.delegation = 0;
    DL_DELETE(vfs->spare_pools, pool);
    spare_pool_unref(pool);
}

static bool is_current(struct vfs *vfs, const struct spare_pool *pool)
{
    return pool->kind.delegation != 0 &&
           node_delegation_id(vfs->nodes, pool->kind.dir) == pool->kind.delegation;
}

void vfs_drop_stale_spares(struct vfs *vfs)
{
    for (struct spare_pool *pool = vfs->spare_pools, *next; pool != NULL; pool = next) {
        next = pool->next;
        if (!is_current(vfs, pool)) {
            drop(vfs, pool);
        }
    }
}

static bool fits(const struct spare_kind *kind, const struct node_delegation *dir, uint32_t mode,
                 const struct open_state *open)
{
    return kind->mode == mode && kind->flags == open->flags &&
           kind->has_chunk == open->wants_chunk && kind->policies == dir->grant.policies &&
           node_users_equal(kind->user, dir->user);
}

struct spare_pool *op_find_spares(struct op *op, const struct node_delegation *dir, uint32_t mode)
{
    struct vfs *vfs = op->vfs;
    uint32_t count = 0;
    vfs_drop_stale_spares(vfs);
    for (struct spare_pool *pool = vfs->spare_pools; pool != NULL; pool = pool->next, count++) {
        if (fits(&pool->kind, dir, mode, &op->open)) {
            node_use_delegation(vfs->nodes, pool->kind.dir);
            DL_DELETE(vfs->spare_pools, pool);
            DL_APPEND(vfs->spare_pools, pool);
            return pool;
        }
    }
    while (dir != NULL && dir->made_at > vfs->nodes->log.settled) {
        dir = node_use_delegation(vfs->nodes, dir->parent); /* the master lacks it */
    }
    if (dir == NULL) {
        return NULL;
    }
    if (count == POOLS_MAX) {
        drop(vfs, vfs->spare_pools);
    }
    struct spare_pool *pool = need_memory(sizeof(*pool));
    *pool =
        (struct spare_pool){.kind = {.dir = dir->dir->inode,
                                     .delegation = dir->id,
                                     .policies = dir->grant.policies,
                                     .user = node_user_new(&dir->user->caller, dir->user->is_sent),
                                     .mode = mode,
                                     .flags = op->open.flags,
                                     .has_chunk = op->open.wants_chunk},
                            .refs = 1};
    DL_APPEND(vfs->spare_pools, pool);
    return pool;
}

enum gfs_err op_make_spare(struct op *op)
{
    const struct spare_kind *kind = &op->spares->kind;
    struct inode_extras extras = {.wants_chunk = kind->has_chunk};
    const struct gfs_new_file new_file = {.struct_size = sizeof(new_file), .mode = kind->mode};
    const struct gfs_call call = {.struct_size = sizeof(call),
                                  .flags = GFS_CALL_NO_SYMLINKS | INODE_CALL_EXTRAS,
                                  .caller = kind->user->is_sent ? &kind->user->caller : NULL,
                                  .arg = &extras};
    inode_set_request(0); /* a successor must not get this file for the create */
    return gfs_tmpfile_at(op->vfs->fs, kind->dir, "", kind->flags, &new_file, &op->new_file,
                          &op->attr, &call);
}

void op_stock_spare(struct op *op)
{
    struct spare_pool *pool = op->spares;
    if (op->err != GFS_OK) {
        pool->kind.delegation = pool->wanted = 0;
        return;
    }
    struct spare *spare = need_memory(sizeof(*spare));
    *spare = (struct spare){.job.run = close_spare,
                            .vfs = op->vfs,
                            .file = op->new_file,
                            .attr = op->attr};
    op->new_file = NULL;
    if (is_current(op->vfs, pool)) {
        DL_APPEND(pool->stock, spare);
        pool->count++;
    } else {
        pool->wanted = 0;
        discard(spare);
    }
}

/* Many at once, so that they share packets and a commit of the master's journal. */
static void refill(struct vfs *vfs, struct spare_pool *pool, op_step_fn *next)
{
    if (pool->count + pool->running > pool->wanted / 2) {
        return;
    }
    while (pool->count + pool->running < pool->wanted) {
        struct op *op = op_begin(vfs, NULL, pool->kind.dir);
        op->spares = pool;
        pool->refs++;
        pool->running++;
        op_work_in(op, VFS_SPARES, op_make_spare, next);
    }
}

static void refilled(struct op *op)
{
    op->spares->running--;
    op_stock_spare(op);
    refill(op->vfs, op->spares, refilled);
    op_end(op, GFS_OK);
}

bool op_take_spare(struct op *op, struct spare_pool *pool)
{
    struct spare *spare = pool->stock;
    if (spare != NULL) {
        DL_DELETE(pool->stock, spare);
        pool->count--;
        op->new_file = spare->file;
        op->attr = spare->attr;
        free(spare);
    } else if (op->spares == NULL) {
        op->spares = pool;
        pool->refs++;
    }
    refill(op->vfs, pool, refilled);
    if (spare == NULL) {
        pool->wanted = MIN(2 * pool->wanted + 1, STOCK_MAX);
    }
    return spare != NULL;
}
