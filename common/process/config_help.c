/* config: a program's --help, with its options in groups. Layer 4. */
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "common/base/base.h"
#include "common/cmdline/cmdline.h"
#include "config_int.h"

static const struct cmdline_layout LAYOUT = {.indent = 30, .gap = 2, .width = 80};

static void print_option(const struct config_option *option)
{
    char usage[CONFIG_VALUE_TEXT_BYTES];
    char range[CONFIG_VALUE_TEXT_BYTES];
    char values[2 * CONFIG_VALUE_TEXT_BYTES];
    const char *label = "required";
    const char *value = "";
    if (option->default_text != NULL) {
        value = option->default_text;
        label = value[0] != '\0' ? "default " : "default: none";
    }
    config_usage(option, usage, sizeof(usage));
    config_range(option, range);
    snprintf(values, sizeof(values), "(%s%s%s%s%s)", label, value, range[0] != '\0' ? ", " : "",
             range, option->live ? ", live" : "");
    cmdline_print(&LAYOUT, usage, option->help, values);
}

/* NULL: it is in none. */
static const struct config_group *group_of(const struct config_program *program, const char *name)
{
    for (size_t i = 0; i < program->group_count; i++) {
        char pattern[CONFIG_VALUE_TEXT_BYTES];
        snprintf(pattern, sizeof(pattern), "@(%s)", program->groups[i].names);
        if (fnmatch(pattern, name, FNM_EXTMATCH) == 0) {
            return &program->groups[i];
        }
    }
    return NULL;
}

static void print_group(const struct config_program *program, const struct config_group *group)
{
    for (size_t i = 0; i < program->option_count; i++) {
        if (group_of(program, program->options[i].name) == group) {
            print_option(&program->options[i]);
        }
    }
}

static bool has_live(const struct config_program *program)
{
    for (size_t i = 0; i < program->option_count; i++) {
        if (program->options[i].live) {
            return true;
        }
    }
    return false;
}

void config_print_help(const struct config_program *program)
{
    printf("%s: %s\n\nusage: %s [--OPTION VALUE ...] [--config FILE]\n", program->name,
           program->summary, program->name);
    for (size_t i = 0; i < program->group_count; i++) {
        printf("\n%s:\n", program->groups[i].title);
        print_group(program, &program->groups[i]);
    }
    printf("\n%soptions:\n", program->group_count > 0 ? "other " : "");
    print_group(program, NULL);
    cmdline_print(&LAYOUT, "--config FILE", "read options from FILE, lines `name = value`", NULL);
    cmdline_print(&LAYOUT, "--check-config",
                  "check the configuration, print the effective values, and exit", NULL);
    cmdline_print(&LAYOUT, "--help", "print this help and exit", NULL);
    cmdline_print(&LAYOUT, "--version", "print the version and exit", NULL);
    printf("\nThe command line wins over the file. Write sizes as " VALUE_SIZE_FORMS
           ",\nand durations (S, MS) as " VALUE_DURATION_FORMS " or as a number in that unit.\n");
    if (has_live(program)) {
        printf("To change a live option at run time, edit the file and send SIGHUP.\n");
    }
    if (program->examples != NULL && program->examples[0] != '\0') {
        printf("\nexamples:\n%s%s", program->examples,
               program->examples[strlen(program->examples) - 1] == '\n' ? "" : "\n");
    }
    fflush(stdout);
}
