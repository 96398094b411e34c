/*
 * sessions: the requests about sessions and open files, their expiry, and the delivery of
 * invalidations. Door of master/service/sessions. Floor 6. The tables are in master/sessions, and
 * docs/internals/sessions.md has the drawing.
 */
#ifndef MASTER_SERVICE_SESSIONS_ROOM_H
#define MASTER_SERVICE_SESSIONS_ROOM_H

#include "master/service/op/op.h"

/* ---- session_files.c ---- */
/* Opens the inode as the request's handle, and makes the proof in the op's memory. created: the
 * request made it, so its mode does not bind its owner. An error's detail goes into op->detail. */
enum gfs_err service_open_file(struct op *op, const struct request *request, struct inode *inode,
                               unsigned access, bool created,
                               ProtobufCBinaryData *ret_proof) GFS_MUST_CHECK;

#endif
