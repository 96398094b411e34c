/*
 * config_parse: the option table turned into a parser. Values are set in three rounds, later ones
 * winning: defaults, the file of --config, the command line. Floor 4.
 */
#include "config_int.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "common/masters/masters.h"

#ifndef GFS_VERSION_TEXT
#define GFS_VERSION_TEXT "unknown"
#endif

#define CONFIG_LINE_BYTES  4096
#define CONFIG_OPTIONS_MAX 128
#define CONFIG_CHECK       "--check-config"

#define CONFIG_BYTE_ORDER_MARK "\xef\xbb\xbf"

struct config_parse {
    const struct config_program *program;
    void *values;
    char *ret_why; /* CONFIG_WHY_BYTES; NULL: standard error */
    bool given[CONFIG_OPTIONS_MAX];
    bool is_elsewhere, has_section; /* in another section; the wanted section was seen */
};

static void config_complain(const struct config_parse *parse, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
static void config_complain(const struct config_parse *parse, const char *fmt, ...)
{
    char text[CONFIG_LINE_BYTES + CONFIG_REASON_BYTES];
    va_list args;

    va_start(args, fmt);
    vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    if (parse->ret_why)
        snprintf(parse->ret_why, CONFIG_WHY_BYTES, "%.*s", (int)CONFIG_WHY_BYTES - 1, text);
    else
        fprintf(stderr, "%s: %s (see --help)\n", parse->program->name, text);
}

/* name_len bytes of name, dashes standing for underscores. */
static const struct config_option *config_find(const struct config_program *program,
                                               const char *name, size_t name_len)
{
    for (size_t i = 0; i < program->option_count; i++) {
        const struct config_option *option = &program->options[i];
        size_t at = 0;

        while (at < name_len && option->name[at] &&
               (option->name[at] == name[at] || (option->name[at] == '_' && name[at] == '-')))
            at++;
        if (at == name_len && option->name[at] == '\0')
            return option;
    }
    return NULL;
}

/* where: "", or the line of a file; dashes: those before the name, or "". */
static void config_unknown(const struct config_parse *parse, const char *where, const char *dashes,
                           const char *name, size_t name_len)
{
    const struct config_program *program = parse->program;
    struct nearest nearest = nearest_to(name, name_len);
    char meant[64], hint[96] = "";

    for (size_t i = 0; i < program->option_count; i++)
        nearest_try(&nearest, program->options[i].name);
    if (nearest.best) {
        snprintf(meant, sizeof(meant), "%s", nearest.best);
        if (dashes[0])
            config_dashed(nearest.best, meant, sizeof(meant));
        snprintf(hint, sizeof(hint), "; did you mean %s%s?", dashes, meant);
    }
    config_complain(parse, "%sunknown option %s%.*s%s", where, dashes, (int)name_len, name, hint);
}

static void *config_field(void *values, const struct config_option *option)
{
    return (char *)values + option->offset;
}

static bool config_parse_bool(const char *text, bool *ret_value)
{
    static const char *const words[] = {"false", "true", "no", "yes", "0", "1", "off", "on"};

    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
        if (strcmp(text, words[i]) == 0) {
            *ret_value = i % 2 == 1;
            return true;
        }
    return false;
}

static bool config_parse_u64(const char *text, bool with_suffix, uint64_t *ret_value)
{
    static const char suffixes[] = "KMGT";
    unsigned long long value;
    const char *suffix;
    char *end;

    if (text[0] < '0' || text[0] > '9')
        return false;
    errno = 0;
    value = strtoull(text, &end, 10);
    if (errno)
        return false;
    if (with_suffix && *end && (suffix = strchr(suffixes, toupper((unsigned char)*end)))) {
        unsigned shift = 10 * (unsigned)(suffix - suffixes + 1);

        if (value > UINT64_MAX >> shift)
            return false;
        value <<= shift;
        end++;
    }
    if (*end)
        return false;
    *ret_value = value;
    return true;
}

static bool config_set_number(const struct config_option *option, void *field, const char *text,
                              char *ret_reason)
{
    char min[32], max[32];
    uint64_t value;

    if (!config_parse_u64(text, config_is_size(option), &value)) {
        snprintf(ret_reason, CONFIG_REASON_BYTES,
                 config_is_size(option)
                     ? "is not a size: a whole number, then K, M, G, T or nothing"
                     : "is not a whole number");
        return false;
    }
    if ((option->min || option->max) && (value < option->min || value > option->max)) {
        config_format_number(option, option->min, min, sizeof(min));
        config_format_number(option, option->max, max, sizeof(max));
        snprintf(ret_reason, CONFIG_REASON_BYTES, "is out of range: %s to %s", min, max);
        return false;
    }
    if (option->type == CONFIG_POWER && (value & (value - 1))) {
        snprintf(ret_reason, CONFIG_REASON_BYTES, "is not a power of two");
        return false;
    }
    *(uint64_t *)field = value;
    return true;
}

static bool config_set_text(const struct config_option *option, char **field, const char *text,
                            char *ret_reason)
{
    bool may_be_empty = option->default_text && !option->default_text[0];
    size_t len = strlen(text);
    char *copy;

    if (option->type == CONFIG_ADDR && !(len == 0 ? may_be_empty : addr_is_valid(text))) {
        snprintf(ret_reason, CONFIG_REASON_BYTES, "is not an address: HOST:PORT");
        return false;
    }
    if (option->max && (len < option->min || len > option->max)) {
        snprintf(ret_reason, CONFIG_REASON_BYTES, "has %zu bytes: %" PRIu64 " to %" PRIu64, len,
                 option->min, option->max);
        return false;
    }
    if (option->type == CONFIG_ADDRS && !(len == 0 ? may_be_empty : masters_is_valid(text))) {
        snprintf(ret_reason, CONFIG_REASON_BYTES,
                 "is not an address, or a list of up to %u: HOST:PORT,HOST:PORT", MASTERS_MAX);
        return false;
    }
    copy = strdup(text);
    if (!copy) {
        snprintf(ret_reason, CONFIG_REASON_BYTES, "does not fit in memory");
        return false;
    }
    free(*field);
    *field = copy;
    return true;
}

static bool config_set_choice(const struct config_option *option, unsigned *field, const char *text,
                              char *ret_reason)
{
    const char *word;
    size_t len = 0;

    for (unsigned place = 0; (word = config_word(option, place, &len)); place++)
        if (strlen(text) == len && memcmp(text, word, len) == 0) {
            *field = place;
            return true;
        }
    snprintf(ret_reason, CONFIG_REASON_BYTES, "is none of %s", option->unit);
    return false;
}

/* false: ret_reason says why, to follow the value's text. */
static bool config_set(void *values, const struct config_option *option, const char *text,
                       char *ret_reason)
{
    void *field = config_field(values, option);

    switch (option->type) {
    case CONFIG_STRING:
    case CONFIG_SECRET:
    case CONFIG_ADDR:
    case CONFIG_ADDRS:
        return config_set_text(option, field, text, ret_reason);
    case CONFIG_LEVEL:
        if (log_level_parse(text, field))
            return true;
        snprintf(ret_reason, CONFIG_REASON_BYTES, "is not debug, info, warn or error");
        return false;
    case CONFIG_CHOICE:
        return config_set_choice(option, field, text, ret_reason);
    case CONFIG_BOOL:
        if (config_parse_bool(text, field))
            return true;
        snprintf(ret_reason, CONFIG_REASON_BYTES, "is neither true nor false");
        return false;
    case CONFIG_U64:
    case CONFIG_SIZE:
    case CONFIG_POWER:
        return config_set_number(option, field, text, ret_reason);
    }
    return false;
}

static char *config_trim(char *text)
{
    char *end;

    text += strspn(text, " \t\r\n");
    end = text + strlen(text);
    while (end > text && strchr(" \t\r\n", end[-1]))
        end--;
    *end = '\0';
    return text;
}

/* The name in "[NAME]", or NULL. */
static const char *config_section_name(const struct config_program *program, char *line)
{
    size_t len = strlen(line);

    if (!program->section || line[0] != '[' || line[len - 1] != ']')
        return NULL;
    line[len - 1] = '\0';
    return config_trim(line + 1);
}

static bool config_parse_line(struct config_parse *parse, const char *path, unsigned line_number,
                              char *line)
{
    const struct config_option *option;
    char reason[CONFIG_REASON_BYTES];
    const char *section;
    char *name, *value, *equals;

    name = config_trim(line);
    if (name[0] == '\0' || name[0] == '#')
        return true;
    section = config_section_name(parse->program, name);
    if (section) {
        parse->is_elsewhere = strcmp(section, parse->program->section) != 0;
        parse->has_section |= !parse->is_elsewhere;
    }
    if (section || parse->is_elsewhere)
        return true;
    equals = strchr(name, '=');
    if (!equals) {
        config_complain(parse, "%s:%u: a line is `name = value`", path, line_number);
        return false;
    }
    *equals = '\0';
    name = config_trim(name);
    value = equals + 1;
    if (strstr(value, " #"))
        *strstr(value, " #") = '\0';
    value = config_trim(value);
    option = config_find(parse->program, name, strlen(name));
    if (!option) {
        snprintf(reason, sizeof(reason), "%s:%u: ", path, line_number);
        config_unknown(parse, reason, "", name, strlen(name));
        return false;
    }
    if (!config_set(parse->values, option, value, reason)) {
        config_complain(parse, "%s:%u: %s: \"%s\" %s", path, line_number, name, value, reason);
        return false;
    }
    parse->given[option - parse->program->options] = true;
    return true;
}

static bool config_parse_file(struct config_parse *parse, const char *path)
{
    char line[CONFIG_LINE_BYTES];
    FILE *file = fopen(path, "re");
    unsigned line_number = 0;
    bool ok = true;

    if (!file) {
        config_complain(parse, "cannot open %s: %s", path, strerror(errno));
        return false;
    }
    while (ok && fgets(line, sizeof(line), file)) {
        if (line_number++ == 0 && strncmp(line, CONFIG_BYTE_ORDER_MARK, 3) == 0)
            memset(line, ' ', 3); /* some editors write one */
        if (strlen(line) == sizeof(line) - 1) {
            config_complain(parse, "%s:%u: line too long", path, line_number);
            ok = false;
        } else {
            ok = config_parse_line(parse, path, line_number, line);
        }
    }
    if (ok && ferror(file)) {
        config_complain(parse, "cannot read %s: %s", path, strerror(errno));
        ok = false;
    }
    fclose(file);
    if (ok && parse->program->section && parse->program->section[0] && !parse->has_section) {
        config_complain(parse, "%s: there is no [%s]", path, parse->program->section);
        ok = false;
    }
    return ok;
}

/* What the command line's argument at *at says: name and value, *at moved past them. */
struct config_arg {
    const char *name; /* without dashes */
    size_t name_len;
    const char *value; /* NULL: none */
    const struct config_option *option;
    bool is_config;
};

static bool config_next_arg(const struct config_parse *parse, int argc, char **argv, int *at,
                            struct config_arg *ret_arg)
{
    const char *text = argv[(*at)++], *equals;
    bool dummy;

    if (strncmp(text, "--", 2) != 0 || text[2] == '\0') {
        config_complain(parse, "unexpected argument %s", text);
        return false;
    }
    memset(ret_arg, 0, sizeof(*ret_arg));
    ret_arg->name = text + 2;
    equals = strchr(text, '=');
    ret_arg->name_len = equals ? (size_t)(equals - text - 2) : strlen(text + 2);
    ret_arg->is_config = ret_arg->name_len == 6 && strncmp(ret_arg->name, "config", 6) == 0;
    ret_arg->option = config_find(parse->program, ret_arg->name, ret_arg->name_len);
    if (!ret_arg->option && !ret_arg->is_config) {
        config_unknown(parse, "", "--", ret_arg->name, ret_arg->name_len);
        return false;
    }
    if (equals) {
        ret_arg->value = equals + 1;
    } else if (ret_arg->option && ret_arg->option->type == CONFIG_BOOL) {
        ret_arg->value = "true";
        if (*at < argc && config_parse_bool(argv[*at], &dummy))
            ret_arg->value = argv[(*at)++];
    } else if (*at < argc) {
        ret_arg->value = argv[(*at)++];
    } else {
        config_complain(parse, "option --%s needs a value", ret_arg->name);
        return false;
    }
    return true;
}

static bool config_parse_args(struct config_parse *parse, int argc, char **argv, bool files)
{
    char reason[CONFIG_REASON_BYTES];
    struct config_arg arg;

    for (int at = 1; at < argc;) {
        if (strcmp(argv[at], CONFIG_CHECK) == 0) {
            at++;
            continue;
        }
        if (!config_next_arg(parse, argc, argv, &at, &arg))
            return false;
        if (files) {
            if (arg.is_config && !config_parse_file(parse, arg.value))
                return false;
            continue;
        }
        if (arg.is_config)
            continue;
        if (!config_set(parse->values, arg.option, arg.value, reason)) {
            config_complain(parse, "--%.*s: \"%s\" %s", (int)arg.name_len, arg.name, arg.value,
                            reason);
            return false;
        }
        parse->given[arg.option - parse->program->options] = true;
    }
    return true;
}

static bool config_set_defaults(struct config_parse *parse)
{
    char reason[CONFIG_REASON_BYTES];

    for (size_t i = 0; i < parse->program->option_count; i++) {
        const struct config_option *option = &parse->program->options[i];

        if (option->default_text &&
            !config_set(parse->values, option, option->default_text, reason)) {
            config_complain(parse, "default of %s: \"%s\" %s", option->name, option->default_text,
                            reason);
            return false;
        }
    }
    return true;
}

static bool config_has_required(const struct config_parse *parse)
{
    char name[64];

    for (size_t i = 0; i < parse->program->option_count; i++)
        if (!parse->program->options[i].default_text && !parse->given[i]) {
            config_dashed(parse->program->options[i].name, name, sizeof(name));
            config_complain(parse, "missing option --%s", name);
            return false;
        }
    return true;
}

static void config_zero(const struct config_program *program, void *values)
{
    for (size_t i = 0; i < program->option_count; i++) {
        void *field = config_field(values, &program->options[i]);

        switch (program->options[i].type) {
        case CONFIG_STRING:
        case CONFIG_SECRET:
        case CONFIG_ADDR:
        case CONFIG_ADDRS:
            *(char **)field = NULL;
            break;
        case CONFIG_LEVEL:
            *(enum log_level *)field = LOG_INFO;
            break;
        case CONFIG_CHOICE:
            *(unsigned *)field = 0;
            break;
        case CONFIG_BOOL:
            *(bool *)field = false;
            break;
        case CONFIG_U64:
        case CONFIG_SIZE:
        case CONFIG_POWER:
            *(uint64_t *)field = 0;
            break;
        }
    }
}

/* Sets defaults, parses files and arguments, and checks the result. */
static bool config_read(struct config_parse *parse, int argc, char **argv)
{
    const struct config_program *program = parse->program;
    char reason[CONFIG_WHY_BYTES];

    config_zero(program, parse->values);
    if (program->option_count > CONFIG_OPTIONS_MAX) {
        config_complain(parse, "too many options in the table");
        return false;
    }
    if (config_set_defaults(parse) && config_parse_args(parse, argc, argv, true) &&
        config_parse_args(parse, argc, argv, false) && config_has_required(parse)) {
        if (!program->check || program->check(parse->values, reason))
            return true;
        config_complain(parse, "%s", reason);
    }
    config_release(program, parse->values);
    return false;
}

/* The rest of --check-config, after parsing succeeded. */
static enum config_result config_check_here(const struct config_parse *parse)
{
    const struct config_program *program = parse->program;
    char why[CONFIG_WHY_BYTES];
    bool good = !program->check_here || program->check_here(parse->values, why);

    if (good) {
        config_print_checked(program, parse->values);
    } else {
        config_complain(parse, "%s", why);
    }
    config_release(program, parse->values);
    return good ? CONFIG_EXIT_OK : CONFIG_EXIT_USAGE;
}

enum config_result config_parse(const struct config_program *program, int argc, char **argv,
                                void *values)
{
    struct config_parse parse = {.program = program, .values = values};
    bool only_checks = false;

    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--help") == 0 || strcmp(argv[i], "-h") == 0) {
            config_print_help(program);
            return CONFIG_EXIT_OK;
        }
        if (strcmp(argv[i], "--help-markdown") == 0) {
            config_print_markdown(program);
            return CONFIG_EXIT_OK;
        }
        if (strcmp(argv[i], "--version") == 0) {
            printf("%s %s\n", program->name, GFS_VERSION_TEXT);
            fflush(stdout);
            return CONFIG_EXIT_OK;
        }
        only_checks |= strcmp(argv[i], CONFIG_CHECK) == 0;
    }
    if (!config_read(&parse, argc, argv))
        return CONFIG_EXIT_USAGE;
    return only_checks ? config_check_here(&parse) : CONFIG_RUN;
}

