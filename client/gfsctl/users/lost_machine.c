/*
 * Only the chunkservers tell at which address a machine's master is, so they are forgotten last.
 * The revoked credentials remain, and tell a repeated run what the machine was.
 */
#include "lost_machine.h"

#include <string.h>
#include <unistd.h>

#include "client/lib/admin/admin.h"
#include "client/lib/ca/ca.h"
#include "common/base/base.h"

#define SERVER_PORTS  63 /* follow that of the machine's master */
#define COUNT_WAIT_MS 60000U
#define POLL_US       200000U

struct lost {
    const struct ctl *ctl;
    const char *given;
    const char *name; /* in its credentials */
    struct status status;
    Gfs__CaStatus *issued;
};

static const char *name_of(const Gfs__ServerInfo *server)
{
    return server->credential_name[0] != '\0' ? server->credential_name : server->host;
}

/* Returns the name in the credentials of the machine that is listed under that host. NULL: there is
 * none, or there are several. */
static const char *name_at(const struct lost *lost, const char *host, bool *ret_has_several)
{
    const Gfs__ServersReply *all = lost->status.input.servers;
    const char *found = NULL;
    *ret_has_several = false;
    for (size_t i = 0; i < all->n_servers; i++) {
        const Gfs__ServerInfo *server = all->servers[i];
        if (strcmp(server->host, host) == 0) {
            *ret_has_several |= found != NULL && strcmp(found, name_of(server)) != 0;
            found = name_of(server);
        }
    }
    return *ret_has_several ? NULL : found;
}

/* A machine that is named after an earlier address is listed by its present one, and another may
 * have the earlier one now. So that name counts only where the listed one is ambiguous. */
static enum ctl_exit resolve_name(struct lost *lost)
{
    const Gfs__ServersReply *all = lost->status.input.servers;
    bool is_ambiguous = false, shares_host = false;
    const char *found = name_at(lost, lost->name, &is_ambiguous);
    if (found != NULL) {
        lost->name = found;
        return CTL_OK;
    }
    for (size_t i = 0; i < all->n_servers; i++) {
        const Gfs__ServerInfo *server = all->servers[i];
        if (strcmp(name_of(server), lost->name) != 0) {
            continue;
        }
        (void)name_at(lost, server->host, &shares_host);
        if (shares_host || machine_is_word(lost->name)) {
            return CTL_OK;
        }
        return ctl_fail(lost->ctl,
                        "the machine that joined as %s is now at %s; if you mean it, give that",
                        OUT_SAFE(lost->name), OUT_SAFE(server->host));
    }
    if (is_ambiguous) {
        return ctl_fail(lost->ctl, "several machines are at %s; give the name from gfsctl ca ls",
                        lost->name);
    }
    return CTL_OK;
}

/* Returns when the machine's last credential of that role was revoked. INT64_MAX: it is valid.
 * 0: there never was one. */
static int64_t revoked_at_s(const struct lost *lost, enum auth_role role)
{
    int64_t last_s = 0;
    for (size_t i = 0; i < lost->issued->n_credentials; i++) {
        const Gfs__CaCredential *one = lost->issued->credentials[i];
        int64_t at_s = one->revoked_s != 0 ? one->revoked_s : INT64_MAX;
        if (one->subject->role == role && strcmp(one->subject->name, lost->name) == 0 &&
            at_s > last_s) {
            last_s = at_s;
        }
    }
    return last_s;
}

static bool is_own(const struct lost *lost, const Gfs__ServerInfo *server)
{
    return strcmp(name_of(server), lost->name) == 0;
}

/* NULL: it has none, or no longer. */
static const Gfs__MasterInfo *find_master(const struct lost *lost)
{
    const struct health_input *input = &lost->status.input;
    for (size_t i = 0; i < input->servers->n_servers; i++) {
        const Gfs__ServerInfo *server = input->servers->servers[i];
        for (size_t k = 0; is_own(lost, server) && k < input->masters->n_masters; k++) {
            const Gfs__MasterInfo *master = input->masters->masters[k];
            int offset = addr_port(server->addr) - addr_port(master->addr);
            if (addr_is_same_host(server->addr, master->addr) && offset > 0 &&
                offset <= SERVER_PORTS) {
                return master;
            }
        }
    }
    return NULL;
}

