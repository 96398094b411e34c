/* config_int: what the files of config and reload share. Floor 4. */
#ifndef COMMON_CONFIG_INT_H
#define COMMON_CONFIG_INT_H

#include "config.h"

#include <stddef.h>

bool config_is_text(const struct config_option *option);
/* The word of a CHOICE at that index, and its length; NULL: out of range. */
const char *config_word(const struct config_option *option, unsigned place, size_t *ret_len);
bool config_is_size(const struct config_option *option);
void config_zero(const struct config_program *program, void *values);
/* Into a zeroed struct of the same kind; config_release frees it. */
enum gfs_err config_copy(const struct config_program *program, const void *values,
                         void *ret_copy) GFS_MUST_CHECK;
bool config_is_same(const struct config_option *option, const void *a, const void *b);
/* The option's name as on the command line. */
void config_dashed(const char *name, char *buf, size_t buf_bytes);
/* "--lease-ms MS" */
void config_usage(const struct config_option *option, char *buf, size_t buf_bytes);
void config_print_help(const struct config_program *program);
/* The result of --check-config: one line, then the effective value of every option. */
void config_print_checked(const struct config_program *program, const void *values);
void config_print_markdown(const struct config_program *program);

#endif
