/* cs_options: the options of gfs-chunkserver, from chunkserver_options.tbl. Floor 6. */
#ifndef CHUNKSERVER_CS_OPTIONS_H
#define CHUNKSERVER_CS_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/process/process.h"

struct cs_options {
#define OPT(name, type, text, min, max, unit, help) CONFIG_FIELD_##type name;
#include "chunkserver_options.tbl"
#undef OPT
    struct auth *auth; /* what --credential names; NULL: none */
};

extern const struct config_program cs_options_program;

/* Sets the thread counts that are CONFIG_AUTO. Parsing does that for the cores of this process. */
void cs_options_fit(struct cs_options *options, unsigned cores);

#endif
