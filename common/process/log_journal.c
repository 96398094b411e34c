/*
 * log_journal: lines of the log as journald's own records, so that it knows their level and event:
 * journalctl -p warning, journalctl GFS_EVENT=slow_request. Separate from log.c, whose users need
 * not link libsystemd, and because names in <syslog.h> clash with log.h.
 */
#include "log_journal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <systemd/sd-journal.h>
#include <unistd.h>

bool log_journal_is_there(void)
{
    const char *stream = getenv("JOURNAL_STREAM"); /* what systemd has made standard error */
    unsigned long long device, inode;
    struct stat st;

    return stream && sscanf(stream, "%llu:%llu", &device, &inode) == 2 &&
           fstat(STDERR_FILENO, &st) == 0 && st.st_dev == device && st.st_ino == inode;
}

bool log_journal_send(int level, const char *event, const char *text)
{
    static const int priorities[] = {LOG_DEBUG, LOG_INFO, LOG_WARNING, LOG_ERR};

    return sd_journal_send("MESSAGE=%s", text, "PRIORITY=%i", priorities[level], "GFS_EVENT=%s",
                           event, NULL) == 0;
}
