/* data: allocation, buffers, and numbers as bytes. Public header of common/base/data. Layer 1. */
#ifndef COMMON_BASE_DATA_MODULE_H
#define COMMON_BASE_DATA_MODULE_H

#include "arena.h"
#include "array.h"
#include "buf.h"
#include "byte_order.h"
#include "idioms.h"
#include "need.h"
#include "scatter.h"
#include "varint.h"

#endif