enum gfs_err config_parse_again(const struct config_program *program, int argc, char **argv,
                                void *values, char ret_why[CONFIG_WHY_BYTES])
{
    struct config_parse parse = {.program = program, .values = values, .ret_why = ret_why};

    return config_read(&parse, argc, argv) ? GFS_OK : GFS_ERR_INVAL;
}

void config_release(const struct config_program *program, void *values)
{
    for (size_t i = 0; i < program->option_count; i++) {
        if (config_is_text(&program->options[i])) {
            char **field = config_field(values, &program->options[i]);

            free(*field);
            *field = NULL;
        }
    }
}

/* ---- while the program runs ---- */

const struct config_option *config_option_named(const struct config_program *program,
                                                const char *name)
{
    return config_find(program, name, strlen(name));
}

enum gfs_err config_set_live(const struct config_program *program, void *values, const char *name,
                             const char *text, char ret_reason[CONFIG_REASON_BYTES])
{
    const struct config_option *option = config_option_named(program, name);

    if (!option) {
        snprintf(ret_reason, CONFIG_REASON_BYTES, "is not an option of %s", program->name);
        return GFS_ERR_NOT_FOUND;
    }
    /* Strings cannot be replaced: other code may still point to them. */
    if (!option->live || config_is_text(option)) {
        snprintf(ret_reason, CONFIG_REASON_BYTES, "is read at start only");
        return GFS_ERR_PERM;
    }
    return config_set(values, option, text, ret_reason) ? GFS_OK : GFS_ERR_INVAL;
}
