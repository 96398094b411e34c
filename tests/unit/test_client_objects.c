/* The calls of gfs_object.h against a fake master that has inodes, but no object keys. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fake_cluster.h"
#include "gfs_object.h"

static void ignore(void *arg, const struct gfs_object_entry *entry)
{
}

static void a_master_without_object_keys_is_refused(void **state)
{
    struct gfs_xattr_fetch fetch = {.struct_size = sizeof(fetch), .name = "user.a"};
    const struct gfs_call keyed = {.struct_size = sizeof(keyed), .flags = GFS_CALL_OBJECT_KEY};
    const struct gfs_call fetching = {.struct_size = sizeof(fetching), .fetch = &fetch};
    const struct gfs_call condition = {.struct_size = sizeof(condition), .if_inode = 9};
    const struct gfs_object_query query = {.struct_size = sizeof(query)};
    assert_int_equal(gfs_remove_at(fake.fs, 7, "f", 0, &keyed), GFS_ERR_UNSUPPORTED);
    assert_int_equal(gfs_stat_at(fake.fs, 0, "/f", NULL, &fetching), GFS_ERR_UNSUPPORTED);
    assert_int_equal(gfs_rename_at(fake.fs, 0, "/f", 0, "/g", 0, &condition), GFS_ERR_UNSUPPORTED);
    assert_int_equal(gfs_list_objects(fake.fs, 7, &query, ignore, NULL, NULL, NULL),
                     GFS_ERR_UNSUPPORTED);
    assert_non_null(strstr(gfs_last_error(), "older release"));
}

static void it_is_not_asked_to_remove_a_directory_with_a_publish(void **state)
{
    const struct gfs_publish_options options = {.struct_size = sizeof(options),
                                                .removed_path = "/parts"};
    struct gfs_file *file = NULL;
    assert_int_equal(gfs_open_at(fake.fs, 0, "/new",
                                 GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_ATOMIC, NULL, &file,
                                 NULL, NULL),
                     GFS_OK);
    assert_int_equal(gfs_publish(file, &options, NULL, NULL), GFS_ERR_UNSUPPORTED);
}

int main(void)
{
    fake_features = GFS_FEATURE_INODES;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_master_without_object_keys_is_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(it_is_not_asked_to_remove_a_directory_with_a_publish,
                                        set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
