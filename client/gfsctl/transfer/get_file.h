/*
 * get_file: a file out of the cluster. It is written to .NAME.gfsget.PID beside the name asked for
 * and renamed, so that the name never holds a short file; a failure removes the temporary. A target
 * that is not a regular file is written in place.
 */
#ifndef GFSCTL_GET_FILE_H
#define GFSCTL_GET_FILE_H

#include <sys/stat.h>

#include "client/gfsctl/core/core.h"

/* For one file of a tree; the caller makes all files durable at the end. */
struct get_one_of_many {
    unsigned worker; /* of jobs.h */
    mode_t mode;
    struct timespec times[2]; /* as futimens takes them */
};

/* As futimens takes them; the time of the last access is left alone. */
void get_times(int64_t mtime_ms, struct timespec ret_times[2]);
/* All print their failures. */
enum ctl_exit get_stream(const struct ctl *ctl, const char *path, const struct sink *sink,
                         bool show_progress);
/* Writes in place to `local`, which is a link, pipe or device. */
enum ctl_exit get_into(const struct ctl *ctl, const char *path, const char *local);
/* Any thread. many NULL: it is the only one, and durable when this returns. */
enum ctl_exit get_to_file(const struct ctl *ctl, const char *path, const char *local,
                          const struct get_one_of_many *many);

/* ---- the parts of it ---- */
/* The temporary name beside `local`; heap memory. worker -1: a single-file get. */
char *get_temporary(const char *local, int worker);
/* What has come so far. */
struct get_sum {
    uint64_t bytes;
    uint32_t crc; /* CRC-32C */
    struct progress progress;
};
enum ctl_exit get_open(const struct ctl *ctl, const char *path, struct gfs_file **ret_file,
                       struct gfs_attr *ret_attr);
/* From the file's position up to size_bytes: what it has now, not what others append meanwhile. */
enum ctl_exit get_copy(const struct ctl *ctl, struct gfs_file *file, uint64_t size_bytes,
                       const struct sink *sink, struct get_sum *sum);
/* Gives a file its name, durably. Returns the errno. */
int get_name(int fd, const char *temporary, const char *local);

#endif