/* A new leader does not know yet which replicas the running servers have. */
static bool is_too_early(const struct lost *lost)
{
    const struct health_input *input = &lost->status.input;
    return !CTL_HAS_ANY(lost->ctl, CTL_WITH(KEEP_DISKS), CTL_WITH(DATA_LOST)) &&
           input->status != NULL &&
           (input->status->awaits_count || (input->status->is_starting && input->statfs->lost > 0));
}

static enum gfs_err fetch_status(struct lost *lost)
{
    uint64_t until_ms = progress_now_ms() + COUNT_WAIT_MS;
    enum gfs_err err = status_fetch(lost->ctl->fs, &lost->status);
    while (err == GFS_OK && is_too_early(lost) && progress_now_ms() < until_ms) {
        (void)usleep(POLL_US);
        status_release(&lost->status);
        lost->status = (struct status){0};
        err = status_fetch(lost->ctl->fs, &lost->status);
    }
    return err;
}

static bool is_in_maintenance(const struct lost *lost)
{
    const Gfs__ServersReply *all = lost->status.input.servers;
    for (size_t i = 0; i < all->n_servers; i++) {
        if (is_own(lost, all->servers[i]) && all->servers[i]->maintenance_left_ms > 0) {
            return true;
        }
    }
    return false;
}

static enum ctl_exit check_is_gone(const struct lost *lost)
{
    const struct ctl *ctl = lost->ctl;
    const struct health_input *input = &lost->status.input;
    const Gfs__MasterInfo *master = find_master(lost);
    bool runs = master != NULL && strncmp(master->state, "down", strlen("down")) != 0;
    bool has_servers = false;
    for (size_t i = 0; i < input->servers->n_servers; i++) {
        has_servers |= is_own(lost, input->servers->servers[i]);
        runs |= is_own(lost, input->servers->servers[i]) && input->servers->servers[i]->up;
    }
    if (runs) {
        return ctl_fail(ctl,
                        "%s still runs; switch it off first, or retire it with gfsctl drain and "
                        "gfsctl leave",
                        OUT_SAFE(lost->name));
    }
    if (!has_servers && revoked_at_s(lost, AUTH_ROLE_MASTER) == INT64_MAX) {
        return ctl_fail(ctl,
                        "%s has no chunkservers, so its address is unknown; run gfsctl masters "
                        "remove ADDR and gfsctl ca revoke host:%s, and then repeat this command",
                        OUT_SAFE(lost->name), OUT_SAFE(lost->name));
    }
    if (!has_servers || CTL_HAS_ANY(ctl, CTL_WITH(KEEP_DISKS), CTL_WITH(DATA_LOST))) {
        return CTL_OK;
    }
    if (is_in_maintenance(lost)) {
        return ctl_fail(ctl,
                        "%s is in maintenance, so it is expected back; if it is lost, first run "
                        "gfsctl maintenance --end host:%s",
                        OUT_SAFE(lost->name), OUT_SAFE(lost->given));
    }
    if (is_too_early(lost)) {
        return ctl_fail(ctl, "the leader has not counted the replicas yet; try again in a minute");
    }
    if (input->statfs->lost > 0) {
        return ctl_fail(ctl,
                        "%s cannot be read without the chunkservers that are down; start the "
                        "others, move the disks of %s with --keep-disks, or give them up with "
                        "--force",
                        OUT_COUNT(input->statfs->lost, "chunk"), OUT_SAFE(lost->name));
    }
    return CTL_OK;
}

static enum gfs_err clear_frontends(const struct lost *lost)
{
    const Gfs__StatusReply *reply = lost->status.input.status;
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && reply != NULL && i < reply->n_frontends; i++) {
        const Gfs__Frontend *frontend = reply->frontends[i];
        const char *at = strrchr(frontend->user, '@');
        uint32_t cleared = 0;
        if (frontend->down_since_s != 0 && at != NULL && strcmp(at + 1, lost->name) == 0) {
            err = status_clear(lost->ctl->fs, frontend->id, &cleared);
        }
    }
    return err;
}

