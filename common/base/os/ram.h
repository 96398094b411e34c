/* ram: how much memory this process may use. Layer 2. Reads /proc and /sys. */
#ifndef COMMON_RAM_H
#define COMMON_RAM_H

#include <stdint.h>

/* The machine's memory, or less if the cgroup has a limit. Swap space does not count. */
uint64_t ram_usable_bytes(void);
/* The cgroup's limit; arguments and result as for cgroup_limit. */
uint64_t ram_limit_bytes(const char *cgroup_path, const char *mountinfo_path);

#endif
