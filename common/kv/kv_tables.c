#include "kv_tables.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"

/* LevelDB writes unprintable bytes as \xNN, and does not escape a backslash. */
static const char *key_byte_parse(const char *at, uint8_t *ret_byte)
{
    int byte = at[0] == '\\' && at[1] == 'x' ? text_parse_hex_byte(at + 2) : -1;
    if (byte >= 0 && (byte < ' ' || byte > '~')) {
        *ret_byte = (uint8_t)byte;
        return at + 4;
    }
    *ret_byte = (uint8_t)at[0];
    return at[0] != '\0' ? at + 1 : at;
}

/* " NUMBER:BYTES['FIRST KEY' @ ..." */
static bool parse_table(const char *line, uint64_t *ret_first_key, uint64_t *ret_bytes)
{
    char *end;
    if (line[0] != ' ' || strtoull(line, &end, 10) == 0 || *end != ':') {
        return false;
    }
    uint64_t bytes = strtoull(end + 1, &end, 10);
    if (strncmp(end, "['", 2) != 0) {
        return false;
    }
    const char *at = end + 2;
    uint64_t key = 0;
    for (size_t i = 0; i < sizeof(key); i++) {
        uint8_t byte;
        at = key_byte_parse(at, &byte);
        key = key << 8 | byte;
    }
    *ret_first_key = key;
    *ret_bytes = bytes;
    return true;
}

static int kv_table_order(const void *a, const void *b)
{
    uint64_t left = ((const struct kv_table *)a)->first_key;
    uint64_t right = ((const struct kv_table *)b)->first_key;
    return left < right ? -1 : left > right;
}

enum gfs_err kv_tables_parse(char *text, struct kv_table **ret_tables, size_t *ret_count)
{
    /* A line that describes a table is longer than its entry. */
    struct kv_table *tables = malloc(strlen(text) + sizeof(*tables));
    if (tables == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    size_t count = 0;
    for (const char *line; (line = strsep(&text, "\n")) != NULL;) {
        count += parse_table(line, &tables[count].first_key, &tables[count].bytes);
    }
    qsort(tables, count, sizeof(*tables), kv_table_order);
    *ret_tables = tables;
    *ret_count = count;
    return GFS_OK;
}
