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

/* C1 controls (U+0080 to U+009F) are control bytes to a terminal too. */
static bool is_control(const unsigned char *s)
{
    return *s < 0x20 || *s == 0x7f || (s[0] == 0xc2 && s[1] < 0xa0);
}

char *ctl_escape(const char *text, bool escape)
{
    if (!escape) {
        size_t size = strlen(text) + 1;
        return memcpy(ctl_alloc(size), text, size);
    }
    char *out = ctl_alloc(strlen(text) * 4 + 1);
    char *end = out;
    for (const unsigned char *s = (const unsigned char *)text; *s;) {
        size_t len = utf8_len(s);
        if (len && !is_control(s)) {
            memcpy(end, s, len);
            end += len;
        } else {
            len = len ? len : 1;
            for (size_t i = 0; i < len; i++)
                end += sprintf(end, "\\x%02x", s[i]);
        }
        s += len;
    }
    *end = 0;
    return out;
}
