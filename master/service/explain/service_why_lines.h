/* service_why_lines: the answer to "why", line by line. Floor 6. Private to service_why*.c. */
#ifndef MASTER_SERVICE_WHY_LINES_H
#define MASTER_SERVICE_WHY_LINES_H

#include "explain.h"
#include "explain.pb-c.h"

#define WHY_LINES_MAX   64u /* facts; things planned; things that block */
#define WHY_CHUNKS_MAX  100u
#define WHY_HISTORY_MAX 50u

/* An answer in the making. */
struct why {
    struct op *op;
    Gfs__WhyReply *reply;
    /* Whose events are wanted: of a chunk, of any chunk of a file, of a server. */
    uint64_t handle;
    const struct inode *file;
    const struct registry_server *server;
    const struct chunk *chunk;
};

/* False: no memory, and the op's err says so. */
bool why_init(struct why *why, struct op *op);
/* Lines beyond the most are left out. */
void why_fact(struct why *why, const char *name, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
void why_planned(struct why *why, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void why_blocked(struct why *why, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void why_verdict(struct why *why, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

#endif
