/* credentials: how a machine gets its credentials, and the token for the next ones. All functions
 * print their errors. */
#ifndef GFSCTL_CREDENTIALS_H
#define GFSCTL_CREDENTIALS_H

#include "common/enrolment/enrolment.h"
#include "plan.h"

/* The path of one that the machine has, preferably the master's; NULL: it has none. */
const char *credentials_any(const struct plan *plan);
int credentials_count_masters(const char *masters);

/* Creates a CA in the state directory, and with it the first master's credential. */
enum ctl_exit credentials_create_ca(const struct plan *plan);
/* Gets those that are missing, if any. token may be NULL. */
enum ctl_exit credentials_join(struct plan *plan, const struct join_token *token);

/* The others need a machine with a master, and ctl->fs. */

/* Moves a new CA into the cluster, and gets the missing credentials without a token. */
enum ctl_exit credentials_complete(const struct plan *plan);
/* The token of init while it lasts, else a new one if masters are missing, else "". */
enum ctl_exit credentials_invite(const struct plan *plan, int missing_masters,
                                 char ret_token[JOIN_TOKEN_TEXT_BYTES]);
/* Links ~/.gfs/credential to the administrator's, unless the user has another. Returns whether
 * programs use it by default. */
bool credentials_make_default(const struct plan *plan);

#endif
