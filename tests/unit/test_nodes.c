/* The core of a mount, where the simulator rarely gets: limits, long times and a slow kernel. */
#include "nodes_fixture.h"

static void expect(enum node_effect_kind kind)
{
    assert_true(nodes_next(table, &effect));
    assert_int_equal(effect.kind, kind);
}

static void wait_until_due(void)
{
    assert_true(table->due_ms > table->now_ms && table->due_ms != UINT64_MAX);
    table->now_ms = table->due_ms;
}

static void invalidate(uint64_t inode)
{
    const struct gfs_invalidation what = {.inode = inode};
    nodes_invalidate(table, &what, 0);
}

static void an_invalidation_is_repeated_until_the_kernel_has_the_inode_or_forgets_it(void **state)
{
    for (uint64_t inode = 7; inode <= 8; inode++) {
        look_up(inode == 7 ? "a" : "b", inode);
        invalidate(inode);
        expect(NODE_INVALIDATE_INODE);
        node_invalidated(table, effect.node, false);
        expect_nothing();
    }
    node_forget(table, 8, 1);
    expect_nothing();
    wait_until_due();
    expect(NODE_INVALIDATE_INODE);
    assert_int_equal(effect.node->inode, 7);
    node_invalidated(table, effect.node, true);
    table->now_ms += 1000;
    expect_nothing();
    assert_int_equal(nodes_count(table), 2);
}

static void a_reply_that_an_invalidation_overtook_is_not_cached(void **state)
{
    struct gfs_inode_attr attr = {.inode = 7, .mode = S_IFREG, .change = 1};
    const struct gfs_invalidation name = {.inode = ROOT, .name = "a"};
    struct node_task task;
    node_task_begin(table, &task, ROOT, 1);
    invalidate(7);
    nodes_invalidate(table, &name, 0);
    assert_int_equal(node_give_attr(table, &task, &attr, 1), 0);
    assert_int_equal(node_give_name(table, &task, task.node, "a", &attr), 0);
    assert_int_equal(node_give_name(table, &task, task.node, "b", &attr), NODE_CACHE_S);
    node_task_end(table, &task);
}

/* If the kernel handles the earlier reply first, it ignores the later one. */
static void a_new_size_is_in_doubt_just_after_a_reply_with_the_old_one(void **state)
{
    look_up("a", 7);
    const struct node *node = table->nodes->hh.next;
    for (uint64_t pause_ms = 0; pause_ms <= NODE_REPLY_MS; pause_ms += NODE_REPLY_MS) {
        show_size(1, node->cache.size);
        table->now_ms += pause_ms;
        show_size(2, node->cache.size + 100);
        table->now_ms += NODE_REPLY_MS;
        struct node_task open;
        node_task_begin(table, &open, 7, 3);
        assert_int_equal(node->cache.has_size, pause_ms != 0);
        node_task_end(table, &open);
    }
}

static void a_reply_that_the_kernel_ignores_lets_no_invalidation_spoil_the_next(void **state)
{
    struct gfs_inode_attr attr = {.inode = 7, .mode = S_IFREG, .change = 2, .size_bytes = 100};
    struct node_task early, slow;
    look_up("a", 7);
    node_task_begin(table, &early, ROOT, 1);
    table->now_ms++;
    invalidate(7);
    expect(NODE_INVALIDATE_INODE);
    node_invalidated(table, effect.node, true);
    node_task_begin(table, &slow, 7, 2);
    node_wait_place(table, &slow, NODE_QUERIES);
    expect(NODE_RESUME);
    node_give_attr(table, &early, &attr, 1);
    node_task_end(table, &early);
    nodes_thread_returned(table, 1);
    invalidate(7);
    expect_nothing();
    table->now_ms += 2 * (uint64_t)NODE_HOLD_MS;
    expect_nothing();
    node_give_attr(table, &slow, &attr, 0);
    node_task_end(table, &slow);
    nodes_thread_returned(table, 2);
    table->now_ms += NODE_REPLY_MS;
    expect(NODE_INVALIDATE_INODE);
    node_invalidated(table, effect.node, true);
}

