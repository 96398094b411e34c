#include "shell_words.h"

#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"

#define SHELL_BLANKS " \t\r\n"

/* Copies the word at *at to *to, and moves both behind it. Returns the quote that it leaves open.
 */
static char take_word(const char **at, char **to, bool *is_continued)
{
    char quote = 0;
    for (; **at && (quote || !strchr(SHELL_BLANKS, **at)); ++*at) {
        char c = **at;
        *is_continued |= c == '\\' && quote != '\'' && strchr("\n", (*at)[1]);
        if (quote ? c == quote : c == '\'' || c == '"')
            quote = quote ? 0 : c;
        else if (c == '\\' && quote != '\'' && (*at)[1])
            *(*to)++ = *++*at;
        else
            *(*to)++ = c;
    }
    *(*to)++ = '\0';
    return quote;
}

bool shell_words_split(const char *line, struct shell_words *ret_words, char *ret_quote)
{
    struct shell_words words = {.text = ctl_alloc(strlen(line) + 2)};
    char *to = words.text, quote = 0;
    do {
        line += strspn(line, SHELL_BLANKS);
        /* Only a # by itself begins a comment: names in /lost+found begin with one. */
        bool is_comment = *line == '#' && strchr(SHELL_BLANKS, line[1]);
        if ((!*line || is_comment) && !ret_quote) {
            break;
        }
        if (words.count == SHELL_WORDS_MAX) {
            free(words.text);
            return false;
        }
        words.words[words.count++] = to;
        quote = take_word(&line, &to, &words.is_continued);
    } while (*line);
    if (ret_quote) {
        *ret_quote = quote;
    } else if (quote) {
        free(words.text);
        return false;
    }
    *ret_words = words;
    return true;
}

char *shell_words_quote(const char *text, char quote, bool ends_word)
{
    char *quoted = ctl_alloc(4 * strlen(text) + 3), *end = quoted;
    for (; *text; text++) {
        if (quote == '\'' && *text == '\'') {
            end = stpcpy(end, "'\\'");
        } else if (quote != '\'' && strchr(quote ? "\\\"" : " \\'\"", *text)) {
            *end++ = '\\';
        }
        *end++ = *text;
    }
    if (ends_word && quote) {
        *end++ = quote;
    }
    if (ends_word) {
        *end++ = ' ';
    }
    *end = '\0';
    return quoted;
}

void shell_words_release(struct shell_words *words)
{
    free(words->text);
    words->text = NULL;
}
