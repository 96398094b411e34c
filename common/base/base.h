/*
 * base: general utilities that know nothing of the service: buffers, CRCs, addresses, files, signal
 * masks of threads, allocation that cannot fail. Door of common/base. Errors (err.c) are declared
 * in include/gfs_err.h. Floor 2.
 */
#ifndef COMMON_BASE_H
#define COMMON_BASE_H

#include "acl.h"
#include "acl_xattr.h"
#include "addr.h"
#include "arena.h"
#include "array.h"
#include "block_crc.h"
#include "bucket_name.h"
#include "buf.h"
#include "byte_order.h"
#include "cores.h"
#include "crc.h"
#include "dir_next.h"
#include "errno_to.h"
#include "escape.h"
#include "idioms.h"
#include "ip.h"
#include "json_text.h"
#include "known_hosts.h"
#include "label.h"
#include "machine.h"
#include "mountinfo.h"
#include "nearest.h"
#include "need.h"
#include "per_second.h"
#include "ram.h"
#include "retention_mode.h"
#include "scatter.h"
#include "schedule.h"
#include "secret_file.h"
#include "text_codec.h"
#include "text_copy.h"
#include "text_file.h"
#include "thread_background.h"
#include "thread_start.h"
#include "utf8.h"
#include "value.h"
#include "varint.h"
#include "version.h"
#include "whole_file.h"

#endif
