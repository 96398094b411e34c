#include "part.h"

#include <stdio.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "common/base/base.h"

#define PART_NAME_BYTES 200

char *part_path(const char *target)
{
    const char *name = ctl_basename(target);
    char tag[16] = "";
    if (strlen(name) > PART_NAME_BYTES)
        snprintf(tag, sizeof tag, ".%08x", crc32c(0, name, strlen(name)));
    return ctl_format("%.*s.%.*s%s.gfspart", (int)(name - target), target, PART_NAME_BYTES, name,
                      tag);
}
