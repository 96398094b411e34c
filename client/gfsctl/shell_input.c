#include "shell_input.h"

#include <errno.h>
#include <histedit.h>
#include <langinfo.h>
#include <locale.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <wchar.h>

#include "shell_complete.h"

#define SHELL_HISTORY_MAX 1000
#define SHELL_UNREADABLE  L'\xfffd' /* shown for a byte that is no character */

struct shell_input {
    const struct ctl *ctl;
    EditLine *editor;
    History *history;
    char *history_path;    /* NULL: there is no home */
    bool has_invalid_byte; /* in the current line */
};

static volatile sig_atomic_t is_interrupted;

static struct shell_input *input_of(EditLine *editor)
{
    void *input = NULL;
    el_get(editor, EL_CLIENTDATA, &input);
    return input;
}

static void on_interrupt(int signal_number)
{
    is_interrupted = 1;
}

static const char *prompt(EditLine *editor)
{
    return "gfs> ";
}

/* libedit's own reader drops bytes that it cannot decode, which would turn one name into another.
 */
static int read_character(EditLine *editor, wchar_t *ret_character)
{
    mbstate_t state = {0};
    for (;;) {
        char byte;
        ssize_t got = is_interrupted ? -1 : read(STDIN_FILENO, &byte, 1);
        if (got < 0 && !is_interrupted && errno == EINTR) {
            continue;
        }
        if (got <= 0) {
            *ret_character = L'\0';
            return (int)got;
        }
        size_t len = mbrtowc(ret_character, &byte, 1, &state);
        if (len == (size_t)-1) {
            input_of(editor)->has_invalid_byte = true;
            *ret_character = byte == '\n' || byte == '\r' ? L'\n' : SHELL_UNREADABLE;
        }
        if (len != (size_t)-2) {
            return 1;
        }
    }
}

static unsigned char on_tab(EditLine *editor, int key)
{
    const LineInfo *info = el_line(editor);
    char *line = strndup(info->buffer, (size_t)(info->cursor - info->buffer));
    bool has_listed = false;
    char *more = line ? shell_complete(input_of(editor)->ctl, line, &has_listed) : NULL;
    bool has_grown = more && el_insertstr(editor, more) == 0;
    free(more);
    free(line);
    if (has_listed) {
        return CC_REDISPLAY;
    }
    return has_grown ? CC_REFRESH : CC_REFRESH_BEEP;
}

/* Heap, or NULL: there is no home. Creates the directory. */
static char *history_path(void)
{
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
    if (!(state && *state == '/') && !(home && *home)) {
        return NULL;
    }
    char *dir = state && *state == '/' ? ctl_escape(state, false) : ctl_join(home, ".local/state");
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

/* The user's encoding, or UTF-8 if the locale is C or is not installed. */
static void choose_encoding(void)
{
    if (!setlocale(LC_CTYPE, "") || strcmp(nl_langinfo(CODESET), "ANSI_X3.4-1968") == 0) {
        setlocale(LC_CTYPE, "C.UTF-8");
    }
}

struct shell_input *shell_input_new(const struct ctl *ctl)
{
    struct shell_input *input = ctl_alloc(sizeof *input);
    HistEvent event;
    choose_encoding();
    *input = (struct shell_input){.ctl = ctl,
                                  .editor = el_init("gfsctl", stdin, stdout, stderr),
                                  .history = history_init()};
    if (!input->editor || !input->history) {
        shell_input_free(input);
        return NULL;
    }
    input->history_path = history_path();
    history(input->history, &event, H_SETSIZE, SHELL_HISTORY_MAX);
    if (input->history_path) {
        history(input->history, &event, H_LOAD, input->history_path);
    }
    el_set(input->editor, EL_CLIENTDATA, input);
    el_set(input->editor, EL_EDITOR, "emacs");
    el_set(input->editor, EL_SIGNAL, 1);
    el_set(input->editor, EL_PROMPT, prompt);
    el_set(input->editor, EL_HIST, history, input->history);
    el_set(input->editor, EL_GETCFN, read_character);
    /* el_set would leak its copies of the two texts. */
    el_wset(input->editor, EL_ADDFN, L"gfsctl-complete", L"complete the word", on_tab);
    el_set(input->editor, EL_BIND, "^I", "gfsctl-complete", NULL);
    el_set(input->editor, EL_BIND, "^R", "em-inc-search-prev", NULL);
    el_set(input->editor, EL_BIND, "\\e[1~", "ed-move-to-beg", NULL);
    el_set(input->editor, EL_BIND, "\\e[4~", "ed-move-to-end", NULL);
    el_set(input->editor, EL_BIND, "\\e[3~", "ed-delete-next-char", NULL);
    el_set(input->editor, EL_BIND, "\\e[1;5C", "em-next-word", NULL);
    el_set(input->editor, EL_BIND, "\\e[1;5D", "ed-prev-word", NULL);
    el_source(input->editor, NULL);
    sigaction(SIGINT, &(struct sigaction){.sa_handler = on_interrupt}, NULL);
    return input;
}

void shell_input_free(struct shell_input *input)
{
    HistEvent event;
    if (!input) {
        return;
    }
    mode_t before = umask(077); /* the history holds private paths */
    if (input->history_path && history(input->history, &event, H_SAVE, input->history_path) < 0) {
        ctl_fail(input->ctl, "%s: cannot save the history: %s", input->history_path,
                 strerror(errno));
    }
    umask(before);
    if (input->editor) {
        el_end(input->editor);
    }
    if (input->history) {
        history_end(input->history);
    }
    free(input->history_path);
    free(input);
}

const char *shell_input_line(struct shell_input *input)
{
    HistEvent event;
    int count;
    is_interrupted = 0;
    input->has_invalid_byte = false;
    const char *line = el_gets(input->editor, &count);
    if (is_interrupted) { /* Ctrl-C discards the line */
        putchar('\n');
        return "";
    }
    if (line && input->has_invalid_byte) {
        ctl_fail(input->ctl,
                 "the line was not run because it is not valid %s; check the "
                 "terminal's encoding and $LANG",
                 nl_langinfo(CODESET));
        return "";
    }
    if (line && line[strspn(line, " \t\n")]) {
        char *entry = ctl_escape(line, false);
        entry[strcspn(entry, "\n")] = '\0';
        history(input->history, &event, H_ENTER, entry);
        free(entry);
    }
    return line;
}
