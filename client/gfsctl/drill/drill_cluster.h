/*
 * drill_cluster: a throw-away cluster of this machine: masters and some chunkservers, processes
 * of their own on free ports of 127.0.0.1, all data in one temporary directory.
 *
 * Nothing of it outlives gfsctl, however that ends: the kernel kills each daemon with us, and a
 * keeper, a process that waits for our end on a pipe, then removes the directory.
 *
 * Its times are shorter than a real cluster's (a server counts as down within 2 s, and is
 * waited for 2 s more before its chunks are copied), so that drills
 * take seconds.
 */
#ifndef GFSCTL_DRILL_CLUSTER_H
#define GFSCTL_DRILL_CLUSTER_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "client/gfsctl/core/core.h"
#include "client/gfsctl/serve/serve.h"

#define DRILL_SERVERS_MAX 8
#define DRILL_MASTERS_MAX 3
#define DRILL_MASTER      (-1) /* the next ones of a group: -2, -3 */
#define DRILL_PATH_BYTES  512
#define DRILL_DIR_BYTES   400

struct drill_cluster {
    struct ctl *ctl;
    char bin[CHILD_PATH_BYTES];
    char dir[DRILL_DIR_BYTES];
    struct child_guard keeper;
    struct child masters[DRILL_MASTERS_MAX];
    int master_count;
    char master_list[PORTS_LIST_BYTES]; /* all masters' addresses */
    const char *master_usual[CHILD_OPTIONS_MAX + 1];
    struct child servers[DRILL_SERVERS_MAX];
    int server_count;
    const char *server_usual[CHILD_OPTIONS_MAX + 1];
    struct gfs *fs;
};

/* Makes the directory and starts a master, or a group of them. On failure the line was printed;
 * release the cluster anyway. */
enum ctl_exit drill_cluster_init(struct drill_cluster *cluster, struct ctl *ctl, const char *bin,
                                 int masters);
/* Starts the masters of a cluster that was made with none, and connects with this credential. */
enum ctl_exit drill_cluster_start(struct drill_cluster *cluster, int masters,
                                  const char *const *options, const char *credential);
/* Adds a chunkserver with these options (NULL at the end, or NULL: none) beside the usual ones and
 * starts it. The strings must live as long as the cluster. */
enum ctl_exit drill_add_server(struct drill_cluster *cluster, const char *const *options);
/* Kills everything and removes the directory. */
void drill_cluster_release(struct drill_cluster *cluster);

/* Options beside the usual ones from its next start on. */
void drill_set_options(struct drill_cluster *cluster, int i, const char *const *options);
/* Waits until it serves. Here and below, i is a chunkserver, or DRILL_MASTER and below. */
enum ctl_exit drill_start(struct drill_cluster *cluster, int i);
enum ctl_exit drill_start_child(struct drill_cluster *cluster, struct child *daemon);
/* Runs its program once, to its end, with these extra options: gfs-master --restore. */
enum ctl_exit drill_run_once(struct drill_cluster *cluster, int i, const char *const *options);
void drill_kill(struct drill_cluster *cluster, int i); /* SIGKILL */
/* Kills it and removes its directory. */
enum ctl_exit drill_wipe(struct drill_cluster *cluster, int i);

/* Polls until fn says true; false: it did not within timeout_s, or we were interrupted. *ret_ms
 * (may be NULL): how long it took. */
typedef bool drill_condition(struct drill_cluster *cluster, void *arg);
bool drill_wait(struct drill_cluster *cluster, drill_condition *fn, void *arg, uint32_t timeout_s,
                uint64_t *ret_ms);
/* Conditions. */
bool drill_servers_up(struct drill_cluster *cluster, void *arg); /* int *: so many */
/* What the master says of a chunkserver; false: nothing. */
bool drill_server_info(struct drill_cluster *cluster, int i, struct gfs_server_info *ret_info);
/* Puts the text into a file below the directory. */
enum ctl_exit drill_write_file(struct drill_cluster *cluster, const char *name, const char *text);

#endif
