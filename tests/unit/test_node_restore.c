/* What a mount's new daemon assumes about the replies of its predecessor. */
#include "client/mount/nodes/table.h"
#include "nodes_fixture.h"

#define PAGE UINT64_C(4096)

static enum node_read_result read_first_page(uint32_t thread, uint64_t got_end)
{
    struct node_task read;
    node_task_begin(table, &read, 7, thread);
    enum node_read_result result = node_end_read(table, &read, 0, PAGE, got_end, NODE_READ_PAGE);
    node_task_end(table, &read);
    return result;
}

static void a_read_waits_for_a_write_that_may_be_on_its_way(void **state)
{
    struct node *node = node_ref(table, 7);
    node_restore_size(table, node, "100 100 100");
    assert_int_equal(read_first_page(2, 100), NODE_READ_LATER);
    assert_int_equal(read_first_page(0, 100), NODE_READ_LATER);
    table->now_ms += NODE_REPLY_MS;
    assert_int_equal(read_first_page(2, 100), NODE_READ_GOOD);
    node_unref(table, node);
}

static void a_short_read_waits_for_the_kernel_to_finish_a_truncation(void **state)
{
    struct node *node = node_ref(table, 7);
    node_restore_size(table, node, "0 468 0");
    node->page_write.is_next_dropped = false; /* as once another write is announced */
    assert_int_equal(read_first_page(2, 0), NODE_READ_LATER);
    table->now_ms += NODE_REPLY_MS;
    assert_int_equal(read_first_page(2, 0), NODE_READ_GOOD);
    node_unref(table, node);
}

/* The predecessor has sent the size 0, which the kernel may have ignored. */
static void a_short_read_from_before_the_restart_shows_no_zeros(void **state)
{
    struct node *node = node_ref(table, 7);
    struct node_task read;
    enum node_read_result result;
    node_restore_size(table, node, "0 16384 16384 1");
    node_task_begin(table, &read, 7, 2);
    read.is_resent = true;
    while ((result = node_end_read(table, &read, 0, 4096, 274, NODE_READ_PAGE)) ==
           NODE_READ_LATER) {
        table->now_ms += NODE_REPLY_MS;
    }
    node_task_end(table, &read);
    node_unref(table, node);
    assert_int_equal(result, NODE_READ_REFUSE);
}

/* The predecessor may have invalidated the attributes after the kernel made the request. */
static void the_reply_to_a_resent_request_does_not_prove_the_size(void **state)
{
    struct node *node = node_ref(table, 7);
    struct node_task stat;
    node_restore_size(table, node, "7481 7481 7481");
    table->now_ms += NODE_HOLD_MS;
    node_task_begin(table, &stat, 7, 2);
    stat.is_resent = true;
    node_give_size(table, &stat, node, 3719);
    node_task_end(table, &stat);
    nodes_thread_returned(table, 2);
    table->now_ms += NODE_HOLD_MS;
    node_confirm_replies(table, node, 2);
    uint64_t size_max = node->cache.size_max;
    node_unref(table, node);
    assert_int_equal(size_max, 7481);
}

static bool is_retry_after(const char *saved, uint32_t thread, uint64_t resent_request)
{
    struct node_task task;
    assert_true(nodes_restore_retry(table, thread, saved, NULL));
    node_task_begin(table, &task, 7, thread);
    task.request = resent_request;
    task.is_resent = true;
    node_begin_request(table, &task, NODE_OPENS, NULL);
    node_task_end(table, &task);
    return task.is_retry;
}

static void an_open_whose_refusal_was_lost_may_be_refused_again(void **state)
{
    const char *saved = "1 0 7 0 7 0 1 2 50"; /* request 50, an open of inode 7, was refused */
    assert_false(is_retry_after(saved, 2, 50));
    assert_true(is_retry_after(saved, 3, 52));
    nodes_end_retries(table);
    assert_null(nodes_expire_retries(table));
}

