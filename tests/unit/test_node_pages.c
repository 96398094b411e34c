/* The pages of a mount's file, while threads are late in the kernel. */
#include "nodes_fixture.h"

#define PAGE UINT64_C(4096)

static enum node_read_result read_page(uint32_t thread, uint64_t offset, uint64_t got_end)
{
    struct node_task read;
    node_task_begin(table, &read, 7, thread);
    enum node_read_result result =
        node_end_read(table, &read, offset, offset + PAGE, got_end, NODE_READ_PAGE);
    node_task_end(table, &read);
    return result;
}

static void begin_drop(struct node *node)
{
    const struct gfs_invalidation what = {.inode = 7, .data = true};
    nodes_invalidate(table, &what, 0);
    while (!node->invalidation.is_running) {
        if (!nodes_next(table, &effect)) {
            nodes_set_time(table, table->due_ms);
        }
    }
}

static void write_pages(uint32_t thread, uint64_t offset, uint64_t end)
{
    struct node_task write;
    nodes_thread_returned(table, thread);
    node_task_begin(table, &write, 7, thread);
    node_expect_page_write(&write, offset, end);
    node_begin_write(&write, end, true);
    node_end_write(table, &write, end);
    node_task_end(table, &write);
}

/* Inode 7 is open, and the kernel has its size and its pages. */
static struct node *open_cached(struct node_handle *ret_handle, uint64_t size_bytes)
{
    *ret_handle = (struct node_handle){0};
    look_up("a", 7);
    node_add_handle(table, ret_handle, 7);
    write_pages(1, 0, size_bytes);
    table->now_ms += NODE_HOLD_MS;
    return ret_handle->node;
}

/* Thread 2 is about to write, but waits for the second page during a drop. */
static void block_writer(struct node *node)
{
    struct node_task getxattr;
    begin_drop(node);
    node_task_begin(table, &getxattr, 7, 2);
    node_announce_write(table, &getxattr);
    node_task_end(table, &getxattr);
    for (unsigned i = 0; i < 100; i++) {
        check_thread(NODE_THREAD_BLOCKED, 0);
    }
}

static void a_page_is_not_read_again_before_the_write_that_waited_for_it(void **state)
{
    struct node_handle handle;
    struct node *node = open_cached(&handle, 2 * PAGE + 1);
    block_writer(node);
    assert_int_equal(read_page(3, PAGE, 2 * PAGE), NODE_READ_GOOD);
    node_invalidated(table, node, true);
    assert_int_equal(read_page(3, PAGE, 2 * PAGE), NODE_READ_LATER);
    write_pages(2, PAGE, PAGE + 1);
    assert_int_equal(read_page(3, PAGE, 2 * PAGE), NODE_READ_GOOD);
    node_remove_handle(table, &handle);
}

static void a_page_that_was_read_again_during_a_write_is_dropped(void **state)
{
    struct node_handle handle;
    struct node *node = open_cached(&handle, 2 * PAGE + 1);
    block_writer(node);
    assert_int_equal(read_page(3, 0, PAGE), NODE_READ_GOOD);
    node_invalidated(table, node, true);
    write_pages(2, 10, PAGE + 1);
    assert_int_equal(node->invalidation.wanted_offset, 10);
    node_remove_handle(table, &handle);
}

/* The kernel made the read before the drop, and so ignores its end. */
static void a_read_that_arrives_after_a_smaller_size_shows_no_zeros(void **state)
{
    struct node_handle handle;
    struct node *node = open_cached(&handle, 2 * PAGE + 1);
    begin_drop(node);
    show_size(2, 100);
    for (unsigned i = 0; i < 3; i++) {
        table->now_ms += NODE_REPLY_MS;
        assert_int_not_equal(read_page(3, 2 * PAGE, 2 * PAGE), NODE_READ_GOOD);
    }
    node_remove_handle(table, &handle);
}

/* The drop waits for the page of the higher read, and lower ones are refused until it has ended. */
static void a_read_that_holds_up_a_drop_does_not_wait_for_refused_ones(void **state)
{
    struct node_handle handle;
    struct node *node = open_cached(&handle, 4 * PAGE);
    struct node_task low, high;
    enum node_read_result result = NODE_READ_LATER;
    begin_drop(node);
    node_task_begin(table, &high, 7, 3);
    for (unsigned i = 0; i < 5 && result == NODE_READ_LATER; i++) {
        node_task_begin(table, &low, 7, 2);
        while (node_end_read(table, &low, 0, PAGE, 100, NODE_READ_PAGE) == NODE_READ_LATER) {
            result = result == NODE_READ_LATER
                         ? node_end_read(table, &high, 3 * PAGE, 4 * PAGE, 3 * PAGE, NODE_READ_PAGE)
                         : result;
            table->now_ms += NODE_REPLY_MS;
        }
        node_task_end(table, &low);
    }
    node_task_end(table, &high);
    node_remove_handle(table, &handle);
    assert_int_equal(result, NODE_READ_REFUSE);
}

