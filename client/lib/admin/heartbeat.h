/* heartbeat: keeps a mount or a gateway listed in `gfsctl status`. It needs no session, and its
 * failures affect nothing else. */
#ifndef CLIENT_HEARTBEAT_H
#define CLIENT_HEARTBEAT_H

#include "gfs.h"
#include "status.pb-c.h"

struct heartbeat;

/* Starts a thread. name: the mount point, or the gateway's address. NULL: out of resources. */
struct heartbeat *heartbeat_start(struct gfs *fs, Gfs__FrontendKind kind, const char *name);
/* Reports a clean stop, for which it waits a few seconds at most. Call before gfs_disconnect. */
void heartbeat_stop(struct heartbeat *take_heartbeat);

#endif
