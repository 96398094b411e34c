/* See cmdline.h. Layer 2. */
#include "cmdline.h"

#include <stdio.h>
#include <string.h>

const char *cmdline_next(struct cmdline *line)
{
    if (line->at + 1 >= line->argc) {
        return NULL;
    }
    const char *word = line->argv[++line->at];
    bool is_long = strncmp(word, "--", 2) == 0;
    const char *equals = is_long ? strchr(word, '=') : NULL;
    line->name = word + (is_long ? 2 : word[0] == '-');
    line->name_len = equals != NULL ? (size_t)(equals - line->name) : strlen(line->name);
    line->attached = equals != NULL ? equals + 1 : NULL;
    line->following = line->at + 1 < line->argc ? line->argv[line->at + 1] : NULL;
    return word;
}

bool cmdline_is(const struct cmdline *line, const char *name)
{
    return strlen(name) == line->name_len && memcmp(name, line->name, line->name_len) == 0;
}

const char *cmdline_value(struct cmdline *line)
{
    if (line->attached != NULL) {
        return line->attached;
    }
    line->at++;
    return line->following;
}

/* Returns the next column. A word is never split. */
static int print_word(const struct cmdline_layout *layout, int column, const char *word, int len)
{
    if (column > layout->indent && column + 1 + len > layout->width) {
        putchar('\n');
        column = 0;
    }
    int blanks = column > layout->indent ? 1 : layout->indent - column;
    return column + printf("%*s%.*s", blanks, "", len, word);
}

void cmdline_print(const struct cmdline_layout *layout, const char *usage, const char *text,
                   const char *last)
{
    int column = usage != NULL ? printf("  %s", usage) : 0;
    if (column + layout->gap > layout->indent) {
        putchar('\n');
        column = 0;
    }
    while (*text != '\0') {
        int len = (int)strcspn(text, " \n");
        if (len > 0) {
            column = print_word(layout, column, text, len);
        } else if (*text == '\n') {
            putchar('\n');
            column = 0;
        }
        text += len > 0 ? len : 1;
    }
    if (last != NULL) {
        print_word(layout, column, last, (int)strlen(last));
    }
    putchar('\n');
}