/* The kernel ignores a short read if it handles the other reply after it has made the request. */
static void a_repeated_read_shows_no_zeros_just_after_a_reply_to_another_thread(void **state)
{
    const uint64_t page_bytes = 4096;
    for (uint32_t thread = 1; thread <= 2; thread++) {
        struct node_task read;
        look_up("a", 7);
        node_task_begin(table, &read, 7, 1);
        node_set_size(table, &read, 7, 100);
        node_task_end(table, &read);
        table->now_ms += NODE_HOLD_MS;
        show_size(thread, 100);
        table->now_ms++;
        node_task_begin(table, &read, 7, 1);
        node_fail_read(table, &read, 0, page_bytes);
        assert_int_equal(node_end_read(table, &read, 0, page_bytes, 0, NODE_READ_PAGE),
                         thread == 1 ? NODE_READ_GOOD : NODE_READ_LATER);
        node_task_end(table, &read);
    }
}

static void a_read_ends_early_while_a_truncation_on_this_mount_waits_for_its_page(void **state)
{
    struct node_task read, truncation;
    look_up("a", 7);
    node_task_begin(table, &truncation, 7, 2);
    node_set_size(table, &truncation, 7, 100);
    node_task_begin(table, &read, 7, 1);
    node_set_size(table, &truncation, 7, 0);
    node_task_end(table, &truncation);
    assert_int_equal(node_end_read(table, &read, 0, 4096, 0, NODE_READ_PAGE), NODE_READ_LATER);
    table->now_ms += NODE_REPLY_MS;
    assert_int_equal(node_end_read(table, &read, 0, 4096, 0, NODE_READ_PAGE), NODE_READ_GOOD);
    node_task_end(table, &read);
}

/* True: it had to wait for a drop of the pages. */
static bool append(uint64_t offset, uint64_t len_bytes)
{
    struct node_task task;
    node_task_begin(table, &task, 7, 1);
    node_begin_write(&task, offset + len_bytes, false);
    bool waits = node_wrote_directly(table, &task, offset, offset, len_bytes, true);
    node_end_write(table, &task, offset + len_bytes);
    node_task_end(table, &task);
    return waits;
}

/* If that reply changes the kernel's size, the kernel zeroes the rest of the last page. */
static void a_reply_that_may_overtake_an_append_limits_the_size(void **state)
{
    struct node_handle handle = {0};
    look_up("a", 7);
    node_add_handle(table, &handle, 7);
    assert_false(append(0, 100));
    table->now_ms += NODE_REPLY_MS;
    show_size(2, 100);
    assert_false(append(100, 100));
    show_size(2, 200);
    assert_true(append(200, 100));
    node_remove_handle(table, &handle);
}

/* Otherwise the thread's next call could skip the lookup, and be mistaken for the repetition. */
static void the_name_of_a_repeated_call_is_cached_for_no_caller(void **state)
{
    const struct gfs_inode_attr attr = {.inode = 7, .mode = S_IFREG, .change = 1};
    struct node_task repeated, other;
    node_task_begin(table, &repeated, ROOT, 1);
    node_refuse(table, &repeated, 0);
    node_begin_request(table, &repeated, NODE_WALKS, "a");
    assert_true(repeated.is_retry);
    node_task_begin(table, &other, ROOT, 2);
    assert_int_equal(node_give_name(table, &other, other.node, "a", &attr), 0);
    assert_int_equal(node_give_name(table, &other, other.node, "b", &attr), NODE_CACHE_S);
    node_begin_request(table, &repeated, NODE_OPENS, NULL);
    assert_int_equal(node_give_name(table, &other, other.node, "a", &attr), NODE_CACHE_S);
    node_task_end(table, &repeated);
    node_task_end(table, &other);
    nodes_end_retries(table);
    expect_nothing();
}

