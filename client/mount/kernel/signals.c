#include "signals.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PROC_FILE_BYTES  16384U
#define RUNNING_TRIES    20
#define STAT_FLAGS_FIELD 7      /* counted from the end of the name */
#define STAT_SIGNALED    0x400U /* the kernel's PF_SIGNALED */
#define STAT_KTHREAD     0x200000U

#define BIT(signo) (1ULL << ((signo)-1))
#define ENDING     (BIT(SIGHUP) | BIT(SIGINT) | BIT(SIGQUIT) | BIT(SIGTERM))
#define ROUTINE                                                                                \
    (BIT(SIGCHLD) | BIT(SIGURG) | BIT(SIGWINCH) | BIT(SIGCONT) | BIT(SIGSTOP) | BIT(SIGTSTP) | \
     BIT(SIGTTIN) | BIT(SIGTTOU) | BIT(SIGPROF) | BIT(SIGVTALRM))

static void read_proc(uint32_t tid, const char *name, char ret_text[PROC_FILE_BYTES])
{
    char path[64];
    snprintf(path, sizeof(path), "/proc/%u/task/%u/%s", tid, tid, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t len_bytes = 0;
    if (fd >= 0) {
        len_bytes = read(fd, ret_text, PROC_FILE_BYTES - 1); /* /proc gives all that fits */
        close(fd);
    }
    ret_text[len_bytes > 0 ? len_bytes : 0] = '\0';
}

static uint64_t mask_of(const char *status, const char *label)
{
    const char *line = strstr(status, label);
    return line != NULL ? strtoull(line + strlen(label), NULL, 16) : 0;
}

static bool has_flag(uint32_t tid, unsigned long flag)
{
    char stat[PROC_FILE_BYTES];
    read_proc(tid, "stat", stat);
    const char *at = strrchr(stat, ')');
    for (int i = 0; i < STAT_FLAGS_FIELD && at != NULL; i++) {
        at = strchr(at + 1, ' ');
    }
    return at != NULL && (strtoul(at, NULL, 10) & flag) != 0;
}

bool signals_is_kernel_thread(uint32_t tid)
{
    return has_flag(tid, STAT_KTHREAD);
}

long signals_system_call(uint32_t tid, uint64_t ret_args[3])
{
    char text[PROC_FILE_BYTES], *end;
    /* It shows "running" until the caller has fallen asleep. */
    for (int i = 0; i < RUNNING_TRIES; i++) {
        read_proc(tid, "syscall", text);
        if (text[0] != 'r') {
            break;
        }
        sched_yield();
    }
    long number = strtol(text, &end, 10);
    for (size_t i = 0; ret_args != NULL && i < 3; i++) {
        ret_args[i] = strtoull(end, &end, 16);
    }
    return end != text ? number : -1;
}

uint32_t signals_parent(uint32_t tid)
{
    static const char LABEL[] = "\nPPid:";
    char text[PROC_FILE_BYTES];
    read_proc(tid, "status", text);
    const char *line = strstr(text, LABEL);
    return line != NULL ? (uint32_t)strtoul(line + strlen(LABEL), NULL, 10) : 0;
}

_Static_assert(GFS_CALLER_GROUPS_MAX * sizeof("4294967295") + 1024 < PROC_FILE_BYTES,
               "the groups that count are never cut off");

size_t signals_groups(uint32_t tid, uint32_t ret_groups[GFS_CALLER_GROUPS_MAX])
{
    static const char LABEL[] = "\nGroups:\t";
    char text[PROC_FILE_BYTES];
    read_proc(tid, "status", text);
    char *at = strstr(text, LABEL);
    if (at == NULL) {
        return 0;
    }
    size_t count = 0;
    for (at += strlen(LABEL); count < GFS_CALLER_GROUPS_MAX && *at >= '0' && *at <= '9'; at++) {
        ret_groups[count++] = (uint32_t)strtoul(at, &at, 10);
        if (*at != ' ') {
            break;
        }
    }
    return count;
}

enum node_thread_state signals_thread_state(uint32_t tid, uint64_t *ret_cpu_ms)
{
    static const char LABEL[] = "\nState:\t";
    char text[PROC_FILE_BYTES];
    read_proc(tid, "status", text);
    const char *state = strstr(text, LABEL);
    if (state == NULL || strchr("RD", state[strlen(LABEL)]) == NULL) {
        return NODE_THREAD_RETURNED;
    }
    if (state[strlen(LABEL)] == 'R') {
        read_proc(tid, "schedstat", text);
        *ret_cpu_ms = strtoull(text, NULL, 10) / 1000000;
        return text[0] != '\0' ? NODE_THREAD_RUNNABLE : NODE_THREAD_RETURNED;
    }
    read_proc(tid, "wchan", text);
    if (strstr(text, "folio") != NULL || strstr(text, "page") != NULL ||
        strstr(text, "d_alloc_parallel") != NULL || strstr(text, "d_wait_lookup") != NULL) {
        return NODE_THREAD_BLOCKED;
    }
    /* It shows 0 for a thread that has just been woken, and if the daemon may not know. */
    if (strcmp(text, "0") == 0) {
        read_proc(tid, "status", text);
    }
    return strstr(text, "\nState:\tR") != NULL ? NODE_THREAD_BLOCKED : NODE_THREAD_RETURNED;
}

enum signals_kind signals_of_thread(uint32_t tid)
{
    char text[PROC_FILE_BYTES];
    if (kill((pid_t)tid, 0) != 0 && errno == ESRCH) {
        return SIGNALS_GONE;
    }
    /* A killed process closes its files after it has taken the signal. */
    if (has_flag(tid, STAT_SIGNALED)) {
        return SIGNALS_ENDING;
    }
    read_proc(tid, "status", text);
    uint64_t pending = mask_of(text, "\nSigPnd:") | mask_of(text, "\nShdPnd:");
    pending &= ~(mask_of(text, "\nSigBlk:") | mask_of(text, "\nSigIgn:") | ROUTINE);
    if ((pending & (ENDING | ~mask_of(text, "\nSigCgt:"))) != 0) {
        return SIGNALS_ENDING;
    }
    return pending != 0 ? SIGNALS_HANDLED : SIGNALS_NONE;
}
