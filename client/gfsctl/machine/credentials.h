/* credentials: how a machine gets its credentials, and the token for the next ones. All functions
 * print their errors. */
#ifndef GFSCTL_CREDENTIALS_H
#define GFSCTL_CREDENTIALS_H

#include "common/enrolment/enrolment.h"
#include "plan.h"

#define CREDENTIALS_INVITATION_S 86400 /* how long the token for other machines lasts */

/* The path of one that the machine has, preferably the master's; NULL: it has none. */
const char *credentials_any(const struct plan *plan);

/* Creates a CA in the state directory, and with it the first master's credential. */
enum ctl_exit credentials_create_ca(const struct plan *plan);
/* Gets those that are missing, if any. A new token also replaces revoked ones. token may be NULL.
 */
enum ctl_exit credentials_join(struct plan *plan, const struct join_token *token);
/* Renews all of them at these masters, whom they list from then on. Prints nothing. */
enum gfs_err credentials_redirect(const struct plan *plan, const char *masters,
                                  char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
/* Whether the file is a master's, and of this machine's cluster. */
enum ctl_exit credentials_check_saved(const struct plan *plan, const char *path);
/* Replaces all by one for the master, which is signed with the CA's key from that file. */
enum ctl_exit credentials_start_over(const struct plan *plan, const char *path);

/* The others need a machine with a master, and ctl->fs. */

/* Moves a new CA into the cluster, and gets the missing credentials without a token. */
enum ctl_exit credentials_complete(const struct plan *plan);
/* After credentials_start_over: gets those of the daemons, and a new token with which other
 * machines get their names back. */
enum ctl_exit credentials_reissue(const struct plan *plan, char ret_token[JOIN_TOKEN_TEXT_BYTES]);
/* PLAN_ADMIN: this machine's administrators, by serial, so S3 keys stay. PLAN_MASTER: the other
 * machines' masters, unless they have joined during the recovery that began then. */
enum ctl_exit credentials_revoke_old(const struct plan *plan, enum plan_role role, int64_t began_s);
/* The last token while it lasts, else a new one if `masters` are fewer than planned, else "". */
enum ctl_exit credentials_invite(const struct plan *plan, const char *masters,
                                 char ret_token[JOIN_TOKEN_TEXT_BYTES]);
/* Links ~/.gfs/credential to the administrator's, unless the user has another. Returns whether
 * programs use it by default. */
bool credentials_make_default(const struct plan *plan);

#endif