/* overlayfs does that within one system call, which survives only one ESTALE. */
static void a_name_that_this_mount_moves_twice_outdates_no_path(void **state)
{
    struct node_task task;
    look_up("a", 7);
    node_task_begin(table, &task, ROOT, 1);
    node_name_moved(table, task.node, "a", task.node, "b", false);
    node_name_moved(table, task.node, "b", task.node, "c", false);
    assert_false(node_is_path_outdated(table, &task));

    const struct gfs_invalidation what = {.inode = ROOT, .name = "c"};
    nodes_invalidate(table, &what, 0);
    node_name_moved(table, task.node, "c", task.node, "d", false);
    assert_true(node_is_path_outdated(table, &task));
    node_task_end(table, &task);
}

/* Another mount may have replaced the file before, and a caller may be on its way to open it. */
static void a_name_that_this_mount_removes_may_have_been_outdated(void **state)
{
    for (uint64_t inode = 7; inode <= 8; inode++) {
        struct node_task open;
        look_up("a", inode);
        node_task_begin(table, &open, inode, 2);
        if (inode == 7) {
            node_name_removed(table, table->root, "a");
        } else {
            node_name_moved(table, table->root, "b", table->root, "a", false);
        }
        assert_true(node_is_path_outdated(table, &open));
        node_task_end(table, &open);
    }
}

static bool opens_outdated(uint32_t thread)
{
    struct node_task open;
    node_task_begin(table, &open, 7, thread);
    node_begin_request(table, &open, NODE_OPENS, NULL);
    bool is_outdated = node_is_path_outdated(table, &open);
    node_task_end(table, &open);
    return is_outdated;
}

/* The kernel checks permissions between the name and the open, and the master may be slow. */
static void a_path_stays_outdated_while_its_caller_waits_for_the_master(void **state)
{
    look_up("a", 7);
    node_name_removed(table, table->root, "a");
    for (int i = 0; i < 2; i++) {
        struct node_task stat;
        node_task_begin(table, &stat, 7, 2);
        table->now_ms += UINT64_C(5) * NODE_WALK_MS;
        expect_nothing();
        node_end_query(table, &stat);
        node_task_end(table, &stat);
    }
    assert_false(opens_outdated(3));
    assert_true(opens_outdated(2));
    assert_false(opens_outdated(2));
    nodes_end_retries(table);
    expect_nothing();
}

static void a_path_is_outdated_if_its_name_expired_before_the_invalidation(void **state)
{
    struct node_task open;
    look_up("old", 7);
    nodes_spare_names(table);
    node_name_moved(table, table->root, "old", table->root, "new", false);
    node_task_begin(table, &open, 7, 2);
    table->now_ms += UINT64_C(2) * NODE_WALK_MS;
    expect_nothing();
    bool was_outdated = node_is_path_outdated(table, &open);
    nodes_invalidate(table, &(struct gfs_invalidation){.inode = ROOT, .name = "new"}, 0);
    bool is_outdated = node_is_path_outdated(table, &open);
    node_task_end(table, &open);
    assert_true(!was_outdated && is_outdated && !opens_outdated(3));
}

static void a_replaced_link_outdates_paths_although_the_kernel_has_forgotten_it(void **state)
{
    struct gfs_inode_attr link = {.inode = 7, .mode = S_IFLNK, .change = 1};
    struct node_task task;
    node_task_begin(table, &task, ROOT, 1);
    assert_int_equal(node_give_attr(table, &task, &link, 1), NODE_CACHE_S);
    assert_int_equal(node_give_name(table, &task, task.node, "current", &link), NODE_CACHE_S);
    node_forget(table, 7, 1);
    expect_nothing();
    nodes_invalidate(table, &(struct gfs_invalidation){.inode = ROOT, .name = "current"}, 0);
    assert_true(node_is_path_outdated(table, &task));
    node_task_end(table, &task);
}

static void an_inode_that_the_kernel_builds_again_has_an_unknown_size(void **state)
{
    look_up("a", 7);
    look_up("a", 7);
    node_forget(table, 7, 1);
    expect(NODE_INVALIDATE_INODE);
    assert_false(effect.node->cache.has_size);
    node_invalidated(table, effect.node, true);
}

