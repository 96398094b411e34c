#include "config_file.h"

#include <string.h>

#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define NO_BREAK_SPACE  "\xc2\xa0" /* comes with text that was pasted from a web page */

/* Length of the blank that the text begins with; 0 if there is none. */
static size_t blank_len(const char *at)
{
    if (*at == ' ' || *at == '\t') {
        return 1;
    }
    return strncmp(at, NO_BREAK_SPACE, 2) == 0 ? 2 : 0;
}

static size_t leading_blanks(const char *text)
{
    size_t len = 0;

    while (blank_len(text + len)) {
        len += blank_len(text + len);
    }
    return len;
}

static char *trim(char *text)
{
    text += leading_blanks(text);
    for (char *at = text; *at; at++) {
        if (!at[leading_blanks(at)]) {
            *at = '\0';
            break;
        }
    }
    return text;
}

static bool is_empty_or_comment(const char *text)
{
    text += leading_blanks(text);
    return *text == '\0' || *text == '#' || *text == ';';
}

/* False at the end of the file, or with a problem. */
static bool read_line(struct config_file *file)
{
    size_t len = 0;
    int c;

    file->line_number++;
    while ((c = getc(file->stream)) != EOF && c != '\n' && c != '\r') {
        if (c == '\0' || len == sizeof(file->line) - 1) {
            file->problem =
                c ? "line too long" : "the file is UTF-16 or binary; save it as UTF-8 text";
            return false;
        }
        file->line[len++] = (char)c;
    }
    file->line[len] = '\0';
    if (c == '\r') {
        int next = getc(file->stream);

        if (next != '\n') {
            ungetc(next, file->stream);
        }
    }
    if (strncmp(file->line, BYTE_ORDER_MARK, 3) == 0) {
        memset(file->line, ' ', 3);
    }
    return c != EOF || len > 0;
}

/* The bracket that ends a section header, or NULL. */
static char *section_end(char *line)
{
    char *end = *line == '[' ? strchr(line, ']') : NULL;

    while (end && !is_empty_or_comment(end + 1)) {
        end = strchr(end + 1, ']');
    }
    return end;
}

enum config_line config_file_next(struct config_file *file)
{
    do {
        if (!read_line(file)) {
            return file->problem ? CONFIG_LINE_UNREADABLE : CONFIG_LINE_END;
        }
    } while (is_empty_or_comment(file->line));

    char *line = trim(file->line), *end = section_end(line), *equals = strchr(line, '=');
    if (end) {
        *end = '\0';
        file->name = trim(line + 1);
        return CONFIG_LINE_SECTION;
    }
    if (!equals) {
        return CONFIG_LINE_OTHER;
    }
    *equals = '\0';
    file->name = trim(line);
    file->value = equals + 1;
    return CONFIG_LINE_SETTING;
}

static void copy_trimmed(const char *text, size_t len, char ret_text[CONFIG_LINE_BYTES])
{
    snprintf(ret_text, CONFIG_LINE_BYTES, "%.*s", (int)len, text);
    const char *trimmed = trim(ret_text);
    memmove(ret_text, trimmed, strlen(trimmed) + 1);
}

bool config_file_unquote(const char *value, char ret_text[CONFIG_LINE_BYTES])
{
    static const char *const quotes[][2] = {{"\"", "\""}, {"'", "'"}, {"“", "”"}, {"‘", "’"}};
    const char *begin = value + leading_blanks(value);
    size_t len = 0;

    for (size_t i = 0; i < sizeof(quotes) / sizeof(quotes[0]); i++) {
        size_t quote_len = strlen(quotes[i][0]);

        if (strncmp(begin, quotes[i][0], quote_len) != 0) {
            continue;
        }
        begin += quote_len;
        const char *end = strstr(begin, quotes[i][1]);
        if (!end || !is_empty_or_comment(end + quote_len)) {
            return false;
        }
        snprintf(ret_text, CONFIG_LINE_BYTES, "%.*s", (int)(end - begin), begin);
        return true;
    }
    while (value[len] && !(blank_len(value + len) && is_empty_or_comment(value + len))) {
        len++;
    }
    copy_trimmed(value, len, ret_text);
    return true;
}

void config_file_literal(const char *value, char ret_text[CONFIG_LINE_BYTES])
{
    const char *comment = strstr(value, " #");

    copy_trimmed(value, comment ? (size_t)(comment - value) : strlen(value), ret_text);
}
