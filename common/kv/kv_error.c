#include "kv_error.h"

#include <leveldb/c.h>
#include <stdio.h>
#include <string.h>

bool kv_ends_with(const char *words, const char *end)
{
    size_t len = strlen(words);
    size_t end_len = strlen(end);
    return len >= end_len && strcmp(words + len - end_len, end) == 0;
}

/* Only the messages tell the kinds of error apart in the C API. */
static enum gfs_err kv_error_kind(const char *words)
{
    if (strncmp(words, "Corruption", 10) == 0)
        return GFS_ERR_CORRUPT;
    if (strncmp(words, "NotFound", 8) == 0)
        return GFS_ERR_NOT_FOUND;
    if (strncmp(words, "Invalid argument", 16) == 0)
        return GFS_ERR_INVAL;
    if (strncmp(words, "IO error: lock ", 15) == 0)
        return GFS_ERR_LOCKED;
    if (strstr(words, "No space left") != NULL || strstr(words, "Disk quota") != NULL)
        return GFS_ERR_NO_SPACE;
    if (strstr(words, "Too many open files") != NULL)
        return GFS_ERR_NO_FILES;
    if (strstr(words, "Cannot allocate memory") != NULL)
        return GFS_ERR_NO_MEMORY;
    /* LevelDB's message for a mapped table that is shorter than its index says. */
    if (kv_ends_with(words, ": Invalid argument"))
        return GFS_ERR_CORRUPT;
    return GFS_ERR_IO;
}

enum gfs_err kv_error_take(char *take_words, char *ret_text, size_t text_bytes)
{
    if (take_words == NULL)
        return GFS_OK;
    enum gfs_err err = kv_error_kind(take_words);
    if (ret_text != NULL)
        snprintf(ret_text, text_bytes, "%s", take_words);
    leveldb_free(take_words);
    return err;
}
