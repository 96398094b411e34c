/*
 * thread_background: the priority of work that nobody waits for. Floor 2.
 */
#ifndef COMMON_THREAD_BACKGROUND_H
#define COMMON_THREAD_BACKGROUND_H

/* Lowers the priority of the calling thread, and of threads that it starts. This cannot be undone
 * without privileges. */
void thread_background(void);

#endif
