/* unix_socket: sockets with a path. Both functions return -1 and set errno on failure. Layer 7. */
#ifndef CSI_UNIX_SOCKET_H
#define CSI_UNIX_SOCKET_H

int unix_socket_connect(const char *path, int type);
/* Only this user can connect. It creates the directory, and replaces the socket of a dead process.
 * REQUIRES: there is one thread. */
int unix_socket_listen(const char *path, int type);

#endif
