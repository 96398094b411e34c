/* The master of master_rig.h with many files of one chunk each, below /d: FILES of them. */
#ifndef TESTS_UNIT_MANY_FILES_H
#define TESTS_UNIT_MANY_FILES_H

#include "loop_watch.h"

#define FILES_DEFAULT 200000u
#define PER_DIR       1000u

static inline uint32_t file_count(void)
{
    const char *text = getenv("FILES");
    return text != NULL ? (uint32_t)strtoul(text, NULL, 10) : FILES_DEFAULT;
}

static inline void add_file(struct fixture *fx, const char *path)
{
    struct inode *inode;
    struct chunk *chunk;
    assert_int_equal(fixture_create(fx, path, true, false, &inode), GFS_OK);
    assert_int_equal(ns_chunk_create(fx->ns, inode, 0, &fx->changes, &chunk), GFS_OK);
    for (uint16_t slot = 0; slot < RIG_SERVERS; slot++) {
        assert_int_equal(chunk_add_location(ns_chunkmap(fx->ns), chunk, slot, CHUNK_LOCATION_OK),
                         GFS_OK);
    }
    struct ns_commit_chunk commit = {0, chunk->handle, 1, 4096};
    assert_int_equal(ns_commit(fx->ns, inode, 4096, &commit, 1, fx->now_ms, &fx->changes), GFS_OK);
}

/* Half of them in one directory, half in many. */
static inline void make_one_of_many(uint32_t i)
{
    char path[64];
    if (i % 2 == 0) {
        sprintf(path, "/d/flat/f%07u", i);
    } else {
        sprintf(path, "/d/s%04u", i / PER_DIR);
        assert_int_equal(fixture_mkdir(&rig.fx, path, true), GFS_OK);
        sprintf(path, "/d/s%04u/f%07u", i / PER_DIR, i);
    }
    add_file(&rig.fx, path);
}

static inline void add_one_of_many(uint32_t i)
{
    make_one_of_many(i);
    changes_clear(&rig.fx.changes);
}

static inline void save_one_of_many(uint32_t i)
{
    make_one_of_many(i);
    if (i % FILL_TURN == FILL_TURN - 1 || i == file_count() - 1) {
        fixture_save(&rig.fx);
    }
}

static inline void add_flat(void)
{
    assert_int_equal(fixture_mkdir(&rig.fx, "/d/flat", true), GFS_OK);
}

/* A rig with that many files; its journal keeps nothing, so that no disk is measured. */
static inline int setup(void **state)
{
    rig_setup(state);
    watch_only_the_loop();
    rig_on_loop(add_flat);
    fill_on_loop(file_count(), add_one_of_many);
    return 0;
}

/* The same, and its database has the files too. */
static inline int setup_saved(void **state)
{
    rig_setup(state);
    watch_only_the_loop();
    rig_on_loop(add_flat);
    fill_on_loop(file_count(), save_one_of_many);
    return 0;
}

#endif
