/*
 * raft_heap: zeroed memory for libraft, which sends and stores padding as it finds it. Old memory
 * must not leak, and an entry must be the same bytes on every member. Floor 5.
 */
#ifndef MASTER_RAFT_HEAP_H
#define MASTER_RAFT_HEAP_H

/* For all of the process, any number of times. */
void raft_heap_use_zeroed(void);

#endif
