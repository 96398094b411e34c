#include "blocked.h"

#include <stdio.h>
#include <string.h>

void blocked_add(struct gfs_blocked *sum, const Gfs__BlockedCopies *part)
{
    if (part == NULL) {
        return;
    }
    if (part->chunks > sum->chunks) {
        snprintf(sum->reason, sizeof(sum->reason), "%s", part->reason);
        snprintf(sum->advice, sizeof(sum->advice), "%s", part->advice);
    }
    sum->chunks += part->chunks;
    sum->bytes += part->bytes;
}

void copy_sized(void *to, size_t to_bytes, const void *from, size_t from_bytes)
{
    if (to_bytes > 0) {
        memset(to, 0, to_bytes);
        memcpy(to, from, to_bytes < from_bytes ? to_bytes : from_bytes);
    }
}
