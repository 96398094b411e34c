/* ports: addresses for daemons that must know them before they start. All are numeric. */
#ifndef GFSCTL_PORTS_H
#define GFSCTL_PORTS_H

#include <stdbool.h>

#include "child.h"
#include "client/gfsctl/core/core.h"
#include "common/base/base.h"

#define PORTS_MAX         65535
#define PORTS_PAGE_OFFSET 80 /* from the master's port: 7480 */
#define PORTS_S3          7490
#define PORTS_MASTERS_MAX 9
#define PORTS_LIST_BYTES  (PORTS_MASTERS_MAX * ADDR_TEXT_MAX_BYTES)

/* The same host with another port. ret_addr may be addr. */
void ports_replace(const char *addr, int port, char ret_addr[ADDR_TEXT_MAX_BYTES]);
/* The IP address alone, without brackets. */
void ports_strip(const char *addr, char ret_ip[ADDR_TEXT_MAX_BYTES]);
/* Whether a daemon could listen there; if not, errno says why. */
bool ports_is_free(const char *addr);
/* The same, but waits a moment for the children of a supervisor that was just killed, and prints
 * the error. */
enum ctl_exit ports_check(const struct ctl *ctl, const char *addr, const char *advice);
/* Gives the masters of a new group consecutive ports from `first`, or free ones if its port is 0.
 * Prints the error. */
enum ctl_exit ports_assign(const struct ctl *ctl, const char *first, struct child *masters,
                           int count);
/* Their addresses as --peers and --master take them. */
void ports_list(const struct child *masters, int count, char ret_list[PORTS_LIST_BYTES]);

#endif
