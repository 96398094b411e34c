/* media_types: the Content-Type for a file name's extension, from a mime.types file. Layer 7. */
#ifndef S3_MEDIA_TYPES_H
#define S3_MEDIA_TYPES_H

#include <stdbool.h>

#include "common/base/base.h"

#define MEDIA_TYPES_PATH "/etc/mime.types"

/* A zeroed one is empty. Once it is loaded, any thread may use it. */
struct media_types {
    struct arena arena;
    void *tree; /* of tsearch */
};

/* False: the file cannot be opened, and errno says why. */
bool media_types_load(struct media_types *types, const char *path);
void media_types_release(struct media_types *types);
/* The first type in the file with the extension, in any case; NULL: there is none. */
const char *media_types_find(const struct media_types *types, const char *name);

#endif
