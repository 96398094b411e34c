/* dispatch: decodes a gRPC message, runs its handler, and encodes the reply. Layer 7. */
#ifndef CSI_DISPATCH_H
#define CSI_DISPATCH_H

#include "call.h"
#include "common/base/base.h"

/* Both buffers begin with gRPC's prefix. Releases the call, which keeps its status. */
struct buf *dispatch_run(struct csi_call *call, const char *path, const uint8_t *body,
                         size_t body_bytes);

#endif
