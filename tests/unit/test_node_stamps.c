/* How long a mount knows the attributes of an inode. */
#include "nodes_fixture.h"

static void attributes_stay_known_however_much_else_changes(void **state)
{
    look_up("a", 7);
    for (uint64_t inode = 8; inode < 8 + UINT64_C(4) * NODE_STAMPS; inode++) {
        nodes_invalidate(table, &(struct gfs_invalidation){.inode = inode, .name = "b"}, 0);
    }
    struct node *node = node_ref(table, 7);
    bool is_known = node_has_current_attr(table, node) && node_has_no_xattrs(table, node);
    nodes_invalidate(table, &(struct gfs_invalidation){.inode = 7}, 0);
    bool stays_known = node_has_current_attr(table, node) || node_has_no_xattrs(table, node);
    node_unref(table, node);
    assert_true(is_known);
    assert_false(stays_known);
}

static void an_invalidation_outlives_its_node(void **state)
{
    struct gfs_inode_attr attr = {.inode = 7, .mode = S_IFREG, .change = 1};
    struct node_task lookup;
    look_up("a", 7);
    node_task_begin(table, &lookup, ROOT, 1);
    nodes_invalidate(table, &(struct gfs_invalidation){.inode = 7}, 2);
    node_forget(table, 7, 1);
    expect_nothing();
    size_t count = nodes_count(table);
    uint32_t cache_s = node_give_attr(table, &lookup, &attr, 1);
    node_task_end(table, &lookup);
    assert_int_equal(count, 1);
    assert_int_equal(cache_s, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(attributes_stay_known_however_much_else_changes),
        TEST(an_invalidation_outlives_its_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
