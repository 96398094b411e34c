/*
 * peer: a connection to the other cluster of a pair. The masters keep its credential, and libgfs
 * gets it as a file in a private temporary directory. Failures are printed.
 */
#ifndef GFSCTL_REPLICATION_PEER_H
#define GFSCTL_REPLICATION_PEER_H

#include "client/gfsctl/core/core.h"
#include "client/lib/archive/archive_calls.h"
#include "common/enrolment/enrolment.h"

struct peer {
    struct ctl ctl; /* without `fs` until the first call */
    char *dir, *path;
    char masters[AUTH_MASTERS_BYTES];
    bool is_silent; /* it has not answered the last call */
};

/* credential: the file's text; "": there is none yet. Call peer_release after a failure too. */
bool peer_init(struct peer *peer, const struct ctl *ctl, const char *credential);
/* Gets the credential with a token. */
bool peer_enrol(struct peer *peer, const struct join_token *token, uint64_t *ret_pair);
/* The file's present text, on the heap; "": it cannot be read. */
char *peer_credential(const struct peer *peer);
/* NULL: it failed. */
Gfs__ReplicationPullReply *peer_call(struct peer *peer, const Gfs__ReplicationPullRequest *msg);
/* Makes the credential name these masters, if they hold the other cluster's CA. */
bool peer_redirect(struct peer *peer, const char *masters);
/* If it is silent, tries the address that it has last given. Prints nothing. */
void peer_follow(struct peer *peer, const char *address);
/* That of a directory in this cluster, on the heap; "": it is not known. */
char *peer_own_address(const struct ctl *ctl, const char *dir);
void peer_release(struct peer *peer);

#endif
