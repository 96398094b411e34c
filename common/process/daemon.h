/*
 * daemon: what both daemons need around their main. Floor 4.
 * The data directory holds LOCK (flock) and STAMP: text lines `format=1`, `role=master`,
 * `cluster=UUID`, `server=UUID`, `term=N` if it is not 0; written to a temporary name, synced,
 * renamed, directory synced; on a full disk, overwritten.
 */
#ifndef COMMON_DAEMON_H
#define COMMON_DAEMON_H

#include <stdbool.h>
#include <stdint.h>

#include "gfs_err.h"
#include "gfs_limits.h"
#include "uuid.h"

#define DAEMON_FORMAT_VERSION 1u
/* Of a member of a group whose metadata has format 2: it keeps older releases from starting. */
#define DAEMON_FORMAT_MASTER_MAX 5u
#define DAEMON_KEY_NAME          "KEY" /* the key file, see data_key.h */

/* In a master's directory, with a term: at its next start it becomes the only member of a new
 * group, at that term. If it has no metadata, it first rebuilds them. */
#define DAEMON_RECOVER_NAME "RECOVER"

struct daemon_dir {
    int lock_fd; /* -1 when not held */
    char path[4096];
    uint8_t cluster_id[GFS_UUID_BYTES]; /* zeros: not known yet */
    uint8_t server_id[GFS_UUID_BYTES];
    uint32_t term;   /* of the last leading master it obeyed; 0: a single master */
    uint32_t format; /* 0: DAEMON_FORMAT_VERSION */
};

/* Creates the directory, durably, if it is missing. LOCAL, also if it has no stamp and its disk is
 * not mounted (mounts_is_missing). detail: at least 256 bytes. */
enum gfs_err daemon_dir_make(const char *path, char *ret_detail) GFS_MUST_CHECK;
/* Whether it is there, or could be made; makes nothing. LOCAL. detail: likewise. */
enum gfs_err daemon_dir_look(const char *path, char *ret_detail) GFS_MUST_CHECK;
/* Makes the directory if missing, takes the lock (LOCKED when another process has it), reads the
 * stamp (BAD_FORMAT: other role or format, with detail). An empty directory gets a stamp with a new
 * server_id and no cluster; one without stamp that is not empty is BAD_FORMAT. detail: at least 256
 * bytes. */
enum gfs_err daemon_dir_open(struct daemon_dir *dir, const char *path, const char *role,
                             char *ret_detail) GFS_MUST_CHECK;
/* Fails where daemon_dir_open would, but writes nothing and takes no lock. */
enum gfs_err daemon_dir_inspect(struct daemon_dir *dir, const char *path, const char *role,
                                char *ret_detail) GFS_MUST_CHECK;
/* A stamp with a cluster means that the role has kept data below `path` of the directory. LOCAL
 * when it is not there: a disk is not mounted, and an empty server in its place would take over its
 * name and lose its data. */
enum gfs_err daemon_dir_check(const struct daemon_dir *dir, const char *path,
                              char *ret_detail) GFS_MUST_CHECK;
/* According to its stamp, if it has one. LOCAL: the stamp cannot be read, errno says why. */
enum gfs_err daemon_dir_is_encrypted(const char *path, bool *ret_is) GFS_MUST_CHECK;
/* Writes the stamp with these ids, durably; also whether data is encrypted (seal_installed). */
enum gfs_err daemon_dir_stamp(struct daemon_dir *dir, const char *role) GFS_MUST_CHECK;
void daemon_dir_release(struct daemon_dir *dir);

/* Calls log_start_writer, and sends the log to the systemd journal if standard error goes there. */
void daemon_log(void);

/* Only the main thread handles signals: block them before any other thread starts, and unblock them
 * just before the main loop runs. A library's thread (LevelDB's) inherits the block. */
void daemon_hold_signals(void);
void daemon_let_signals(void);
/* While signals are held: waits for SIGTERM or SIGINT. False if neither came in time. */
bool daemon_wait_for_stop(uint32_t timeout_ms);

/* sd_notify READY=1 and the line "listening on ADDR:PORT" on stdout. */
void daemon_ready(const char *addr);
/* The line "http on ADDR:PORT" on stdout. */
void daemon_http(const char *addr);
void daemon_stopping(void);
/* rpc_events.on_refused: logs it. */
void daemon_on_refused(void *arg, uint64_t total);

#endif
