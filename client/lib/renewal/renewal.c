/* See renewal.h. Layer 5. */
#include "renewal.h"

#include "common/base/base.h"
#include "session.pb-c.h"

/* Parts of the session's timeout. An outage holds I/O back after all but the drift and two polls.
 */
#define POLL_SHORTEST_PART 10U
#define POLL_LONGEST_PART  5U
#define QUIET_LONGEST_PART 4U

#define RENEW_MS         60U
#define WANTED_MS        1000U /* after a call that could have used the lease */
#define WANTED_DURATIONS 4ULL  /* likewise, if that is longer */
#define FORGET_DIRS_MS   60000U
#define MARGIN_MIN_MS    50U /* a short lease tolerates more drift, since it is renewed early */

struct renewal_poll renewal_plan_poll(uint32_t timeout_ms, uint32_t pace_ms)
{
    uint32_t wait_ms = max_u64(pace_ms, timeout_ms / POLL_SHORTEST_PART);
    return (struct renewal_poll){
        .wait_ms = min_u64(wait_ms, timeout_ms / POLL_LONGEST_PART),
        .quiet_ms = min_u64(pace_ms, timeout_ms / QUIET_LONGEST_PART),
    };
}

void renewal_want(struct renewal *renewal, uint64_t dir, uint64_t now_ms)
{
    if (now_ms > renewal->used_ms + FORGET_DIRS_MS) {
        renewal->wanted = (struct inode_filter){0};
    }
    inode_filter_add(&renewal->wanted, dir);
    renewal->used_ms = now_ms;
    bool is_covered = now_ms < renewal->until_ms && inode_filter_has(&renewal->granted, dir);
    if (!is_covered && renewal->duration_ms > 0) {
        renewal->due_ms = renewal->sent_ms + RENEW_MS;
    }
}

void renewal_polled(struct renewal *renewal, uint64_t now_ms)
{
    if (renewal->duration_ms > 0 && now_ms >= renewal->sent_ms + renewal->duration_ms / 2) {
        renewal->due_ms = renewal->sent_ms;
    }
}

uint64_t renewal_due_ms(const struct renewal *renewal, uint64_t now_ms)
{
    uint64_t wanted_ms = max_u64(WANTED_MS, WANTED_DURATIONS * renewal->duration_ms);
    bool is_wanted = renewal->used_ms != 0 && now_ms < renewal->used_ms + wanted_ms;
    return is_wanted && !renewal->is_asking ? renewal->due_ms : UINT64_MAX;
}

size_t renewal_ask(struct renewal *renewal, uint64_t now_ms, uint8_t ret_dirs[INODE_FILTER_BYTES])
{
    renewal->is_asking = true;
    renewal->is_void = false;
    renewal->sent_ms = now_ms;
    renewal->asked = renewal->wanted;
    return inode_filter_encode(&renewal->asked, ret_dirs);
}

bool renewal_answered(struct renewal *renewal, const Gfs__NameLeaseReply *reply)
{
    renewal->is_asking = false;
    renewal->duration_ms = reply != NULL ? reply->duration_ms : 0;
    renewal->due_ms = renewal->sent_ms + max_u64(RENEW_MS, reply != NULL ? reply->renew_ms : 0);
    if (reply == NULL || reply->duration_ms == 0 || renewal->is_void) {
        return false;
    }
    uint64_t margin_ms = max_u64(reply->duration_ms / RENEWAL_DRIFT_PART, MARGIN_MIN_MS);
    renewal->until_ms = renewal->sent_ms + max_u64(reply->duration_ms, margin_ms) - margin_ms;
    renewal->granted = renewal->asked;
    renewal->granted.is_full |= !reply->is_long;
    return true;
}

void renewal_drop(struct renewal *renewal)
{
    renewal->until_ms = 0;
    renewal->is_void = true;
}
