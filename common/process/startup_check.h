/*
 * startup_check: the part of --check-config that both daemons share. Floor 4.
 * It runs the start's own checks, but changes nothing, takes no lock and opens no database, so it
 * can run beside the daemon that is about to be restarted.
 */
#ifndef COMMON_STARTUP_CHECK_H
#define COMMON_STARTUP_CHECK_H

#include <stdbool.h>
#include <stdint.h>

#include "config.h"
#include "credential.h"
#include "daemon.h"
#include "data_key.h"

struct startup_needs {
    const char *role;   /* as in the data directory's stamp */
    const char *marker; /* see daemon_dir_check */
    uint64_t conn_max;
    struct credential_wanted credential; /* with the listening addresses */
    struct data_key_wanted data_key;     /* with the data directory */
};

/* ret_dir: what the stamp says; all ids are zero for a new directory. */
bool startup_check(const struct startup_needs *needs, struct daemon_dir *ret_dir,
                   char ret_why[CONFIG_WHY_BYTES]);

#endif
