/*
 * view: shows a local archive as a plain tree, whose files are hard links to its contents. A
 * restore does not use it, so a failure is a warning. No symbolic link is followed.
 */
#ifndef GFSCTL_ARCHIVE_VIEW_H
#define GFSCTL_ARCHIVE_VIEW_H

#include "client/gfsctl/archive_tree/archive_tree.h"

/* Whether a name in a directory of the archive is never one of the tree. */
bool view_is_reserved(const char *name, bool is_top);
/* Call it before unused contents are deleted: a file with one link is taken for somebody's own.
 * Listings before first_offset are shown already. */
void view_update(const struct tree *archive, const struct manifest *manifest,
                 const Gfs__ArchiveEntry *top, uint64_t first_offset);

#endif
