#include "args.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "common/base/base.h"
#include "common/cmdline/cmdline.h"
#include "common/loop/loop.h"
#include "common/when/when.h"
#include "gfs_limits.h"
#include "habits.h"
#include "topics.h"

#define ARGS_TIMEOUT_MAX_S 86400u
#define ARGS_FOR_MAX_MS    (365ull * 86400 * 1000)

const struct args_option args_globals[ARGS_GLOBAL_COUNT] = {
    [ARGS_MASTER] =
        {0, "master", "ADDR:PORT",
         "the master, or a group as a:7400,b:7400 (default: $GFS_MASTER, else 127.0.0.1:7400)"},
    [ARGS_CLUSTER] = {0, "cluster", "NAME",
                      "use a cluster from ~/.config/gfs.conf; see gfsctl help clusters"},
    [ARGS_CREDENTIAL] = {0, "credential", "FILE",
                         "credential to authenticate with (default: $GFS_CREDENTIAL, "
                         "~/.gfs/credential, /etc/gfs/credential)"},
    [ARGS_CWD] = {0, "cwd", "PATH", "resolve relative paths from this directory of the cluster"},
    [ARGS_TIMEOUT] = {0, "timeout", "SECONDS",
                      "timeout of each request: 10, 500ms, 2m (default 30)"},
    [ARGS_PROGRESS] = {0, "progress", "WHEN", "show progress on stderr: auto, always or never"},
    [ARGS_JSON] = {0, "json", NULL, "print JSON for programs; see docs/reference/gfsctl.md"},
    [ARGS_TRACE] = {0, "trace", NULL, "print the time spent in each request and server"},
    [ARGS_HELP] = {0, "help", NULL, "print this help, or that of COMMAND"},
    [ARGS_VERSION] = {0, "version", NULL, "print the version"},
    [ARGS_MARKDOWN] = {0, "help-markdown", NULL, NULL},
};

static enum ctl_exit args_set_chunk_size(struct ctl *ctl, const char *text)
{
    uint64_t bytes = 0;
    enum ctl_exit result = number_chunk_size(ctl, "--chunk-size", text, &bytes);
    ctl->chunk_size_bytes = (uint32_t)bytes;
    return result;
}

/* For an option that may be repeated. what: its value, as in "a server". */
static enum ctl_exit args_append(const struct ctl *ctl, const char *label, const char *what,
                                 const char *text, const char **list, int *count, int max)
{
    if (text[0] == '\0') {
        return ctl_usage(ctl, "%s needs %s", label, what);
    }
    if (*count == max) {
        return ctl_usage(ctl, "%s: at most %d times", label, max);
    }
    list[(*count)++] = text;
    return CTL_OK;
}

static enum ctl_exit args_set_number(struct ctl *ctl, enum ctl_option option, const char *text)
{
    if (option == CTL_OPTION_BYTES) {
        return number_size(ctl, "-c", text, UINT64_MAX, &ctl->bytes);
    }
    if (option == CTL_OPTION_DEPTH) {
        return number_count(ctl, "--max-depth", text, 0, UINT64_MAX, &ctl->depth);
    }
    if (option == CTL_OPTION_FIRST || option == CTL_OPTION_LAST) {
        return number_count(ctl, "-n", text, 0, UINT64_MAX, &ctl->last);
    }
    return CTL_OK;
}

