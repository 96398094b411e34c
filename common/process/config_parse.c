/*
 * config_parse: the option table turned into a parser. Values are set in three rounds, later ones
 * winning: defaults, the file of --config, the command line. Floor 4.
 */
#include "config_int.h"

#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/cmdline/cmdline.h"
#include "config_file.h"
#include "config_value.h"

#define CONFIG_OPTIONS_MAX 128
#define CONFIG_CHECK       "--check-config"

struct config_parse {
    const struct config_program *program;
    void *values;
    char *ret_why; /* CONFIG_WHY_BYTES; NULL: standard error */
    bool given[CONFIG_OPTIONS_MAX];
    unsigned set_on_line[CONFIG_OPTIONS_MAX]; /* in the current file and section; 0: not set */
};

static void __attribute__((format(printf, 2, 3)))
config_complain(const struct config_parse *parse, const char *fmt, ...)
{
    char text[CONFIG_LINE_BYTES + CONFIG_REASON_BYTES], safe[sizeof(text)];
    va_list args;

    va_start(args, fmt);
    vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    escape_text(safe, sizeof(safe), text);
    if (parse->ret_why)
        snprintf(parse->ret_why, CONFIG_WHY_BYTES, "%.*s", (int)CONFIG_WHY_BYTES - 1, safe);
    else
        fprintf(stderr, "%s: %s (see --help)\n", parse->program->name, safe);
}

static void __attribute__((format(printf, 2, 3)))
config_warn(const struct config_parse *parse, const char *fmt, ...)
{
    char text[CONFIG_LINE_BYTES], safe[CONFIG_LINE_BYTES];
    va_list args;

    va_start(args, fmt);
    vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    escape_text(safe, sizeof(safe), text);
    if (parse->ret_why) {
        log_event(LOG_WARN, "config_warning", "why='%s'", safe);
    } else {
        fprintf(stderr, "%s: warning: %s\n", parse->program->name, safe);
    }
}

