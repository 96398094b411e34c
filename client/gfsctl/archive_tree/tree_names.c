#include "tree_names.h"

#include <stdlib.h>
#include <string.h>

static int compare_names(const void *a, const void *b)
{
    return entry_compare_bytes(*(const ProtobufCBinaryData *)a, *(const ProtobufCBinaryData *)b);
}

void tree_names_sort(struct tree_names *names)
{
    size_t count = 0;
    if (names->count > 0) {
        qsort(names->list, names->count, sizeof *names->list, compare_names);
    }
    for (size_t i = 0; i < names->count; i++) {
        if (count > 0 && compare_names(&names->list[count - 1], &names->list[i]) == 0) {
            free(names->list[i].data);
        } else {
            names->list[count++] = names->list[i];
        }
    }
    names->count = count;
}

bool tree_names_has(const struct tree_names *names, const char *name)
{
    const ProtobufCBinaryData key = {strlen(name), (uint8_t *)name};
    return names->count > 0 &&
           bsearch(&key, names->list, names->count, sizeof key, compare_names) != NULL;
}

void tree_names_release(struct tree_names *names)
{
    for (size_t i = 0; i < names->count; i++) {
        free(names->list[i].data);
    }
    free(names->list);
}
