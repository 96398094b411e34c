#include "cores.h"

#include <sched.h>
#include <unistd.h>

#include "cgroup.h"

#define CORES_MASK_MAX 8192 /* the kernel's highest NR_CPUS */

static uint64_t dir_quota(const char *dir, bool v2)
{
    long long quota[2];
    long long period[2];
    cgroup_read_numbers(dir, v2 ? "cpu.max" : "cpu.cfs_quota_us", quota);
    if (v2) {
        period[0] = quota[1];
    } else {
        cgroup_read_numbers(dir, "cpu.cfs_period_us", period);
    }
    if (quota[0] <= 0 || period[0] <= 0) {
        return 0;
    }
    long long cores = (quota[0] - 1) / period[0] + 1;
    return cores < CORES_MASK_MAX ? (unsigned)cores : CORES_MASK_MAX;
}

unsigned cores_quota(const char *cgroup_path, const char *mountinfo_path)
{
    static const struct cgroup_controller cpu = {"cpu", dir_quota};
    return (unsigned)cgroup_limit(&cpu, cgroup_path, mountinfo_path);
}

unsigned cores_usable(void)
{
    cpu_set_t mask[CORES_MASK_MAX / CPU_SETSIZE];
    long cores = sched_getaffinity(0, sizeof(mask), mask) == 0 ? CPU_COUNT_S(sizeof(mask), mask)
                                                               : sysconf(_SC_NPROCESSORS_ONLN);
    return (unsigned)cgroup_lower(cores > 0 ? (unsigned)cores : 1,
                                  cores_quota("/proc/self/cgroup", "/proc/self/mountinfo"));
}
