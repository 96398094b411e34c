/*
 * metadata: the master's state in memory, and how it gets there. Door of master/cluster/metadata.
 * Floor 6.
 *
 *            metadata_load             metadata_follow: another master leads
 *   (none) ----------------> loaded <---------.
 *      ^                       |  \___________/
 *      \--- damage, no memory -/      then loaded anew: at once if the database can be read, else
 *                                     with the next news, else when this master is to lead
 */
#ifndef MASTER_METADATA_H
#define MASTER_METADATA_H

#include <stdint.h>

#include "master/fs/tree/tree.h"

struct group_news;
struct kv;

struct metadata {
    struct kv *kv;
    struct ns_options options;
    struct namespace *ns; /* NULL: none */
    struct opwindow *window;
    uint32_t loads; /* number of loads; each discards all that was in memory */
    bool damaged;   /* the database cannot be loaded: do not retry on each news */
};

/* Blocks: reads the whole database. NOT_FOUND: it is empty, and ns is ready for ns_format. On other
 * errors ns is NULL. ret_detail: IMAGE_DETAIL_BYTES. */
enum gfs_err metadata_load(struct metadata *metadata, int64_t now_ms,
                           char *ret_detail) GFS_MUST_CHECK;
/* Call from a group's on_news. On return memory matches the database, or ns is NULL. */
void metadata_follow(struct metadata *metadata, struct group_news *news, int64_t now_ms);
void metadata_release(struct metadata *metadata);

#endif
