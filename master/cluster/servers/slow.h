/*
 * slow: which chunkservers have been slow for long. Floor 5, pure: time is an argument.
 *
 *   WELL --over the bound for slow_after_ms on end--> SLOW --under half of it for as long--> WELL
 *
 * What counts is the worst of its reads, its commits and the answers that others wait for
 * (registry_answer_ms): a disk is slow to its own server, a link only to others.
 *
 * The bound is slow_ms, or FACTOR times the median of the others when that is more: where all are
 * slow (a burst, a shared array) none is. A server without figures, because nobody uses it, is
 * neither over nor under before slow_after_ms have passed three times: then it is tried again.
 * A server is never called slow where that would leave fewer than half of those that are up.
 *
 * One that the master cannot connect to, although it can to another, is slow at once. Such a server
 * still registers and fetches copies, so it would get the only replicas of data.
 */
#ifndef MASTER_SLOW_H
#define MASTER_SLOW_H

#include "registry.h"

#define SLOW_FACTOR 4u
#define SLOW_PROBES 4U /* a probe has begun, and three have failed */

struct slow_limits {
    uint32_t slow_ms;
    uint64_t slow_after_ms;
};

static inline bool slow_is_unreachable(const struct registry_server *server)
{
    return server->probes == SLOW_PROBES;
}

static inline bool slow_is_being_probed(const struct registry_server *server)
{
    return server->probes > 0 && !slow_is_unreachable(server);
}

/* Looks at one server after its heartbeat. True: server->slow has changed. */
bool slow_look(struct registry *registry, struct registry_server *server,
               const struct slow_limits *limits, uint64_t now_ms);

#endif
