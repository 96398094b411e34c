/*
 * text_file: reads the lines of files that people edit. The text is UTF-8, with or without a byte
 * order mark. Lines end in LF, CRLF or CR, and the last one may have no ending. Blanks are spaces,
 * tabs and no-break spaces. A line that begins with # or ; is a comment. Layer 2.
 */
#ifndef COMMON_TEXT_FILE_H
#define COMMON_TEXT_FILE_H

#include <stdbool.h>
#include <stdio.h>

#define TEXT_LINE_BYTES 4096 /* enough for a line of most files */

/* Set the first three fields and zero the rest. */
struct text_file {
    FILE *stream;
    char *buffer;
    size_t buffer_bytes;
    unsigned line_number; /* of the line last read, from 1 */
    const char *problem;  /* why that line is unreadable; NULL: it is not */
};

/* The next line that is neither empty nor a comment, without its leading blanks and its ending. It
 * is in the buffer. NULL: the end of the file, or a problem. */
char *text_file_next(struct text_file *file);

size_t text_leading_blanks(const char *text);
bool text_is_empty_or_comment(const char *text);
/* The length of the text before its trailing blanks and a comment that follows a blank. */
size_t text_len_before_comment(const char *text);
/* Splits a line in place at blanks, up to a comment. Returns the number of words, of which the
 * first `max` are stored. */
size_t text_split_words(char *line, size_t max, char **ret_words);

#endif
