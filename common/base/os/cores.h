/* cores: how many processor cores this process may use. Floor 2. Reads /proc and /sys. */
#ifndef COMMON_CORES_H
#define COMMON_CORES_H

/* The cores of its affinity mask, or fewer if its cgroup has a CPU quota. At least 1. */
unsigned cores_usable(void);

/* The lowest CPU quota of a process's cgroup and of its visible ancestors, in cgroup v1 or v2,
 * rounded up to whole cores. The arguments name files like /proc/self/cgroup and
 * /proc/self/mountinfo. 0: there is none, or it cannot be read. */
unsigned cores_quota(const char *cgroup_path, const char *mountinfo_path);

#endif
