/* options: the command line and configuration file of gfs-s3. */
#ifndef S3_OPTIONS_H
#define S3_OPTIONS_H

#include "common/process/process.h"

struct options {
#define OPT(name, type, default_text, min, max, unit, help) CONFIG_FIELD_##type name;
#include "s3_options.tbl"
#undef OPT
};

extern const struct config_program options_program;

#endif