/* It would be left with mode 0, and refuse its caller. */
static void the_kernel_gets_to_accept_the_first_attributes_of_the_root(void **state)
{
    struct gfs_inode_attr attr = {.inode = ROOT, .mode = S_IFDIR | 0777, .change = 1};
    struct node_task task;
    invalidate(ROOT);
    expect_nothing();
    node_task_begin(table, &task, ROOT, 1);
    node_give_attr(table, &task, &attr, 0);
    node_task_end(table, &task);
    invalidate(ROOT);
    expect_nothing();
    wait_until_due();
    expect(NODE_INVALIDATE_INODE);
    node_invalidated(table, effect.node, true);
}

/* That thread zeroes the rest of the last page whenever it runs again, even after a write there. */
static void a_write_waits_for_a_thread_that_changes_the_size(void **state)
{
    struct node_task write;
    look_up("a", 7);
    send_size(2, 100);
    node_task_begin(table, &write, 7, 1);
    node_wait_resizers(table, &write);
    send_size(3, 100);
    expect_nothing();
    nodes_thread_returned(table, 2);
    expect(NODE_RESUME);
    node_task_end(table, &write);
}

static void the_size_grows_only_after_the_thread_with_the_earlier_one_has_returned(void **state)
{
    const struct gfs_invalidation append = {.inode = 7, .data = true};
    struct node_handle handle = {0};
    look_up("a", 7);
    node_add_handle(table, &handle, 7);
    send_size(2, 100);
    nodes_invalidate(table, &append, 0);
    for (unsigned i = 0; i < 10000; i++) {
        check_thread(i % 5000 < 2500 ? NODE_THREAD_RUNNABLE : NODE_THREAD_BLOCKED, 5);
    }
    show_size(3, 200);
    assert_int_equal(handle.node->cache.size, 100);
    check_thread(NODE_THREAD_RETURNED, 0);
    expect(NODE_INVALIDATE_INODE);
    node_invalidated(table, effect.node, true);
    show_size(3, 200);
    assert_int_equal(handle.node->cache.size, 200);
    node_remove_handle(table, &handle);
}

static void a_thread_that_computes_has_handled_its_reply(void **state)
{
    nodes_replied(table, 2);
    check_thread(NODE_THREAD_RUNNABLE, 500);
    nodes_set_time(table, table->now_ms + 60000);
    assert_true(table->lag_ms > 60000 - NODE_REPLY_MS);
    check_thread(NODE_THREAD_RUNNABLE, 501);
    assert_non_null(table->callers);
    check_thread(NODE_THREAD_RUNNABLE, 520);
    assert_null(table->callers);
}

/* Its thread may have made the request before the last invalidation. */
static void an_open_does_not_rely_on_a_size_that_the_kernel_may_have_ignored(void **state)
{
    struct node_task open;
    look_up("a", 7);
    table->now_ms += NODE_HOLD_MS;
    show_size(2, 100);
    table->now_ms += NODE_HOLD_MS;
    node_task_begin(table, &open, 7, 3);
    assert_true(open.node->cache.has_size);
    assert_true(node_revalidate(table, &open, &open.node->attr, open.node->attr.change));
    assert_false(open.node->cache.has_size);
    node_task_end(table, &open);
}

/* Before Linux 6.2, its invalidation would detach the mounts below it. */
/* The repeated lookup could otherwise show the size only up to the limit that the drop lifts. */
static void a_refusal_waits_for_a_drop_that_was_put_off(void **state)
{
    struct node_task refusal;
    look_up("a", 7);
    struct node *node = table->nodes->hh.next;
    node->cache.has_pages = true;
    node->invalidation.not_before_ms = table->now_ms + 3 * (uint64_t)NODE_HOLD_MS;
    node_drop_pages(table, node, 0);
    node_task_begin(table, &refusal, ROOT, 1);
    node_wait_all_drops(table, &refusal);
    table->now_ms = node->invalidation.not_before_ms - 1;
    expect_nothing();
    table->now_ms++;
    expect(NODE_INVALIDATE_INODE);
    node_invalidated(table, effect.node, true);
    expect(NODE_RESUME);
    node_task_end(table, &refusal);
}

static void *add_record(struct saved *saved, enum saved_type type, const void *head,
                        size_t head_bytes, const void *tail, size_t tail_bytes)
{
    return saved;
}

