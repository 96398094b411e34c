/* cgroup: finds the limits of a process's control groups, v1 or v2. Layer 2. Reads /sys. */
#ifndef COMMON_CGROUP_H
#define COMMON_CGROUP_H

#include <stdbool.h>
#include <stdint.h>

struct cgroup_controller {
    const char *name;
    uint64_t (*read_limit)(const char *dir, bool v2); /* of one group; 0: none */
};

/* The lowest limit of the process's group and of its visible ancestors. The paths name files like
 * /proc/self/cgroup and /proc/self/mountinfo. 0: there is none, or it cannot be read. */
uint64_t cgroup_limit(const struct cgroup_controller *controller, const char *cgroup_path,
                      const char *mountinfo_path);
/* The first two numbers of a file; 0 for one that is missing, as after "max". */
void cgroup_read_numbers(const char *dir, const char *name, long long ret_numbers[2]);
/* The lower of two limits, where 0 is none. */
uint64_t cgroup_lower(uint64_t a, uint64_t b);

#endif
