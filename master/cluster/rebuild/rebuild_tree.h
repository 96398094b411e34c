/*
 * rebuild_tree: directories and names out of facts that need not fit together. Floor 5, pure.
 *
 * Facts were sent in the background to different servers, each stamped with the time it was read.
 * At the loss some changes were only partly sent, and some servers may be lost too. So an inode may
 * have two names, none, or one in an unknown directory, and directories may form a cycle. The newer
 * fact wins; an inode without a place goes where a person will find it.
 *
 *   two names               the newer one stays
 *   hard links              all stay; of two with one order, the newer. A name that was recorded
 *                           as the only one ends the links that are older than it
 *   a name of what was      the newer one counts: the name, or that the inode was removed or not
 *   removed since           published yet (`hidden`)
 *   parent not known        a directory is made for it, nameless: its entries keep their names
 *   may have been removed   put into /lost+found, with all below it that may have been, too
 *   a circle                its oldest name is taken away
 *   no name                 nameless: to be put into /lost+found
 */
#ifndef MASTER_REBUILD_TREE_H
#define MASTER_REBUILD_TREE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "master/chunks/map/chunkmap.h"

struct rebuild_tree;

#define REBUILD_ROOT      1u
#define REBUILD_NO_NAME   UINT64_MAX
#define REBUILD_LINKS_MAX 65000U
#define REBUILD_IN_TRASH  UINT64_MAX /* as the order of a link */

struct rebuild_inode {
    uint64_t id;
    uint64_t stamp;
    bool is_dir;
    bool hidden;   /* anonymous or removed; after rebuild_tree_resolve: still so */
    bool held;     /* in the trash: rebuild_tree_hold */
    bool doubtful; /* set by the caller: it may have been removed */
    bool made;     /* an unknown directory, created because it has entries */
    bool saved;    /* the top of the snapshots' tree; after rebuild_tree_resolve, all in it */
                   /* the caller's, of files */
    uint64_t length_bytes;
    uint32_t chunk_size_bytes;
    uint32_t goal;
    /* after rebuild_tree_resolve */
    bool linked;     /* its names are links; `parent` and `entry` are of the first */
    uint64_t parent; /* 0: nameless, held, hidden or the root */
    uint64_t entry;  /* number of the name that it has, REBUILD_NO_NAME */
};

struct rebuild_tree_stat {
    uint64_t files;       /* not hidden, nameless ones too */
    uint64_t directories; /* likewise */
    uint64_t nameless;
    uint64_t made;
    uint64_t older_names; /* names that were taken away for newer facts */
    uint64_t circles;
    uint64_t names_of_nothing; /* of inodes that nobody knows */
};

enum gfs_err rebuild_tree_new(struct rebuild_tree **ret_tree) GFS_MUST_CHECK;
void rebuild_tree_free(struct rebuild_tree *tree);
/* Each id once. The rest is for the caller to fill in. NO_MEMORY. */
enum gfs_err rebuild_tree_add(struct rebuild_tree *tree, uint64_t id, bool is_dir, bool hidden,
                              uint64_t stamp, struct rebuild_inode **ret_inode) GFS_MUST_CHECK;
/* NULL: nobody knows it. */
struct rebuild_inode *rebuild_tree_find(const struct rebuild_tree *tree, uint64_t id);
/* After all inodes; `number` is the caller's, each once. */
enum gfs_err rebuild_tree_name(struct rebuild_tree *tree, uint64_t parent, uint64_t child,
                               uint64_t stamp, uint64_t number) GFS_MUST_CHECK;
/* Call after all names: record `number` says that the inode is in the trash. A newer name wins. */
enum gfs_err rebuild_tree_hold(struct rebuild_tree *tree, uint64_t id, uint64_t stamp,
                               uint64_t number) GFS_MUST_CHECK;
/* A name, or with REBUILD_IN_TRASH and parent 0 a record of the trash, of a file with several. */
struct rebuild_link {
    uint64_t parent;
    uint64_t order;
    uint64_t stamp;
    uint64_t number;
};
enum gfs_err rebuild_tree_link(struct rebuild_tree *tree, uint64_t child,
                               const struct rebuild_link *link) GFS_MUST_CHECK;
/* After all of them. The root is there then. */
enum gfs_err rebuild_tree_resolve(struct rebuild_tree *tree) GFS_MUST_CHECK;
/* This name, or record of the trash, counts; after rebuild_tree_resolve. */
bool rebuild_tree_keeps(const struct rebuild_tree *tree, uint64_t child, uint64_t number);
bool rebuild_tree_is_nameless(const struct rebuild_inode *inode);
/* Iterates in no order: pass NULL to start; returns NULL at the end. */
struct rebuild_inode *rebuild_tree_next(const struct rebuild_tree *tree,
                                        const struct rebuild_inode *inode);
void rebuild_tree_stat(const struct rebuild_tree *tree, struct rebuild_tree_stat *ret_stat);

#endif