/* Such a read shows that the kernel did not have the smaller size. */
static void a_read_behind_a_size_that_precedes_a_drop_shows_no_zeros(void **state)
{
    struct node_handle handle;
    struct node *node = open_cached(&handle, 2 * PAGE + 1);
    node->cache.has_written_pages = true;
    show_size(2, 100);
    node->cache.is_size_sent = false; /* another reply has crossed that one */
    table->now_ms += NODE_REPLY_MS;
    begin_drop(node);
    table->now_ms += NODE_REPLY_MS;
    enum node_read_result result = read_page(3, 2 * PAGE, 2 * PAGE);
    node_remove_handle(table, &handle);
    assert_int_not_equal(result, NODE_READ_GOOD);
}

static void a_write_just_after_an_invalidation_puts_the_next_size_in_doubt(void **state)
{
    struct node_handle handle;
    struct node *node = open_cached(&handle, 100);
    begin_drop(node);
    node_invalidated(table, node, true);
    write_pages(1, 100, 200);
    show_size(2, 0);
    assert_true(node->cache.old_size_end_ms >= table->now_ms + NODE_REPLY_MS);
    node_remove_handle(table, &handle);
}

static void reads_that_wait_for_a_lower_one_go_on_in_order(void **state)
{
    struct node_handle handle;
    struct node_task reads[3];
    open_cached(&handle, 3 * PAGE);
    for (unsigned i = 0; i < 3; i++) {
        node_task_begin(table, &reads[i], 7, 3 + i);
        node_begin_read(&reads[i], i * PAGE, (i + 1) * PAGE, NODE_READ_PAGE);
    }
    (void)node_end_read(table, &reads[0], 0, PAGE, 0, NODE_READ_PAGE);
    node_task_end(table, &reads[0]);
    table->now_ms += NODE_REPLY_MS;
    handle.node->cache.size_max = 3 * PAGE; /* the kernel may have ignored that reply */
    assert_int_equal(node_end_read(table, &reads[1], PAGE, 2 * PAGE, PAGE, NODE_READ_PAGE),
                     NODE_READ_LATER);
    table->now_ms += NODE_REPLY_MS;
    (void)node_end_read(table, &reads[2], 2 * PAGE, 3 * PAGE, 2 * PAGE, NODE_READ_PAGE);
    assert_int_equal(handle.node->cache.early_offset, 0); /* it has not had its turn */
    node_task_end(table, &reads[1]);
    node_task_end(table, &reads[2]);
    node_remove_handle(table, &handle);
}

/* Repeats the read while it is told to wait. */
static enum node_read_result finish_read(struct node_task *read, uint64_t offset, uint64_t got_end)
{
    enum node_read_result result;
    while ((result = node_end_read(table, read, offset, offset + PAGE, got_end, NODE_READ_PAGE)) ==
           NODE_READ_LATER) {
        table->now_ms += NODE_REPLY_MS;
    }
    return result;
}

/* The kernel has ignored the size 0 of a truncation elsewhere, and the file has grown again. */
static void a_short_read_that_a_higher_one_has_overtaken_shows_no_zeros(void **state)
{
    struct node_handle handle;
    struct node *node = open_cached(&handle, 3 * PAGE + 100);
    struct node_task ahead, low, high;
    node->cache.size = 0;
    node->cache.has_size = false;
    node_task_begin(table, &ahead, 7, 2);
    node_fail_read(table, &ahead, 0, 4 * PAGE);
    node_task_end(table, &ahead);

    node_task_begin(table, &low, 7, 2);
    node_task_begin(table, &high, 7, 3);
    assert_int_equal(finish_read(&high, 3 * PAGE, 3 * PAGE), NODE_READ_GOOD);
    assert_int_equal(finish_read(&low, 2 * PAGE, 2 * PAGE + 100), NODE_READ_REFUSE);
    node_task_end(table, &high);
    node_task_end(table, &low);
    node_remove_handle(table, &handle);
}

