/* tree_names: some of the names in a directory. */
#ifndef GFSCTL_ARCHIVE_NAMES_H
#define GFSCTL_ARCHIVE_NAMES_H

#include "entry.h"

/* Each is from entry_bytes. */
struct tree_names {
    ProtobufCBinaryData *list;
    size_t count;
};

/* Into byte order, without repetitions. */
void tree_names_sort(struct tree_names *names);
/* REQUIRES: that order. */
bool tree_names_has(const struct tree_names *names, const char *name);
void tree_names_release(struct tree_names *names);

#endif
