/*
 * shell: commands read by libedit, each run in its own gfsctl process, so that the shell survives
 * any failure. The shell's connection is for completion, and shows at once whether there is a
 * cluster.
 */
#include <editline/readline.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "args.h"
#include "complete.h"
#include "shell.h"
#include "shell_words.h"

#define SHELL_PROMPT      "gfs> "
#define SHELL_HISTORY_MAX 1000
#define SHELL_GLOBALS_MAX 8 /* words before each command */

extern char **environ;

/* Global, because libedit's callbacks take no context argument. */
static struct ctl *shell_ctl;

/* ---- completion ---- */

struct matches {
    char **words; /* [0] is left free for their common prefix */
    size_t count, max;
};

/* Quotes a word so that shell_words_split reads it back. */
static char *quoted(const char *word)
{
    char *text = ctl_alloc(2 * strlen(word) + 1), *end = text;
    for (; *word; word++) {
        if (strchr(" \\'\"", *word))
            *end++ = '\\';
        *end++ = *word;
    }
    *end = '\0';
    return text;
}

static void add_match(void *arg, const char *word, const char *about)
{
    struct matches *matches = arg;
    if (matches->count + 2 >= matches->max) {
        matches->max = matches->max ? 2 * matches->max : 64;
        matches->words = realloc(matches->words, matches->max * sizeof *matches->words);
        if (!matches->words) {
            fputs("gfsctl: out of memory\n", stderr);
            exit(CTL_FAILED);
        }
    }
    matches->words[++matches->count] = quoted(word);
}

static char *common_begin(const struct matches *matches)
{
    char *common = ctl_escape(matches->words[1], false);
    for (size_t i = 2; i <= matches->count; i++) {
        size_t len = 0;
        while (common[len] && common[len] == matches->words[i][len])
            len++;
        common[len] = '\0';
    }
    return common;
}

static char **complete_word(const char *text, int start, int end)
{
    struct shell_words words;
    struct matches matches = {0};
    struct ctl asked = {.fs = shell_ctl->fs};
    char *line = strndup(rl_line_buffer, (size_t)end);
    rl_attempted_completion_over = 1;
    if (!line || !shell_words_split(line, &words)) {
        free(line);
        return NULL;
    }
    if (start == end && words.count < SHELL_WORDS_MAX) /* a word that is not begun */
        words.words[words.count++] = line + end;
    if (words.count > 0)
        rl_attempted_completion_over =
            !complete(&asked, (const char *const *)words.words, words.count, add_match, &matches);
    shell_words_release(&words);
    free(line);
    if (matches.count == 0)
        return NULL;
    size_t len = strlen(matches.words[1]);
    bool goes_on = matches.count == 1 && matches.words[1][len - 1] == '/';
    rl_completion_append_character = goes_on ? '\0' : ' ';
    matches.words[0] = common_begin(&matches);
    matches.words[matches.count + 1] = NULL;
    return matches.words;
}

/* ---- history ---- */

