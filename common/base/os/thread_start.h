/*
 * thread_start: signals sent to the process must go to the thread that handles them. Signals
 * raised by a thread's own fault (SIGBUS for an unreadable page, see kv_fault.h) must never be
 * blocked: the kernel would kill the process without calling the handler. Floor 2.
 */
#ifndef COMMON_THREAD_START_H
#define COMMON_THREAD_START_H

#include <pthread.h>

/* pthread_create for a thread that gets no signals but those of its faults. Returns 0 or an error
 * number. */
int thread_start_masked(void *(*run)(void *arg), void *arg, pthread_t *ret_thread);

#endif
