/* Which snapshots the policy `snapshots` asks for, and which it keeps: see history.h. Layer 5. */
#include "history.h"
#include "master/fs/inodes/internal.h"

#define POLICIES_SLICE 64U

/* 0: the directory itself sets none. */
static uint64_t schedule_of(const struct policy *policy)
{
    bool is_set = policy != NULL && (policy->set >> POLICY_SNAPSHOTS & 1) != 0;
    return is_set ? policy->values[POLICY_SNAPSHOTS] : 0;
}

struct inode *history_next_scheduled(const struct namespace *ns, uint64_t *inout_at)
{
    const struct inode *last = snapshot_state(ns)->schedules > 0 ? inode_find(ns, *inout_at) : NULL;
    const struct policy *policy = last != NULL ? policy_at(ns, last) : NULL;
    policy = policy != NULL ? policy->hh.next : policy_first(ns);
    for (uint32_t i = 0; i < POLICIES_SLICE; i++, policy = policy->hh.next) {
        if (policy == NULL || snapshot_state(ns)->schedules == 0) {
            *inout_at = 0;
            break;
        }
        struct inode *dir = NULL;
        *inout_at = policy->inode;
        if (schedule_of(policy) != 0 && ns_inode_live(ns, policy->inode, &dir) == GFS_OK) {
            return dir;
        }
    }
    return NULL;
}

uint32_t history_due(const struct namespace *ns, const struct inode *dir)
{
    uint64_t schedule = schedule_of(policy_at(ns, dir));
    const Gfs__SnapshotRecord *records[GFS_SNAPSHOTS_MAX];
    size_t count = ns_snapshots_of(ns, dir->id, records);
    uint64_t slack_ms = 0;
    uint32_t due = 0;
    for (uint32_t period = 0; period < SCHEDULE_PERIODS; period++) {
        if (schedule_count(schedule, period) == 0) {
            continue;
        }
        size_t last = 0;
        while (last < count && (records[last]->periods >> period & 1) == 0) {
            last++;
        }
        if (last == count || (uint64_t)ns_uptime_ms(ns) + slack_ms >=
                                 records[last]->uptime_ms + schedule_period_ms(period)) {
            due |= 1U << period;
        }
        /* A longer period takes the nearest snapshot of the shortest one. */
        if (due == 0) {
            break;
        }
        slack_ms = slack_ms == 0 ? schedule_period_ms(period) / 2 : slack_ms;
    }
    return due;
}

const Gfs__SnapshotRecord *history_expired(const struct namespace *ns, const struct inode *dir)
{
    uint64_t schedule = schedule_of(policy_at(ns, dir));
    const Gfs__SnapshotRecord *records[GFS_SNAPSHOTS_MAX];
    size_t count = schedule != 0 ? ns_snapshots_of(ns, dir->id, records) : 0;
    uint32_t newer[SCHEDULE_PERIODS] = {0};
    for (size_t i = 0; i < count; i++) {
        bool is_kept = i == 0 || records[i]->periods == 0;
        for (uint32_t period = 0; period < SCHEDULE_PERIODS; period++) {
            if ((records[i]->periods >> period & 1) != 0) {
                is_kept |= newer[period]++ < schedule_count(schedule, period);
            }
        }
        if (!is_kept) {
            return records[i];
        }
    }
    return NULL;
}
