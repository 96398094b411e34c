/* tree: reads a snapshot, a cluster's live directory or a local archive. Failures are printed. */
#ifndef GFSCTL_ARCHIVE_TREE_H
#define GFSCTL_ARCHIVE_TREE_H

#include <dirent.h>

#include "data.h"
#include "manifest.h"
#include "tree_names.h"

#define TREE_ROOT_INODE     1U
#define TREE_STAGING_PREFIX ".gfs-partial-" /* in a cluster's root, before an id; not listed */
#define TREE_BUCKETS_DIR    "/buckets"      /* the default root of a gateway */
#define TREE_DATA_DIR       "data"          /* in ARCHIVE_DIR */

/* Set the first three fields and zero the rest. */
struct tree {
    const struct ctl *ctl;
    const char *path;
    const char *passphrase; /* NULL: none was given */
    Gfs__ArchiveEntry *top; /* NULL: there is none yet */

    /* In a cluster. */
    char cluster[37];
    uint64_t snapshot;     /* an unnamed one */
    const char *live_path; /* of a read-only snapshot's directory; otherwise NULL */
    char **served;         /* directories whose files a gateway may serve */
    size_t served_count;
    bool has_hashes; /* its entries get chunks_hash */
    bool is_backup;  /* as in ArchiveListRequest */

    /* Local. */
    char *store;  /* its ARCHIVE_DIR */
    char *inside; /* the path of `top` in the archive; "": all of it */
    FILE *lock;
    DIR *locked_dir;
    struct seal *seal; /* NULL: it is not encrypted */
    struct manifest manifest;
    Gfs__ArchiveHead *head;
};

bool tree_open_snapshot(struct tree *tree);
/* The path is that of the live directory, and `top` its number in a read-only snapshot. keys: those
 * inside it, as from keys_load; NULL: it asks the cluster. */
bool tree_open_view(struct tree *tree, uint64_t top, const Gfs__AccessKeysReply *keys);
/* The number of the live inode in the read-only snapshot that has `other`. */
uint64_t tree_inode_beside(uint64_t other, uint64_t live);
/* A missing directory is no failure. May be repeated. */
bool tree_open_live(struct tree *tree);
/* The path is an archive, or a directory in one. unlock: sets `seal`. */
bool tree_open_local(struct tree *tree, bool (*unlock)(struct tree *tree));
/* As realpath, but the last names need not exist. NULL: errno. */
char *tree_resolve(const char *path);
/* Sets `store` and `inside` if the path is in an archive. Prints nothing. */
bool tree_find_store(struct tree *tree);
/* Two of its steps, for a tree whose `store` is set. operation: LOCK_SH or LOCK_EX. */
bool tree_lock(struct tree *tree, int operation);
bool tree_read_head(struct tree *tree);
void tree_close(struct tree *tree);

/* `path` is that of `dir`. Empty unless that is a directory; NULL: it failed. For one thread. */
Gfs__ArchiveListing *tree_list(struct tree *tree, const char *path, const Gfs__ArchiveEntry *dir);
/* In a cluster only these entries, unless `names` is NULL. Without a path, objects get no records.
 */
Gfs__ArchiveListing *tree_list_names(struct tree *tree, const char *path,
                                     const Gfs__ArchiveEntry *dir, const struct tree_names *names);
/* Appends the names that may have changed in a directory of a read-only snapshot. */
bool tree_add_changes(struct tree *tree, uint64_t dir, uint64_t until_inode,
                      struct tree_names *inout_names);
/* An inode of a cluster, and a path of it on the heap. NULL: it is gone, or the run is given up. */
Gfs__ArchiveEntry *tree_find(struct tree *tree, uint64_t inode, char **ret_path);
/* REQUIRES: a cluster. */
Gfs__ArchiveEntry *tree_describe(struct tree *tree, const char *path, uint64_t inode);
/* An attribute as text on the heap. NULL: there is none. REQUIRES: a cluster. */
char *tree_get_xattr(const struct tree *tree, const char *path, const char *name);
/* That of the top, or of the nearest directory above that has it. */
char *tree_find_xattr(const struct tree *tree, const char *name);
/* True also after a failure. */
bool tree_has_entries(struct tree *tree, const char *path, const Gfs__ArchiveEntry *dir);
/* Whether it has anything but directories; true also after a failure. */
bool tree_has_files(struct tree *tree);
typedef void tree_visit_fn(void *arg, const char *path, const Gfs__ArchiveEntry *entry);
/* Visits the top and all below it. False: some directory could not be listed. */
bool tree_walk(struct tree *tree, tree_visit_fn *visit, void *arg);
/* A local file is first checked against its fingerprint. Call data_close after a failure too. */
bool tree_open_file(const struct tree *tree, const char *path, const Gfs__ArchiveEntry *file,
                    struct data *ret_data);
/* Call it after reading a file: one of a snapshot that is being freed reads as holes. */
bool tree_confirm(const struct tree *tree);
/* Where a local archive keeps the file's bytes; on the heap. */
char *tree_content_path(const struct tree *tree, const Gfs__ArchiveEntry *file);

#endif
