/* A namespace with its database in a temporary directory, for the tests of the master's state. */
#ifndef TESTS_UNIT_NAMESPACE_FIXTURE_H
#define TESTS_UNIT_NAMESPACE_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/kv/kv.h"
#include "master/fs/image/image.h"
#include "master/fs/inodes/links.h"
#include "master/fs/inodes/namespace.h"
#include "master/fs/inodes/policy.h"
#include "master/fs/tree/access.h"
#include "master/fs/tree/opwindow.h"

#define MAY_ALL (&(const struct ns_user){0})

struct fixture {
    char path[64];
    struct kv *kv;
    struct namespace *ns;
    struct opwindow *window;
    struct changes changes;
    int64_t now_ms;
};

static inline void fixture_new_state(struct fixture *fx)
{
    struct ns_options options = {.seed = 12345};
    assert_int_equal(ns_new(&options, &fx->ns), GFS_OK);
    assert_int_equal(opwindow_new(12345, &fx->window), GFS_OK);
}

static inline void fixture_add_changes(struct kv_batch *batch, const struct changes *changes)
{
    struct change change;
    size_t at = 0;
    while (changes_next(changes, &at, &change)) {
        if (change.put) {
            kv_batch_put(batch, change.key, change.key_bytes, change.value, change.value_bytes);
        } else {
            kv_batch_delete(batch, change.key, change.key_bytes);
        }
    }
}

/* Writes the changes so far to the database. */
static inline void fixture_save(struct fixture *fx)
{
    struct kv_batch *batch = kv_batch_new();
    fixture_add_changes(batch, &fx->changes);
    assert_int_equal(kv_write(fx->kv, batch, false), GFS_OK);
    kv_batch_free(batch);
    changes_clear(&fx->changes);
}

static inline void fixture_open(struct fixture *fx)
{
    *fx = (struct fixture){.now_ms = 1000000};
    strcpy(fx->path, "/tmp/gfs-namespace-XXXXXX");
    assert_non_null(mkdtemp(fx->path));
    struct kv_options options = {.create = true, .paranoid = true, .verify = true};
    assert_int_equal(kv_open(fx->path, &options, &fx->kv, NULL), GFS_OK);
    fixture_new_state(fx);
    changes_init(&fx->changes);
    uint8_t cluster_id[GFS_UUID_BYTES] = {1, 2, 3};
    assert_int_equal(ns_format(fx->ns, cluster_id, fx->now_ms, &fx->changes), GFS_OK);
    fixture_save(fx);
}

static inline void fixture_drop_state(struct fixture *fx)
{
    ns_free(fx->ns);
    opwindow_free(fx->window);
}

static inline void fixture_close(struct fixture *fx)
{
    fixture_drop_state(fx);
    changes_release(&fx->changes);
    kv_close(fx->kv);
    assert_int_equal(kv_destroy(fx->path, NULL), GFS_OK);
    rmdir(fx->path);
}

static inline const struct ns_resolved *fixture_resolve(const struct namespace *ns,
                                                        const char *path, size_t path_bytes,
                                                        struct ns_resolved *ret_at)
{
    ns_resolve(ns, path, path_bytes, ret_at);
    return ret_at;
}

#define ADDRESS(text) (&(const struct ns_address){.path = (text), .path_bytes = strlen(text)})
/* The resolved path as an argument. */
#define RESOLVED(ns, path, path_bytes) \
    fixture_resolve(ns, path, path_bytes, &(struct ns_resolved){0})

static inline enum gfs_err fixture_create(struct fixture *fx, const char *path, bool exclusive,
                                          bool anonymous, struct inode **ret_inode)
{
    struct ns_create_args args = {.chunk_size_bytes = GFS_CHUNK_SIZE_MIN_BYTES,
                                  .exclusive = exclusive,
                                  .anonymous = anonymous};
    bool created;
    return ns_create(fx->ns, RESOLVED(fx->ns, path, strlen(path)), &args, fx->now_ms, &fx->changes,
                     ret_inode, &created);
}

static inline enum gfs_err fixture_mkdir(struct fixture *fx, const char *path, bool parents)
{
    struct ns_mkdir_args args = {.parents = parents};
    struct inode *inode;
    return ns_mkdir(fx->ns, RESOLVED(fx->ns, path, strlen(path)), &args, fx->now_ms, &fx->changes,
                    &inode);
}

static inline enum gfs_err fixture_lookup(struct fixture *fx, const char *path,
                                          struct inode **ret_inode)
{
    return ns_lookup(fx->ns, path, strlen(path), ret_inode);
}

static inline enum gfs_err fixture_remove(struct fixture *fx, const char *path, bool directory,
                                          bool recursive)
{
    return ns_remove(fx->ns, RESOLVED(fx->ns, path, strlen(path)), directory, recursive, NULL,
                     fx->now_ms, &fx->changes);
}

static inline void fixture_drop_released(struct fixture *fx)
{
    struct chunk *chunk;
    for (enum chunk_queue queue = 0; queue < CHUNK_QUEUES; queue++) {
        while ((chunk = chunkmap_released_first(ns_chunkmap(fx->ns), queue)) != NULL) {
            chunkmap_drop(ns_chunkmap(fx->ns), chunk);
        }
    }
}

static inline enum gfs_err fixture_rename(struct fixture *fx, const char *from, const char *to,
                                          bool no_replace)
{
    return ns_rename(fx->ns, RESOLVED(fx->ns, from, strlen(from)), RESOLVED(fx->ns, to, strlen(to)),
                     no_replace, NULL, NULL, fx->now_ms, &fx->changes);
}

static inline enum gfs_err fixture_link(struct fixture *fx, const char *from, const char *to)
{
    struct inode *file;
    enum gfs_err err = fixture_lookup(fx, from, &file);
    return err != GFS_OK
               ? err
               : ns_link(fx->ns, file, RESOLVED(fx->ns, to, strlen(to)), fx->now_ms, &fx->changes);
}

/* Returns how many were changed. */
static inline uint64_t fixture_set_goal(struct fixture *fx, const struct inode *inode,
                                        uint32_t goal, bool recursive)
{
    struct ns_goal change;
    bool more = true;
    ns_goal_init(&change, inode_id(inode), goal, recursive);
    while (more) {
        assert_int_equal(ns_goal_run(fx->ns, &change, 3, fx->now_ms, &fx->changes, &more), GFS_OK);
    }
    ns_goal_release(&change);
    return change.changed;
}

/* In slices of three inodes. */
static inline enum gfs_err fixture_snapshot(struct fixture *fx, const char *from, const char *to)
{
    struct ns_snapshot snapshot;
    bool more = true;
    enum gfs_err err = ns_snapshot_begin(fx->ns, RESOLVED(fx->ns, from, strlen(from)),
                                         RESOLVED(fx->ns, to, strlen(to)), &snapshot);
    if (err != GFS_OK) {
        return err;
    }
    while (err == GFS_OK && more) {
        err = ns_snapshot_run(fx->ns, &snapshot, 3, fx->now_ms, &fx->changes, &more);
    }
    if (err == GFS_OK) {
        err = ns_snapshot_finish(fx->ns, &snapshot, RESOLVED(fx->ns, to, strlen(to)), fx->now_ms,
                                 &fx->changes);
    }
    ns_snapshot_release(fx->ns, &snapshot);
    return err;
}

#endif
