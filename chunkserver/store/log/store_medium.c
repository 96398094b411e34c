#include "store_medium.h"

#include <string.h>

static const struct store_medium *const MEDIA[] = {&store_medium_segment, &store_medium_leveldb};

const struct store_medium *store_medium_of(const char *path)
{
    size_t i = 0;
    while (!MEDIA[i]->owns(path)) /* LevelDB owns what nobody else does */
        i++;
    return MEDIA[i];
}

/* Ask every medium: after a failed stat, store_medium_of may pick the wrong one. */
bool store_medium_is_absent(const char *path)
{
    for (size_t i = 0; i < sizeof(MEDIA) / sizeof(MEDIA[0]); i++) {
        if (!MEDIA[i]->is_absent(path))
            return false;
    }
    return true;
}

const struct store_medium *store_medium_named(const char *name)
{
    for (size_t i = 0; i < sizeof(MEDIA) / sizeof(MEDIA[0]); i++) {
        if (strcmp(MEDIA[i]->name, name) == 0)
            return MEDIA[i];
    }
    return NULL;
}
