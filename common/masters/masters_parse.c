/* masters_parse: a list of masters out of a text. Floor 2. */
#include <stdio.h>
#include <string.h>

#include "masters.h"

#define ITEM_BYTES 300

/* Copies the list item at *at and advances *at; false: it is too long to be an address. */
static bool item_next(const char **at, char ret_item[ITEM_BYTES])
{
    size_t len = strcspn(*at, ",");
    bool fits = len < ITEM_BYTES;
    size_t copied = fits ? len : ITEM_BYTES - 1;

    memcpy(ret_item, *at, copied);
    ret_item[copied] = '\0';
    value_trim_list(ret_item);
    *at += len;
    if (**at == ',')
        (*at)++;
    else
        *at = NULL;
    return fits;
}

bool masters_is_valid(const char *text)
{
    char item[ITEM_BYTES];
    uint32_t items = 0, good = 0;

    for (const char *at = text; at; items++)
        good += item_next(&at, item) && item[0] && addr_is_valid(item);
    return good > 0 && items <= MASTERS_MAX;
}

uint32_t masters_count(const char *text)
{
    uint32_t count = 1;
    for (; *text != '\0'; text++) {
        count += *text == ',';
    }
    return count;
}

bool masters_has_names(const char *text)
{
    bool in_brackets = false;

    for (const char *at = text; *at; at++) {
        in_brackets = *at == '[' || (in_brackets && *at != ']');
        if (!in_brackets && !strchr("0123456789.:,] ", *at))
            return true;
    }
    return false;
}

static void bad_add(char *bad, const char *item, const char *why)
{
    size_t used = strlen(bad);

    snprintf(bad + used, MASTERS_TEXT_BYTES - used, "%s\"%.64s\" (%s)", used ? ", " : "", item,
             why);
}

static bool has(const struct masters *masters, const char *addr)
{
    for (uint32_t i = 0; i < masters->count; i++)
        if (strcmp(masters->list[i].addr, addr) == 0)
            return true;
    return false;
}

/* Adds all addresses of one name. TOO_LARGE: there is no room for them. */
static enum gfs_err item_add(struct masters *masters, const char *item)
{
    char addrs[MASTERS_MAX][ADDR_TEXT_MAX_BYTES];
    size_t count;
    enum gfs_err err = addr_resolve_all(item, GFS_PORT_MASTER_DEFAULT, addrs, MASTERS_MAX, &count);

    for (size_t i = 0; err == GFS_OK && i < count; i++) {
        struct masters_one *one = &masters->list[masters->count];

        if (has(masters, addrs[i]))
            continue;
        if (masters->count == MASTERS_MAX)
            return GFS_ERR_TOO_LARGE;
        memcpy(one->addr, addrs[i], sizeof(one->addr));
        one->names = MASTERS_NOBODY;
        masters->count++;
    }
    return err;
}

enum gfs_err masters_parse(const char *text, struct masters *ret_masters,
                           char ret_bad[MASTERS_TEXT_BYTES])
{
    struct masters masters = {0};
    enum gfs_err err, first = GFS_OK;
    char item[ITEM_BYTES];
    uint32_t items = 0;

    ret_bad[0] = '\0';
    for (const char *at = text; at;) {
        if (items++ == MASTERS_MAX)
            return GFS_ERR_INVAL;
        err = item_next(&at, item) ? GFS_OK : GFS_ERR_INVAL;
        if (err == GFS_OK && !item[0] && (items > 1 || at))
            err = GFS_ERR_INVAL;
        if (err == GFS_OK)
            err = item_add(&masters, item);
        if (err == GFS_ERR_TOO_LARGE)
            return GFS_ERR_INVAL;
        if (err == GFS_OK)
            continue;
        first = first ? first : err;
        bad_add(ret_bad, item,
                err == GFS_ERR_INVAL ? "not an address" : "the name cannot be resolved");
    }
    if (masters.count == 0)
        return first;
    masters.known = masters.settled = masters.count == 1;
    *ret_masters = masters;
    return GFS_OK;
}