/* name_len bytes of name, in any letter case, dashes standing for underscores. */
static const struct config_option *config_find(const struct config_program *program,
                                               const char *name, size_t name_len)
{
    for (size_t i = 0; i < program->option_count; i++) {
        const struct config_option *option = &program->options[i];
        size_t at = 0;

        while (at < name_len && option->name[at] &&
               (option->name[at] == tolower((unsigned char)name[at]) ||
                (option->name[at] == '_' && name[at] == '-')))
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

/*
 * The text of a value in a file. Quotes and semicolons are ordinary characters in a shell command,
 * and in a path that exists as written: a daemon must not lose sight of its data directory.
 */
static bool config_file_text(const struct config_parse *parse, const struct config_option *option,
                             const char *where, const char *value, char ret_text[CONFIG_LINE_BYTES])
{
    char literal[CONFIG_LINE_BYTES];
    bool is_valid = config_file_unquote(value, ret_text), is_literal = false;

    config_file_literal(value, literal);
    if (option->type == CONFIG_SECRET) {
        /* Quotes around the path of a program are for the shell. */
        is_literal = !is_valid || !strchr("\"'", literal[0]) || access(ret_text, X_OK) == 0;
    } else if (config_value_is_path(option) && !(is_valid && strcmp(literal, ret_text) == 0) &&
               access(literal, F_OK) == 0) {
        config_warn(parse, "%s%s: using the existing path named %s; rename it to a plain name",
                    where, option->name, literal);
        is_literal = true;
    }
    if (is_literal) {
        memcpy(ret_text, literal, strlen(literal) + 1);
    } else if (!is_valid) {
        config_complain(parse, "%s%s: quotes must enclose the whole value", where, option->name);
    }
    return is_literal || is_valid;
}

static bool config_parse_setting(struct config_parse *parse, const struct config_file *file,
                                 const char *where)
{
    const struct config_option *option = config_option_named(parse->program, file->name);
    char text[CONFIG_LINE_BYTES], reason[CONFIG_REASON_BYTES];

    if (!option) {
        config_unknown(parse, where, "", file->name, strlen(file->name));
        return false;
    }
    if (!config_file_text(parse, option, where, file->value, text)) {
        return false;
    }
    if (!config_value_set(parse->values, option, text, reason)) {
        config_complain(parse, "%s%s: \"%s\" %s", where, file->name, text, reason);
        return false;
    }
    size_t index = (size_t)(option - parse->program->options);
    if (parse->set_on_line[index]) {
        config_warn(parse, "%s%s is repeated; this value replaces the one on line %u", where,
                    option->name, parse->set_on_line[index]);
    }
    parse->set_on_line[index] = file->line_number;
    parse->given[index] = true;
    return true;
}

static bool config_parse_lines(struct config_parse *parse, const char *path, FILE *stream)
{
    const char *section = parse->program->section;
    struct config_file file = {.stream = stream};
    char where[CONFIG_LINE_BYTES];
    bool is_wanted = true, has_section = false;

    memset(parse->set_on_line, 0, sizeof(parse->set_on_line));
    for (enum config_line line; (line = config_file_next(&file)) != CONFIG_LINE_END;) {
        snprintf(where, sizeof(where), "%s:%u: ", path, file.line_number);
        if (line == CONFIG_LINE_SECTION && section) {
            is_wanted = strcmp(file.name, section) == 0;
            if (is_wanted && !has_section) { /* it may override the lines before any section */
                memset(parse->set_on_line, 0, sizeof(parse->set_on_line));
            }
            has_section |= is_wanted;
        } else if (line == CONFIG_LINE_UNREADABLE || (is_wanted && line != CONFIG_LINE_SETTING)) {
            config_complain(parse, "%s%s", where,
                            file.problem ? file.problem : "expected `name = value`");
            return false;
        } else if (is_wanted && !config_parse_setting(parse, &file, where)) {
            return false;
        }
    }
    if (section && section[0] && !has_section) {
        config_complain(parse, "%s: there is no [%s]", path, section);
        return false;
    }
    return true;
}

static bool config_parse_file(struct config_parse *parse, const char *path)
{
    FILE *stream = fopen(path, "re");

    if (!stream) {
        config_complain(parse, "cannot open %s: %s", path, strerror(errno));
        return false;
    }
    bool ok = config_parse_lines(parse, path, stream);
    fclose(stream);
    return ok;
}

/* Such a word shows that the value before it is missing, as after an empty shell variable. */
static bool config_is_option(const struct config_parse *parse, const char *word)
{
    if (strncmp(word, "--", 2) != 0) {
        return false;
    }
    const struct cmdline next = {.name = word + 2, .name_len = strcspn(word + 2, "=")};
    return config_find(parse->program, next.name, next.name_len) != NULL ||
           cmdline_is(&next, "config") || strcmp(word, CONFIG_CHECK) == 0;
}

/* files: the round that reads the files of --config, and sets no other option. */
static bool config_parse_arg(struct config_parse *parse, struct cmdline *line, bool files)
{
    const struct config_option *option = config_find(parse->program, line->name, line->name_len);
    bool is_config = cmdline_is(line, "config"), dummy;
    char reason[CONFIG_REASON_BYTES];

    if (!option && !is_config) {
        config_unknown(parse, "", "--", line->name, line->name_len);
        return false;
    }
    bool is_flag = option && option->type == CONFIG_BOOL && !line->attached;
    bool has_value = !is_flag || (line->following && value_parse_bool(line->following, &dummy));
    const char *value = has_value ? cmdline_value(line) : "true";
    if (!value || (!line->attached && config_is_option(parse, value))) {
        config_complain(parse, "option --%s needs a value", line->name);
        return false;
    }
    if (files || is_config) {
        return files && is_config ? config_parse_file(parse, value) : true;
    }
    if (!config_value_set(parse->values, option, value, reason)) {
        config_complain(parse, "--%.*s: \"%s\" %s", (int)line->name_len, line->name, value, reason);
        return false;
    }
    parse->given[option - parse->program->options] = true;
    return true;
}

static bool config_parse_args(struct config_parse *parse, int argc, char **argv, bool files)
{
    struct cmdline line = {.argc = argc, .argv = argv};

    for (const char *word; (word = cmdline_next(&line)) != NULL;) {
        if (strncmp(word, "--", 2) != 0 || word[2] == '\0') {
            config_complain(parse, "unexpected argument %s", word);
            return false;
        }
        if (strcmp(word, CONFIG_CHECK) != 0 && !config_parse_arg(parse, &line, files)) {
            return false;
        }
    }
    return true;
}

static bool config_set_defaults(struct config_parse *parse)
{
    char reason[CONFIG_REASON_BYTES];

    for (size_t i = 0; i < parse->program->option_count; i++) {
        const struct config_option *option = &parse->program->options[i];

        if (option->default_text &&
            !config_value_set(parse->values, option, option->default_text, reason)) {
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
        if (program->derive) {
            program->derive(parse->values);
        }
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
            printf("%s %s\n", program->name, version_with_commit());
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
    return config_value_set(values, option, text, ret_reason) ? GFS_OK : GFS_ERR_INVAL;
}