/* Another thread has lost its processor with a size in hand, so the kernel's clock stands still. */
static void a_read_is_refused_only_when_its_repetition_can_succeed(void **state)
{
    struct node_handle handle;
    struct node *node = open_cached(&handle, 3 * PAGE);
    struct node_task read;
    table->now_ms += NODE_WALK_MS;
    node->cache.given_ms = table->now_ms - table->lag_ms;
    node->cache.given_thread = 3;
    node_task_begin(table, &read, 7, 2);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(node_end_read(table, &read, 0, PAGE, 100, NODE_READ_PAGE),
                         NODE_READ_LATER);
        table->now_ms += NODE_REPLY_MS;
        table->lag_ms += NODE_REPLY_MS;
    }
    assert_int_equal(finish_read(&read, 0, 100), NODE_READ_REFUSE);
    node_task_end(table, &read);

    node_task_begin(table, &read, 7, 2);
    assert_int_equal(finish_read(&read, 0, 100), NODE_READ_GOOD);
    node_task_end(table, &read);
    node_remove_handle(table, &handle);
}

static void a_read_that_missed_a_write_is_repeated_although_others_have_followed(void **state)
{
    struct node_handle handle;
    open_cached(&handle, 4 * PAGE);
    struct node_task reads[2];
    for (uint32_t i = 0; i < 2; i++) {
        node_task_begin(table, &reads[i], 7, 2 + i);
        node_begin_read(&reads[i], i * PAGE, (i + 1) * PAGE, NODE_READ_PAGE);
    }
    write_pages(4, 100, 200);
    write_pages(4, 2 * PAGE, 2 * PAGE + 100);
    assert_int_equal(finish_read(&reads[0], 0, PAGE), NODE_READ_AGAIN);
    assert_int_equal(finish_read(&reads[1], PAGE, 2 * PAGE), NODE_READ_GOOD);
    node_task_end(table, &reads[0]);
    node_task_end(table, &reads[1]);
    node_remove_handle(table, &handle);
}

/* Until the sync ends, replies show the unsynced writes, and no later invalidation comes. */
static void writes_that_a_truncation_voids_leave_the_kernel(void **state)
{
    struct node_handle handle;
    struct node *node = open_cached(&handle, 100);
    node->sync.is_running = true;
    begin_drop(node);
    node_invalidated(table, node, true);
    show_size(2, 100);
    const uint64_t began_ms = node->invalidation.began_ms;
    struct node_task sync;
    node_task_begin(table, &sync, 7, 0);
    node_end_sync(table, &sync, 0);
    node_task_end(table, &sync);
    table->now_ms += NODE_HOLD_MS;
    while (nodes_next(table, &effect)) {
    }
    bool was_dropped = node->invalidation.began_ms > began_ms;
    if (node->invalidation.is_running) {
        node_invalidated(table, node, true);
    }
    node_remove_handle(table, &handle);
    assert_true(was_dropped);
}

/* As the shell serves fstat: the request shows that the thread has returned, and known attributes
 * are sent before any effect. */
static bool poll_until_drop(uint32_t thread, uint64_t size_bytes)
{
    for (uint32_t calls = 0; calls < 1000; calls++) {
        struct node_task task;
        nodes_set_time(table, table->now_ms + 3);
        nodes_thread_returned(table, thread);
        node_task_begin(table, &task, 7, thread);
        bool drops = !node_knows_attr(table, &task) && nodes_next(table, &effect);
        node_task_end(table, &task);
        if (!drops) {
            send_size(thread, size_bytes);
            drops = nodes_next(table, &effect);
        }
        if (drops) {
            return effect.kind == NODE_INVALIDATE_INODE;
        }
    }
    return false;
}

static void a_thread_that_polls_the_size_lets_a_drop_begin(void **state)
{
    struct node_handle handle = {0};
    look_up("f", 7);
    node_add_handle(table, &handle, 7);
    struct node *node = handle.node;
    node->cache.has_pages = true;
    send_size(1, 100);
    send_size(1, 200);
    assert_non_null(node->resizers);
    assert_int_equal(node->invalidation.wanted_offset, 100);

    bool has_dropped = poll_until_drop(1, 200);
    if (has_dropped) {
        node_invalidated(table, node, true);
    }
    node_remove_handle(table, &handle);
    assert_true(has_dropped);
}

