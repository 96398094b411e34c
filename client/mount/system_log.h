/* system_log: sends the log to syslog, which is the journal where systemd runs. It is a file of its
 * own because the names in <syslog.h> clash with those of the log. Floor 7. */
#ifndef MOUNT_SYSTEM_LOG_H
#define MOUNT_SYSTEM_LOG_H

#include <stdbool.h>

void system_log_open(void);
/* A log_sink_fn. */
bool system_log_send(int level, const char *event, const char *text);

#endif
