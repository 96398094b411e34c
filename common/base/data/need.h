/* need: small allocations whose failure could not be reported to anybody. Floor 1. */
#ifndef COMMON_NEED_H
#define COMMON_NEED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdlib.h>

/* malloc that does not fail: it waits for memory, up to a second, and ends the program if there is
 * none then. For small things only, where there is no way to refuse. */
void *need_memory(size_t bytes) __attribute__((malloc, returns_nonnull));

/* The same end, after a library has failed for lack of memory. */
static inline void need_success(bool has_succeeded)
{
    if (!has_succeeded) {
        abort();
    }
}

#endif
