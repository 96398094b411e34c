/* shell_words: a line cut into words, with the quotes of sh: '...', "..." and \. */
#ifndef GFSCTL_SHELL_WORDS_H
#define GFSCTL_SHELL_WORDS_H

#include <stdbool.h>
#include <stddef.h>

#define SHELL_WORDS_MAX 1024

struct shell_words {
    int count;
    char *words[SHELL_WORDS_MAX + 1]; /* NULL behind the last; they point into `text` */
    char *text;
    bool is_continued; /* the line ends with a backslash that sh would join to the next line */
};

/* False: a quote is not closed, or there are too many words. Nothing is to be released then.
 * With ret_quote, the line is being typed: its last word may be empty, or have that open quote. */
bool shell_words_split(const char *line, struct shell_words *ret_words, char *ret_quote);
void shell_words_release(struct shell_words *words);
/* The text as it is written after the open `quote` (0: none), on the heap. With ends_word, the
 * quote is closed and a space follows. */
char *shell_words_quote(const char *text, char quote, bool ends_word);

#endif
