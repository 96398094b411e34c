/* server: unary gRPC over HTTP/2. One thread serves all connections. Layer 7. */
#ifndef CSI_SERVER_H
#define CSI_SERVER_H

#include "call.h"

/* Returns once stop_fd is readable. Calls may still be running: any of them can be cut short.
 * False: it could not start, see errno. */
bool server_run(struct driver *driver, int listener, int stop_fd);

#endif
