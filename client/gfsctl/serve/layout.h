/*
 * layout: which daemons `gfsctl serve` runs, and where their data is. The directories themselves
 * are the record: every DIR/master, DIR/masterN and DIR/chunkserverN that exists is started, in
 * whatever order the DIRs are given. Missing ones are added as the options ask.
 */
#ifndef GFSCTL_LAYOUT_H
#define GFSCTL_LAYOUT_H

#include "child.h"
#include "client/gfsctl/core/core.h"
#include "ports.h"

#define LAYOUT_SERVERS_MAX 64
#define LAYOUT_DIR_BYTES   (CHILD_PATH_BYTES - CHILD_NAME_BYTES)

struct layout_dir {
    char path[LAYOUT_DIR_BYTES]; /* absolute */
    int lock_fd;
    int server_count;
};

struct layout {
    char bin[CHILD_PATH_BYTES];
    struct layout_dir dirs[LAYOUT_SERVERS_MAX];
    int dir_count;
    const char *home; /* the DIR with the masters and the configuration files */
    bool is_new;      /* no master has data yet */
    /* Masters first. A gateway may follow the last one, and is not counted. */
    struct child children[PORTS_MASTERS_MAX + LAYOUT_SERVERS_MAX + 1];
    int master_count;
    int child_count;
};

/* Creates and locks the DIRs of the command line, and fills children except for their addresses
 * and options. masters, servers: 0 if not given. Prints the error; release it in any case.
 * REQUIRES: *layout is zeroed. */
enum ctl_exit layout_open(struct layout *layout, const struct ctl *ctl, int masters, int servers);
/* Only creates and locks one DIR, and appends it to `dirs`. REQUIRES: it fits. */
enum ctl_exit layout_open_dir(struct layout *layout, const struct ctl *ctl, const char *given);
/* Call once the chunkservers run: the next start then notices a DIR that has lost its chunkservers.
 * False: errno. */
bool layout_record_servers(const struct layout *layout);
/* Whether the master has registered all the chunkservers, except those that await space. */
bool layout_is_registered(const struct layout *layout, struct gfs *fs);
void layout_release(struct layout *layout);

#endif
