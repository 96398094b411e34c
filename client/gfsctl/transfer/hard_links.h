/* hard_links: holds back the names of a source file until all of them have been seen, so that one
 * job copies the file and links the other names to it. For a single thread. */
#ifndef GFSCTL_HARD_LINKS_H
#define GFSCTL_HARD_LINKS_H

#include "compare.h"

#define HARD_LINKS_HELD_MAX 4000000U /* names; about 2 GiB */

struct hard_links {
    struct hard_links_file *files; /* a hash table, in the order of insertion */
    size_t held_count;
};

/* Returns the file's names, chained by `next`, if this was the last one; else NULL. */
struct copy_job *hard_links_add(struct hard_links *links, struct copy_job *take_job);
/* The names of the file that has waited longest; NULL: none waits. */
struct copy_job *hard_links_take_oldest(struct hard_links *links);

#endif
