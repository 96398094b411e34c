#include "failure.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/base/base.h"
#include "gfs.h"

static _Thread_local char failure_line[FAILURE_TEXT_MAX_BYTES] = "no error";

enum gfs_err failure_set(enum gfs_err err, const char *fmt, ...)
{
    char text[sizeof(failure_line)];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    escape_text(failure_line, sizeof(failure_line), text);
    return err;
}

const char *gfs_last_error(void)
{
    return failure_line;
}

static bool counts_full(const char *text)
{
    return strstr(text, " full)") != NULL || strstr(text, " full,") != NULL;
}

static bool counts_down(const char *text)
{
    return strstr(text, " down)") != NULL || strstr(text, " down,") != NULL;
}

bool failure_is_full(const char *text)
{
    return counts_full(text) && !counts_down(text);
}

bool failure_is_lasting(const char *text)
{
    const char *end = strstr(text, " not encrypted)");
    const char *list = end != NULL ? memrchr(text, '(', (size_t)(end - text)) : NULL;
    return failure_is_full(text) ||
           (list != NULL && memchr(list, ',', (size_t)(end - list)) == NULL);
}

bool failure_is_outage(const char *text)
{
    return counts_down(text) && !counts_full(text);
}
