/* Runs the throttle, and exchanges its state with the master in heartbeats. Control thread. */
#include "control_inner.h"

void cs_throttle_tick(struct chunkserver *cs)
{
    struct cs_throttle *throttle = &cs->throttle;

    pthread_mutex_lock(&throttle->lock);
    throttle_tick(&throttle->core, loop_now_ms());
    bool is_urgent = throttle_is_urgent(&throttle->core, throttle->reported);
    pthread_mutex_unlock(&throttle->lock);
    if (is_urgent && cs->master.registered && !cs->master.calling) {
        loop_timer_arm(&cs->master.timer, 0);
    }
}

uint64_t cs_throttle_report(struct chunkserver *cs)
{
    pthread_mutex_lock(&cs->throttle.lock);
    cs->throttle.reported = throttle_rate(&cs->throttle.core);
    pthread_mutex_unlock(&cs->throttle.lock);
    return cs->throttle.reported;
}

void cs_throttle_take(struct chunkserver *cs, const Gfs__HeartbeatReply *reply)
{
    pthread_mutex_lock(&cs->throttle.lock);
    throttle_note_master(&cs->throttle.core, reply->copying, reply->clock_ms, loop_now_ms());
    pthread_mutex_unlock(&cs->throttle.lock);
}
