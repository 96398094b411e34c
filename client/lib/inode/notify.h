/* notify: passes invalidations to the shared caches and to the application. Floor 6. */
#ifndef CLIENT_INODE_NOTIFY_H
#define CLIENT_INODE_NOTIFY_H

#include "inode.h"
#include "session.pb-c.h"

/* All of them require the client's lock. */
void notify_one(struct client_session *session, const Gfs__Invalidation *invalidation);
void notify_all(struct client_session *session);

/* The inode's data has changed. */
void notify_data(struct client_session *session, uint64_t number);
/* The name lease lasts until then. 0: it ends now, as does one that is being asked for. */
void notify_lease(struct client_session *session, uint64_t until_ms);

#endif
