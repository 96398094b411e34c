/*
 * config: a program's options from one table; parser, --help and manual come from it. Floor 4.
 *
 * A program lists its options in an X-macro file, e.g. master/core/service/master_options.tbl:
 *   OPT(listen, STRING, "127.0.0.1:7400", 0, 0, "ADDR:PORT", "where to serve; port 0: any")
 *   OPT(lease_ms, U64, "15000", 1000, 600000, "MS", "...")
 * makes its struct from it and a `struct config_option` array. On the command line underscores are
 * dashes (--lease-ms 15000 or --lease-ms=15000); in --config FILE a line is `lease_ms = 15000`,
 * see config_file.h. Command line wins over file wins over default. BOOL takes, on the command
 * line, also nothing (= true). Values are parsed by common/base/text/value.h, and the unit column
 * selects how: S, MS, US, NS   a duration, stored in that unit DIR, FILE       a local path, which
 * may begin with ~ ITEM,...        a list, which may have blanks around its commas A SIZE whose
 * name ends in _rate may end in /s.
 *
 * config_parse refuses every value that is wrong on any machine, the same way in every program: one
 * line on stderr, exit 2.
 */
#ifndef COMMON_CONFIG_H
#define COMMON_CONFIG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/process/log.h"
#include "gfs_err.h"

enum config_type {
    CONFIG_STRING, /* any text; min and max: of its length in bytes */
    CONFIG_SECRET, /* likewise; output shows only whether it is set */
    CONFIG_ADDR,   /* text as addr_resolve takes it; empty only where that is the default */
    CONFIG_ADDRS,  /* one or several of them, as masters_parse takes them; likewise */
    CONFIG_LEVEL,  /* of the log */
    CONFIG_CHOICE, /* one of the words of `unit`, "a|b"; stored as its index */
    CONFIG_U64,
    CONFIG_SIZE,  /* bytes */
    CONFIG_POWER, /* bytes, a power of two */
    CONFIG_BOOL,
};

/* The field of each type. Texts are owned by the config: valid until config_release. */
#define CONFIG_FIELD_STRING const char *
#define CONFIG_FIELD_SECRET const char *
#define CONFIG_FIELD_ADDR   const char *
#define CONFIG_FIELD_ADDRS  const char *
#define CONFIG_FIELD_LEVEL  enum log_level
#define CONFIG_FIELD_CHOICE unsigned
#define CONFIG_FIELD_U64    uint64_t
#define CONFIG_FIELD_SIZE   uint64_t
#define CONFIG_FIELD_POWER  uint64_t
#define CONFIG_FIELD_BOOL   bool

/* A number whose default is this word also accepts it. The program's `derive` may replace it. */
#define CONFIG_AUTO_TEXT "auto"
#define CONFIG_AUTO      UINT64_MAX

struct config_option {
    const char *name; /* with underscores */
    enum config_type type;
    size_t offset;            /* of the field in the program's struct */
    const char *default_text; /* NULL: required */
    uint64_t min, max;        /* of numbers, and of a text's length; both 0: no bounds */
    const char *unit;         /* for help: "DIR", "MS" */
    const char *help;
    bool live; /* may be changed while the program runs */
};

#define CONFIG_WHY_BYTES 512u

/* A section of --help. An option is in the first one that names it, or else in a last section. */
struct config_group {
    const char *title;
    const char *names; /* shell patterns: "listen|audit*" */
};

struct config_program {
    const char *name;     /* "gfs-master" */
    const char *summary;  /* one line */
    const char *examples; /* lines for --help */
    const struct config_option *options;
    size_t option_count;
    /* Replaces each CONFIG_AUTO by a value for this machine, before `check`; may be NULL. */
    void (*derive)(void *values);
    /* Checks that the table cannot express; may be NULL. False: ret_why says why, as in "--name:
     * "value" is not ..." */
    bool (*check)(const void *values, char ret_why[CONFIG_WHY_BYTES]);
    /* Only for --check-config: finds what would keep the program from starting on this machine. May
     * be NULL. */
    bool (*check_here)(const void *values, char ret_why[CONFIG_WHY_BYTES]);
    /* For files with `[NAME]` sections: the section to read, besides the lines before the first
     * one; "": none. NULL: the program's files have no sections. */
    const char *section;
    const struct config_group *groups;
    size_t group_count;
};

enum config_result {
    CONFIG_RUN,       /* values are filled in */
    CONFIG_EXIT_OK,   /* --help, --version, ... was printed, or --check-config found nothing */
    CONFIG_EXIT_USAGE /* one line was printed to stderr: exit 2 */
};

/* Fills `values` (zeroed by the call). Strings live until config_release(program, values). */
enum config_result config_parse(const struct config_program *program, int argc, char **argv,
                                void *values);
void config_release(const struct config_program *program, void *values);
/* Prints all options with their values as key=value pairs into buf, for the start-up log line. */
void config_describe(const struct config_program *program, const void *values, char *buf,
                     size_t buf_bytes);

/* ---- while the program runs ---- */
/* Parses again, into a separate struct, since files may have changed. INVAL: ret_why says what is
 * wrong, and there is nothing to release. */
enum gfs_err config_parse_again(const struct config_program *program, int argc, char **argv,
                                void *values, char ret_why[CONFIG_WHY_BYTES]) GFS_MUST_CHECK;
#define CONFIG_VALUE_TEXT_BYTES 320u /* longer texts are cut */
#define CONFIG_REASON_BYTES     256u

/* Dashes stand for underscores. NULL: there is no such option. */
const struct config_option *config_option_named(const struct config_program *program,
                                                const char *name);
/* The value as config_parse would take it again. */
void config_format(const struct config_option *option, const void *values,
                   char ret_text[CONFIG_VALUE_TEXT_BYTES]);
/* "1 to 16", or "". */
void config_range(const struct config_option *option, char ret_text[CONFIG_VALUE_TEXT_BYTES]);
/* Sets an option marked live. NOT_FOUND: no such option; PERM: not a live one; INVAL: a bad value.
 * ret_reason is set on failure only, and is worded to follow the name or the value. */
enum gfs_err config_set_live(const struct config_program *program, void *values, const char *name,
                             const char *text, char ret_reason[CONFIG_REASON_BYTES]) GFS_MUST_CHECK;

#endif
