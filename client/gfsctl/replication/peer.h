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
};

/* credential: the file's text; "": there is none yet. Call peer_release after a failure too. */
bool peer_init(struct peer *peer, const struct ctl *ctl, const char *credential);
/* Gets the credential with a token. */
bool peer_enrol(struct peer *peer, const struct join_token *token, uint64_t *ret_pair);
/* The file's present text, on the heap; "": it cannot be read. */
char *peer_credential(const struct peer *peer);
/* NULL: it failed. */
Gfs__ReplicationPullReply *peer_call(struct peer *peer, const Gfs__ReplicationPullRequest *msg);
void peer_release(struct peer *peer);

#endif
