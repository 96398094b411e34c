/*
 * web_rights: the page has no login, so on a master with a credential it shows only the files and
 * directories that everybody may see. Floor 7, pure.
 */
#ifndef MASTER_WEB_RIGHTS_H
#define MASTER_WEB_RIGHTS_H

#include <protobuf-c/protobuf-c.h>

#include "gfs_msg.h"
#include "master/fs/tree/tree.h"

/* ns NULL: it has no metadata yet, nothing is known of any file. Requests of other kinds: GFS_OK.
 */
enum gfs_err web_rights_check(struct namespace *ns, enum gfs_msg type,
                              const ProtobufCMessage *msg) GFS_MUST_CHECK;
/* Removes from a reply the paths, directory totals and key ids that not everybody may see. */
typedef void web_hide_fn(const struct namespace *ns, const ProtobufCMessage *reply);
web_hide_fn web_hide_lookup, web_hide_readdir, web_hide_top, web_hide_repair, web_hide_fsck,
    web_hide_tenants, web_hide_events;

#endif
