/*
 * child: one daemon as a child process. The kernel kills it when gfsctl ends, however that
 * happens. It has its own session, so Ctrl-C reaches only gfsctl. Its log is appended to DATA.log.
 *
 * REQUIRES: children are started by the main thread, because the kernel ties them to that thread.
 */
#ifndef GFSCTL_CHILD_H
#define GFSCTL_CHILD_H

#include <stdbool.h>
#include <sys/types.h>

#include "client/gfsctl/core/core.h"
#include "common/base/base.h"

#define CHILD_OPTIONS_MAX   24 /* words in each list of options */
#define CHILD_ARGUMENTS_MAX (3 * CHILD_OPTIONS_MAX + 7)
#define CHILD_PATH_BYTES    1024
#define CHILD_NAME_BYTES    32
#define CHILD_LINE_BYTES    1024

/* A zeroed struct is a child that does not run. */
struct child {
    const char *bin; /* directory of the program */
    const char *program;
    char name[CHILD_NAME_BYTES];
    char data[CHILD_PATH_BYTES]; /* DIR/NAME */
    /* For --listen; the real port once it listens. Empty: a client, without --listen and --data. */
    char addr[ADDR_TEXT_MAX_BYTES];
    char http[ADDR_TEXT_MAX_BYTES]; /* likewise for --http; empty: none */
    bool is_gateway;                /* it has no --data, and users rely on its port */
    bool may_rebuild;               /* then it has no page until that is over */
    bool awaits_space;              /* its first start has failed on a full disk */
    int start_retries;              /* left to supervisor_check, if it is killed */
    const char *const *usual;       /* further options, NULL-terminated; may be NULL */
    const char *const *options;     /* likewise */
    pid_t pid;                      /* 0: not running */
    int status;                     /* of waitpid, after it ended */
    int output_fd;                  /* its standard output; valid while it runs */
    off_t log_start_bytes;          /* where the log of the last run begins */
};

/* The directory of the daemons' executables: --bin, or that of gfsctl. Prints the error. */
enum ctl_exit child_find_bin(const struct ctl *ctl, char ret_bin[CHILD_PATH_BYTES]);
enum ctl_exit child_check_program(const struct ctl *ctl, const char *bin, const char *program);
/* Both, for the master and the chunkserver. */
enum ctl_exit child_find_programs(const struct ctl *ctl, char ret_bin[CHILD_PATH_BYTES]);

/* It will listen on any port of 127.0.0.1. bin and program are borrowed.
 * REQUIRES: DIR/NAME fits into CHILD_PATH_BYTES. */
void child_init(struct child *child, const char *bin, const char *program, const char *dir,
                const char *name);
/* The words after the program's name, NULL-terminated. */
void child_arguments(const struct child *child, const char *const *extra,
                     const char *ret_argv[CHILD_ARGUMENTS_MAX]);
/* extra: options for this run only, or NULL. Prints the error. REQUIRES: it does not run. */
enum ctl_exit child_spawn(const struct ctl *ctl, struct child *child, const char *const *extra);
/* Whether it has announced its addresses; they are then in addr and http. */
bool child_is_listening(struct child *child);
/* The URL that a gateway has printed. False: it has not. */
bool child_find_console(const struct child *child, char ret_url[CHILD_LINE_BYTES]);
/* Collects its exit status if it has ended. */
bool child_is_running(struct child *child);
void child_wait(struct child *child);
/* Does nothing if it does not run. */
void child_signal(const struct child *child, int signo);
/* SIGKILL; returns when it is gone. */
void child_kill(struct child *child);
/* Why it ended: the signal, or else the error in its log. */
void child_describe_end(const struct child *child, char ret_line[CHILD_LINE_BYTES]);

/* A process that outlives gfsctl, however that ends, and cleans up. A zeroed struct is none. */
struct child_guard {
    pid_t pid;
    int fd; /* the guard acts when this is closed */
};

/* The guard calls clean_up(path) and exits. closes_files: it keeps none of gfsctl's files open.
 * Returns NULL, or the name of the call that failed; see errno. */
const char *child_guard_start(struct child_guard *guard, bool closes_files,
                              void (*clean_up)(const char *path), const char *path);
/* Lets it clean up now, and waits for it. */
void child_guard_finish(struct child_guard *guard);

#endif
