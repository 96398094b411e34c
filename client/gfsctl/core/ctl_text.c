/* Memory and texts. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "ctl.h"

void *ctl_alloc(size_t size_bytes)
{
    void *memory = malloc(size_bytes);
    if (!memory) {
        fputs("gfsctl: out of memory\n", stderr);
        exit(CTL_FAILED);
    }
    return memory;
}

char *ctl_format(const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    size_t size = (size_t)vsnprintf(NULL, 0, fmt, args) + 1;
    va_end(args);
    char *text = ctl_alloc(size);
    va_start(args, fmt);
    vsnprintf(text, size, fmt, args);
    va_end(args);
    return text;
}

char *ctl_escape(const char *text, bool escape)
{
    if (!escape) {
        size_t size = strlen(text) + 1;
        return memcpy(ctl_alloc(size), text, size);
    }
    size_t size = ESCAPE_BYTES(strlen(text));
    char *safe = ctl_alloc(size);
    escape_text(safe, size, text);
    return safe;
}