static enum ctl_exit args_set_when(const struct ctl *ctl, const char *name, const char *text,
                                   enum ctl_when *ret_when)
{
    static const char *const words[] = {
        [CTL_WHEN_AUTO] = "auto", [CTL_WHEN_ALWAYS] = "always", [CTL_WHEN_NEVER] = "never"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (!strcasecmp(text, words[i])) {
            *ret_when = (enum ctl_when)i;
            return CTL_OK;
        }
    return ctl_usage(ctl, "--%s: '%s' is not auto, always or never", name, text);
}

static enum ctl_exit args_set_seconds(struct ctl *ctl, const char *label, const char *text,
                                      uint32_t *ret_ms)
{
    char *end, decimal[VALUE_TEXT_BYTES];
    uint64_t ms = 0;
    double seconds = strtod(text, &end);
    /* Programs print floating-point numbers as "1e3" or "5." too. */
    if (isdigit((unsigned char)*text) && !*end && seconds >= 0.001 &&
        seconds <= ARGS_TIMEOUT_MAX_S) {
        snprintf(decimal, sizeof decimal, "%f", seconds);
        text = decimal;
    }
    enum ctl_exit result =
        number_duration(ctl, label, text, 1000, 1, ARGS_TIMEOUT_MAX_S * UINT64_C(1000), &ms);
    *ret_ms = (uint32_t)ms;
    return result;
}

static enum ctl_exit args_set_moment(struct ctl *ctl, enum ctl_option option, const char *text)
{
    int64_t *moment_ms = option == CTL_OPTION_AT ? &ctl->at_ms : &ctl->newer_ms;
    if (!when_parse(text, clock_wall_ms(), moment_ms))
        return ctl_usage(ctl, "--%s: invalid time '%s'; write it as " WHEN_FORMS,
                         args_options[option].name, text);
    return CTL_OK;
}

static enum ctl_exit args_global(struct ctl *ctl, struct cmdline *line, enum args_global which)
{
    bool *const flags[ARGS_GLOBAL_COUNT] = {[ARGS_JSON] = &ctl->json,
                                            [ARGS_TRACE] = &ctl->trace,
                                            [ARGS_HELP] = &ctl->help,
                                            [ARGS_VERSION] = &ctl->version,
                                            [ARGS_MARKDOWN] = &ctl->markdown};
    const char **const texts[ARGS_GLOBAL_COUNT] = {[ARGS_MASTER] = &ctl->master,
                                                   [ARGS_CLUSTER] = &ctl->cluster,
                                                   [ARGS_CREDENTIAL] = &ctl->credential,
                                                   [ARGS_CWD] = &ctl->cwd};
    if (flags[which]) {
        *flags[which] = true;
        return line->attached ? ctl_usage(ctl, "--%s takes no value", args_globals[which].name)
                              : CTL_OK;
    }
    const char *value = cmdline_value(line);
    if (!value || !*value)
        return ctl_usage(ctl, "--%s needs a value", args_globals[which].name);
    if (which == ARGS_TIMEOUT)
        return args_set_seconds(ctl, "--timeout", value, &ctl->timeout_ms);
    if (which == ARGS_PROGRESS)
        return args_set_when(ctl, "progress", value, &ctl->progress);
    *texts[which] = value;
    return CTL_OK;
}

/* The next word is its value only if it is a duration. Without one, libgfs has the default. */
static enum ctl_exit args_set_shadow(struct ctl *ctl, struct cmdline *line)
{
    const char *next = line->following ? line->following : "";
    uint64_t ns;
    bool is_number = isdigit((unsigned char)*next) && !next[strspn(next, "0123456789.")];
    if (!line->attached && !is_number && !value_parse_duration(next, 0, &ns))
        return CTL_OK;
    return args_set_seconds(ctl, "--shadow", cmdline_value(line), &ctl->shadow_ms);
}

static enum ctl_exit args_take(struct ctl *ctl, struct cmdline *line, enum ctl_option option)
{
    const struct args_option *text = &args_options[option];
    const char *attached = line->attached;
    ctl->options[option] = true;
    if (!text->value)
        return attached ? ctl_usage(ctl, "--%s takes no value", text->name) : CTL_OK;
    if (option == CTL_OPTION_SHADOW)
        return args_set_shadow(ctl, line);
    if (option == CTL_OPTION_COLOR)
        return args_set_when(ctl, text->name, attached ? attached : "always", &ctl->color);
    const char *value = cmdline_value(line);
    if (!value)
        return ctl_usage(ctl, "--%s needs a value", text->name);
    if (option == CTL_OPTION_PREFIX && ctl->values[option] != NULL) {
        return ctl_usage(ctl, "a key has one --prefix; for several, use --policy");
    }
    ctl->values[option] = value;
    if (option == CTL_OPTION_GROUPS || option == CTL_OPTION_GIDS) {
        value_trim_list((char *)(uintptr_t)value); /* argv is writable */
    }
    if (option == CTL_OPTION_GOAL)
        return number_goal(ctl, "--goal", value);
    if (option == CTL_OPTION_FOR)
        return number_duration(ctl, "--for", value, 0, 1000, ARGS_FOR_MAX_MS, &ctl->for_ms);
    if (option == CTL_OPTION_AT || option == CTL_OPTION_NEWER || option == CTL_OPTION_SINCE)
        return args_set_moment(ctl, option, value);
    if (option == CTL_OPTION_DOWN)
        return args_append(ctl, "--down", "a server", value, ctl->down, &ctl->down_count,
                           CTL_DOWN_MAX);
    if (option == CTL_OPTION_BUCKET || option == CTL_OPTION_NEW_BUCKET) {
        return args_append(ctl, "--bucket", "a name", value, ctl->buckets, &ctl->bucket_count,
                           CTL_BUCKETS_MAX);
    }
    if (option == CTL_OPTION_CHUNK_SIZE)
        return args_set_chunk_size(ctl, value);
    return args_set_number(ctl, option, value);
}

/* --shadow may stand before its command, as the other options of the connection do. */
static bool args_allowed(const struct ctl *ctl, enum ctl_option option)
{
    return ctl->command ? ctl->command->options[option] : option == CTL_OPTION_SHADOW;
}

/* CTL_OPTION_COUNT: the command has none of that name. */
static int args_find_name(const struct ctl *ctl, const struct cmdline *line)
{
    int i = 0;
    while (i < CTL_OPTION_COUNT &&
           !(args_allowed(ctl, i) && cmdline_is(line, args_options[i].name)))
        i++;
    return i;
}

/* Likewise. -R is -r unless the command has its own -R. */
static int args_find_letter(const struct ctl *ctl, char letter)
{
    int i = 0;
    while (i < CTL_OPTION_COUNT && !(args_allowed(ctl, i) && args_options[i].letter == letter))
        i++;
    if (i == CTL_OPTION_COUNT && letter == 'R')
        i = args_allowed(ctl, CTL_OPTION_TREE)    ? CTL_OPTION_TREE
            : args_allowed(ctl, CTL_OPTION_BELOW) ? CTL_OPTION_BELOW
                                                  : i;
    return i;
}

static void args_try_option(struct nearest *nearest, const char **completed, const char *name)
{
    nearest_try(nearest, name);
    if (!*completed && nearest->word_bytes >= 3 &&
        !strncmp(name, nearest->word, nearest->word_bytes)) {
        *completed = name;
    }
}

/* The long option that `name` misspells or abbreviates; NULL: none. */
static const char *args_meant(const struct ctl *ctl, const char *name, size_t len)
{
    struct nearest nearest = nearest_to(name, len);
    const char *completed = NULL;
    for (int i = 0; i < CTL_OPTION_COUNT; i++) {
        if (args_allowed(ctl, i)) {
            args_try_option(&nearest, &completed, args_options[i].name);
        }
    }
    for (size_t i = 0; i < ARGS_GLOBAL_SHOWN; i++) {
        args_try_option(&nearest, &completed, args_globals[i].name);
    }
    return nearest.best ? nearest.best : completed;
}

/* name: the `len` bytes that follow `dashes`. */
static enum ctl_exit args_unknown(const struct ctl *ctl, const char *dashes, const char *name,
                                  size_t len)
{
    const char *hint = ctl->command ? habits_hint(ctl->command->name, name, len) : NULL;
    const char *meant = args_meant(ctl, name, len);
    char advice[128] = "";
    if (hint) {
        snprintf(advice, sizeof advice, "; %s", hint);
    } else if (meant) {
        snprintf(advice, sizeof advice, " (did you mean --%s?)", meant);
    }
    if (!ctl->command) {
        return ctl_usage(ctl, "unknown option %s%.*s%s", dashes, (int)len, name, advice);
    }
    return ctl_usage(ctl, "%s has no option %s%.*s%s", ctl->command->name, dashes, (int)len, name,
                     advice);
}

static enum ctl_exit args_long(struct ctl *ctl, struct cmdline *line)
{
    for (int which = 0; which < ARGS_GLOBAL_COUNT; which++) {
        if (cmdline_is(line, args_globals[which].name)) {
            return args_global(ctl, line, which);
        }
    }
    int i = args_find_name(ctl, line);
    return i < CTL_OPTION_COUNT ? args_take(ctl, line, i)
                                : args_unknown(ctl, "--", line->name, line->name_len);
}

/* "-lR", "-n5", "-fn 5" */
static enum ctl_exit args_letters(struct ctl *ctl, struct cmdline *line)
{
    for (const char *letter = line->name; *letter; letter++) {
        int i = args_find_letter(ctl, *letter);
        line->attached = letter[1] ? letter + 1 : NULL;
        if (*letter == 'h' && i == CTL_OPTION_COUNT)
            ctl->help = true;
        else if (i == CTL_OPTION_COUNT)
            return args_unknown(ctl, "-", letter, 1);
        else if (args_options[i].value)
            return args_take(ctl, line, i);
        else
            ctl->options[i] = true;
    }
    return CTL_OK;
}

/* "-5" of head and tail, "-name" as find(1) has it, or else letters. */
static enum ctl_exit args_short(struct ctl *ctl, struct cmdline *line)
{
    const char *name = line->name;
    size_t len = line->name_len;
    int number = args_allowed(ctl, CTL_OPTION_FIRST) ? CTL_OPTION_FIRST : CTL_OPTION_LAST;
    if (strspn(name, "0123456789") == len && args_allowed(ctl, number)) {
        line->attached = name;
        return args_take(ctl, line, number);
    }
    if (len > 1 && args_find_letter(ctl, *name) == CTL_OPTION_COUNT) {
        int i = args_find_name(ctl, line);
        if (i < CTL_OPTION_COUNT)
            return args_take(ctl, line, i);
        if ((ctl->command && habits_hint(ctl->command->name, name, len)) ||
            (len > 3 && args_meant(ctl, name, len)))
            return args_unknown(ctl, "-", name, len);
    }
    return args_letters(ctl, line);
}

static enum ctl_exit args_operand(struct ctl *ctl, const char *word)
{
    if (ctl->command) {
        ctl->args[ctl->arg_count++] = word;
        return CTL_OK;
    }
    if (!ctl->help && !strcmp(word, "help")) {
        ctl->help = ctl->is_brief_help = true;
        return CTL_OK;
    }
    if (ctl->help && !strcmp(word, "all")) {
        ctl->is_brief_help = false;
        return CTL_OK;
    }
    ctl->topic = ctl->help ? topics_find(word) : NULL;
    ctl->command = ctl->topic ? NULL : ctl_command_find(word);
    if (ctl->command || ctl->topic)
        return CTL_OK;
    struct nearest nearest = nearest_to(word, strlen(word));
    for (size_t i = 0; i < ctl_command_count; i++)
        nearest_try(&nearest, ctl_commands[i].name);
    for (size_t i = 0; i < topics_count && ctl->help; i++) {
        nearest_try(&nearest, topics[i].name);
    }
    nearest_try(&nearest, "help");
    const char *meant = habits_command(word) ? habits_command(word) : nearest.best;
    return ctl_usage(ctl,
                     meant ? "unknown command '%s' (did you mean %s?)" : "unknown command '%s'",
                     word, meant);
}

enum ctl_exit args_parse(struct ctl *ctl, int argc, char **argv)
{
    struct cmdline line = {.argc = argc, .argv = argv};
    enum ctl_exit result = CTL_OK;
    bool options_over = false;
    ctl->args = ctl_alloc((size_t)(argc + 1) * sizeof *ctl->args);
    for (const char *word; result == CTL_OK && (word = cmdline_next(&line)) != NULL;) {
        if (options_over || word[0] != '-' || !word[1])
            result = args_operand(ctl, word);
        else if (!strcmp(word, "--"))
            options_over = true;
        else if (word[1] == '-')
            result = args_long(ctl, &line);
        else
            result = args_short(ctl, &line);
    }
    if (result != CTL_OK || ctl->help || ctl->version || ctl->markdown)
        return result;
    const struct ctl_command *command = ctl->command;
    if (!command)
        return ctl_usage(ctl, "missing command");
    if (ctl_has(ctl, CTL_OPTION_SHADOW) && !args_allowed(ctl, CTL_OPTION_SHADOW))
        return ctl_usage(ctl, "%s has no option --shadow", command->name);
    if (ctl->arg_count < command->args_min ||
        (command->args_max >= 0 && ctl->arg_count > command->args_max))
        return ctl_usage(ctl, "usage: gfsctl %s %s", command->name, command->usage);
    return CTL_OK;
}
