#include "text_file.h"

#include <errno.h>
#include <string.h>

#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define NO_BREAK_SPACE  "\xc2\xa0" /* comes with text that was pasted from a web page */

size_t text_leading_blanks(const char *text)
{
    size_t len = strspn(text, " \t");
    while (strncmp(text + len, NO_BREAK_SPACE, 2) == 0) {
        len += 2 + strspn(text + len + 2, " \t");
    }
    return len;
}

bool text_is_empty_or_comment(const char *text)
{
    text += text_leading_blanks(text);
    return *text == '\0' || *text == '#' || *text == ';';
}

size_t text_len_before_comment(const char *text)
{
    size_t len = 0;
    while (text[len] &&
           !(text_leading_blanks(text + len) > 0 && text_is_empty_or_comment(text + len))) {
        len++;
    }
    return len;
}

size_t text_split_words(char *line, size_t max, char **ret_words)
{
    size_t count = 0;
    line[text_len_before_comment(line)] = '\0';
    for (char *at = line + text_leading_blanks(line); *at; count++) {
        if (count < max) {
            ret_words[count] = at;
        }
        char *end = at;
        while (*end && text_leading_blanks(end) == 0) {
            end++;
        }
        at = end + text_leading_blanks(end);
        *end = '\0';
    }
    return count;
}

static char *read_line(struct text_file *file)
{
    size_t len = 0;
    int c = getc(file->stream);
    file->line_number++;
    for (; c != EOF && c != '\n' && c != '\r'; c = getc(file->stream)) {
        if (c == '\0' || len == file->buffer_bytes - 1) {
            file->problem =
                c ? "line too long" : "the file is UTF-16 or binary; save it as UTF-8 text";
            return NULL;
        }
        file->buffer[len++] = (char)c;
    }
    file->buffer[len] = '\0';
    int next = c == '\r' ? getc(file->stream) : '\n';
    if (next != '\n') {
        (void)ungetc(next, file->stream);
    }
    if (ferror(file->stream)) {
        file->problem = strerror(errno);
        return NULL;
    }
    if (c == EOF && len == 0) {
        return NULL;
    }
    /* On any line, because files get concatenated. */
    return file->buffer + (strncmp(file->buffer, BYTE_ORDER_MARK, 3) == 0 ? 3 : 0);
}

char *text_file_next(struct text_file *file)
{
    char *line = read_line(file);
    while (line && text_is_empty_or_comment(line)) {
        line = read_line(file);
    }
    return line ? line + text_leading_blanks(line) : NULL;
}
