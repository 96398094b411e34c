#include "startup_check.h"

#include <errno.h>
#include <fts.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/base.h"
#include "descriptors.h"

/* ret_addr: numeric; empty if the option is not set. */
static bool check_listen(const char *option, const char *text, char ret_addr[ADDR_TEXT_MAX_BYTES],
                         char *ret_why)
{
    ret_addr[0] = '\0';
    if (text[0] == '\0') {
        return true;
    }
    if (addr_resolve(text, 0, ret_addr) != GFS_OK) {
        snprintf(ret_why, CONFIG_WHY_BYTES, "--%s: cannot resolve %.300s", option, text);
        return false;
    }
    if (!addr_is_local(ret_addr)) {
        snprintf(ret_why, CONFIG_WHY_BYTES, "--%s: %.300s is not an address of this machine",
                 option, text);
        return false;
    }
    return true;
}

static bool check_addresses(const struct credential_wanted *wanted, char *ret_why)
{
    char listen[ADDR_TEXT_MAX_BYTES], http[ADDR_TEXT_MAX_BYTES];
    if (!check_listen("listen", wanted->listen, listen, ret_why) ||
        !check_listen("http", wanted->http, http, ret_why)) {
        return false;
    }
    if (listen[0] == '\0' || http[0] == '\0' || addr_port(listen) == 0 ||
        addr_port(listen) != addr_port(http)) {
        return true;
    }
    if (strcmp(listen, http) != 0 && !addr_covers(listen, http) && !addr_covers(http, listen)) {
        return true;
    }
    snprintf(ret_why, CONFIG_WHY_BYTES, "--listen and --http both use port %d", addr_port(listen));
    return false;
}

static int access_needed(const FTSENT *entry)
{
    if (entry->fts_info == FTS_D || entry->fts_info == FTS_DNR) {
        return R_OK | W_OK | X_OK;
    }
    return strcmp(entry->fts_name, "LOCK") == 0 ? R_OK | W_OK : R_OK;
}

/* Finds the files that a start as another user left behind, and a read-only mount. */
static bool check_permissions(const char *dir, char *ret_why)
{
    char *const roots[] = {(char *)dir, NULL};
    FTS *walk = fts_open(roots, FTS_LOGICAL | FTS_NOSTAT, NULL);
    if (walk == NULL) {
        snprintf(ret_why, CONFIG_WHY_BYTES, "cannot read %.300s: %s", dir, strerror(errno));
        return false;
    }
    bool usable = true;
    for (FTSENT *entry; usable && (entry = fts_read(walk)) != NULL;) {
        if (strcmp(entry->fts_name, "lost+found") == 0) {
            fts_set(walk, entry, FTS_SKIP);
            continue;
        }
        /* A running daemon removes files all the time. */
        usable = access(entry->fts_path, access_needed(entry)) == 0 || errno == ENOENT;
        if (!usable) {
            snprintf(ret_why, CONFIG_WHY_BYTES, "cannot use %.300s as user %u: %s", entry->fts_path,
                     (unsigned)getuid(), strerror(errno));
        }
    }
    fts_close(walk);
    return usable;
}

bool startup_check(const struct startup_needs *needs, struct daemon_dir *ret_dir,
                   char ret_why[CONFIG_WHY_BYTES])
{
    const char *path = needs->data_key.dir;
    struct descriptors plan;
    descriptors_raise();
    return daemon_dir_look(path, ret_why) == GFS_OK && check_permissions(path, ret_why) &&
           daemon_dir_inspect(ret_dir, path, needs->role, ret_why) == GFS_OK &&
           daemon_dir_check(ret_dir, needs->marker, ret_why) == GFS_OK &&
           credential_check(&needs->credential, ret_why) == GFS_OK &&
           data_key_check(&needs->data_key, ret_why) == GFS_OK &&
           check_addresses(&needs->credential, ret_why) &&
           descriptors_plan(needs->conn_max, &plan, ret_why) == GFS_OK;
}
