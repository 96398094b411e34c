/* gfsctl readers runs gfs-s3, so that the answer comes from the code that decides requests.
 * Layer 7. */
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/serve/serve.h"
#include "common/subprocess/subprocess.h"
#include "teams.h"

static enum ctl_exit readers_run(struct ctl *ctl)
{
    char bin[CHILD_PATH_BYTES], masters[AUTH_PATH_BYTES], credential[AUTH_PATH_BYTES];
    if (child_find_bin(ctl, bin) != CTL_OK || child_check_program(ctl, bin, "gfs-s3") != CTL_OK ||
        connect_describe(ctl, masters, credential) != CTL_OK) {
        return CTL_FAILED;
    }
    char *program = ctl_join(bin, "gfs-s3"), *path = ctl_strip(ctl->args[0]);
    char *root = paths_resolve(ctl->cwd, ctl_value_or(ctl, CTL_OPTION_ROOT, "/buckets"));
    const char *argv[] = {program,
                          "readers",
                          masters,
                          credential,
                          root,
                          path,
                          ctl->arg_count > 1 ? ctl->args[1] : "",
                          ctl->json ? "json" : "text",
                          NULL};
    int status = 1, error = subprocess_run(program, argv, NULL, NULL, &status);
    if (error != 0) {
        (void)ctl_fail(ctl, "%s: %s", program, strerror(error));
    }
    free(root);
    free(path);
    free(program);
    return status == 0 ? CTL_OK : CTL_FAILED;
}

COMMAND("readers", "PATH [USER]", "show who can read a file, and why",
        "Lists the users who can read PATH as a file or through S3. With USER it also says why "
        "not. For a directory, reading means listing. Administrators can read everything, and only "
        "they may ask. It needs the program gfs-s3, but no running gateway.",
        "gfsctl readers /buckets/photos/cat.jpg\n"
        "gfsctl readers /buckets/photos ann",
        (CTL_WITH(ROOT), CTL_WITH(BIN)), 1, 2, ctl_no_check, readers_run, TEAMS, 4,
        .paths = CTL_PATHS_FIRST);
