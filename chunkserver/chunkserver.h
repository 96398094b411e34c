/*
 * chunkserver: the rooms of a chunkserver put together. Floor 6.
 *
 *   net threads      PUSH: check, keep, forward, answer   READ: to the storage pool
 *        |  WRITE, APPLY: posted                                |
 *        v                                                  storage threads: store_read, answer
 *   control thread   mutation core, leases, master: register, heartbeat, report, orders
 *        |  store_submit                    ^ posted
 *        v                                  |
 *   the store's committer thread -----------+
 *
 * No thread but the storage threads and the committer ever waits for the disk.
 */
#ifndef CHUNKSERVER_CHUNKSERVER_H
#define CHUNKSERVER_CHUNKSERVER_H

#include "chunkserver/server/server.h"

enum gfs_err chunkserver_new(const struct cs_options *options, struct daemon_dir *dir,
                             struct chunkserver **ret_cs, char *ret_detail) GFS_MUST_CHECK;
/* Starts serving and looking for the master. stopped(arg) is called once on the control thread. */
enum gfs_err chunkserver_start(struct chunkserver *cs, void (*stopped)(void *arg), void *arg,
                               char *ret_detail) GFS_MUST_CHECK;
/* Any thread: refuses new requests, finishes running ones, then calls `stopped`. */
void chunkserver_drain(struct chunkserver *cs);
/* Ends everything. Not from a thread of the server. NULL and half-built are fine. */
void chunkserver_free(struct chunkserver *cs);
/* Any thread: applies a validated live option soon. options: as passed to chunkserver_new. */
void chunkserver_set_option(struct chunkserver *cs, struct cs_options *options, const char *name,
                            const char *text);
int chunkserver_exit_code(const struct chunkserver *cs);

#endif
