/*
 * manifest: the file with the names and attributes of a local archive.
 *
 *   "gfs archive 1\n" | an ArchiveListing for each directory | ArchiveHead | the head's offset
 *
 * Each message follows its length and its CRC-32C, inverted so that zeros are no message. Numbers
 * have 8 bytes, little-endian. A listing comes after those of its subdirectories. All functions
 * print their failures.
 *
 * An encrypted one begins with "gfs archive 2\n". Each message is sealed, and bound to its offset.
 */
#ifndef GFSCTL_ARCHIVE_MANIFEST_H
#define GFSCTL_ARCHIVE_MANIFEST_H

#include "entry.h"

#define MANIFEST_NAME "manifest"

/* Or its copy. Otherwise errno says why not. */
bool manifest_exists(const char *dir);

struct seal;

struct manifest {
    const struct ctl *ctl;
    char *path;
    FILE *file;
    FILE *copy;        /* has the same bytes; NULL: there is none */
    struct seal *seal; /* borrowed; NULL: it is not encrypted */
    uint64_t size_bytes;
};

/* `dir` holds the manifest. Call manifest_close after a failure too. NULL: it failed. */
Gfs__ArchiveHead *manifest_open(struct manifest *manifest, const struct ctl *ctl, struct seal *seal,
                                const char *dir);
Gfs__ArchiveListing *manifest_list(const struct manifest *manifest, const Gfs__ArchiveEntry *dir);

/* Whether a run has begun the next manifest in `dir`, and has not committed it. */
bool manifest_is_unfinished(const char *dir);
/* Begins the next manifest, under a temporary name. */
bool manifest_create(struct manifest *manifest, const struct ctl *ctl, struct seal *seal,
                     const char *dir);
/* Then takes over all listings of the previous one, at their offsets. REQUIRES: it has a copy. */
bool manifest_continue(struct manifest *manifest, const struct manifest *previous);
bool manifest_add(struct manifest *manifest, const void *msg, uint64_t *ret_offset);
/* Syncs the whole file system, and then replaces the previous manifest. It can then be listed. */
bool manifest_commit(struct manifest *manifest, const Gfs__ArchiveHead *head);

void manifest_close(struct manifest *manifest);

#endif
