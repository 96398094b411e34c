#include "modes.h"

#include <sys/stat.h>

uint32_t modes_limit(uint32_t mode, const struct modes_old *old)
{
    if (old->exists && !(old->mode & S_IRGRP)) {
        mode &= old->mode | ~(uint32_t)S_IRWXG;
    }
    if (old->exists && !(old->mode & S_IROTH)) {
        mode &= old->mode | ~(uint32_t)S_IRWXO;
    }
    return mode;
}

uint32_t modes_limit_other_group(uint32_t mode, const struct modes_old *old)
{
    struct modes_old as_others = *old;
    as_others.mode = (old->mode & ~(uint32_t)S_IRWXG) | (old->mode & S_IRWXO) << 3;
    return modes_limit(modes_limit(mode, old), &as_others);
}