static bool write_awaits_readers(uint64_t offset, bool fills_pages)
{
    struct node_task task;
    node_task_begin(table, &task, 7, 1);
    node_begin_write(&task, offset + 10, fills_pages);
    bool awaits = node_write_awaits_readers(&task);
    if (!fills_pages) {
        (void)node_wrote_directly(table, &task, offset, offset, 10, true);
    }
    node_end_write(table, &task, offset + 10);
    node_task_end(table, &task);
    return awaits;
}

/* The kernel drops the last page after an append, maybe under a reader that has just read it. */
static void a_write_through_the_pages_waits_for_readers_after_an_append(void **state)
{
    look_up("f", 7);
    struct node *node = node_ref(table, 7);
    node->cache.has_pages = true;
    assert_false(write_awaits_readers(0, true));
    assert_false(write_awaits_readers(10, false));
    assert_false(write_awaits_readers(20, false));
    bool awaits = write_awaits_readers(30, true);
    assert_false(write_awaits_readers(40, true));
    node_unref(table, node);
    assert_true(awaits);
}

/* Returns the offset from which it has dropped the pages. */
static int64_t run_invalidation(struct node *node)
{
    for (unsigned turn = 0; !node->invalidation.is_running; turn++) {
        assert_in_range(turn, 0, 100);
        if (!nodes_next(table, &effect)) {
            nodes_set_time(table, table->now_ms + NODE_REPLY_MS);
        } else if (effect.kind == NODE_CHECK_THREAD) {
            struct node_task check;
            node_task_begin(table, &check, ROOT, effect.thread);
            nodes_thread_checked(table, &check, NODE_THREAD_RETURNED, 0);
            node_task_end(table, &check);
        }
    }
    node_invalidated(table, node, true);
    return effect.offset;
}

/* A drop would wait for the read's page. It would keep a thread, of which there is a limit, and
 * hold up all later invalidations of the file's attributes. */
static void only_attributes_are_dropped_while_a_read_is_stalled(void **state)
{
    const struct gfs_invalidation what = {.inode = 7, .data = true};
    struct node_handle handle;
    struct node_task read;
    struct node *node = open_cached(&handle, PAGE);
    node_task_begin(table, &read, 7, 3);
    node_wait_place(table, &read, NODE_READS);
    assert_true(nodes_next(table, &effect));
    node_stall(table, &read, 1000 * NODE_HOLD_MS);
    for (uint64_t pages = 2; pages <= 3; pages++) {
        show_size(4, pages * PAGE);
        nodes_invalidate(table, &what, 0);
        assert_int_equal(run_invalidation(node), NODE_NO_PAGES);
    }
    node_task_end(table, &read);
    assert_int_equal(run_invalidation(node), 0);
    node_remove_handle(table, &handle);
}

/* The file has shrunk to 100 bytes and grown to 200, and an extension has added its page. */
static struct node *extend_after_truncation(struct node_handle *ret_handle)
{
    struct gfs_inode_attr attr = {.inode = 7, .mode = S_IFREG, .change = 999, .size_bytes = 200};
    struct node *node = open_cached(ret_handle, 2 * PAGE);
    struct node_task task;
    begin_drop(node);
    show_size(2, 100);
    node_invalidated(table, node, true);
    node->cache.size_limit = UINT64_MAX; /* as after the next drop */
    node_task_begin(table, &task, 7, 0);
    assert_int_equal(node_begin_extension(table, &task, &attr), 200);
    node_end_extension(table, &task, 200);
    node_task_end(table, &task);
    return node;
}

static enum node_read_result read_to_end(uint32_t thread, uint64_t got_end)
{
    struct node_task read;
    node_task_begin(table, &read, 7, thread);
    enum node_read_result result = finish_read(&read, 0, got_end);
    node_task_end(table, &read);
    return result;
}

/* The kernel would not repeat it, and its caller would get EINTR or SIGBUS. */
static void the_read_of_the_page_that_an_extension_has_added_is_not_refused(void **state)
{
    struct node_handle handle;
    extend_after_truncation(&handle);
    show_size(2, 200);
    show_size(4, 200);
    assert_int_equal(read_to_end(3, 200), NODE_READ_GOOD);
    node_remove_handle(table, &handle);
}

static void that_read_shows_no_zeros_if_the_kernel_may_have_kept_a_larger_size(void **state)
{
    struct node_handle handle;
    extend_after_truncation(&handle);
    write_pages(5, 0, 1);
    assert_int_equal(read_to_end(3, 200), NODE_READ_REFUSE);
    node_remove_handle(table, &handle);
}

