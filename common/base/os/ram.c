#include "ram.h"

#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cgroup.h"

static uint64_t read_bytes(const char *dir, const char *name)
{
    long long numbers[2];
    cgroup_read_numbers(dir, name, numbers);
    return numbers[0] > 0 ? (uint64_t)numbers[0] : 0;
}

/* Above memory.high the kernel throttles the process. */
static uint64_t read_limit(const char *dir, bool v2)
{
    return v2 ? cgroup_lower(read_bytes(dir, "memory.max"), read_bytes(dir, "memory.high"))
              : read_bytes(dir, "memory.limit_in_bytes");
}

uint64_t ram_limit_bytes(const char *cgroup_path, const char *mountinfo_path)
{
    static const struct cgroup_controller memory = {"memory", read_limit};
    return cgroup_limit(&memory, cgroup_path, mountinfo_path);
}

uint64_t ram_usable_bytes(void)
{
    /* This uses sysinfo(2): the systemd units hide /proc/meminfo. */
    uint64_t machine_bytes = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
    return cgroup_lower(machine_bytes,
                        ram_limit_bytes("/proc/self/cgroup", "/proc/self/mountinfo"));
}

static thread_local bool uses_huge_pages;

void *ram_alloc_large(size_t bytes)
{
    void *memory = NULL;
    if (posix_memalign(&memory, RAM_HUGE_PAGE_BYTES, bytes) != 0) {
        return NULL;
    }
    if (uses_huge_pages) {
        (void)madvise(memory, bytes, MADV_HUGEPAGE); /* only a hint */
    }
    return memory;
}

void ram_use_huge_pages(bool is_on)
{
    uses_huge_pages = is_on;
}
