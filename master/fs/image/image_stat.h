/* image_stat: what a load of the metadata says. Floor 5. */
#ifndef MASTER_IMAGE_STAT_H
#define MASTER_IMAGE_STAT_H

#include <stdint.h>

#define IMAGE_DETAIL_BYTES 256u

struct image_stat {
    uint64_t keys;
    uint64_t inodes;
    uint64_t chunks;
    uint64_t entries;
};

#endif
