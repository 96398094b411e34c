#include "complete.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "args.h"
#include "client/gfsctl/core/core.h"
#include "client/gfsctl/lookup/lookup.h"
#include "common/base/base.h"
#include "path_operands.h"
#include "topics.h"

#define COMPLETE_TIMEOUT_MS 2000
#define COMPLETE_SCAN_MAX   100000u /* names of a directory that are looked at */
#define COMPLETE_MAX        1000u   /* of them offered */

struct complete {
    struct ctl *ctl;
    const char *word; /* to be completed */
    complete_fn *fn;
    void *arg;
};

/* Words that could control the terminal are left out. */
static void offer(const struct complete *complete, const char *word, const char *about)
{
    if (!strncmp(word, complete->word, strlen(complete->word)) && !escape_is_needed(word))
        complete->fn(complete->arg, word, about);
}

static void offer_name(void *arg, const char *name)
{
    offer(arg, name, "");
}

/* "auto|always|never" */
static void offer_alternatives(const struct complete *complete, const char *text)
{
    char word[32];
    while (*text >= 'a' && *text <= 'z') {
        size_t len = strcspn(text, "| ");
        snprintf(word, sizeof word, "%.*s", (int)len, text);
        offer(complete, word, "");
        text += len + (text[len] == '|');
    }
}

/* Offers the lower-case words of a usage such as "key add|ls [NAME] | share DIR": the actions, or
 * the words that follow the action `first`. */
static void offer_actions(const struct complete *complete, const char *usage, const char *first)
{
    bool is_second = false, has_first = false;
    for (const char *at = usage; *at != '\0'; at += *at != '\0') {
        size_t len = strcspn(at, " |[]");
        char word[32];
        snprintf(word, sizeof word, "%.*s", (int)len, at);
        at += len;
        if (islower((unsigned char)*word) && strpbrk(word, ":=") == NULL) {
            if (is_second ? has_first : first == NULL) {
                offer(complete, word, "");
            }
            has_first |= !is_second && first != NULL && strcmp(word, first) == 0;
            is_second |= *at == ' ' && islower((unsigned char)at[1]);
        }
        if (strncmp(at, " | ", 3) == 0) {
            is_second = has_first = false;
        }
    }
}

static void offer_option(const struct complete *complete, const struct args_option *option)
{
    char name[32];
    snprintf(name, sizeof name, "--%s", option->name);
    offer(complete, name, option->help);
}

static void offer_options(const struct complete *complete)
{
    const struct ctl_command *command = complete->ctl->command;
    for (int i = 0; i < CTL_OPTION_COUNT && command; i++)
        if (command->options[i])
            offer_option(complete, &args_options[i]);
    for (size_t i = 0; i < ARGS_GLOBAL_SHOWN; i++)
        offer_option(complete, &args_globals[i]);
}

static void offer_commands(const struct complete *complete)
{
    for (size_t i = 0; i < ctl_command_count; i++)
        offer(complete, ctl_commands[i].name, ctl_commands[i].summary);
    if (!complete->ctl->help)
        offer(complete, "help", "explain a command or a topic");
    else
        offer(complete, "all", "all commands, and the common options");
    for (size_t i = 0; i < topics_count && complete->ctl->help; i++)
        offer(complete, topics[i].name, topics[i].summary);
}

/* ---- what the cluster has ---- */

static bool is_connected(struct ctl *ctl)
{
    ctl->timeout_ms = ctl->timeout_ms ? ctl->timeout_ms : COMPLETE_TIMEOUT_MS;
    return ctl->fs || connect_open(ctl) == CTL_OK;
}

/* The word is a path in the cluster; its directory part is kept as it was typed. */
static void offer_paths(const struct complete *complete)
{
    const char *word = complete->word;
    const char *path = paths_split(word).path, *name = ctl_basename(path);
    size_t name_len = strlen(name), found = 0;
    char *typed = ctl_escape(word, false);
    typed[strlen(word) - name_len] = '\0';
    char *folder = paths_resolve(complete->ctl->cwd, name == path ? "." : typed);
    if (*folder == '/' && is_connected(complete->ctl)) {
        struct entries entries = entries_open(complete->ctl->fs, folder);
        const struct gfs_dirent *entry = &entries.entry;
        for (size_t i = 0; i < COMPLETE_SCAN_MAX && found < COMPLETE_MAX && entries_next(&entries);
             i++) {
            if (strncmp(entry->name, name, name_len) == 0) {
                char *candidate = ctl_format("%s%s%s", typed, entry->name,
                                             entry->attr.type == GFS_TYPE_DIR ? "/" : "");
                offer(complete, candidate, "");
                free(candidate);
                found++;
            }
        }
        (void)entries_close(&entries);
    }
    free(folder);
    free(typed);
}

static void offer_servers(const struct complete *complete)
{
    struct gfs_server_info *servers = NULL;
    size_t count = 0;
    if (is_connected(complete->ctl) && gfs_servers(complete->ctl->fs, &servers, &count) == GFS_OK) {
        for (size_t i = 0; i < count; i++)
            offer(complete, servers[i].addr, servers[i].up ? "up" : "down");
        gfs_free(servers);
    }
}

