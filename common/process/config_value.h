/* config_value: converts the text of one option to its value, and checks it. Floor 4. */
#ifndef COMMON_CONFIG_VALUE_H
#define COMMON_CONFIG_VALUE_H

#include "config.h"

/* Stores the value in its field of `values`. On failure the field is unchanged, and ret_reason is
 * worded to follow the quoted text. */
bool config_value_set(void *values, const struct config_option *option, const char *text,
                      char ret_reason[CONFIG_REASON_BYTES]);
/* Whether the value names a local file or directory. */
bool config_value_is_path(const struct config_option *option);

#endif
