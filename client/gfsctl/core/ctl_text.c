/* Memory and texts. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "ctl.h"
#include "memory.h"

void *ctl_alloc(size_t size_bytes)
{
    void *memory = malloc(size_bytes);
    memory_check(memory != NULL);
    return memory;
}

char *ctl_vformat(const char *fmt, va_list args)
{
    char *text = NULL;
    memory_check(vasprintf(&text, fmt, args) >= 0);
    return text;
}

char *ctl_format(const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    char *text = ctl_vformat(fmt, args);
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
