/* connect: the connection that a command is given, by the command line, the user's configuration
 * file (profile.h) and the environment. */
#ifndef GFSCTL_CONNECT_H
#define GFSCTL_CONNECT_H

#include "ctl.h"

/* Sets ctl->fs, for gfs_disconnect. On failure the line was printed. */
enum ctl_exit connect_open(struct ctl *ctl);
/* Whether err may mean that no master answers. */
bool connect_is_silence(enum gfs_err err);
/* Whether one does, asked anew: known within a few seconds, whatever ctl->fs waits for. */
bool connect_answers(const struct ctl *ctl);
/* A line on stderr if the credential of ctl->fs ends soon. */
void connect_warn_of_end(const struct ctl *ctl);

#endif
