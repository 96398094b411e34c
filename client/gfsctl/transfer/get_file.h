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
    const struct local_name *target;
    const char *target_path; /* for messages */
    unsigned worker;         /* of jobs.h */
    char *path;
    const char *name; /* relative to target->dir_fd; points into `path` */
};

/* Chooses the name, and arranges for its removal on a signal. Creates nothing. */
void get_temporary_begin(struct get_temporary *temporary, const struct local_name *target,
                         const char *target_path, unsigned worker);
/* Creates the file and copies the source into it. */
enum ctl_exit get_temporary_fill(const struct get_temporary *temporary, struct source *source,
                                 bool shows_progress, int *ret_fd);
/* Renames it to the target if `result` is CTL_OK, else removes it. Returns the final result. */
enum ctl_exit get_temporary_end(const struct ctl *ctl, struct get_temporary *temporary,
                                enum ctl_exit result);
/* `mode`, limited so that the open file is no more readable than the one it will replace. */
uint32_t get_limit_mode(int fd, uint32_t mode, const struct modes_old *old);

/* The three ways of fetching a single file. */
enum ctl_exit get_to_stdout(struct source *source, bool shows_progress);
/* Writes in place to a link, pipe or device that the user named. */
enum ctl_exit get_into(struct source *source, const char *local);
/* Replaces `local` atomically and durably. */
enum ctl_exit get_to_file(struct source *source, const char *local);

/* ---- for get_resume ---- */
/* Copies the rest of the source to a regular file that ends at the source's offset. */
enum ctl_exit get_copy_sparse(struct source *source, const struct sink *sink, bool shows_progress);
/* Gives the complete file its permissions and renames it to `local`, durably. */
enum ctl_exit get_publish(const struct source *source, int fd, const char *temporary,
                          const char *local);

#endif
