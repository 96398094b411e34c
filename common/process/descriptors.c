/* The limit on open files and its shares. See the header. */
#include "descriptors.h"

#include <dirent.h>
#include <stdio.h>
#include <sys/resource.h>

#define DESCRIPTORS_TABLES_SHARE 5u
#define DESCRIPTORS_OTHERS       64u

void descriptors_raise(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < limit.rlim_max) {
        limit.rlim_cur = limit.rlim_max;
        int rc = setrlimit(RLIMIT_NOFILE, &limit);

        (void)rc; /* on failure the current limit stays */
    }
}

uint32_t descriptors_limit(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) < 0 || limit.rlim_cur > INT32_MAX)
        return INT32_MAX;
    return (uint32_t)limit.rlim_cur;
}

/* 0 where /proc is missing: the reserve still holds, see the header. */
uint32_t descriptors_in_use(void)
{
    DIR *dir = opendir("/proc/self/fd");
    uint32_t count = 0;

    if (!dir)
        return 0;
    for (const struct dirent *entry = readdir(dir); entry; entry = readdir(dir))
        count += entry->d_name[0] != '.';
    closedir(dir);
    return count - 1; /* the listing's own */
}

enum gfs_err descriptors_plan(uint64_t conn_max, struct descriptors *ret_plan,
                              char ret_detail[DESCRIPTORS_DETAIL_BYTES])
{
    uint32_t limit = descriptors_limit(), in_use = descriptors_in_use();
    uint32_t kept = limit / DESCRIPTORS_TABLES_SHARE + DESCRIPTORS_OTHERS;
    uint32_t wanted = conn_max < DESCRIPTORS_CONN_MIN ? (uint32_t)conn_max : DESCRIPTORS_CONN_MIN;

    if (limit < kept + in_use + wanted) {
        snprintf(ret_detail, DESCRIPTORS_DETAIL_BYTES,
                 "the limit of %u open files is too low: %u are in use and %u kept for the store; "
                 "raise it to 1024 or more (ulimit -n, LimitNOFILE= of systemd)",
                 limit, in_use, kept);
        return GFS_ERR_LOCAL;
    }
    ret_plan->limit = limit;
    ret_plan->conn_below = limit - kept;
    ret_plan->conn_max = limit - kept - in_use;
    if (ret_plan->conn_max > conn_max)
        ret_plan->conn_max = (uint32_t)conn_max;
    return GFS_OK;
}