static enum gfs_err forget_servers(const struct lost *lost)
{
    const struct ctl *ctl = lost->ctl;
    const Gfs__ServersReply *all = lost->status.input.servers;
    for (size_t i = 0; i < all->n_servers; i++) {
        const Gfs__ServerInfo *server = all->servers[i];
        struct gfs_server_ref ref;
        if (!is_own(lost, server) || server->id.len != GFS_UUID_BYTES) {
            continue;
        }
        uuid_format(server->id.data, ref.id);
        enum gfs_err err = gfs_forget(ctl->fs, ref.id, ctl_has(ctl, CTL_OPTION_DATA_LOST), NULL);
        if (err != GFS_OK) {
            return err;
        }
        ctl_fail(ctl, "forgot the chunkserver %s at %s", ref.id, OUT_SAFE(server->addr));
    }
    return GFS_OK;
}

static enum gfs_err remove_daemons(const struct lost *lost, bool has_credentials)
{
    const struct ctl *ctl = lost->ctl;
    const Gfs__MasterInfo *master = find_master(lost);
    enum gfs_err err = master != NULL ? gfs_master_remove(ctl->fs, master->addr) : GFS_OK;
    if (err == GFS_OK && master != NULL) {
        ctl_fail(ctl, "removed the master %s", OUT_SAFE(master->addr));
    }
    if (err == GFS_OK && has_credentials) {
        err = ca_revoke_machine(ctl->fs, lost->name);
    }
    if (err == GFS_OK) {
        ctl_fail(ctl, "the credentials of %s are revoked", OUT_SAFE(lost->name));
        err = clear_frontends(lost);
    }
    return err == GFS_OK && !ctl_has(ctl, CTL_OPTION_KEEP_DISKS) ? forget_servers(lost) : err;
}

static void remind_of_archive(const struct lost *lost)
{
    const Gfs__StatusReply *reply = lost->status.input.status;
    for (size_t i = 0; reply != NULL && i < reply->n_backups; i++) {
        if (reply->backups[i]->kind == GFS__BACKUP_KIND__BACKUP_ARCHIVE) {
            ctl_fail(lost->ctl, "note: if %s made the daily archive, schedule it again",
                     OUT_SAFE(lost->name));
        }
    }
}

static enum ctl_exit remove_machine(struct lost *lost, enum auth_role *ret_role)
{
    if (lost->status.input.masters == NULL) {
        return ctl_fail(lost->ctl, "the masters did not list their group; repeat this command");
    }
    if (resolve_name(lost) != CTL_OK) {
        return CTL_FAILED;
    }
    int64_t master_s = revoked_at_s(lost, AUTH_ROLE_MASTER);
    int64_t server_s = revoked_at_s(lost, AUTH_ROLE_CHUNKSERVER);
    if (master_s == 0 && server_s == 0) {
        return ctl_fail(lost->ctl,
                        "no machine with a master or disks is named %s; gfsctl servers has the "
                        "names under HOST",
                        OUT_SAFE(lost->name));
    }
    if (check_is_gone(lost) != CTL_OK) {
        return CTL_FAILED;
    }
    /* A master that was revoked before its machine's disks is not wanted back. */
    *ret_role = master_s >= server_s ? AUTH_ROLE_MASTER : AUTH_ROLE_CHUNKSERVER;
    bool has_credentials = master_s == INT64_MAX || server_s == INT64_MAX;
    enum ctl_exit result = ctl_report(lost->ctl, remove_daemons(lost, has_credentials));
    if (result == CTL_OK && *ret_role == AUTH_ROLE_MASTER) {
        remind_of_archive(lost);
    }
    return result;
}

enum ctl_exit lost_machine_remove(const struct ctl *ctl, const char *name, enum auth_role *ret_role,
                                  char ret_name[AUTH_NAME_BYTES])
{
    const char *host = machine_of_argument(name);
    struct lost lost = {.ctl = ctl, .name = host != NULL ? host : name};
    lost.given = lost.name;
    enum ctl_exit result = ctl_report(ctl, ca_list(ctl->fs, GFS_MSG_CA_CREDENTIALS, &lost.issued));
    if (result == CTL_OK) {
        enum gfs_err err = fetch_status(&lost);
        result = err == GFS_OK ? remove_machine(&lost, ret_role)
                               : ctl_fail_line(ctl, err, lost.status.failure, NULL);
    }
    if (result == CTL_OK) {
        snprintf(ret_name, AUTH_NAME_BYTES, "%s", lost.name);
    }
    status_release(&lost.status);
    gfs__ca_status__free_unpacked(lost.issued, NULL);
    return result;
}
