/*
 * sim_limits: the masters' memory. In runs that do not rely on the trash, it yields to a tiny
 * metadata_memory. Requests keep the real limit, so none is refused.
 */
#include "master/fs/trash/trash.h"
#include "master/fs/tree/tree.h"
#include "sim_int.h"

#define RAM_BYTES  (8ULL << 30)
#define TINY_BYTES 1024ULL

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
uint64_t __wrap_ram_usable_bytes(void);
bool __real_ns_yield_is_due(struct namespace *ns, const struct ns_yield *yield);
bool __wrap_ns_yield_is_due(struct namespace *ns, const struct ns_yield *yield);
bool __real_ns_yield_run(struct namespace *ns, struct ns_yield *yield, bool may_evict,
                         uint32_t look, int64_t now_ms, struct changes *changes);
bool __wrap_ns_yield_run(struct namespace *ns, struct ns_yield *yield, bool may_evict,
                         uint32_t look, int64_t now_ms, struct changes *changes);

uint64_t __wrap_ram_usable_bytes(void)
{
    return RAM_BYTES;
}

/* Returns the real limit. */
static uint64_t lower_limit(struct namespace *ns)
{
    uint64_t real_bytes = ns_limit_use(ns, LIMIT_METADATA_MEMORY).max;
    if (!sim_keeps_trash()) {
        ns_set_memory_limits(ns, TINY_BYTES << sim->options.seed % 5, 0);
    }
    return real_bytes;
}

bool __wrap_ns_yield_is_due(struct namespace *ns, const struct ns_yield *yield)
{
    uint64_t real_bytes = lower_limit(ns);
    bool is_due = __real_ns_yield_is_due(ns, yield);
    ns_set_memory_limits(ns, real_bytes, 0);
    return is_due;
}

bool __wrap_ns_yield_run(struct namespace *ns, struct ns_yield *yield, bool may_evict,
                         uint32_t look, int64_t now_ms, struct changes *changes)
{
    uint64_t real_bytes = lower_limit(ns);
    bool more = __real_ns_yield_run(ns, yield, may_evict, look, now_ms, changes);
    ns_set_memory_limits(ns, real_bytes, 0);
    return more;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
