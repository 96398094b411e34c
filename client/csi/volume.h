/* volume: the ids, directories and capabilities of volumes and snapshots. Layer 7. */
#ifndef CSI_VOLUME_H
#define CSI_VOLUME_H

#include "call.h"

#define VOLUME_ID_MAX_BYTES 128
/* The directories below --root. */
#define VOLUMES   "volumes"
#define SNAPSHOTS "snapshots"

/* Whether it is absolute, and has no empty component, "." or "..". */
bool volume_is_plain_path(const char *path);
/* Whether the driver could have issued this id. */
bool volume_is_id(const char *id);
/* SHA-256, in hexadecimal. */
char *volume_digest(struct csi_call *call, const char *text);
/* The name itself if it is a safe file name, else its digest. */
char *volume_id_of(struct csi_call *call, const char *name);
/* The directory of an id. The id of a static volume is a path already. */
char *volume_path(struct csi_call *call, const char *kind, const char *id);
/* Connects, and finds a directory without following symbolic links. ret_inode may be NULL. */
bool volume_find(struct csi_call *call, const char *path, uint64_t *ret_inode);
/* One that is complete but not supported fails with the status `unsupported`. */
bool volume_check_capability(struct csi_call *call, const Csi__Capability *capability,
                             enum grpc_status unsupported);

#endif
