#include "help.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "args.h"
#include "common/base/base.h"
#include "common/cmdline/cmdline.h"
#include "topics.h"

static const struct cmdline_layout help_prose = {.width = 78};
static const struct cmdline_layout help_options = {.indent = 27, .gap = 1, .width = 100};

static const char help_usage[] = "Usage: gfsctl [OPTION...] COMMAND [ARGUMENT...]\n\n"
                                 "Stores and fetches files in a chunk storage cluster.";

static const char help_exits[] =
    "Exit status: 0 success; 1 failure, explained in one line on stderr; 2 wrong usage.\n"
    "SIGINT, SIGTERM, SIGHUP and a closed pipe terminate gfsctl with that signal.\n";

static const char *const help_groups[] = {
    [CTL_GROUP_COPY] = "Copy and read files",
    [CTL_GROUP_BROWSE] = "Browse",
    [CTL_GROUP_ORGANIZE] = "Organize and restore",
    [CTL_GROUP_FOLLOW] = "Follow changes",
    [CTL_GROUP_LINKS] = "Links and extended attributes",
    [CTL_GROUP_POLICIES] = "Replication, quotas and retention",
    [CTL_GROUP_USERS] = "Users and permissions",
    [CTL_GROUP_TEAMS] = "Teams and sign-in",
    [CTL_GROUP_MONITOR] = "Monitor and diagnose",
    [CTL_GROUP_SET_UP] = "Set up a cluster",
    [CTL_GROUP_ADMINISTER] = "Administer the cluster",
    [CTL_GROUP_BACK_UP] = "Back up and recover",
    [CTL_GROUP_OTHER] = "Other commands",
};

/* title: of the group that the command opens, or NULL if it continues one. */
static void help_each_command(void (*fn)(const char *title, const struct ctl_command *command))
{
    for (size_t i = 0; i < ctl_command_count; i++) {
        bool is_first = i == 0 || ctl_commands[i].group != ctl_commands[i - 1].group;
        fn(is_first ? help_groups[ctl_commands[i].group] : NULL, &ctl_commands[i]);
    }
}

/* Every line of text with `prefix` before it. */
static void help_lines(const char *text, const char *prefix)
{
    while (*text) {
        size_t len = strcspn(text, "\n");
        printf("%s%.*s\n", prefix, (int)len, text);
        text += len + (text[len] == '\n');
    }
}

/* "-l, --long", "--goal N" */
static void help_option_name(const struct args_option *option, const char *indent, char *ret_text,
                             size_t text_bytes)
{
    char letter[8] = "";
    if (option->letter)
        snprintf(letter, sizeof letter, "-%c, ", option->letter);
    snprintf(ret_text, text_bytes, "%s--%s%s%s", option->letter ? letter : indent, option->name,
             option->value && *option->value != '[' ? " " : "", option->value ? option->value : "");
}

/* "  -l, --long               type, ..."; what does not fit goes on below. */
static void help_option(const struct args_option *option)
{
    char name[48];
    help_option_name(option, "    ", name, sizeof name);
    cmdline_print(&help_options, name, option->help, NULL);
}

static void help_global_options(void)
{
    for (size_t i = 0; i < ARGS_GLOBAL_SHOWN; i++)
        help_option(&args_globals[i]);
}

static void help_list_command(const char *title, const struct ctl_command *command)
{
    if (title) {
        printf("\n%s:\n", title);
    }
    printf("  %-11s %s\n", command->name, command->summary);
}

enum ctl_exit help_version(struct ctl *ctl)
{
    printf("gfsctl %s\n", version_with_commit());
    return CTL_OK;
}

COMMAND("version", "", "print the version of gfsctl", NULL, "gfsctl version", (CTL_WITH(LOCAL)), 0,
        0, ctl_no_check, help_version, OTHER, 3);

static void help_list_topics(void)
{
    puts("\nMore help: gfsctl help COMMAND, or gfsctl help TOPIC:");
    for (size_t i = 0; i < topics_count; i++) {
        printf("  %-11s %s\n", topics[i].name, topics[i].summary);
    }
}

