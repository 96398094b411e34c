/*
 * config_file: the syntax of configuration files. Floor 4.
 *
 *   # a comment; a line that begins with a semicolon is one too
 *   [section]
 *   name = value        # after a blank, # and ; begin a comment
 *   name = "a # b"      ; quotes keep everything between them, backslashes included
 *
 * Line endings and the encoding are those of text_file.h.
 */
#ifndef COMMON_CONFIG_FILE_H
#define COMMON_CONFIG_FILE_H

#include <stdbool.h>
#include <stdio.h>

#define CONFIG_LINE_BYTES 4096

enum config_line {
    CONFIG_LINE_END,        /* of the file */
    CONFIG_LINE_SECTION,    /* sets name */
    CONFIG_LINE_SETTING,    /* sets name and value */
    CONFIG_LINE_OTHER,      /* neither of the two */
    CONFIG_LINE_UNREADABLE, /* sets problem; stop reading */
};

/* Set `stream` and zero the rest. */
struct config_file {
    FILE *stream;
    unsigned line_number;
    const char *name;
    const char *value; /* all that follows the equals sign */
    const char *problem;
    char line[CONFIG_LINE_BYTES];
};

/* Reads the next line that is neither empty nor a comment. */
enum config_line config_file_next(struct config_file *file);
/* Removes quotes and the comment from a value. False: it opens a quote that does not enclose all
 * of it. */
bool config_file_unquote(const char *value, char ret_text[CONFIG_LINE_BYTES]);
/* Removes only a " #" comment from a value: quotes and semicolons are ordinary characters. */
void config_file_literal(const char *value, char ret_text[CONFIG_LINE_BYTES]);

#endif
