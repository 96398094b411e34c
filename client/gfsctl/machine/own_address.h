/* own_address: finds the IP address at which other machines reach this one. Sends nothing. */
#ifndef GFSCTL_OWN_ADDRESS_H
#define GFSCTL_OWN_ADDRESS_H

#include "common/base/base.h"

/* The source address of the route to the masters. If they are NULL, the machine's only IPv4
 * address, or the only one on the interface of its default route. The port is the default. */
bool own_address_find(const char *masters, char ret_addr[ADDR_TEXT_MAX_BYTES]);

#endif
