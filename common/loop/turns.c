/* Which thread runs a shared loop. Layer 4. */
#include "turns.h"

#include <assert.h>

#include "clock.h"

#define HURRY_US 20000U

void turns_init(struct turns *turns)
{
    pthread_mutex_init(&turns->lock, NULL);
    clock_cond_init(&turns->handed_back);
    for (unsigned i = 0; i < TURNS_WAITERS_MAX; i++) {
        clock_cond_init(&turns->slots[i].ended);
    }
}

void turns_release(struct turns *turns)
{
    for (unsigned i = 0; i < TURNS_WAITERS_MAX; i++) {
        pthread_cond_destroy(&turns->slots[i].ended);
    }
    pthread_cond_destroy(&turns->handed_back);
    pthread_mutex_destroy(&turns->lock);
}

/* Lock held. False: that time has come. */
static bool sleep_until(struct turns *turns, pthread_cond_t *cond, uint64_t until_us)
{
    uint64_t now_us = clock_now_us();
    if (now_us >= until_us) {
        return false;
    }
    const struct timespec until = clock_after_us(until_us - now_us);
    pthread_cond_timedwait(cond, &turns->lock, &until);
    return true;
}

/* Lock held. */
static struct turns_slot *find_slot(struct turns *turns, bool is_free)
{
    for (unsigned i = 0; i < TURNS_WAITERS_MAX; i++) {
        if ((turns->slots[i].wait == NULL) == is_free) {
            return &turns->slots[i];
        }
    }
    return NULL;
}

/* Lock held, and no turn is running. */
static void choose_runner(struct turns *turns)
{
    turns->left_us = clock_now_us();
    bool is_needed = find_slot(turns, false) != NULL || turns->left_us < turns->kept_until_us;
    turns->runner = is_needed ? TURNS_OWN_THREAD : TURNS_NO_THREAD;
    if (is_needed) {
        pthread_cond_signal(&turns->handed_back);
    }
}

/* Lock held. */
static void follow(struct turns *turns, const struct turns_wait *wait)
{
    struct turns_slot *slot = find_slot(turns, true);
    if (slot == NULL) {
        turns->kept_until_us = clock_now_us() + HURRY_US;
        return;
    }
    slot->wait = wait;
    while (slot->wait == wait) {
        if (!sleep_until(turns, &slot->ended, wait->until_us)) {
            slot->wait = NULL;
        }
    }
}

bool turns_enter(struct turns *turns, const struct turns_wait *wait)
{
    pthread_mutex_lock(&turns->lock);
    bool leads = turns->runner == TURNS_NO_THREAD;
    if (leads) {
        assert(find_slot(turns, false) == NULL);
        turns->runner = TURNS_WAITER;
    } else if (!wait->is_done(wait->arg)) {
        follow(turns, wait);
    }
    pthread_mutex_unlock(&turns->lock);
    return leads;
}

void turns_leave(struct turns *turns)
{
    pthread_mutex_lock(&turns->lock);
    assert(turns->runner == TURNS_WAITER);
    choose_runner(turns);
    pthread_mutex_unlock(&turns->lock);
}

/* True: the loop's thread has given up the loop. */
static bool wake(struct turns *turns)
{
    pthread_cond_t *ended[TURNS_WAITERS_MAX];
    unsigned count = 0;
    bool parks = false;
    pthread_mutex_lock(&turns->lock);
    for (unsigned i = 0; i < TURNS_WAITERS_MAX; i++) {
        struct turns_slot *slot = &turns->slots[i];
        if (slot->wait != NULL && slot->wait->is_done(slot->wait->arg)) {
            slot->wait = NULL;
            ended[count++] = &slot->ended;
        }
    }
    if (count > 0 && turns->runner == TURNS_OWN_THREAD) {
        choose_runner(turns);
        parks = turns->runner == TURNS_NO_THREAD;
    }
    pthread_mutex_unlock(&turns->lock);
    /* Unlocked, or the woken thread would block at once. The slot may have its next waiter. */
    while (count > 0) {
        pthread_cond_broadcast(ended[--count]);
    }
    return parks;
}

void turns_wake(struct turns *turns)
{
    wake(turns);
}

bool turns_wake_and_park(struct turns *turns)
{
    if (!wake(turns)) {
        return false;
    }
    pthread_mutex_lock(&turns->lock);
    while (turns->runner != TURNS_OWN_THREAD) {
        bool is_idle = turns->runner == TURNS_NO_THREAD;
        uint64_t from_us = is_idle ? turns->left_us : clock_now_us();
        if (!sleep_until(turns, &turns->handed_back, from_us + TURNS_IDLE_US) && is_idle) {
            turns->runner = TURNS_OWN_THREAD;
        }
    }
    pthread_mutex_unlock(&turns->lock);
    return true;
}

void turns_hurry(struct turns *turns)
{
    pthread_mutex_lock(&turns->lock);
    turns->kept_until_us = clock_now_us() + HURRY_US;
    if (turns->runner == TURNS_NO_THREAD) {
        choose_runner(turns);
    }
    pthread_mutex_unlock(&turns->lock);
}
