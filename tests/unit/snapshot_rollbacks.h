/* Rolls that world back, and checks the result against the full copies. */
#ifndef TESTS_UNIT_SNAPSHOT_ROLLBACKS_H
#define TESTS_UNIT_SNAPSHOT_ROLLBACKS_H

#include "snapshot_world.h"

static inline void count_finding(void *arg, const struct rollback_report *report)
{
    world.findings[report->finding]++;
    assert_true(report->err == GFS_OK || report->err == GFS_ERR_NOT_EMPTY);
}

static inline const struct ns_bin *bin_of_world(void *arg, const struct ns_resolved *at, bool moves)
{
    return world.bin;
}

static inline enum rollback_pairing unpaired(void *arg, const struct inode *inode)
{
    return ROLLBACK_UNPAIRED;
}

static inline struct rollback job_for(const struct ns_rollback *target, bool is_dry)
{
    return (struct rollback){.ns = fx->ns,
                             .target = *target,
                             .is_dry = is_dry,
                             .report = count_finding,
                             .bin = bin_of_world,
                             .pairing = unpaired};
}

/* In pages of one name, or at once. Returns the number of differences. */
static inline uint32_t run_dry(const struct ns_rollback *target, bool has_pages)
{
    uint8_t cursor[GFS_PATH_MAX_BYTES];
    struct rollback job = job_for(target, true);
    uint32_t before = fx->changes.count;
    memset(world.findings, 0, sizeof(world.findings));
    while (!job.is_done) {
        assert_true(rollback_step(&job, fx->now_ms, &fx->changes));
        if (has_pages && rollback_is_between_names(&job)) {
            size_t bytes = rollback_path(&job, cursor, sizeof(cursor));
            rollback_release(&job);
            job = job_for(target, true);
            rollback_seek(&job, (struct ns_bytes){cursor, bytes}, fx->now_ms);
        }
    }
    rollback_release(&job);
    assert_int_equal(fx->changes.count, before);
    return world.findings[ROLLBACK_RESTORED] + world.findings[ROLLBACK_REMOVED];
}

/* Other work goes on meanwhile, and the leader may change. */
static inline void run_recorded(uint32_t restart_odds)
{
    struct rollback job = job_for(ns_rollback(fx->ns), false);
    memset(world.findings, 0, sizeof(world.findings));
    while (!job.is_done) {
        assert_true(rollback_step(&job, fx->now_ms, &fx->changes));
        if (draw(4) == 0) {
            ns_trash_expire(fx->ns, 1, 2, fx->now_ms, &fx->changes);
            (void)ns_reap(fx->ns, (uint32_t)draw(3), fx->now_ms, &fx->changes);
            (void)history_merge(fx->ns, (uint32_t)draw(5), fx->now_ms, &fx->changes);
            (void)history_sweep_run(&world.sweep, fx->ns, 5, fx->now_ms, &fx->changes);
        }
        if (draw(restart_odds) == 0 || fx->changes.count > 3000) {
            world.open = 0;
            follower_restart(&world.follower, fx);
            rollback_release(&job);
            job = job_for(ns_rollback(fx->ns), false);
            memset(world.findings, 0, sizeof(world.findings));
        }
    }
    rollback_release(&job);
    assert_int_equal(rollback_record(fx->ns, &(struct ns_rollback){0}, &fx->changes), GFS_OK);
}

/* The data of the entries of the root that do not have the directory. */
static inline char *dump_outside(uint64_t dir)
{
    char *text = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&text, &bytes);
    for (char path[] = "/a"; dir != NS_ROOT_INODE && path[1] <= 'c'; path[1]++) {
        struct inode *top = NULL;
        if (fixture_lookup(fx, path, &top) == GFS_OK &&
            !ns_is_below(fx->ns, inode_find(fx->ns, dir), top->id)) {
            tree_dump_below(fx->ns, top, 0, out);
        }
    }
    (void)fclose(out);
    return tree_dump_without(text, (const char *[]){" change=", " uid=", " mtime=", NULL});
}

/* The line and the entries of one name, or with NULL the whole dump. */
static inline char *dump_part(char *text, const char *name)
{
    char line[16];
    (void)snprintf(line, sizeof(line), "\n%s inode=", name != NULL ? name : "");
    char *first = name != NULL ? strstr(text, line) : NULL, *end = first;
    while (end != NULL && (end = strchr(end + 1, '\n'))[1] == ' ') {
    }
    if (name != NULL) {
        size_t bytes = first != NULL ? (size_t)(end - first) + 1 : 0;
        memmove(text, first != NULL ? first : "", bytes);
        text[bytes] = '\0';
    }
    return tree_dump_restorable(text);
}

static inline void roll_back(const struct taken *taken, struct taken *undo)
{
    const char only[] = {(char)('a' + draw(3)), '\0'}, *name = draw(3) == 0 ? only : NULL;
    struct ns_rollback target = {0};
    struct ns_resolved found;
    ns_resolve_at(
        fx->ns, &(struct ns_address){.base = taken->dir, .path = only, .path_bytes = name != NULL},
        &found);
    target.is_forced = true;
    if (rollback_find(fx->ns, &found, name_of(taken->name), &target, &(const struct inode *){NULL},
                      &(const char *){NULL}) != GFS_OK) {
        assert_non_null(name);
        return;
    }
    uint32_t predicted = run_dry(&target, false);
    assert_int_equal(run_dry(&target, true), predicted);
    forget(undo);
    *undo = (struct taken){taken->dir,
                           {(char)('0' + (undo - world.taken))},
                           tree_dump(fx->ns, taken->dir, NULL)};
    take(inode_find(fx->ns, taken->dir), undo->name, 0);
    target.undo = ns_view_number(ns_view_by_name(fx->ns, taken->dir, name_of(undo->name)));
    char *outside = dump_outside(taken->dir);
    uint64_t handle = ns_handle_next(fx->ns), restart_odds = draw(2) == 0 ? 40 : UINT32_MAX;
    world.bin = draw(2) == 0 ? &BIN : &(const struct ns_bin){.forgets = true};
    assert_int_equal(rollback_record(fx->ns, &target, &fx->changes), GFS_OK);
    run_recorded((uint32_t)restart_odds);
    char *now[] = {dump_outside(taken->dir), dump_part(tree_dump(fx->ns, taken->dir, NULL), name),
                   dump_part(strdup(taken->copy), name)};
    assert_string_equal(now[0], outside);
    assert_true(ns_handle_next(fx->ns) == handle || ns_handle_next(fx->ns) - handle > STEPS);
    if (world.findings[ROLLBACK_NOT_RESTORED] + world.findings[ROLLBACK_NOT_REMOVED] == 0) {
        assert_string_equal(now[1], now[2]);
        if (run_dry(&target, false) != 0) {
            (void)printf("a dry run after the rollback of '%s' finds differences:\n%s\nwas\n%s",
                         name != NULL ? name : "", tree_dump(fx->ns, taken->dir, NULL),
                         taken->copy);
            fail();
        }
        world.rolled_back += predicted > 0;
    }
    free(outside);
    for (size_t i = 0; i < 3; i++) {
        free(now[i]);
    }
}

#endif
