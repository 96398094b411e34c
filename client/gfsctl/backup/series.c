#include "series.h"

#include <dirent.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS 6
/* Or a fifth of a small disk: gfsctl status warns below that. */
#define RESERVE_BYTES (UINT64_C(10) << 30)

static unsigned long number_of(const char *name)
{
    return strtoul(name, NULL, 10);
}

static int by_number(const struct dirent **one, const struct dirent **other)
{
    unsigned long first = number_of((*one)->d_name), second = number_of((*other)->d_name);
    return (first > second) - (first < second);
}

bool series_load(const char *dir, const char *rest, struct series *ret_series)
{
    struct dirent **entries = NULL;
    int count = scandir(dir, &entries, NULL, by_number);
    if (count < 0) {
        return false;
    }
    struct series series = {.paths = (char **)ctl_alloc(((size_t)count + 1) * sizeof(char *)),
                            .next_number = 1};
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        size_t digits = strspn(name, "0123456789");
        if (digits >= DIGITS && name[digits] == '-' && fnmatch(rest, name + digits + 1, 0) == 0) {
            series.paths[series.count++] = ctl_join(dir, name);
            series.next_number = number_of(name) + 1;
        }
        free(entries[i]);
    }
    free((void *)entries);
    *ret_series = series;
    return true;
}

void series_next_name(const struct series *series, const char *rest,
                      char ret_name[SERIES_NAME_BYTES])
{
    snprintf(ret_name, SERIES_NAME_BYTES, "%0*lu-%s", DIGITS, series->next_number, rest);
}

void series_release(struct series *series)
{
    for (size_t i = 0; i < series->count; i++) {
        free(series->paths[i]);
    }
    free((void *)series->paths);
}

uint64_t series_reserve_bytes(uint64_t size_bytes)
{
    return size_bytes / 5 < RESERVE_BYTES ? size_bytes / 5 : RESERVE_BYTES;
}
