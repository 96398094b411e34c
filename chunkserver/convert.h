/* convert: gfs-chunkserver --convert: moves all data of an idle directory to one medium. */
#ifndef CHUNKSERVER_CONVERT_H
#define CHUNKSERVER_CONVERT_H

#include "chunkserver/server/server.h"

#define CONVERT_DETAIL_BYTES 512u

/* Checks that there is a store to convert; creates nothing. NOT_FOUND, LOCAL. ret_detail, here and
 * below: at least CONVERT_DETAIL_BYTES. */
enum gfs_err convert_look(const struct cs_options *options, char *ret_detail) GFS_MUST_CHECK;
/* Runs until done, or until SIGTERM or SIGINT (CANCELLED), which the caller must block. Prints
 * progress to stderr and the result to stdout. The caller holds the directory's lock and seal. */
enum gfs_err convert_run(const struct cs_options *options, char *ret_detail) GFS_MUST_CHECK;

#endif
