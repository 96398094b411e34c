/*
 * get_file: writes a source to a local file. The data goes to .NAME.gfsget.PID beside the target,
 * which is then renamed, so the name never holds a partial file. Blocks of zeros become holes. All
 * functions print their failures.
 */
#ifndef GFSCTL_GET_FILE_H
#define GFSCTL_GET_FILE_H

#include "local_name.h"
#include "modes.h"
#include "source.h"

/* A local file that is being written, readable only by its owner until it is complete. */
struct get_temporary {
    struct local_name target;
    const char *target_path; /* for messages */
    unsigned worker;         /* of jobs.h */
    char *path;
    const char *name; /* relative to target.dir_fd; points into `path` */
};

/* As mkdir -p. */
enum ctl_exit get_make_dirs(const struct ctl *ctl, const char *path);
/* Decides whether the source goes into the directory `local` or takes that name. A `local` that
 * ends in a slash is created with its parents. */
enum ctl_exit get_prepare_target(const struct ctl *ctl, const char *local, bool *ret_is_dir);

/* Chooses the name, and arranges for its removal on a signal. Creates nothing. */
void get_temporary_begin(struct get_temporary *temporary, struct local_name take_target,
                         const char *target_path, unsigned worker);
/* The process that has chosen this name; 0: it is not the name of such a file. */
pid_t get_temporary_owner(const char *name);
/* Creates the file and copies the source into it. */
enum ctl_exit get_temporary_fill(const struct get_temporary *temporary, struct source *source,
                                 bool shows_progress, int *ret_fd);
/* Renames it to the target if `result` is CTL_OK, else removes it. Returns the final result. */
enum ctl_exit get_temporary_end(const struct ctl *ctl, struct get_temporary *temporary,
                                enum ctl_exit result);
/* `mode`, limited so that the open file is no more readable than the one it will replace. */
uint32_t get_limit_mode(int fd, uint32_t mode, const struct modes_old *old);

/* The ways of fetching a single file. */
enum ctl_exit get_to_stdout(struct source *source, bool shows_progress);
/* Writes in place to a link, pipe or device that the user named. */
enum ctl_exit get_into(struct source *source, const char *local);
/* The same for a regular file, which keeps its inode and is untouched until the copy is complete.
 */
enum ctl_exit get_staged(struct source *source, const char *local);
/* Replaces `local` atomically and durably. */
enum ctl_exit get_to_file(struct source *source, const char *local);
/* The same, but it goes on where an earlier run was stopped. */
enum ctl_exit get_resume(struct source *source, const char *local);

#endif
