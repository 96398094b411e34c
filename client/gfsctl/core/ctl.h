/*
 * ctl: what the command groups of gfsctl share: the run's context, exit codes, how a failure is
 * reported. Everything about the cluster goes through gfs.h; nothing here knows the protocol.
 *
 *   main.c -> args.c (command line) -> commands.c (the one table) -> put.c get.c list.c ...
 */
#ifndef GFSCTL_CTL_H
#define GFSCTL_CTL_H

#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

#include "gfs_inode.h"

enum ctl_exit {
    CTL_OK = 0,
    CTL_FAILED = 1, /* the service refused or failed, or a local file did */
    CTL_USAGE = 2,
};

enum ctl_option {
#define CTL_OPTION(id, ...) CTL_OPTION_##id,
#include "command_options.tbl"
#undef CTL_OPTION
    CTL_OPTION_COUNT,
    /* Flags of a command. LOCAL: it needs no cluster, or connects itself, so ctl->fs is NULL; its
     * check may set that for one run. See operands.h for the others. */
    CTL_OPTION_LOCAL,
    CTL_OPTION_GLOB,
    CTL_OPTION_EACH,
    CTL_OPTION_INTO,
    CTL_OPTION_SLOTS
};
/* A set of options is an array of bool, and this initializes one member. */
#define CTL_WITH(id) [CTL_OPTION_##id] = true
#define CTL_HAS_ANY(ctl, ...) \
    ctl_options_overlap((ctl)->options, (bool[CTL_OPTION_SLOTS]){__VA_ARGS__})

/* Flags do not count. */
static inline bool ctl_options_overlap(const bool *one, const bool *other)
{
    for (int i = 0; i < CTL_OPTION_COUNT; i++) {
        if (one[i] && other[i]) {
            return true;
        }
    }
    return false;
}

/* --color, --progress */
enum ctl_when {
    CTL_WHEN_AUTO,
    CTL_WHEN_ALWAYS,
    CTL_WHEN_NEVER,
};

/* The sections of gfsctl --help, in their order. */
enum ctl_group {
    CTL_GROUP_COPY,
    CTL_GROUP_BROWSE,
    CTL_GROUP_ORGANIZE,
    CTL_GROUP_FOLLOW,
    CTL_GROUP_LINKS,
    CTL_GROUP_POLICIES,
    CTL_GROUP_USERS,
    CTL_GROUP_TEAMS,
    CTL_GROUP_MONITOR,
    CTL_GROUP_SET_UP,
    CTL_GROUP_ADMINISTER,
    CTL_GROUP_BACK_UP,
    CTL_GROUP_OTHER,
};

/* The operands that are paths in the cluster. */
enum ctl_paths {
    CTL_PATHS_BY_USAGE, /* all if the usage names a PATH or FROM, else none */
    CTL_PATHS_FIRST,
    CTL_PATHS_SECOND,
    CTL_PATHS_LAST,         /* the others are local */
    CTL_PATHS_ALL_BUT_LAST, /* the last of several is local */
    CTL_PATHS_ALL_BUT_FIRST,
    CTL_PATHS_WITH_SCHEME,   /* the others are local; the command sees the scheme */
    CTL_PATHS_UNLESS_SERVER, /* a path has a slash or the scheme */
};

struct ctl;
struct topic;

struct ctl_command {
    const char *name;
    const char *usage; /* what follows the name */
    const char *summary;
    const char *text; /* paragraphs for --help, or NULL */
    const char *examples;
    bool options[CTL_OPTION_SLOTS];
    int args_min;
    int args_max;                            /* -1: any number */
    enum ctl_exit (*check)(struct ctl *ctl); /* operands, before connecting */
    enum ctl_exit (*run)(struct ctl *ctl);
    enum ctl_group group;
    int place; /* within the group, from 1 */
    enum ctl_paths paths;
};

/* Defines a command, beside its functions. `options` is a list in parentheses, and `.paths` may
 * follow `nth`. The linker gathers all commands in one array, so they must not be padded. */