static void remove_record(struct saved *saved, void *record)
{
}

static void the_size_stays_saved_while_an_open_turns_a_pin_into_a_handle(void **state)
{
    static struct saved saved = {.add = add_record, .remove = remove_record};
    struct node_handle pin = {0};
    struct node_task open;
    table->saved = &saved;
    look_up("a", 7);
    node_add_handle(table, &pin, 7);
    node_task_begin(table, &open, 7, 1);
    expect_nothing();
    assert_non_null(open.node->size_copy);
    node_remove_handle(table, &pin);
    expect_nothing();
    const struct node *node = open.node;
    assert_non_null(node->size_copy);
    node_task_end(table, &open);
    expect_nothing();
    assert_null(node->size_copy);
}

static void a_name_that_may_be_right_is_left_to_expire(void **state)
{
    const struct gfs_inode_attr attr = {.inode = 7, .mode = S_IFDIR, .change = 1};
    const struct gfs_invalidation changed = {.inode = ROOT, .name = "changed"};
    struct node_task task;
    nodes_spare_names(table);
    node_task_begin(table, &task, ROOT, 1);
    assert_int_equal(node_give_name(table, &task, task.node, "kept", &attr), 1);
    assert_int_equal(node_give_name(table, &task, task.node, "changed", &attr), 1);
    assert_int_equal(node_give_name(table, &task, task.node, "old", &attr), 1);
    node_name_moved(table, task.node, "old", task.node, "new", false);
    nodes_invalidate(table, &changed, 0);
    invalidate(0);
    expect(NODE_INVALIDATE_NAME);
    assert_string_equal(effect.name, "changed");
    node_name_invalidated(table, effect.node);
    table->now_ms += 1000;
    expect_nothing();
    assert_true(table->root->lost_names > 0);
    wait_until_due();
    expect_nothing();
    assert_int_equal(table->stale_count, 0);
    node_task_end(table, &task);
}

static void the_oldest_name_yields_to_a_new_one(void **state)
{
    char name[16];
    for (unsigned i = 0; i <= NAMES_MAX; i++) {
        expect_nothing();
        snprintf(name, sizeof(name), "%u", i);
        table->now_ms += 1000;
        look_up(name, 10 + i);
    }
    expect(NODE_INVALIDATE_NAME);
    assert_string_equal(effect.name, "0");
    node_name_invalidated(table, effect.node);
    expect_nothing();
    assert_int_equal(table->stale_count, 0);
}

static void nothing_is_left_of_what_the_kernel_has_forgotten(void **state)
{
    look_up("a", 7);
    node_forget(table, 7, 1);
    expect_nothing();
    assert_int_equal(nodes_count(table), 1);
    uint64_t given_ms = table->now_ms;
    while (table->names != NULL) {
        wait_until_due();
        expect_nothing();
    }
    assert_true(table->now_ms > given_ms + NODE_CACHE_S * 1000ULL);
}

static void an_idle_file_is_packed_and_still_invalidated(void **state)
{
    for (uint64_t changed = 0; changed <= 7; changed += 7) {
        look_up("a", 7);
        node_name_removed(table, table->root, "a");
        expect_nothing();
        while (table->packed == NULL) {
            wait_until_due();
            expect_nothing();
        }
        invalidate(changed);
        unsigned sent = 0;
        while (nodes_next(table, &effect)) {
            assert_int_equal(effect.kind, NODE_INVALIDATE_INODE);
            sent += effect.node->inode == 7;
            node_invalidated(table, effect.node, true);
        }
        assert_int_equal(sent, 1);
    }
    node_forget(table, 7, 1);
    expect(NODE_INVALIDATE_INODE);
    node_invalidated(table, effect.node, true);
    expect_nothing();
    assert_int_equal(nodes_count(table), 2);
    node_forget(table, 7, 1);
    expect_nothing();
    assert_int_equal(nodes_count(table), 1);
}

static void begin_write(struct node_task *task, uint64_t inode)
{
    node_task_begin(table, task, inode, 1);
    node_wait_memory(table, task, MIB);
}

