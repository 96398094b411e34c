/* series: the numbered backups in a directory. The numbers order them, because the clock that gave
 * them the rest of their names may have been wrong. */
#ifndef GFSCTL_BACKUP_SERIES_H
#define GFSCTL_BACKUP_SERIES_H

#include "client/gfsctl/core/core.h"

#define SERIES_NAME_BYTES 96

struct series {
    char **paths; /* the oldest first */
    size_t count;
    unsigned long next_number;
};

/* Lists the entries NUMBER-REST of the directory; `rest` is a pattern. False: see errno. */
bool series_load(const char *dir, const char *rest, struct series *ret_series);
void series_next_name(const struct series *series, const char *rest,
                      char ret_name[SERIES_NAME_BYTES]);
void series_release(struct series *series);
/* What backups leave free on a file system of that size, which a daemon may share. */
uint64_t series_reserve_bytes(uint64_t size_bytes);

#endif
