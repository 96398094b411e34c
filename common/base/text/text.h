/* text: parsing, validating and escaping names and values. Public header of common/base/text.
 * Layer 1. */
#ifndef COMMON_BASE_TEXT_MODULE_H
#define COMMON_BASE_TEXT_MODULE_H

#include "bucket_name.h"
#include "escape.h"
#include "json_text.h"
#include "label.h"
#include "machine.h"
#include "nearest.h"
#include "retention_mode.h"
#include "schedule.h"
#include "text_codec.h"
#include "text_copy.h"
#include "utf8.h"
#include "value.h"

#endif
