/* Layer 5. */
#include "replay_log.h"

#include <assert.h>

#include "gfs_msg.h"

static void check(const struct replay_log *log)
{
    assert(log->count <= GFS_EARLY_CHANGES_MAX);
    assert((log->count == 0) == (log->first == NULL) && (log->count == 0) == (log->last == NULL));
    assert(log->count == 0 || (log->first->number == log->durable + 1 &&
                               log->last->number == log->durable + log->count));
}

bool replay_log_admits(const struct replay_log *log, uint64_t number)
{
    return log->count < GFS_EARLY_CHANGES_MAX && number == log->durable + log->count + 1;
}

void replay_log_append(struct replay_log *log, struct replay_record *take_record)
{
    assert(replay_log_admits(log, take_record->number));
    take_record->next = NULL;
    if (log->last != NULL) {
        log->last->next = take_record;
    } else {
        log->first = take_record;
    }
    log->last = take_record;
    log->count++;
    check(log);
}

static struct replay_record *take_until(struct replay_log *log, uint64_t number)
{
    struct replay_record *taken = NULL;
    struct replay_record **end = &taken;
    while (log->first != NULL && log->first->number <= number) {
        *end = log->first;
        end = &log->first->next;
        log->first = log->first->next;
        log->count--;
    }
    *end = NULL;
    if (log->first == NULL) {
        log->last = NULL;
    }
    check(log);
    return taken;
}

struct replay_record *replay_log_confirm(struct replay_log *log, uint64_t durable)
{
    if (durable > log->durable) { /* replies may overtake each other */
        log->durable = durable;
    }
    return take_until(log, log->durable);
}

struct replay_record *replay_log_abandon(struct replay_log *log)
{
    return take_until(log, UINT64_MAX);
}
