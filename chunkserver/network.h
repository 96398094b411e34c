/*
 * network: whether a chunkserver's addresses can be used. At boot, and in a cluster that starts all
 * its parts at once, names and routes appear later than the process. Floor 6.
 */
#ifndef CHUNKSERVER_NETWORK_H
#define CHUNKSERVER_NETWORK_H

#include "chunkserver/control/control.h"

/* CONN: a name or a route is missing, which may pass. Blocks on DNS. */
enum gfs_err network_check(const struct cs_options *options,
                           char ret_detail[ADVERTISE_DETAIL_BYTES]) GFS_MUST_CHECK;
/* Repeats the check for as long as it gives CONN, and logs why. CANCELLED: SIGTERM or SIGINT came.
 * REQUIRES: both signals are blocked. */
enum gfs_err network_wait(const struct cs_options *options,
                          char ret_detail[ADVERTISE_DETAIL_BYTES]) GFS_MUST_CHECK;

#endif
