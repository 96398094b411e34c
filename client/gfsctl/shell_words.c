#include "shell_words.h"

#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"

#define SHELL_BLANKS " \t\r\n"

/* Copies the word at *at to *to, and moves both behind it. */
static bool take_word(const char **at, char **to)
{
    char quote = 0;
    for (; **at && (quote || !strchr(SHELL_BLANKS, **at)); ++*at) {
        char c = **at;
        if (quote ? c == quote : c == '\'' || c == '"')
            quote = quote ? 0 : c;
        else if (c == '\\' && quote != '\'' && (*at)[1])
            *(*to)++ = *++*at;
        else
            *(*to)++ = c;
    }
    *(*to)++ = '\0';
    return !quote;
}

bool shell_words_split(const char *line, struct shell_words *ret_words)
{
    struct shell_words words = {.text = ctl_alloc(strlen(line) + 2)};
    char *to = words.text;
    bool is_good = true;
    for (line += strspn(line, SHELL_BLANKS); *line && is_good; line += strspn(line, SHELL_BLANKS)) {
        if (words.count == SHELL_WORDS_MAX) {
            is_good = false;
            break;
        }
        words.words[words.count++] = to;
        is_good = take_word(&line, &to);
    }
    if (!is_good) {
        free(words.text);
        return false;
    }
    *ret_words = words;
    return true;
}

void shell_words_release(struct shell_words *words)
{
    free(words->text);
    words->text = NULL;
}
