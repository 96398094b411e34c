/* The mount's invalidations of inodes that the kernel is slow to install. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "client/mount/invalidate.h"

static bool is_installed;
static unsigned sent, accepted;

/* In place of libfuse's. */
int fuse_lowlevel_notify_inval_inode(struct fuse_session *se, fuse_ino_t ino, off_t off, off_t len)
{
    sent++;
    accepted += is_installed;
    return is_installed ? 0 : -ENOENT;
}

static void it_is_repeated_until_the_kernel_has_the_inode_or_forgets_it(void **state)
{
    struct mount mount = {.root = 1, .cache = cache_new(1, 10)};
    for (uint64_t inode = 7; inode <= 8; inode++) {
        const struct gfs_inode_attr attr = {.inode = inode, .change = 1};
        cache_give_attr(mount.cache, cache_ticket(mount.cache), &attr, 1);
        invalidate_attrs(&mount, inode);
    }
    invalidate_pages(&mount, 7, 0);
    sent = 0;
    invalidate_missed(&mount);
    assert_int_equal(sent, 2);

    cache_forget(mount.cache, 8, 1);
    is_installed = true;
    invalidate_missed(&mount);
    invalidate_missed(&mount);
    assert_int_equal(sent, 3);
    assert_int_equal(accepted, 1);

    is_installed = false;
    invalidate_attrs(&mount, 7);
    invalidate_stop();
    cache_free(mount.cache);
    invalidate_missed(NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_is_repeated_until_the_kernel_has_the_inode_or_forgets_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
