/*
 * base: general utilities that know nothing of the service: buffers, CRCs, addresses, files, signal
 * masks of threads, allocation that cannot fail. Door of common/base. Errors (err.c) are declared
 * in include/gfs_err.h. Floor 2.
 */
#ifndef COMMON_BASE_H
#define COMMON_BASE_H

#include "acl.h"
#include "acl_xattr.h"
#include "block_crc.h"
#include "common/base/data/data.h"
#include "common/base/os/os.h"
#include "common/base/text/text.h"
#include "crc.h"
#include "per_second.h"
#include "version.h"

#endif
