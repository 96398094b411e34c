/* watch: one page of events, for the gateway. Layer 6. */
#ifndef CLIENT_WATCH_H
#define CLIENT_WATCH_H

#include "gfs.h"
#include "watch.pb-c.h"

/* path: for the error text. */
enum gfs_err watch_read(struct gfs *fs, const char *path, const Gfs__WatchRequest *msg,
                        Gfs__WatchReply **ret_page) GFS_MUST_CHECK;

#endif
