/*
 * shell: runs each command in its own gfsctl process, so that the shell survives any failure. The
 * shell's connection is for cd and completion, and shows at once whether there is a cluster.
 */
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/subprocess/subprocess.h"
#include "shell_input.h"
#include "shell_words.h"

#define SHELL_LINE_BYTES  (1u << 20)
#define SHELL_GLOBALS_MAX 11 /* words before each command */

struct shell {
    struct ctl *ctl; /* its cwd is the one below */
    char *cwd, *previous;
    char timeout[16];
};

/* The options that the shell itself was given, for its commands. */
static int add_globals(const struct shell *shell, const char **argv)
{
    const struct ctl *ctl = shell->ctl;
    const struct {
        const char *option, *value;
    } given[] = {
        {"--master", ctl->master},
        {"--cluster", ctl->cluster},
        {"--credential", ctl->credential},
        {"--timeout", ctl->timeout_ms ? shell->timeout : NULL},
        {"--cwd", shell->cwd},
        {"--json", ctl->json ? "" : NULL},
    };
    int count = 0;
    for (size_t i = 0; i < sizeof given / sizeof *given; i++) {
        if (given[i].value)
            argv[count++] = given[i].option;
        if (given[i].value && *given[i].value)
            argv[count++] = given[i].value;
    }
    return count;
}

/* Ctrl-C ends the command. In a script, a command must not consume the remaining input. */
static int run_child(const char *const *argv, int *ret_status)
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
            error = subprocess_run("/proc/self/exe", argv, &files, &attr, ret_status);
        posix_spawn_file_actions_destroy(&files);
    }
    posix_spawnattr_destroy(&attr);
    return error;
}

static enum ctl_exit run_words(const struct shell *shell, const struct shell_words *words)
{
    const char *argv[1 + SHELL_GLOBALS_MAX + SHELL_WORDS_MAX + 1] = {"gfsctl"};
    int count = 1 + add_globals(shell, argv + 1), status = 0;
    memcpy(argv + count, words->words, (size_t)(words->count + 1) * sizeof *argv);
    fflush(stdout);
    int error = run_child(argv, &status);
    if (error)
        return ctl_fail(shell->ctl, "%s: %s", words->words[0], strerror(error));
    if (WIFSIGNALED(status))
        putchar('\n');
    return WIFEXITED(status) ? (enum ctl_exit)WEXITSTATUS(status) : CTL_FAILED;
}

static enum ctl_exit run_cd(struct shell *shell, const struct shell_words *words)
{
    const struct ctl *ctl = shell->ctl;
    const char *to = words->count > 1 ? words->words[1] : "/";
    struct gfs_attr attr;
    if (words->count > 2) {
        return ctl_usage(ctl, "usage: cd [PATH|-]");
    }
    if (paths_split(to).master_len != 0) {
        return ctl_usage(ctl, "cd cannot change the cluster; give a path without a host");
    }
    char *path = paths_resolve(shell->cwd, strcmp(to, "-") == 0 ? shell->previous : to);
    paths_squeeze(path);
    enum gfs_err err = gfs_stat(ctl->fs, path, &attr);
    if (err != GFS_OK || attr.type != GFS_TYPE_DIR) {
        ctl_fail(ctl, "cd %s: %s", path, gfs_err_text(err == GFS_OK ? GFS_ERR_NOT_DIR : err));
        free(path);
        return CTL_FAILED;
    }
    free(shell->previous);
    shell->previous = shell->cwd;
    shell->ctl->cwd = shell->cwd = path;
    return CTL_OK;
}

/* False: the shell is to end. */
static bool run_line(struct shell *shell, const char *line, enum ctl_exit *result)
{
    struct shell_words words;
    if (text_is_empty_or_comment(line)) {
        return true;
    }
    if (!shell_words_split(line, &words, NULL)) {
        *result = ctl_usage(shell->ctl, "a quote is not closed, or there are too many words");
        return true;
    }
    const char *command = words.count > 0 ? words.words[0] : "";
    bool is_over = strcmp(command, "exit") == 0 || strcmp(command, "quit") == 0;
    if (words.is_continued) {
        *result = ctl_usage(shell->ctl, "a backslash cannot continue a command; join the lines");
        is_over = !isatty(STDIN_FILENO); /* the next line of a script is no command */
    } else if (strcmp(command, "cd") == 0) {
        *result = run_cd(shell, &words);
    } else if (strcmp(command, "pwd") == 0) {
        out_name_line(shell->ctl, shell->cwd);
        *result = CTL_OK;
    } else if (words.count > 0 && !is_over) {
        *result = run_words(shell, &words);
    }
    shell_words_release(&words);
    return !is_over;
}

static enum ctl_exit run_script(struct shell *shell)
{
    enum ctl_exit result = CTL_OK;
    struct text_file script = {.stream = stdin,
                               .buffer = ctl_alloc(SHELL_LINE_BYTES),
                               .buffer_bytes = SHELL_LINE_BYTES};
    bool goes_on = true;
    for (const char *line; goes_on && (line = text_file_next(&script));) {
        enum ctl_exit before = result;
        goes_on = run_line(shell, line, &result);
        if (result == CTL_USAGE && (goes_on || before != CTL_USAGE)) {
            ctl_fail(shell->ctl, "standard input, line %u: invalid command", script.line_number);
        }
    }
    if (script.problem) {
        result =
            ctl_fail(shell->ctl, "standard input, line %u: %s", script.line_number, script.problem);
    }
    free(script.buffer);
    return result;
}

static enum ctl_exit run_prompt(struct shell *shell)
{
    enum ctl_exit ignored = CTL_OK;
    struct shell_input *input = shell_input_new(shell->ctl);
    if (!input) {
        return ctl_fail(shell->ctl, "out of memory");
    }
    const char *line = shell_input_line(input);
    while (line && run_line(shell, line, &ignored)) {
        line = shell_input_line(input);
    }
    shell_input_free(input);
    return CTL_OK;
}

static enum ctl_exit shell_run(struct ctl *ctl)
{
    struct shell shell = {.ctl = ctl, .cwd = ctl_escape(ctl->cwd ? ctl->cwd : "/", false)};
    paths_squeeze(shell.cwd);
    shell.previous = ctl_escape(shell.cwd, false);
    snprintf(shell.timeout, sizeof shell.timeout, "%ums", ctl->timeout_ms);
    ctl->cwd = shell.cwd;
    enum ctl_exit result = isatty(STDIN_FILENO) ? run_prompt(&shell) : run_script(&shell);
    ctl->cwd = NULL;
    free(shell.cwd);
    free(shell.previous);
    return result;
}

COMMAND("shell", "", "run commands interactively, with history and completion",
        "Type gfsctl commands without the word gfsctl; quoting works as in sh, but each command "
        "takes one line. A line that ends with a backslash is refused, and ends a script. cd "
        "[PATH|-] changes the working directory in the cluster, pwd prints it, and relative paths "
        "start from it. Tab completes commands, options and paths, and the arrow keys recall "
        "earlier lines. Ctrl-C interrupts the running command; exit or Ctrl-D leaves the shell. If "
        "standard input is not a terminal, the exit status is that of the last command.",
        "gfsctl shell\n"
        "gfsctl --cluster home shell <commands",
        (0), 0, 0, ctl_no_check, shell_run, OTHER, 1);