/* ---- where the word stands ---- */

/* Completes an option's value. Returns whether local files are candidates too. */
static bool complete_value(struct complete *complete, const struct args_option *option)
{
    if (!strcmp(option->name, "cluster"))
        profile_names(offer_name, complete);
    else if (!strcmp(option->value, "WHEN"))
        offer_alternatives(complete, "auto|always|never");
    else if (strstr(option->value, "SERVER"))
        offer_servers(complete);
    else
        offer_alternatives(complete, option->value);
    return !strcmp(option->value, "DIR") || !strcmp(option->value, "FILE");
}

/* Completes a URL in the cluster that it names, once the host is typed in full. */
static void offer_url(const struct complete *complete)
{
    struct paths_url url = paths_split(complete->word);
    char *master = ctl_escape(url.master, false);
    struct ctl other = *complete->ctl;
    master[url.master_len] = '\0';
    other.url_master = *master ? master : NULL;
    other.fs = NULL;
    if (url.master[url.master_len] == '/') {
        offer_paths(&(struct complete){&other, complete->word, complete->fn, complete->arg});
    }
    gfs_disconnect(other.fs);
    free(master);
}

static bool complete_operand(struct complete *complete, int number, const char *first)
{
    const char *usage = complete->ctl->command->usage;
    const struct ctl_command *command = complete->ctl->command;
    const char *word = complete->word;
    bool has_local = strstr(usage, "LOCAL") || strstr(usage, "SOURCE") || strstr(usage, "DIR");
    if (number <= 1) {
        offer_actions(complete, usage, first);
    }
    if (strstr(usage, "SERVER"))
        offer_servers(complete);
    /* It may be the last operand, or more may follow. */
    if (path_operands_is_path(command, number, number + 1, word) ||
        path_operands_is_path(command, number, number + 2, word)) {
        (paths_split(word).master ? offer_url : offer_paths)(complete);
    }
    return has_local;
}

/* The option that a word names, with a value that is the next word; NULL: none. */
static const struct args_option *option_before(struct ctl *ctl, const char *word)
{
    const struct args_option *found = NULL;
    for (int i = 0; i < CTL_OPTION_COUNT && ctl->command; i++) {
        const struct args_option *option = &args_options[i];
        bool is_letter = word[0] == '-' && word[1] == option->letter && word[1] && !word[2];
        if (ctl->command->options[i] &&
            (is_letter || (!strncmp(word, "--", 2) && !strcmp(word + 2, option->name))))
            found = option;
    }
    for (size_t i = 0; i < ARGS_GLOBAL_SHOWN; i++)
        if (!strncmp(word, "--", 2) && !strcmp(word + 2, args_globals[i].name))
            found = &args_globals[i];
    return found && found->value && *found->value != '[' ? found : NULL;
}

bool complete(struct ctl *ctl, const char *const *words, int count, complete_fn *fn, void *arg)
{
    struct complete complete = {ctl, words[count - 1], fn, arg};
    const struct args_option *option = NULL;
    const char *first = NULL; /* of the operands */
    int operands = 0;
    for (int i = 0; i < count - 1; i++) {
        const struct args_option *before = option;
        option = before ? NULL : option_before(ctl, words[i]);
        if (before == &args_globals[ARGS_MASTER])
            ctl->master = words[i];
        else if (before == &args_globals[ARGS_CLUSTER])
            ctl->cluster = words[i];
        else if (before == &args_globals[ARGS_CREDENTIAL])
            ctl->credential = words[i];
        else if (before == &args_globals[ARGS_CWD])
            ctl->cwd = words[i];
        if (before || words[i][0] == '-')
            continue;
        if (ctl->command && operands == 0) {
            first = words[i];
        }
        if (ctl->command)
            operands++;
        else if (!strcmp(words[i], "help"))
            ctl->help = true;
        else
            ctl->command = ctl_command_find(words[i]);
    }
    if (option)
        return complete_value(&complete, option);
    if (complete.word[0] == '-')
        offer_options(&complete);
    else if (!ctl->command)
        offer_commands(&complete);
    else
        return complete_operand(&complete, operands, first);
    return false;
}

/* ---- the command ---- */

static void print_word(void *arg, const char *word, const char *about)
{
    printf("%s\t%s\n", word, about);
}

static enum ctl_exit complete_run(struct ctl *ctl)
{
    struct ctl asked = {.master = ctl->master,
                        .cluster = ctl->cluster,
                        .credential = ctl->credential};
    if (complete(&asked, ctl->args, ctl->arg_count, print_word, NULL))
        puts(":files\t");
    gfs_disconnect(asked.fs);
    return CTL_OK;
}

COMMAND("complete", "-- WORD...", "print completions, for the scripts of bash, zsh and fish",
        "WORD... is the command line after gfsctl, without quoting. The last word, which may be "
        "empty, is the one to complete. Prints one candidate per line, followed by a tab and a "
        "description. The line :files means that local files are candidates too.",
        "gfsctl complete -- ls --re\n"
        "gfsctl complete -- ls /films/",
        (CTL_WITH(LOCAL)), 1, -1, ctl_no_check, complete_run, OTHER, 2);