#define CTL_UNWRAP(...) __VA_ARGS__
#define COMMAND(name, usage, summary, text, examples, options, min, max, check, run, group, nth, \
                ...)                                                                             \
    static _Alignas(struct ctl_command) struct ctl_command command_##group##_##nth               \
        __attribute__((used, section("ctl_commands"))) = {                                       \
            name,       usage, summary, text, examples,          {CTL_UNWRAP options},           \
            min,        max,   check,   run,  CTL_GROUP_##group, .place = (nth),                 \
            __VA_ARGS__}

extern struct ctl_command ctl_commands[] __asm__("__start_ctl_commands");
extern size_t ctl_command_count;
/* Counts the commands, and sorts them as --help lists them. */
void ctl_commands_init(void);
enum ctl_exit ctl_no_check(struct ctl *ctl);
const struct ctl_command *ctl_command_find(const char *name);

#define CTL_DOWN_MAX    256
#define CTL_BUCKETS_MAX 256

/* For work that is repeated, and reports why it fails. */
struct ctl_failure {
    char first[512];   /* the first line that is no warning or note */
    char known[512];   /* is not printed again */
    char subject[256]; /* if set, lines begin with the time and this */
};

struct ctl {
    const char *master;         /* NULL: as profile.h, $GFS_MASTER or libgfs say */
    const char *cluster;        /* NULL: not given */
    const char *credential;     /* likewise */
    const char *cwd;            /* base of relative paths; NULL: they are refused */
    const char *url_master;     /* that a gfs:// operand names; NULL: none */
    const char *target_master;  /* likewise, of the target of a mirror between clusters */
    bool names_default_cluster; /* some operand is a path without a master */
    bool json;
    bool help;
    bool is_brief_help; /* the word help, without all */
    bool version;
    bool trace;    /* see trace.h */
    bool markdown; /* print docs/reference/gfsctl.md's part about commands */
    uint32_t timeout_ms;
    const struct ctl_command *command;
    const struct topic *topic; /* of help; NULL: none */
    const char **args;         /* operands; borrowed from argv */
    int arg_count;
    unsigned number;                /* operands.h: operand number, from 1; 0: there is only one */
    bool options[CTL_OPTION_SLOTS]; /* those given */
    uint32_t goal;                  /* of --goal and setgoal; 0: not given */
    uint32_t chunk_size_bytes;
    uint64_t last;                  /* of tail -n, head -n */
    uint64_t bytes;                 /* of -c and truncate */
    uint64_t depth;                 /* of du */
    uint64_t for_ms;                /* of maintenance --for */
    int64_t at_ms;                  /* of --at; 0: not given */
    uint32_t shadow_ms;             /* of --shadow; 0: not given */
    int64_t newer_ms;               /* of find, and of undelete --since; 0: not given */
    const char *down[CTL_DOWN_MAX]; /* of whatif --down; borrowed from argv */
    int down_count;
    const char *buckets[CTL_BUCKETS_MAX]; /* of serve and s3 key; likewise */
    int bucket_count;
    const char *values[CTL_OPTION_COUNT]; /* as typed; NULL: not given */
    enum ctl_when color, progress;
    bool out_is_terminal;
    bool shows_progress;
    bool is_silent;              /* prints no failures */
    struct ctl_failure *failure; /* may be NULL */
    struct gfs *fs;              /* connected before the command runs */
    /* Set when the remaining work would fail for a reason already reported. Shared by all
     * copies. */
    atomic_bool *given_up;
    const char *go_on; /* advice on how to resume; NULL: the command has no further work */
};

static inline bool ctl_has(const struct ctl *ctl, enum ctl_option option)
{
    return ctl->options[option];
}

/* The option's value as typed, or `usual` if it was not given. */
static inline const char *ctl_value_or(const struct ctl *ctl, enum ctl_option option,
                                       const char *usual)
{
    return ctl_has(ctl, option) ? ctl->values[option] : usual;
}

/* Whether the file was written to after the time given with --at. */
static inline bool ctl_changed_since(const struct ctl *ctl, const struct gfs_attr *attr)
{
    return ctl->at_ms && attr->type == GFS_TYPE_FILE && attr->mtime_ms > ctl->at_ms;
}

