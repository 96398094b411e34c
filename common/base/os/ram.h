/* ram: how much memory this process may use, and huge pages. Layer 2. Reads /proc and /sys. */
#ifndef COMMON_RAM_H
#define COMMON_RAM_H

#include <stddef.h>
#include <stdint.h>

/* The machine's memory, or less if the cgroup has a limit. Swap space does not count. */
uint64_t ram_usable_bytes(void);
/* The cgroup's limit; arguments and result as for cgroup_limit. */
uint64_t ram_limit_bytes(const char *cgroup_path, const char *mountinfo_path);

#define RAM_HUGE_PAGE_BYTES (2U << 20U)
/* Like malloc, but aligned to a huge page. */
void *ram_alloc_large(size_t bytes);
/* While this is on, the calling thread's large allocations ask for transparent huge pages. Their
 * first use may wait for the kernel to compact memory, so it is not for a loop that serves. */
void ram_use_huge_pages(bool is_on);

#endif
