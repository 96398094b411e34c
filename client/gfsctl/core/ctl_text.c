/* Memory and texts. */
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
