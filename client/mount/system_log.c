#include "system_log.h"

#include <syslog.h>

void system_log_open(void)
{
    openlog("gfs-mount", LOG_PID, LOG_DAEMON);
}

bool system_log_send(int level, const char *event, const char *text)
{
    static const int PRIORITIES[] = {LOG_DEBUG, LOG_INFO, LOG_WARNING, LOG_ERR};
    syslog(PRIORITIES[level], "%s", text);
    return true;
}
