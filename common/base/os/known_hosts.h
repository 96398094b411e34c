/*
 * known_hosts: the addresses that host names last resolved to, so that a program can restart itself
 * during a DNS outage. Layer 2. Any thread.
 */
#ifndef COMMON_KNOWN_HOSTS_H
#define COMMON_KNOWN_HOSTS_H

#include <stdbool.h>

struct addrinfo;

/* getaddrinfo for TCP. A name that has not resolved since the restart gets its earlier address. */
int known_hosts_resolve(const char *host, struct addrinfo **ret_found);
/* Before exec. False: the environment is full. */
bool known_hosts_export(void);
/* After it. */
void known_hosts_import(void);

#endif
