/* A namespace with a follower and some snapshots, for test_snapshots.c. */
#ifndef TESTS_UNIT_SNAPSHOT_WORLD_H
#define TESTS_UNIT_SNAPSHOT_WORLD_H

#include "trash_fixture.h"

#include "follower.h"
#include "master/fs/inodes/saved_table.h"
#include "master/fs/rollback/rollback.h"
#include "master/fs/snapshots/history.h"
#include "tree_dump.h"

#define ROUNDS     8U
#define STEPS      1200U
#define PATH_BYTES 16U
#define SNAPSHOTS  6U
#define HOUR_MS    3600000LL
#define CHUNK      ((uint64_t)GFS_CHUNK_SIZE_MIN_BYTES)

struct taken {
    uint64_t dir; /* 0: none */
    char name[2];
    char *copy;
};

struct world {
    struct fixture fx;
    struct follower follower;
    struct history_sweep sweep;
    uint64_t random;
    uint64_t open;
    char removed[PATH_BYTES];
    struct taken taken[SNAPSHOTS];
    uint64_t moved_out, compared, rolled_back;
    uint32_t findings[ROLLBACK_STAYS_CLOSED + 1];
    const struct ns_bin *bin;
};

static struct world world;
static struct fixture *const fx = &world.fx;

static inline struct path_name name_of(const char *text)
{
    return (struct path_name){(const uint8_t *)text, (uint32_t)strlen(text)};
}

static inline struct inode *at(const char *path)
{
    struct inode *inode = NULL;
    assert_int_equal(fixture_lookup(fx, path, &inode), GFS_OK);
    return inode;
}

static inline void take(const struct inode *dir, const char *name, uint32_t periods)
{
    assert_int_equal(history_check_new(fx->ns, dir, name_of(name), &(const char *){NULL}), GFS_OK);
    assert_int_equal(history_take(fx->ns, dir, name_of(name), periods, fx->now_ms, &fx->changes),
                     GFS_OK);
}

static inline void drop(uint64_t dir, struct path_name name)
{
    assert_int_equal(history_remove(fx->ns, dir, name, fx->now_ms, &fx->changes), GFS_OK);
}

static inline void tidy(void)
{
    while (history_merge(fx->ns, 100, fx->now_ms, &fx->changes)) {
    }
    for (int round = 0; round < 2; round++) {
        while (ns_reap(fx->ns, 100, fx->now_ms, &fx->changes)) {
        }
        while (history_sweep_run(&world.sweep, fx->ns, 3, fx->now_ms, &fx->changes)) {
        }
    }
    (void)ns_reap(fx->ns, 1000, fx->now_ms, &fx->changes);
}

static inline struct inode *create(const char *path)
{
    const struct ns_create_args args = {.chunk_size_bytes = CHUNK, .exclusive = true};
    struct inode *file = NULL;
    enum gfs_err err = ns_create(fx->ns, RESOLVED(fx->ns, path, strlen(path)), &args, fx->now_ms,
                                 &fx->changes, &file, &(bool){false});
    return err == GFS_OK ? file : NULL;
}

/* As a lease and a commit do. */
static inline void append(struct inode *file, uint32_t index, uint32_t bytes)
{
    uint64_t handle = 0;
    assert_int_equal(ns_save(fx->ns, file, &fx->changes), GFS_OK);
    struct chunk *chunk = ns_chunk_at(fx->ns, file, index);
    if (chunk == NULL) {
        assert_int_equal(ns_chunk_create(fx->ns, file, index, &fx->changes, &chunk), GFS_OK);
    } else if (chunk->references > 1) {
        assert_int_equal(ns_take_handle(fx->ns, &fx->changes, &handle), GFS_OK);
        assert_int_equal(ns_chunk_replace(fx->ns, file, index, handle, 0, &fx->changes, &chunk), 0);
    }
    assert_int_equal(ns_chunk_set_version(fx->ns, chunk, chunk->version + 1, 0, &fx->changes), 0);
    const struct ns_commit_chunk commit = {index, chunk->handle, chunk->version,
                                           chunk->length_bytes + bytes};
    assert_int_equal(ns_commit(fx->ns, file, 0, &commit, 1, fx->now_ms, &fx->changes), GFS_OK);
}

static inline void set_policy(struct inode *dir, enum policy_key key, uint64_t value)
{
    const struct policy_change change = {.key = key, .value = value, .unset = value == 0};
    assert_int_equal(ns_policy_set(fx->ns, dir, &change, 1, fx->now_ms, &fx->changes), GFS_OK);
}

static inline uint64_t draw(uint64_t below)
{
    world.random = index_mix(world.random + 1);
    return world.random % below;
}

static inline void forget(struct taken *taken)
{
    if (taken->dir != 0) {
        drop(taken->dir, name_of(taken->name));
        free(taken->copy);
        taken->dir = 0;
    }
}

#endif
