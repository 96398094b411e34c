/* signals: what the pending signals of a process mean for its waiting call. Floor 7. */
#ifndef MOUNT_SIGNALS_H
#define MOUNT_SIGNALS_H

#include <stdint.h>

enum signals_kind {
    SIGNALS_NONE,    /* or routine ones, such as SIGCHLD */
    SIGNALS_HANDLED, /* the process has a handler, and will go on */
    SIGNALS_ENDING,  /* the process is asked to end, or has been killed */
};

/* Reads /proc. NONE if the thread is not visible there. */
enum signals_kind signals_of_thread(uint32_t tid);

#endif
