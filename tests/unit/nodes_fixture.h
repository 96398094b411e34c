/* A mount's table of nodes, for the tests of that core. */
#ifndef TESTS_NODES_FIXTURE_H
#define TESTS_NODES_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "client/mount/nodes/nodes.h"

#define ROOT         1U
#define NAMES_MAX    4U
#define MEMORY_BYTES (2U << 20)
#define MIB          (1U << 20)

static struct node_table *table;
static struct node_effect effect;

static int setup(void **state)
{
    const struct gfs_inode_attr root = {.inode = ROOT, .mode = S_IFDIR, .change = 1};
    table = nodes_new(&root, NAMES_MAX, MEMORY_BYTES);
    table->now_ms = 1000000;
    return 0;
}

static int teardown(void **state)
{
    nodes_free(table);
    return 0;
}

static inline void look_up(const char *name, uint64_t inode)
{
    struct gfs_inode_attr attr = {.inode = inode, .mode = S_IFREG, .change = 1};
    struct node_task task;
    node_task_begin(table, &task, ROOT, 1);
    assert_int_equal(node_give_attr(table, &task, &attr, 1), NODE_CACHE_S);
    assert_int_equal(node_give_name(table, &task, task.node, name, &attr), NODE_CACHE_S);
    node_task_end(table, &task);
}

static inline void send_size(uint32_t thread, uint64_t size_bytes)
{
    struct gfs_inode_attr attr = {.inode = 7,
                                  .mode = S_IFREG,
                                  .change = 1 + size_bytes,
                                  .size_bytes = size_bytes};
    struct node_task task;
    node_task_begin(table, &task, 7, thread);
    node_give_attr(table, &task, &attr, 0);
    node_task_end(table, &task);
}

static inline void expect_nothing(void)
{
    assert_false(nodes_next(table, &effect));
}

static inline void show_size(uint32_t thread, uint64_t size_bytes)
{
    send_size(thread, size_bytes);
    nodes_thread_returned(table, thread);
}

static inline void check_thread(enum node_thread_state state, uint64_t cpu_ms)
{
    struct node_task check;
    while (!nodes_next(table, &effect)) {
        nodes_set_time(table, table->due_ms);
    }
    assert_int_equal(effect.kind, NODE_CHECK_THREAD);
    node_task_begin(table, &check, ROOT, effect.thread);
    nodes_thread_checked(table, &check, state, cpu_ms);
    node_task_end(table, &check);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

#endif
