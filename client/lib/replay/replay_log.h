/*
 * replay_log: the receipts of a session's changes that are not known to be durable. Public header
 * of client/lib/replay. Layer 5. docs/internals/delegations.md.
 *
 * Invariant: the log has exactly the numbers after `durable`, without a gap, so a new leader can
 * apply all of it.
 */
#ifndef CLIENT_REPLAY_LOG_H
#define CLIENT_REPLAY_LOG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The caller allocates and frees it. */
struct replay_record {
    struct replay_record *next;
    uint64_t number;
    void *saved; /* the caller's */
    size_t len_bytes;
    uint8_t receipt[];
};

/* Zeroed: empty. */
struct replay_log {
    struct replay_record *first, *last;
    uint64_t durable;
    uint32_t count;
};

/* Whether that change may be appended. If not, its request must be repeated. */
bool replay_log_admits(const struct replay_log *log, uint64_t number);
void replay_log_append(struct replay_log *log, struct replay_record *take_record);
/* The changes up to `durable` are durable. Returns the list of records that this removes. */
struct replay_record *replay_log_confirm(struct replay_log *log, uint64_t durable);
/* Gives up the rest, whose numbers may be used again. Returns their list. */
struct replay_record *replay_log_abandon(struct replay_log *log);

#endif
