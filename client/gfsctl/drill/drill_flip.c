#include "drill_flip.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define FLIP_SAMPLE_BYTES 48
#define FLIP_AT           20000 /* in the file, and in its first block */

/* Flips a bit in every occurrence of the sample in one file; returns their count. */
static uint32_t flip_in(const char *path, size_t size_bytes, const uint8_t *sample)
{
    uint32_t places = 0;
    int fd = open(path, O_RDWR | O_CLOEXEC);
    if (fd < 0)
        return 0;
    uint8_t *map = mmap(NULL, size_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    close(fd);
    if (map == MAP_FAILED)
        return 0;
    uint8_t *at = map;
    while ((at = memmem(at, size_bytes - (size_t)(at - map), sample, FLIP_SAMPLE_BYTES)) != NULL) {
        *at++ ^= 0x10;
        places++;
    }
    munmap(map, size_bytes);
    return places;
}

enum ctl_exit drill_flip(struct drill_cluster *cluster, const struct drill_load *load, int server,
                         int i, uint32_t *ret_places)
{
    char *const roots[] = {cluster->servers[server].data, NULL};
    uint8_t *data = ctl_alloc(DRILL_LOAD_FILE_BYTES);
    uint32_t places = 0;
    drill_load_content(load, i, data);
    FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    for (FTSENT *entry; walk != NULL && (entry = fts_read(walk)) != NULL;)
        if (entry->fts_info == FTS_F && entry->fts_statp->st_size >= FLIP_SAMPLE_BYTES)
            places += flip_in(entry->fts_path, (size_t)entry->fts_statp->st_size, data + FLIP_AT);
    if (walk != NULL)
        fts_close(walk);
    free(data);
    if (places == 0)
        return ctl_fail(cluster->ctl, "file %d is not found on the disk of %s", i,
                        cluster->servers[server].name);
    *ret_places = places;
    return CTL_OK;
}
