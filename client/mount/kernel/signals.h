/* signals: what /proc tells of a waiting caller, above all its pending signals. Floor 7. */
#ifndef MOUNT_SIGNALS_H
#define MOUNT_SIGNALS_H

#include <stdbool.h>
#include <stdint.h>

#include "client/mount/nodes/nodes.h"

enum signals_kind {
    SIGNALS_NONE,    /* or routine ones, such as SIGCHLD */
    SIGNALS_HANDLED, /* the process has a handler, and will go on */
    SIGNALS_ENDING,  /* the process is asked to end, or has been killed */
    SIGNALS_GONE,    /* there is no such thread */
};

/* Reads /proc. NONE if the thread is not visible there. */
enum signals_kind signals_of_thread(uint32_t tid);
/* Whether it is a thread of the kernel, such as nfsd. */
bool signals_is_kernel_thread(uint32_t tid);
/* The number of the system call in which it waits; -1: not known. ret_args may be NULL. */
long signals_system_call(uint32_t tid, uint64_t ret_args[3]);
/* 0: it has none. */
uint32_t signals_parent(uint32_t tid);
/* Its first supplementary groups. */
size_t signals_groups(uint32_t tid, uint32_t ret_groups[GFS_CALLER_GROUPS_MAX]);
/* It reads no file that /proc would make it wait for. */
enum node_thread_state signals_thread_state(uint32_t tid, uint64_t *ret_cpu_ms);

#endif
