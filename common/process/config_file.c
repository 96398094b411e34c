#include "config_file.h"

#include <string.h>

#include "common/base/base.h"

static char *trim(char *text)
{
    text += text_leading_blanks(text);
    for (char *at = text; *at; at++) {
        if (!at[text_leading_blanks(at)]) {
            *at = '\0';
            break;
        }
    }
    return text;
}

/* The bracket that ends a section header, or NULL. */
static char *section_end(char *line)
{
    char *end = *line == '[' ? strchr(line, ']') : NULL;

    while (end && !text_is_empty_or_comment(end + 1)) {
        end = strchr(end + 1, ']');
    }
    return end;
}

enum config_line config_file_next(struct config_file *file)
{
    struct text_file text = {file->stream, file->line, sizeof(file->line), file->line_number, NULL};
    char *line = text_file_next(&text);

    file->line_number = text.line_number;
    file->problem = text.problem;
    if (!line) {
        return file->problem ? CONFIG_LINE_UNREADABLE : CONFIG_LINE_END;
    }
    char *end = section_end(line), *equals = strchr(line, '=');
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
    const char *begin = value + text_leading_blanks(value);

    for (size_t i = 0; i < sizeof(quotes) / sizeof(quotes[0]); i++) {
        size_t quote_len = strlen(quotes[i][0]);

        if (strncmp(begin, quotes[i][0], quote_len) != 0) {
            continue;
        }
        begin += quote_len;
        const char *end = strstr(begin, quotes[i][1]);
        if (!end || !text_is_empty_or_comment(end + quote_len)) {
            return false;
        }
        snprintf(ret_text, CONFIG_LINE_BYTES, "%.*s", (int)(end - begin), begin);
        return true;
    }
    copy_trimmed(value, text_len_before_comment(value), ret_text);
    return true;
}

void config_file_literal(const char *value, char ret_text[CONFIG_LINE_BYTES])
{
    const char *comment = strstr(value, " #");

    copy_trimmed(value, comment ? (size_t)(comment - value) : strlen(value), ret_text);
}
