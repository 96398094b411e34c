#include "option_texts.h"

#include <stddef.h>

const struct args_option args_options[CTL_OPTION_COUNT] = {
#define CTL_OPTION(id, ...) {__VA_ARGS__},
#include "command_options.tbl"
#undef CTL_OPTION
};
