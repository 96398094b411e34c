/*
 * confine: a seccomp filter that takes from a daemon the system calls that only an intruder would
 * make. Door of common/confine. Floor 4. Of daemons only: libgfs does not link libseccomp.
 */
#ifndef COMMON_CONFINE_H
#define COMMON_CONFINE_H

enum confine_programs { CONFINE_NO_PROGRAMS, CONFINE_MAY_RUN_PROGRAMS };

/* Before other threads are there. It holds for good, also for programs that are run; the calls fail
 * with EPERM. Where the system has no such filters, that is logged and the daemon goes on. */
void confine(enum confine_programs programs);

#endif
