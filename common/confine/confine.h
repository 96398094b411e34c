/*
 * confine: a seccomp filter that denies a daemon the system calls that only an intruder would make.
 * Door of common/confine. Floor 4. For daemons only: libgfs does not link libseccomp.
 */
#ifndef COMMON_CONFINE_H
#define COMMON_CONFINE_H

enum confine_programs { CONFINE_NO_PROGRAMS, CONFINE_MAY_RUN_PROGRAMS };

/* Applies to all threads. The filter is permanent, and child programs inherit it; denied
 * calls fail with EPERM. If the system has no seccomp, that is logged and the daemon continues. */
void confine(enum confine_programs programs);

#endif
