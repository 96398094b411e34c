/* failure: this thread's last error text, behind gfs_last_error. */
#ifndef CLIENT_FAILURE_H
#define CLIENT_FAILURE_H

#include <stdbool.h>

#include "gfs_err.h"

#define FAILURE_TEXT_MAX_BYTES 1024

/* Keeps one line for gfs_last_error (control bytes become '?') and returns err. */
enum gfs_err failure_set(enum gfs_err err, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

/* Only the master's text has the cause of NO_SERVERS, such as "(2 down, 1 full)". */
bool failure_is_full(const char *text);   /* some servers are full, and none is down */
bool failure_is_outage(const char *text); /* the reverse */
/* No server's return would help: some are full, or the only obstacle is lack of encryption. */
bool failure_is_lasting(const char *text);

#endif
