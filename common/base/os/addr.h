/* addr: "host:port" texts. Floor 2. */
#ifndef COMMON_ADDR_H
#define COMMON_ADDR_H

#include <stdbool.h>
#include <stddef.h>

#include "gfs_err.h"

#define ADDR_TEXT_MAX_BYTES 64

/* Whether it has the form of an address; no DNS lookup. */
bool addr_is_valid(const char *text);

/* Resolves "host:port" (host empty or missing: 127.0.0.1; port missing: default_port) to a numeric
 * "ip:port". Blocks: never on a loop. INVAL for nonsense, CONN when the name is not known. */
enum gfs_err addr_resolve(const char *text, int default_port,
                          char ret_addr[ADDR_TEXT_MAX_BYTES]) GFS_MUST_CHECK;

/* The same, but returns up to `max` distinct addresses of the name, in the resolver's order. */
enum gfs_err addr_resolve_all(const char *text, int default_port,
                              char (*ret_addrs)[ADDR_TEXT_MAX_BYTES], size_t max,
                              size_t *ret_count) GFS_MUST_CHECK;

/* Returns a non-blocking listening TCP socket (port 0: any), which the caller owns, and its
 * address. Blocks as addr_resolve does. LOCAL: it cannot listen there, errno says why. */
enum gfs_err addr_listen(const char *text, int backlog, int *ret_fd,
                         char ret_addr[ADDR_TEXT_MAX_BYTES]) GFS_MUST_CHECK;

/* Whether only this machine reaches it. addr: numeric. */
bool addr_is_loopback(const char *addr);

/* These take numeric addresses too. */
int addr_port(const char *addr);
bool addr_is_wildcard(const char *addr);
bool addr_is_same_host(const char *addr, const char *other);
/* Whether listen is a wildcard that accepts the IP version of addr: [::] accepts both. */
bool addr_covers(const char *listen, const char *addr);
/* Whether a socket can be bound to its IP address. It does not try the port. */
bool addr_is_local(const char *addr);

/* "ip:port" of either end of a socket; "?" and false when there is none. */
bool addr_of_socket(int fd, bool of_peer, char ret_addr[ADDR_TEXT_MAX_BYTES]);

#endif
