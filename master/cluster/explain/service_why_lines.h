/* service_why_lines: the answer to "why", line by line. Floor 6. Private to service_why*.c. */
#ifndef MASTER_SERVICE_WHY_LINES_H
#define MASTER_SERVICE_WHY_LINES_H

#include "explain.h"
#include "explain.pb-c.h"
#include "master/cluster/servers/servers.h"

#define WHY_LINES_MAX   64u /* each for facts, plans and blockers */
#define WHY_CHUNKS_MAX  100u
#define WHY_HISTORY_MAX 50u

/* An answer being built. */
struct why {
    struct op *op;
    Gfs__WhyReply *reply;
    /* The subject whose events are shown: a chunk, all chunks of a file, or a server. */
    uint64_t handle;
    const struct inode *file;
    const struct registry_server *server;
    const struct chunk *chunk;
};

/* False: out of memory, and op->err is set. */
bool why_init(struct why *why, struct op *op);
/* Lines beyond WHY_LINES_MAX are dropped. */
void why_fact(struct why *why, const char *name, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
void why_planned(struct why *why, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void why_blocked(struct why *why, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void why_verdict(struct why *why, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

#endif
