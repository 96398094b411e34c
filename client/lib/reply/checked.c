/* The path and the code of a checked chunk. Layer 6. */
#include "checked.h"

#include <stdio.h>
#include <string.h>

#include "common/coding/coding.h"
#include "gfs_coding.h"

size_t checked_text_bytes(const Gfs__CheckedChunk *from)
{
    return from->path.len + 1 + CODE_TEXT_BYTES;
}

const char *checked_text_write(const Gfs__CheckedChunk *from, char *ret_text)
{
    if (from->path.len > 0) {
        memcpy(ret_text, from->path.data, from->path.len);
    }
    ret_text[from->path.len] = '\0';
    (void)snprintf(ret_text + strlen(ret_text) + 1, CODE_TEXT_BYTES, "%s",
                   from->code[0] != '\0' ? from->code : "none");
    return ret_text;
}

const char *gfs_checked_code(const struct gfs_checked_chunk *chunk)
{
    return chunk->path + strlen(chunk->path) + 1;
}
