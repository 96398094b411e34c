/*
 * duty: what operators want of a chunkserver, step by step. Floor 5, pure: time is an argument.
 *
 *                    drain                               maintain, until a time
 *   DRAINING <--------------------- IN_SERVICE -------------------------------> MAINTENANCE
 *      |  \----------- undrain ------^   ^  ^------ end, or the time is over ------/    |
 *      ^                                 |                                              |
 *      |                                 +--- (forgotten, and come back)                |
 *      +---------------------------------- drain ---------------------------------------+
 *
 * Duty is independent of up and down: a draining server may restart, and one in maintenance is
 * expected to. Repeating a step returns GFS_OK and changes nothing. What can fail: a step that
 * makes no sense from here (INVAL); *ret_why says what to do.
 */
#ifndef MASTER_DUTY_H
#define MASTER_DUTY_H

#include "registry.h"

/* Also ends maintenance. */
void duty_drain(struct registry_server *server);
/* INVAL: it is in maintenance. */
enum gfs_err duty_undrain(struct registry_server *server, const char **ret_why) GFS_MUST_CHECK;
/* In maintenance already: the new time counts. INVAL: it is being drained. */
enum gfs_err duty_maintain(struct registry_server *server, uint64_t until_ms,
                           const char **ret_why) GFS_MUST_CHECK;
/* INVAL: it is being drained. */
enum gfs_err duty_end_maintenance(struct registry_server *server,
                                  const char **ret_why) GFS_MUST_CHECK;
/* SERVER_UP: it must be down. */
enum gfs_err duty_forget(const struct registry_server *server, const char **ret_why) GFS_MUST_CHECK;
/* True: the time of its maintenance is over, it is in service again. */
bool duty_tick(struct registry_server *server, uint64_t now_ms);

/* Whether it is in maintenance, or is draining on a machine whose other servers all are. */
bool duty_may_stop(const struct registry *registry, const struct registry_server *server);

const char *duty_text(enum registry_duty duty);

#endif