static void a_resent_open_after_an_ended_repetition_is_a_first_attempt(void **state)
{
    const char *saved = "0 1 7 7 7 0 0 2 50 52"; /* request 52 has ended that repetition */
    assert_true(is_retry_after(saved, 2, 52));
    assert_false(is_retry_after(saved, 3, 60));
    nodes_end_retries(table);
    assert_null(nodes_expire_retries(table));
}

/* Otherwise a successor could refuse it again, and its caller would get ESTALE. */
static void a_repeated_open_is_remembered_while_it_waits(void **state)
{
    struct node_task open;
    assert_true(nodes_restore_retry(table, 2, "1 0 7 0 7 0 1 2 50", NULL));
    node_task_begin(table, &open, 7, 2);
    node_begin_request(table, &open, NODE_OPENS, NULL);
    table->now_ms += 60000;
    assert_null(nodes_expire_retries(table));
    bool was_kept = table->retries != NULL;
    node_task_end(table, &open);
    table->now_ms += 60000;
    assert_null(nodes_expire_retries(table));
    assert_true(was_kept && table->retries == NULL);
}

static bool extending_write_waits(uint64_t end, bool is_resent)
{
    struct node_task write;
    node_task_begin(table, &write, 7, 2);
    write.is_resent = is_resent;
    node_begin_write(&write, end, true);
    bool waits = node_write_awaits_readers(&write);
    node_end_write(table, &write, end);
    node_task_end(table, &write);
    return waits;
}

/* The predecessor's drop may be waiting for the page of the first one. */
static void the_write_after_a_resent_one_waits_for_readers_too(void **state)
{
    struct node *node = node_ref(table, 7);
    node_restore_size(table, node, "100 100 100");
    assert_true(extending_write_waits(200, true));
    assert_true(extending_write_waits(300, false));
    assert_false(extending_write_waits(400, false));
    node_unref(table, node);
}

/* Thread 2 looks up a name in the root, and finds that inode or nothing. */
static bool is_past_end(const char *name, uint64_t inode)
{
    struct node_task task;
    node_task_begin(table, &task, ROOT, 2);
    node_begin_request(table, &task, NODE_WALKS, name);
    assert_true(task.is_retry);
    assert_null(node_found(table, &task, inode, NULL));
    node_end_query(table, &task);
    node_task_end(table, &task);
    return task.is_past_end;
}

static void a_repetition_reaches_its_end_with_a_file(void **state)
{
    look_up("a", 7);
    assert_true(nodes_restore_retry(table, 2, "1 0 7 0 7 0 1 2 50", NULL));
    assert_false(is_past_end("a", 7));
    assert_false(is_past_end("a", 7)); /* the kernel had another inode under that name */
    assert_true(is_past_end("b", 0));
    nodes_end_retries(table);
    assert_null(nodes_expire_retries(table));
}

static void or_with_a_missing_name_that_another_request_follows(void **state)
{
    struct node_task stat;
    assert_true(nodes_restore_retry(table, 2, "1 0 7 0 7 0 1 2 50", NULL));
    assert_false(is_past_end("a", 0));
    assert_false(is_past_end("a", 0));
    node_task_begin(table, &stat, ROOT, 2);
    node_end_query(table, &stat);
    node_task_end(table, &stat);
    assert_true(is_past_end("a", 0));
    nodes_end_retries(table);
    assert_null(nodes_expire_retries(table));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_read_waits_for_a_write_that_may_be_on_its_way),
        TEST(a_short_read_waits_for_the_kernel_to_finish_a_truncation),
        TEST(a_short_read_from_before_the_restart_shows_no_zeros),
        TEST(the_reply_to_a_resent_request_does_not_prove_the_size),
        TEST(an_open_whose_refusal_was_lost_may_be_refused_again),
        TEST(a_resent_open_after_an_ended_repetition_is_a_first_attempt),
        TEST(a_repeated_open_is_remembered_while_it_waits),
        TEST(the_write_after_a_resent_one_waits_for_readers_too),
        TEST(a_repetition_reaches_its_end_with_a_file),
        TEST(or_with_a_missing_name_that_another_request_follows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
