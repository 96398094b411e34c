/*
 * chain: errors and timeouts along a push chain. Floor 5, pure. The failing server's address must
 * reach the client unchanged from any depth.
 */
#ifndef CHUNKSERVER_CHAIN_H
#define CHUNKSERVER_CHAIN_H

#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"

/* Maps the next server's err and detail to our own reply. detail_bytes: size of ret_detail. */
enum gfs_err chain_failure(const char *next_addr, enum gfs_err err, const char *detail,
                           char *ret_detail, size_t detail_bytes) GFS_MUST_CHECK;
/* Timeout for the next server, short enough that it answers before our caller gives up on us. */
uint32_t chain_timeout_ms(uint64_t now_ms, uint64_t deadline_ms);

#endif
