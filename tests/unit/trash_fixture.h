/* What the tests of the trash share. For one test program to include. */
#ifndef TESTS_UNIT_TRASH_FIXTURE_H
#define TESTS_UNIT_TRASH_FIXTURE_H

#include "namespace_fixture.h"

#include "master/fs/files/trash.h"
#include "master/fs/inodes/super.h"

static const struct ns_bin BIN = {.by = "10.0.0.9"};

static inline enum gfs_err discard(struct fixture *fx, const char *path)
{
    return ns_remove(fx->ns, RESOLVED(fx->ns, path, strlen(path)), false, true, &BIN, fx->now_ms,
                     &fx->changes);
}

/* Both clocks go on, as for a master that serves. */
static inline void pass_time(struct fixture *fx, int64_t ms)
{
    fx->now_ms += ms;
    ns_uptime_set(fx->ns, ns_uptime_ms(fx->ns) + ms);
    enum gfs_err err = ns_uptime_save(fx->ns, &fx->changes);
    assert_true(err == GFS_OK || err == GFS_ERR_NOT_FOUND);
}

static inline enum gfs_err undelete(struct fixture *fx, const char *path, const char *to,
                                    bool recursive)
{
    struct ns_undelete_args args = {
        .path = path,
        .path_bytes = strlen(path),
        .to = to,
        .to_bytes = to != NULL ? strlen(to) : 0,
        .recursive = recursive,
    };
    struct inode *inode;
    return ns_undelete(fx->ns, &args, fx->now_ms, &fx->changes, &inode);
}

static inline void make_file(struct fixture *fx, const char *path, uint64_t length)
{
    struct inode *inode;
    struct chunk *chunk;
    assert_int_equal(fixture_create(fx, path, true, false, &inode), GFS_OK);
    assert_int_equal(ns_chunk_create(fx->ns, inode, 0, &fx->changes, &chunk), GFS_OK);
    struct ns_commit_chunk commit = {0, chunk->handle, 1, (uint32_t)length};
    assert_int_equal(ns_commit(fx->ns, inode, 0, &commit, 1, fx->now_ms, &fx->changes), GFS_OK);
}

static inline uint64_t length_of(struct fixture *fx, const char *path)
{
    struct inode *inode;
    struct inode_attr attr;
    if (fixture_lookup(fx, path, &inode) != GFS_OK) {
        return UINT64_MAX;
    }
    ns_attr(fx->ns, inode, &attr);
    return attr.length_bytes;
}

static inline void load_anew(struct fixture *fx)
{
    char detail[IMAGE_DETAIL_BYTES] = "";
    fixture_save(fx);
    fixture_drop_state(fx);
    fixture_new_state(fx);
    enum gfs_err err = image_load(fx->kv, fx->ns, fx->window, fx->now_ms, detail, NULL);
    if (err != GFS_OK) {
        fail_msg("load: %s: %s", gfs_err_name(err), detail);
    }
    assert_int_equal(ns_start(fx->ns, &fx->changes), GFS_OK);
    fixture_save(fx);
}

#endif
