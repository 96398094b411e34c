/* local_files: changes to this machine that are safe to repeat. They print their errors. */
#ifndef GFSCTL_LOCAL_FILES_H
#define GFSCTL_LOCAL_FILES_H

#include "client/gfsctl/core/core.h"

#define LOCAL_FILES_NAME_BYTES 32

bool local_files_exist(const char *dir, const char *name);
bool local_files_equal(const char *path, const char *text);
/* Leaves a file with that text alone, so that a machine with a full disk still starts. */
enum ctl_exit local_files_write(const struct ctl *ctl, const char *path, mode_t mode,
                                const char *text);
enum ctl_exit local_files_mkdir(const struct ctl *ctl, const char *path, mode_t mode);
/* Renames within `dir`, durably. */
enum ctl_exit local_files_move(const struct ctl *ctl, const char *dir, const char *from,
                               const char *to);
/* As in "PREFIX-20260131-120000". REQUIRES: the prefix has at most 15 characters. */
void local_files_dated_name(const char *prefix, char ret_name[LOCAL_FILES_NAME_BYTES]);
/* Runs a program from $PATH, which prints its own errors. Returns whether it exited with 0. */
bool local_files_run(const struct ctl *ctl, const char *const *argv);
#define LOCAL_FILES_RUN(ctl, ...) local_files_run(ctl, (const char *const[]){__VA_ARGS__, NULL})

#endif
