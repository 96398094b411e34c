#include "blocks.h"

#include <assert.h>
#include <endian.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/seal/seal.h"
#include "entry.h"
#include "gfs_limits.h"

#define BLOCK_BYTES ((uint64_t)GFS_BLOCK_SIZE_BYTES)
#define EXTRA_BYTES (sizeof(uint32_t) + SEAL_EXTRA_BYTES)
#define SLOT_BYTES  (BLOCK_BYTES + EXTRA_BYTES)

struct slot {
    uint32_t length;
    uint8_t sealed[BLOCK_BYTES + SEAL_EXTRA_BYTES];
};

uint64_t blocks_stored_bytes(uint64_t size_bytes)
{
    return size_bytes + (howmany(size_bytes, BLOCK_BYTES) * EXTRA_BYTES);
}

uint64_t blocks_content_bytes(uint64_t stored_bytes)
{
    uint64_t rest_bytes = MAX(stored_bytes % SLOT_BYTES, EXTRA_BYTES) - EXTRA_BYTES;
    return (stored_bytes / SLOT_BYTES * BLOCK_BYTES) + rest_bytes;
}

static bool read_block(struct seal *seal, int fd, uint64_t number, uint8_t ret_block[BLOCK_BYTES])
{
    struct slot slot;
    ssize_t got = pread(fd, &slot, SLOT_BYTES, (off_t)(number * SLOT_BYTES));
    size_t len_bytes = got > (ssize_t)EXTRA_BYTES ? le32toh(slot.length) : 0;
    enum gfs_err err = GFS_ERR_CORRUPT;
    if (len_bytes > 0 && len_bytes + EXTRA_BYTES <= (size_t)got) {
        const uint64_t place = htole64(number);
        err = seal_open(seal, &(struct seal_place){&place, sizeof place}, slot.sealed,
                        len_bytes + SEAL_EXTRA_BYTES, ret_block);
    }
    memory_check(err == GFS_OK || err == GFS_ERR_CORRUPT);
    len_bytes = err == GFS_OK ? len_bytes : 0;
    memset(ret_block + len_bytes, 0, BLOCK_BYTES - len_bytes);
    return got >= 0;
}

bool blocks_read(struct seal *seal, int fd, uint64_t offset, void *ret_bytes, size_t len_bytes)
{
    uint8_t block[BLOCK_BYTES];
    for (size_t done = 0; done < len_bytes;) {
        uint64_t at = (offset + done) % BLOCK_BYTES;
        size_t some = MIN(len_bytes - done, BLOCK_BYTES - at);
        if (!read_block(seal, fd, (offset + done) / BLOCK_BYTES, block)) {
            return false;
        }
        memcpy((uint8_t *)ret_bytes + done, block + at, some);
        done += some;
    }
    return true;
}

bool blocks_write(struct seal *seal, int fd, uint64_t offset, const void *bytes, size_t len_bytes)
{
    assert(offset % BLOCK_BYTES == 0 && len_bytes <= BLOCK_BYTES);
    struct slot slot = {.length = htole32((uint32_t)len_bytes)};
    const uint64_t place = htole64(offset / BLOCK_BYTES);
    memory_check(seal_close(seal, &(struct seal_place){&place, sizeof place}, bytes, len_bytes,
                            slot.sealed) == GFS_OK);
    for (size_t at = 0; at < len_bytes + EXTRA_BYTES;) {
        ssize_t done = pwrite(fd, (const char *)&slot + at, len_bytes + EXTRA_BYTES - at,
                              (off_t)(blocks_stored_bytes(offset) + at));
        if (done < 0) {
            return false;
        }
        at += (size_t)done;
    }
    return true;
}
