/*
 * new_disks: gfsctl join --replace, which puts empty disks in place of lost ones.
 *
 * It deletes nothing, and records nothing. A lost server is one at a named disk's address whose id
 * is on none of this machine's disks, so a repeated run finds what is left to do.
 */
#ifndef GFSCTL_NEW_DISKS_H
#define GFSCTL_NEW_DISKS_H

#include "steps.h"

/* Looks only at this machine, and changes nothing. */
enum ctl_exit new_disks_check(const struct plan *plan);
/* Forgets the lost servers, and starts the new ones. Call it once the other servers run. */
enum ctl_exit new_disks_start(struct machine *machine);
/* Under systemd and on a terminal, it waits for the end of the repair. */
void new_disks_show_repair(const struct machine *machine);

#endif
