/* Credentials for fuzz targets, of an authority that is gone when they have been read. */
#ifndef TESTS_FUZZ_CREDENTIALS_H
#define TESTS_FUZZ_CREDENTIALS_H

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "common/auth/auth.h"

#define CREDENTIALS_LIFE_S (365 * 86400)

static inline void credentials_make(const enum auth_role *roles, size_t count,
                                    struct auth **ret_auths)
{
    char dir[] = "/tmp/gfs-fuzz-XXXXXX", command[64], detail[AUTH_DETAIL_BYTES];
    int64_t now_s = (int64_t)time(NULL);
    enum gfs_err err = mkdtemp(dir) ? auth_authority_make(dir, "films", detail) : GFS_ERR_LOCAL;

    for (size_t i = 0; !err && i < count; i++) {
        const struct auth_subject subject = {.role = roles[i], .name = "x"};
        char path[AUTH_PATH_BYTES];

        err = auth_issue(dir, &subject, now_s - 1, now_s + CREDENTIALS_LIFE_S, path, detail);
        if (!err)
            err = auth_new(path, &ret_auths[i], detail);
    }
    assert(!err);
    snprintf(command, sizeof(command), "rm -r %s", dir);
    if (system(command) != 0)
        abort();
}

#endif
