/*
 * web_rights: the page asks nobody who he is. On a master with a credential it shows of files and
 * directories only what everybody may see. Floor 7, pure.
 */
#ifndef MASTER_WEB_RIGHTS_H
#define MASTER_WEB_RIGHTS_H

#include <protobuf-c/protobuf-c.h>

#include "gfs_msg.h"
#include "master/namespace/tree.h"

/* ns NULL: it has no metadata yet, nothing is known of any file. Requests of other kinds: GFS_OK.
 */
enum gfs_err web_rights_check(const struct namespace *ns, enum gfs_msg type,
                              const ProtobufCMessage *msg) GFS_MUST_CHECK;
/* Takes the paths, and the figures of directories, that are not for everybody out of an answer. */
void web_rights_hide(const struct namespace *ns, enum gfs_msg type, const ProtobufCMessage *reply);

#endif
