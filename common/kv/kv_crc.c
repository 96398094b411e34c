/*
 * kv_crc: LevelDB's checksum, by the processor's instruction. Floor 4.
 *
 * Debian's LevelDB computes CRC-32C with tables. Where a program is linked with the static library,
 * the linker sends its calls of leveldb::crc32c::Extend here (--wrap, see the Makefile). The values
 * are the same, and so are the files. Decision 49.
 */
#include "common/base/base.h"

uint32_t kv_crc_extend(uint32_t crc, const char *data,
                       size_t len_bytes) __asm__("__wrap__ZN7leveldb6crc32c6ExtendEjPKcm");

uint32_t kv_crc_extend(uint32_t crc, const char *data, size_t len_bytes)
{
    return crc32c(crc, data, len_bytes);
}