static inline bool ctl_is_device(const struct gfs_attr *attr)
{
    return S_ISBLK(attr->mode) || S_ISCHR(attr->mode);
}

/* A FIFO, socket or device. */
static inline bool ctl_is_special(const struct gfs_attr *attr)
{
    return S_ISFIFO(attr->mode) || S_ISSOCK(attr->mode) || ctl_is_device(attr);
}

/* One line on stderr, "gfsctl: COMMAND: ...". Always CTL_FAILED, so that callers can return it. */
enum ctl_exit ctl_fail(const struct ctl *ctl, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* The line for a failed gfs call, from gfs_last_error(), with what to do. hint NULL: the usual one
 * for the error. Call it right after the failure. */
enum ctl_exit ctl_fail_gfs(const struct ctl *ctl, enum gfs_err err, const char *hint);
/* CTL_OK for GFS_OK, else ctl_fail_gfs with the usual hint. */
enum ctl_exit ctl_report(const struct ctl *ctl, enum gfs_err err);
/* Likewise, but the error `hinted` gets this hint. */
enum ctl_exit ctl_report_with(const struct ctl *ctl, enum gfs_err err, enum gfs_err hinted,
                              const char *hint);
/* ctl_fail_gfs for a saved error text. Always prints a line, even if the command has given up. */
enum ctl_exit ctl_fail_line(const struct ctl *ctl, enum gfs_err err, const char *text,
                            const char *hint);
#define CTL_HINT_NO_DIR "create its directory with gfsctl mkdir -p"
/* Gives up the remaining work after a failure that would recur. ctl_fail_gfs does this itself when
 * the cluster is unreachable. */
void ctl_give_up(const struct ctl *ctl);
/* With go_on set: the line for such a failure, printed once. awaited: the condition for resuming.
 * Always CTL_FAILED. */
enum ctl_exit ctl_fail_rest(const struct ctl *ctl, const char *text, const char *awaited);
/* Whether the command has given up or was interrupted. */
bool ctl_is_over(const struct ctl *ctl);
#define CTL_GO_ON_NAMES "continue from this name"
#define CTL_GO_ON_TREE  "repeat the command to resume"
/* A line on stderr that points to --help. Always CTL_USAGE. */
enum ctl_exit ctl_usage(const struct ctl *ctl, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* The `check` of a command whose usage is "[ACTION]" or "[ACTION ...]": ctl_usage unless there is
 * no operand, or the first one is that word. */
enum ctl_exit ctl_check_action(struct ctl *ctl);

/* The last component of a path, "" when it has none. Points into path. */
const char *ctl_basename(const char *path);
/* Joins directory and name with one slash. Heap; ends the program when memory is out. */
char *ctl_join(const char *dir, const char *name);
/* Heap copy without trailing slashes; "/" stays. */
char *ctl_strip(const char *path);
bool ctl_ends_in_slash(const char *path);
/* Call only while the process has a single thread. */
uint32_t ctl_umask(void);
/* `all` less the umask; 0, the cluster's default, under the usual umask. Not thread-safe. */
uint32_t ctl_new_mode(uint32_t all);
/*
 * Where something called `name` goes when the user says `path`: into it if it is a directory, else
 * under that very name. A `path` that ends in a slash is created with its parents, so check the
 * source first. *ret_attr is what stands at *ret_target now, type 0 when nothing does.
 * On failure the line was printed. Free *ret_target.
 */
enum ctl_exit ctl_target(const struct ctl *ctl, const char *path, const char *name,
                         char **ret_target, struct gfs_attr *ret_attr);
/* malloc that ends the program with a message when memory is out. */
void *ctl_alloc(size_t size_bytes);
/* asprintf, likewise. */
char *ctl_format(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
char *ctl_vformat(const char *fmt, va_list args) __attribute__((format(printf, 1, 0)));
/* Heap copy; with `escape`, made safe for a terminal by escape_text. */
char *ctl_escape(const char *text, bool escape);

#endif
