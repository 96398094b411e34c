/*
 * thread_signals: signals sent to the process must go to the thread that handles them. Signals
 * raised by a thread's own fault (SIGBUS for an unreadable page, see kv_fault.h) must never be
 * blocked: the kernel would kill the process without calling the handler. Floor 2.
 */
#ifndef COMMON_THREAD_SIGNALS_H
#define COMMON_THREAD_SIGNALS_H

#include <signal.h>

/* Around pthread_create: the new thread gets no signals but those of its faults. */
void thread_signals_block(sigset_t *ret_old);
void thread_signals_restore(const sigset_t *old);

#endif
