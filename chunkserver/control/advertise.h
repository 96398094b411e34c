/* advertise: the address that others are told to reach us at. Floor 6. */
#ifndef CHUNKSERVER_ADVERTISE_H
#define CHUNKSERVER_ADVERTISE_H

#include "common/base/base.h"
#include "common/masters/masters.h"
#include "gfs_err.h"

#define ADVERTISE_DETAIL_BYTES 256u

/*
 * given: the option, may be empty; listen: the numeric listening address. If that is a wildcard, we
 * advertise the source address of our packets to a master, of an IP version that we listen on.
 * CONN: a name does not resolve, or there is no route, which may pass. INVAL: nothing would listen
 * at the address. Blocks on DNS: not for event loops.
 */
enum gfs_err advertise_addr(const char *given, const char *listen, const struct masters *masters,
                            char ret_addr[ADDR_TEXT_MAX_BYTES],
                            char ret_detail[ADVERTISE_DETAIL_BYTES]) GFS_MUST_CHECK;
/* Whether the address comes from a host name or from a route, and so can change. */
bool advertise_may_move(const char *given, const char *listen);

enum advertise_verdict {
    ADVERTISE_USE,
    ADVERTISE_KEEP_OLD, /* we do not listen on the new address */
    ADVERTISE_RESTART,  /* likewise, and this machine has lost the address that we listen on */
};
/* Replaces an address that the name, or else this machine, no longer has. It stays if no other is
 * found. Blocks on DNS. */
enum advertise_verdict advertise_renew(const char *given, const char *listen,
                                       const struct masters *masters,
                                       char inout_addr[ADDR_TEXT_MAX_BYTES]);

#endif
