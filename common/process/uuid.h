/* uuid: random identifiers (version 4); text_codec.h formats them. Floor 4. */
#ifndef COMMON_UUID_H
#define COMMON_UUID_H

#include <stdbool.h>
#include <stdint.h>

#include "gfs_limits.h"

void uuid_make(uint8_t ret_uuid[GFS_UUID_BYTES]); /* random, version 4 */
bool uuid_parse(const char *text, uint8_t ret_uuid[GFS_UUID_BYTES]);
bool uuid_is_zero(const uint8_t uuid[GFS_UUID_BYTES]);

#endif
