/* The format number of the metadata, and which members of a group read it. */
#include "master/fs/inodes/inode.h"
#include "namespace_fixture.h"

#include "master/cluster/group/formats.h"
#include "master/core/tables/record_kind.h"
#include "master/fs/inodes/super.h"

static void reload(struct fixture *fx)
{
    char detail[IMAGE_DETAIL_BYTES];
    fixture_save(fx);
    fixture_drop_state(fx);
    fixture_new_state(fx);
    assert_int_equal(image_load(fx->kv, fx->ns, fx->window, fx->now_ms, detail, NULL), GFS_OK);
    assert_int_equal(ns_start(fx->ns, &fx->changes), GFS_OK);
}

static void format_and_readers_survive_restarts(void **state)
{
    struct fixture fx;
    const struct ns_readers readers = {{1, 2, 3, 4, 5, 6, 7, 8, UINT64_MAX}, NS_READERS_MAX};
    const struct ns_readers coders = {{9, 8, 7, 6, 5, 4, 3, 2, 1}, NS_READERS_MAX};
    fixture_open(&fx);
    assert_true(ns_upgrade_is_finished(fx.ns));
    fx.ns->format = RECORD_FORMAT_BASE; /* as an earlier release made it */
    assert_int_equal(ns_format_set_readers(fx.ns, RECORD_FORMAT_4, &readers, &fx.changes), GFS_OK);
    assert_int_equal(ns_format_set_readers(fx.ns, RECORD_FORMAT_LINKS, &readers, &fx.changes),
                     GFS_OK);
    assert_int_equal(ns_format_set_readers(fx.ns, RECORD_FORMAT_CODING, &coders, &fx.changes),
                     GFS_OK);
    reload(&fx);
    reload(&fx);
    assert_int_equal(ns_format_number(fx.ns), RECORD_FORMAT_BASE);
    assert_memory_equal(ns_format_readers(fx.ns, RECORD_FORMAT_LINKS), &readers, sizeof(readers));

    assert_int_equal(ns_format_reserve(&fx.changes), GFS_OK);
    ns_format_raise(fx.ns, RECORD_FORMAT_LINKS, &fx.changes);
    reload(&fx);
    reload(&fx);
    assert_int_equal(ns_format_number(fx.ns), RECORD_FORMAT_LINKS);
    assert_int_equal(ns_format_readers(fx.ns, RECORD_FORMAT_LINKS)->count, 0);
    assert_memory_equal(ns_format_readers(fx.ns, RECORD_FORMAT_CODING), &coders, sizeof(coders));

    assert_int_equal(ns_format_reserve(&fx.changes), GFS_OK);
    ns_format_raise(fx.ns, RECORD_FORMAT_CODING, &fx.changes);
    reload(&fx);
    assert_int_equal(ns_format_number(fx.ns), RECORD_FORMAT_CODING);
    assert_int_equal(ns_format_readers(fx.ns, RECORD_FORMAT_CODING)->count, 0);
    assert_memory_equal(ns_format_readers(fx.ns, RECORD_FORMAT_4), &readers, sizeof(readers));
    assert_false(ns_format_allows(fx.ns, RECORD_FORMAT_4) || ns_upgrade_is_finished(fx.ns));
    fixture_close(&fx);
}

static const struct formats_member THREE[] = {{.id = 1, .addr = "a:1"},
                                              {.id = 2, .addr = "b:1"},
                                              {.id = 3, .addr = "c:1"}};

static void expect(const struct formats *formats, struct ns_readers *readers, enum gfs_err err,
                   size_t count, const char *words)
{
    char detail[256] = "";
    assert_int_equal(formats_readers(formats, RECORD_FORMAT, readers, detail, sizeof(detail)), err);
    assert_int_equal(readers->count, count);
    assert_non_null(strstr(detail, words));
}

static void every_member_must_read_the_format(void **state)
{
    struct formats formats = {0};
    struct ns_readers readers = {0};
    expect(&formats, &readers, GFS_ERR_STARTING, 0, "not known yet");
    formats_set_members(&formats, THREE, 3);
    formats_heard(&formats, 1, RECORD_FORMAT);
    formats_heard(&formats, 2, 0);
    expect(&formats, &readers, GFS_ERR_UNSUPPORTED, 1, "b:1 runs an older release");
    formats_heard(&formats, 2, RECORD_FORMAT);
    expect(&formats, &readers, GFS_ERR_STARTING, 2, "c:1 is down");
    formats_heard(&formats, 3, RECORD_FORMAT + 1);
    expect(&formats, &readers, GFS_OK, 3, "");
}

static void a_silent_member_counts_as_recorded_until_it_speaks(void **state)
{
    struct formats formats = {0};
    struct ns_readers readers = {{1, 2, 3, 99}, 4};
    formats_set_members(&formats, THREE, 3);
    expect(&formats, &readers, GFS_OK, 3, "");
    formats_heard(&formats, 3, 0);
    expect(&formats, &readers, GFS_ERR_UNSUPPORTED, 2, "c:1 runs an older release");
    formats_set_members(&formats, THREE, 2);
    expect(&formats, &readers, GFS_OK, 2, "");
}

static void a_new_member_is_known_from_its_hello_before_it_joined(void **state)
{
    struct formats formats = {0};
    struct ns_readers readers = {{1, 2}, 2};
    formats_set_members(&formats, THREE, 2);
    formats_heard(&formats, 3, RECORD_FORMAT);
    formats_set_members(&formats, THREE, 3);
    expect(&formats, &readers, GFS_OK, 3, "");
}

static void a_member_that_reads_format_2_holds_back_only_format_3(void **state)
{
    struct formats formats = {0};
    struct ns_readers readers = {0};
    char detail[256];
    formats_set_members(&formats, THREE, 2);
    formats_heard(&formats, 1, RECORD_FORMAT);
    formats_heard(&formats, 2, RECORD_FORMAT_LINKS);
    assert_int_equal(formats_readers(&formats, RECORD_FORMAT_LINKS, &readers, detail,
                                     sizeof(detail)),
                     GFS_OK);
    expect(&formats, &readers, GFS_ERR_UNSUPPORTED, 1, "format 5, but master b:1 runs an older");
}

static void many_links_need_every_member(void **state)
{
    struct formats formats = {0};
    formats_set_members(&formats, THREE, 3);
    formats_heard(&formats, 1, RECORD_FORMAT)->many_links = true;
    formats_heard(&formats, 2, RECORD_FORMAT)->many_links = true;
    formats_heard(&formats, 3, RECORD_FORMAT);
    assert_false(formats_allow_many_links(&formats));
    formats_set_members(&formats, THREE, 2);
    assert_true(formats_allow_many_links(&formats));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(format_and_readers_survive_restarts),
        cmocka_unit_test(every_member_must_read_the_format),
        cmocka_unit_test(a_silent_member_counts_as_recorded_until_it_speaks),
        cmocka_unit_test(a_new_member_is_known_from_its_hello_before_it_joined),
        cmocka_unit_test(a_member_that_reads_format_2_holds_back_only_format_3),
        cmocka_unit_test(many_links_need_every_member),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