static void nor_if_the_extension_has_crossed_the_reply_with_a_smaller_size(void **state)
{
    struct node_handle handle;
    extend_after_truncation(&handle);
    show_size(2, 200);
    show_size(4, 150);
    assert_int_equal(read_to_end(3, 150), NODE_READ_REFUSE);
    node_remove_handle(table, &handle);
}

/* The file has shrunk from 200 to 150 bytes, and the shell looks at the kernel's size. */
static enum node_read_result read_beside_size(uint64_t cached_bytes, uint64_t refreshed_bytes)
{
    struct node_handle handle;
    struct node_task read;
    enum node_read_result result = NODE_READ_LATER;
    extend_after_truncation(&handle);
    show_size(2, 200);
    show_size(4, 150);
    node_task_begin(table, &read, 7, 3);
    for (; result == NODE_READ_LATER || result == NODE_READ_REFRESH;
         table->now_ms += NODE_REPLY_MS) {
        assert_true(node_begin_size_check(table, &read) > 150);
        read.read.seen_size = cached_bytes;
        result = node_end_read(table, &read, 0, PAGE, 150, NODE_READ_PAGE);
        cached_bytes = result == NODE_READ_REFRESH ? refreshed_bytes : cached_bytes;
    }
    node_task_end(table, &read);
    node_remove_handle(table, &handle);
    return result;
}

static void a_read_is_not_refused_if_the_kernel_has_the_smaller_size(void **state)
{
    assert_int_equal(read_beside_size(150, 150), NODE_READ_GOOD);
}

static void nor_if_it_takes_that_size_when_it_is_made_to_ask(void **state)
{
    assert_int_equal(read_beside_size(200, 150), NODE_READ_GOOD);
}

static void but_it_is_if_the_kernel_has_kept_the_larger_one(void **state)
{
    assert_int_equal(read_beside_size(200, 200), NODE_READ_REFUSE);
}

static void a_repeated_read_that_a_running_drop_crosses_shows_no_zeros(void **state)
{
    struct node_handle handle;
    struct node *node = open_cached(&handle, 2 * PAGE);
    show_size(2, 2 * PAGE);
    node->cache.has_size = false;
    table->now_ms += NODE_HOLD_MS;
    assert_int_equal(read_to_end(3, 100), NODE_READ_REFUSE);
    table->now_ms += NODE_HOLD_MS;
    node->invalidation.is_running = true;
    enum node_read_result result = read_to_end(3, 100);
    node->invalidation.is_running = false;
    node_remove_handle(table, &handle);
    assert_int_equal(result, NODE_READ_REFUSE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_page_is_not_read_again_before_the_write_that_waited_for_it),
        TEST(a_page_that_was_read_again_during_a_write_is_dropped),
        TEST(a_read_that_arrives_after_a_smaller_size_shows_no_zeros),
        TEST(a_read_that_holds_up_a_drop_does_not_wait_for_refused_ones),
        TEST(a_read_behind_a_size_that_precedes_a_drop_shows_no_zeros),
        TEST(a_write_just_after_an_invalidation_puts_the_next_size_in_doubt),
        TEST(reads_that_wait_for_a_lower_one_go_on_in_order),
        TEST(writes_that_a_truncation_voids_leave_the_kernel),
        TEST(a_short_read_that_a_higher_one_has_overtaken_shows_no_zeros),
        TEST(a_thread_that_polls_the_size_lets_a_drop_begin),
        TEST(a_write_through_the_pages_waits_for_readers_after_an_append),
        TEST(a_read_is_refused_only_when_its_repetition_can_succeed),
        TEST(a_read_that_missed_a_write_is_repeated_although_others_have_followed),
        TEST(only_attributes_are_dropped_while_a_read_is_stalled),
        TEST(the_read_of_the_page_that_an_extension_has_added_is_not_refused),
        TEST(that_read_shows_no_zeros_if_the_kernel_may_have_kept_a_larger_size),
        TEST(nor_if_the_extension_has_crossed_the_reply_with_a_smaller_size),
        TEST(a_read_is_not_refused_if_the_kernel_has_the_smaller_size),
        TEST(nor_if_it_takes_that_size_when_it_is_made_to_ask),
        TEST(but_it_is_if_the_kernel_has_kept_the_larger_one),
        TEST(a_repeated_read_that_a_running_drop_crosses_shows_no_zeros),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