static void end_sync(struct node_task *sync, struct node_handle *handle)
{
    node_end_sync(table, sync, 0);
    node_task_end(table, sync);
    node_remove_handle(table, handle);
}

static void the_data_of_an_unavailable_file_only_slows_other_writers(void **state)
{
    struct node_handle stuck = {0};
    struct node_task first, sync, again, other;
    node_add_handle(table, &stuck, 7);
    begin_write(&first, 7);
    expect(NODE_RESUME);
    node_mark_unsynced(table, &stuck, &first);
    node_task_end(table, &first);

    begin_write(&again, 7);
    begin_write(&other, 8);
    expect(NODE_SYNC);
    node_task_begin(table, &sync, 7, 0);
    node_begin_sync(table, &sync);
    while (!nodes_next(table, &effect)) {
        wait_until_due();
    }
    assert_ptr_equal(effect.task, &other);
    node_task_end(table, &other);
    expect_nothing();

    end_sync(&sync, &stuck);
    expect(NODE_RESUME);
    assert_ptr_equal(effect.task, &again);
    node_task_end(table, &again);
}

static void an_error_outlives_the_file_in_the_kernel(void **state)
{
    struct node_handle closed = {0}, opened = {0};
    look_up("a", 7);
    node_add_handle(table, &closed, 7);
    node_keep_error(table, &closed, GFS_ERR_QUOTA);
    node_remove_handle(table, &closed);
    node_forget(table, 7, 1);
    expect_nothing();

    look_up("a", 7);
    node_add_handle(table, &opened, 7);
    assert_int_equal(node_take_error(table, &opened, false), GFS_OK);
    assert_int_equal(node_take_error(table, &opened, true), GFS_ERR_QUOTA);
    assert_int_equal(node_take_error(table, &opened, true), GFS_OK);
    node_remove_handle(table, &opened);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_invalidation_is_repeated_until_the_kernel_has_the_inode_or_forgets_it),
        TEST(a_reply_that_an_invalidation_overtook_is_not_cached),
        TEST(a_new_size_is_in_doubt_just_after_a_reply_with_the_old_one),
        TEST(a_reply_that_the_kernel_ignores_lets_no_invalidation_spoil_the_next),
        TEST(a_repeated_read_shows_no_zeros_just_after_a_reply_to_another_thread),
        TEST(a_read_ends_early_while_a_truncation_on_this_mount_waits_for_its_page),
        TEST(a_reply_that_may_overtake_an_append_limits_the_size),
        TEST(the_name_of_a_repeated_call_is_cached_for_no_caller),
        TEST(a_name_that_this_mount_moves_twice_outdates_no_path),
        TEST(a_name_that_this_mount_removes_may_have_been_outdated),
        TEST(a_path_stays_outdated_while_its_caller_waits_for_the_master),
        TEST(a_path_is_outdated_if_its_name_expired_before_the_invalidation),
        TEST(a_replaced_link_outdates_paths_although_the_kernel_has_forgotten_it),
        TEST(an_inode_that_the_kernel_builds_again_has_an_unknown_size),
        TEST(the_kernel_gets_to_accept_the_first_attributes_of_the_root),
        TEST(a_write_waits_for_a_thread_that_changes_the_size),
        TEST(the_size_grows_only_after_the_thread_with_the_earlier_one_has_returned),
        TEST(a_thread_that_computes_has_handled_its_reply),
        TEST(an_open_does_not_rely_on_a_size_that_the_kernel_may_have_ignored),
        TEST(a_refusal_waits_for_a_drop_that_was_put_off),
        TEST(the_size_stays_saved_while_an_open_turns_a_pin_into_a_handle),
        TEST(a_name_that_may_be_right_is_left_to_expire),
        TEST(the_oldest_name_yields_to_a_new_one),
        TEST(nothing_is_left_of_what_the_kernel_has_forgotten),
        TEST(an_idle_file_is_packed_and_still_invalidated),
        TEST(the_data_of_an_unavailable_file_only_slows_other_writers),
        TEST(an_error_outlives_the_file_in_the_kernel),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
