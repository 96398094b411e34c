/* test: a question whose answer is the exit status. */
#include "client/gfsctl/core/core.h"
#include "client/gfsctl/lookup/lookup.h"
#include "files.h"

#define TEST_UNKNOWN CTL_USAGE /* as test(1) has it: 2 is neither yes nor no */

struct test {
    const struct ctl *ctl;
    bool is_so;
};

static enum ctl_exit test_check(struct ctl *ctl)
{
    int asked = ctl_has(ctl, CTL_OPTION_EXISTS) + ctl_has(ctl, CTL_OPTION_IS_DIR) +
                ctl_has(ctl, CTL_OPTION_IS_FILE) + ctl_has(ctl, CTL_OPTION_IS_EMPTY) +
                ctl_has(ctl, CTL_OPTION_IS_LINK);
    return asked == 1 ? CTL_OK : ctl_usage(ctl, "one of -e, -d, -f, -z and -L is needed");
}

static enum ctl_exit test_path(void *arg, const char *path, const struct gfs_attr *attr)
{
    struct test *test = arg;
    bool is_dir = attr->type == GFS_TYPE_DIR;
    if (ctl_has(test->ctl, CTL_OPTION_IS_DIR))
        test->is_so = is_dir;
    else if (ctl_has(test->ctl, CTL_OPTION_IS_FILE))
        test->is_so = !is_dir && !ctl_is_special(attr);
    else if (ctl_has(test->ctl, CTL_OPTION_IS_EMPTY))
        test->is_so = !is_dir && !ctl_is_special(attr) && attr->size_bytes == 0;
    else if (ctl_has(test->ctl, CTL_OPTION_IS_LINK))
        test->is_so = GFS_IS_LINK(attr->mode);
    else
        test->is_so = true;
    return test->is_so ? CTL_FAILED : CTL_OK; /* one is enough */
}

static enum ctl_exit test_run(struct ctl *ctl)
{
    struct test test = {.ctl = ctl};
    if (connect_open(ctl) != CTL_OK)
        return TEST_UNKNOWN;
    enum gfs_err err = glob_find(ctl, ctl->args[0], test_path, &test);
    if (err == GFS_OK || err == GFS_ERR_NOT_FOUND || err == GFS_ERR_NOT_DIR) {
        return test.is_so ? CTL_OK : CTL_FAILED;
    }
    ctl_fail_gfs(ctl, err, NULL);
    return TEST_UNKNOWN;
}

COMMAND("test", "-e|-d|-f|-z|-L [--at TIME] [--shadow[=SECONDS]] PATH",
        "check whether a path exists, for scripts",
        "The exit status is 0 if the condition holds, 1 if it does not, and 2 on an error. For a "
        "pattern, one matching path is enough.",
        "gfsctl test -e /done && echo done\n"
        "until gfsctl test -f '/results/part-*'; do sleep 10; done",
        (CTL_WITH(EXISTS), CTL_WITH(IS_DIR), CTL_WITH(IS_FILE), CTL_WITH(IS_EMPTY),
         CTL_WITH(IS_LINK), CTL_WITH(AT), CTL_WITH(SHADOW), CTL_WITH(LOCAL)),
        1, 1, test_check, test_run, BROWSE, 6);