/* Heap, or NULL: there is no home. */
static char *history_path(void)
{
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
    if (!(state && *state == '/') && !(home && *home))
        return NULL;
    char *dir = state && *state == '/' ? ctl_escape(state, false) : ctl_join(home, ".local/state");
    /* The parents, as the directory itself, may be missing. */
    for (char *slash = strchr(dir + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        mkdir(dir, 0700);
        *slash = '/';
    }
    mkdir(dir, 0700);
    char *path = ctl_join(dir, "gfsctl_history");
    free(dir);
    return path;
}

static void history_begin(const char *path)
{
    rl_readline_name = "gfsctl";
    rl_completer_word_break_characters = (char *)" \t\n\"'";
    rl_attempted_completion_function = complete_word;
    using_history();
    stifle_history(SHELL_HISTORY_MAX);
    if (path)
        read_history(path);
}

static void history_end(const struct ctl *ctl, const char *path)
{
    mode_t before = umask(077); /* paths are nobody else's business */
    if (path && write_history(path) != 0)
        ctl_fail(ctl, "%s: the history could not be kept: %s", path, strerror(errno));
    umask(before);
}

/* ---- running ---- */

/* The options that the shell itself was given, for its commands. */
static int add_globals(const struct ctl *ctl, char **argv)
{
    const struct {
        const char *option, *value;
    } given[] = {
        {"--master", ctl->master},
        {"--cluster", ctl->cluster},
        {"--credential", ctl->credential},
        {"--json", ctl->json ? "" : NULL},
    };
    int count = 0;
    for (size_t i = 0; i < sizeof given / sizeof *given; i++) {
        if (given[i].value)
            argv[count++] = (char *)(uintptr_t)given[i].option;
        if (given[i].value && *given[i].value)
            argv[count++] = (char *)(uintptr_t)given[i].value;
    }
    return count;
}

/* Ctrl-C ends the command. In a script, a command must not consume the remaining input. */
static int spawn(char **argv, pid_t *ret_pid)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attr;
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    int error = posix_spawnattr_init(&attr);
    if (error)
        return error;
    error = posix_spawn_file_actions_init(&files);
    if (!error) {
        posix_spawnattr_setsigdefault(&attr, &signals);
        posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSIGDEF);
        if (!isatty(STDIN_FILENO))
            error =
                posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
        if (!error)
            error = posix_spawn(ret_pid, "/proc/self/exe", &files, &attr, argv, environ);
        posix_spawn_file_actions_destroy(&files);
    }
    posix_spawnattr_destroy(&attr);
    return error;
}

static enum ctl_exit run_words(const struct ctl *ctl, const struct shell_words *words)
{
    char *argv[1 + SHELL_GLOBALS_MAX + SHELL_WORDS_MAX + 1] = {(char *)(uintptr_t) "gfsctl"};
    int count = 1 + add_globals(ctl, argv + 1), status = 0;
    pid_t pid;
    memcpy(argv + count, words->words, (size_t)(words->count + 1) * sizeof *argv);
    fflush(stdout);
    int error = spawn(argv, &pid);
    if (error)
        return ctl_fail(ctl, "%s: %s", words->words[0], strerror(error));
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    if (WIFSIGNALED(status))
        putchar('\n');
    return WIFEXITED(status) ? (enum ctl_exit)WEXITSTATUS(status) : CTL_FAILED;
}

/* False: the shell is to end. */
static bool run_line(const struct ctl *ctl, const char *line, enum ctl_exit *result)
{
    struct shell_words words;
    if (!shell_words_split(line, &words)) {
        *result = ctl_usage(ctl, "a quote is not closed, or there are too many words");
        return true;
    }
    bool is_over =
        words.count > 0 && (!strcmp(words.words[0], "exit") || !strcmp(words.words[0], "quit"));
    if (words.count > 0 && *words.words[0] != '#' && !is_over)
        *result = run_words(ctl, &words);
    shell_words_release(&words);
    return !is_over;
}

static enum ctl_exit run_script(const struct ctl *ctl)
{
    enum ctl_exit result = CTL_OK;
    char *line = NULL;
    size_t size = 0;
    while (getline(&line, &size, stdin) >= 0 && run_line(ctl, line, &result))
        ;
    free(line);
    return result;
}

enum ctl_exit shell_run(struct ctl *ctl)
{
    enum ctl_exit result = CTL_OK;
    if (!isatty(STDIN_FILENO))
        return run_script(ctl);
    char *path = history_path(), *line;
    shell_ctl = ctl;
    signal(SIGINT, SIG_IGN); /* it is for the commands */
    history_begin(path);
    for (bool goes_on = true; goes_on && (line = readline(SHELL_PROMPT)) != NULL; free(line)) {
        if (line[strspn(line, " \t")])
            add_history(line);
        goes_on = run_line(ctl, line, &result);
    }
    history_end(ctl, path);
    free(path);
    return CTL_OK;
}