void help_brief(void)
{
    static const struct {
        const char *title;
        const char *names[12];
    } everyday[] = {
        {"Files",
         {"put", "get", "ls", "mkdir", "mv", "rm", "undelete", "mirror", "snapshots", "policy"}},
        {"Users", {"token", "login", "user", "s3"}},
        {"Cluster",
         {"serve", "init", "join", "status", "servers", "maintenance", "upgrade", "recover"}},
    };
    puts(help_usage);
    for (size_t i = 0; i < sizeof everyday / sizeof *everyday; i++) {
        for (size_t k = 0; everyday[i].names[k] != NULL; k++) {
            help_list_command(k == 0 ? everyday[i].title : NULL,
                              ctl_command_find(everyday[i].names[k]));
        }
    }
    help_list_topics();
    puts("  all         all commands, and options such as --master and --json");
}

void help_program(void)
{
    puts(help_usage);
    help_each_command(help_list_command);
    help_list_topics();
    puts("\nOptions, before or after the command:");
    help_global_options();
    puts("\nExamples:");
    help_lines("gfsctl put movie.mkv /films/\n"
               "gfsctl ls -l /films\n"
               "gfsctl get /films/movie.mkv copy.mkv\n"
               "gfsctl --master 10.0.0.1:7400 servers\n"
               "gfsctl --master 10.0.0.1:7400,10.0.0.2:7400,10.0.0.3:7400 df",
               "  ");
    printf("\n%s", help_exits);
}

static void help_summary(const struct ctl_command *command)
{
    printf("%c%s.\n", command->summary[0] - 'a' + 'A', command->summary + 1);
    if (command->text)
        cmdline_print(&help_prose, NULL, command->text, NULL);
}

void help_command(const struct ctl_command *command)
{
    printf("Usage: gfsctl [OPTION...] %s %s\n\n", command->name, command->usage);
    help_summary(command);
    puts("\nOptions:");
    for (int i = 0; i < CTL_OPTION_COUNT; i++)
        if (command->options[i])
            help_option(&args_options[i]);
    help_global_options();
    puts("\nExamples:");
    help_lines(command->examples, "  ");
    printf("\n%s", help_exits);
}

static void help_markdown_command(const char *title, const struct ctl_command *command)
{
    char name[48];
    printf("### `gfsctl %s%s%s`\n\n", command->name, *command->usage ? " " : "", command->usage);
    help_summary(command);
    puts("");
    for (int o = 0; o < CTL_OPTION_COUNT; o++) {
        if (command->options[o]) {
            help_option_name(&args_options[o], "", name, sizeof name);
            printf("- `%s`: %s\n", name, args_options[o].help);
        }
    }
    puts(ctl_options_overlap(command->options, command->options) ? "\n```sh" : "```sh");
    help_lines(command->examples, "");
    puts("```\n");
}

void help_markdown(void)
{
    help_each_command(help_markdown_command);
    for (size_t i = 0; i < topics_count; i++) {
        printf("### `gfsctl help %s`\n\n%c%s.\n", topics[i].name, topics[i].summary[0] - 'a' + 'A',
               topics[i].summary + 1);
        cmdline_print(&help_prose, NULL, topics[i].text, NULL);
        puts(*topics[i].examples ? "\n```" : "");
        help_lines(topics[i].examples, "");
        puts(*topics[i].examples ? "```\n" : "");
    }
}

void help_topic(const struct topic *topic)
{
    const struct ctl_command *command = ctl_command_find(topic->name);
    if (command != NULL && topic->examples[0] == '\0') { /* a short topic follows its namesake */
        help_command(command);
        puts("\nFor all commands:");
        cmdline_print(&help_prose, NULL, topic->text, NULL);
        return;
    }
    cmdline_print(&help_prose, NULL, topic->text, NULL);
    puts("");
    help_lines(topic->examples, "  ");
    if (command != NULL) {
        printf("\nFor the command of this name, see gfsctl %s --help.\n", topic->name);
    }
}
