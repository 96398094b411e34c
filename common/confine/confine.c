#include "confine.h"

#include <errno.h>
#include <sched.h>
#include <seccomp.h>
#include <string.h>

#include "common/process/process.h"

/* LeakSanitizer stops the threads with ptrace. */
extern void __lsan_do_leak_check(void) __attribute__((weak)); /* NOLINT */

/* clang-format off */
static const char *const denied[] = {
    /* Other processes. */
    "process_vm_readv", "process_vm_writev", "process_madvise", "pidfd_getfd", "kcmp",
    /* Namespaces and mounts. */
    "unshare", "setns", "chroot", "pivot_root", "mount", "umount2", "mount_setattr", "move_mount",
    "open_tree", "fsopen", "fsconfig", "fsmount", "fspick", "open_by_handle_at",
    /* The machine. */
    "init_module", "finit_module", "delete_module", "kexec_load", "kexec_file_load", "reboot",
    "swapon", "swapoff", "acct", "quotactl", "syslog", "iopl", "ioperm", "sethostname",
    "setdomainname", "settimeofday", "clock_settime", "clock_adjtime", "adjtimex",
    /* Common ways into the kernel. */
    "bpf", "perf_event_open", "userfaultfd", "io_uring_setup", "modify_ldt", "fanotify_init",
    NULL,
};
/* clang-format on */

/* These return 0 or -errno, as libseccomp does. */
static int deny(scmp_filter_ctx filter, const char *const *names)
{
    int err = 0;

    for (; !err && *names; names++)
        err = seccomp_rule_add(filter, SCMP_ACT_ERRNO(EPERM), seccomp_syscall_resolve_name(*names),
                               0);
    return err;
}

/* In a user namespace of its own a process has all capabilities. A filter cannot see the flags of
 * clone3: ENOSYS makes libc use clone. */
static int deny_user_namespaces(scmp_filter_ctx filter)
{
    unsigned flags_at = seccomp_arch_native() == SCMP_ARCH_S390X ? 1 : 0;
    int err =
        seccomp_rule_add(filter, SCMP_ACT_ERRNO(EPERM), SCMP_SYS(clone), 1,
                         SCMP_CMP(flags_at, SCMP_CMP_MASKED_EQ, CLONE_NEWUSER, CLONE_NEWUSER));

    return err ? err : seccomp_rule_add(filter, SCMP_ACT_ERRNO(ENOSYS), SCMP_SYS(clone3), 0);
}

void confine(enum confine_programs programs)
{
    static const char *const tracing[] = {"ptrace", NULL};
    static const char *const running[] = {"execve", "execveat", NULL};
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ALLOW);
    int err = filter ? deny(filter, denied) : -ENOMEM;

    if (!err)
        err = deny_user_namespaces(filter);
    if (!err && !__lsan_do_leak_check)
        err = deny(filter, tracing);
    if (!err && programs == CONFINE_NO_PROGRAMS)
        err = deny(filter, running);
    if (!err)
        err = seccomp_attr_set(filter, SCMP_FLTATR_CTL_TSYNC, 1); /* the log's threads */
    if (!err)
        err = seccomp_load(filter);
    if (err)
        log_event(LOG_WARN, "no_seccomp", "why=\"%s\" hint=\"system calls are not filtered\"",
                  strerror(-err));
    seccomp_release(filter);
}
