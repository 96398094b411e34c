/*
 * wait: readers that follow a file. Public header of master/fs/wait. Layer 6.
 */
#ifndef MASTER_FS_WAIT_H
#define MASTER_FS_WAIT_H

#include "master/core/service/core.h"

/* ---- service_wait.c ---- */
/* The file may have grown. Call it after the change is in the journal: not before journal_append or
 * op_commit, or the answer could get ahead of the disk. */
void service_wait_wake(struct service *service, uint64_t inode);
/* Files may have been removed or replaced. */
void service_wait_check(struct service *service);

#endif
