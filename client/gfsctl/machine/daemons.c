#include "daemons.h"

#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/loop/loop.h"
#include "common/process/process.h"
#include "gfs_limits.h"
#include "local_files.h"
#include "units.h"

#define SYSTEM_CONFIG_DIR "/etc/gfs"
#define SERVER_UNIT       "gfs-chunkserver@disk%d"
#define UNITS_CHECK_US    300000U
#define REFUSAL_US        1000000U
#define START_SPACE_BYTES (256U << 20) /* that a chunkserver may need to open its store */
#define POLL_US           50000U
#define S3_METRICS_OFFSET (PORTS_S3 + 1 - GFS_PORT_MASTER_DEFAULT)

static void choose_options(struct daemons *daemons, enum plan_role role)
{
    const struct plan *plan = daemons->plan;
    const char **option = daemons->options[role];
    char *config = daemons->configs[role];
    snprintf(config, CHILD_PATH_BYTES, "%s/%s.conf", plan->layout.home, plan_role_names[role]);
    if (plan->installs && access(config, F_OK) != 0) {
        snprintf(config, CHILD_PATH_BYTES, SYSTEM_CONFIG_DIR "/%s.conf", plan_role_names[role]);
    }
    if (access(config, F_OK) == 0) {
        *option++ = "--config";
        *option++ = config;
    } else {
        config[0] = '\0';
    }
    *option++ = "--credential";
    *option++ = plan->credentials[role];
    if (role == PLAN_S3) {
        *option++ = "--master="; /* overrides the sample file */
    }
    /* A name that is an address may be an earlier one. */
    if (role == PLAN_CHUNKSERVER && machine_is_word(plan->name)) {
        *option++ = "--host";
        *option++ = plan->name;
    }
    if (role == PLAN_CHUNKSERVER && ctl_has(plan->ctl, CTL_OPTION_REJOIN)) {
        *option++ = "--rejoin=true";
    }
    if (role == PLAN_MASTER && plan_get(plan, SETTING_JOIN) != NULL) {
        *option++ = "--join";
        *option++ = plan_get(plan, SETTING_JOIN);
    }
    *option = NULL;
}

static struct child *add_child(struct daemons *daemons, enum plan_role role, const char *dir,
                               int http_offset)
{
    static const char *const programs[] = {"gfs-master", "gfs-chunkserver", "gfs-s3"};
    struct layout *layout = &daemons->plan->layout;
    struct child *child = &layout->children[layout->child_count++];
    child_init(child, layout->bin, programs[role], dir, plan_role_names[role]);
    choose_options(daemons, role);
    child->usual = daemons->options[role];
    if (plan_get(daemons->plan, SETTING_HTTP) != NULL) {
        const char *page = plan_get(daemons->plan, SETTING_HTTP);
        ports_replace(page, addr_port(page) - PORTS_PAGE_OFFSET + http_offset, child->http);
    }
    return child;
}

static enum ctl_exit start(const struct plan *plan, enum plan_role role, const char *unit,
                           struct child *child)
{
    return plan->installs ? units_start(plan->ctl, unit, child, plan->credential_dirs[role])
                          : supervisor_start(plan->ctl, child, 1);
}

static enum ctl_exit leave_out(const struct plan *plan, const char *unit)
{
    return plan->installs ? units_remove(plan->ctl, unit) : CTL_OK;
}

static int disk_number(const struct plan *plan, const struct child *server)
{
    return addr_port(server->addr) - addr_port(plan_get(plan, SETTING_LISTEN));
}

static bool is_full(const char *dir)
{
    struct statvfs disk;
    return statvfs(dir, &disk) == 0 && (disk.f_flag & ST_RDONLY) == 0 &&
           (uint64_t)disk.f_bavail * disk.f_frsize < START_SPACE_BYTES;
}

/* One bad disk must not stop the machine. The cause has been printed. */
static enum ctl_exit drop_server(struct daemons *daemons, struct child *server)
{
    struct plan *plan = daemons->plan;
    struct layout *layout = &plan->layout;
    int disk = disk_number(plan, server) - 1;
    const char *dir = plan_get(plan, SETTING_DISK + disk);
    if (supervisor_is_stopping()) {
        return CTL_FAILED;
    }
    /* The supervisor goes on trying, as systemd does. */
    if (!plan->installs && !plan->is_new_disk[disk] && is_full(dir)) {
        server->awaits_space = true;
        ctl_fail(plan->ctl, "warning: %s is full; its chunkserver starts when space is free", dir);
        return CTL_OK;
    }
    /* A master that has joined others must stay up: they may need it for the remedy. So must a
     * restored one, which refuses a disk that was replaced since its backup. */
    bool restores = ctl_has(plan->ctl, CTL_OPTION_BACKUP);
    bool goes_on = !plan->is_new_disk[disk] || plan_get(plan, SETTING_JOIN) != NULL || restores;
    const char *outcome = goes_on ? "warning: going on without" : "cannot add";
    struct daemon_dir stamp;
    if (plan_inspect_disk(plan, disk, &stamp) && (restores || uuid_is_zero(stamp.cluster_id))) {
        ctl_fail(plan->ctl,
                 "%s %s. If it replaces a disk or machine that was lost, run gfsctl join "
                 "%s--replace %s",
                 outcome, dir, plan->installs ? "--install " : "", dir);
    } else {
        ctl_fail(plan->ctl,
                 "%s %s. If the disk has failed, mount a new one there and run gfsctl join "
                 "%s--replace %s. If its chunkserver was forgotten, --rejoin takes it back; else "
                 "see gfsctl why %s",
                 outcome, dir, plan->installs ? "--install " : "", dir, server->addr);
    }
    if (!goes_on) {
        return CTL_FAILED;
    }
    layout->child_count--;
    memmove(server, server + 1,
            (size_t)(layout->children + layout->child_count - server) * sizeof *server);
    daemons->server_count--;
    daemons->failed_count++;
    return CTL_OK;
}

enum ctl_exit daemons_start_master(struct daemons *daemons)
{
    struct plan *plan = daemons->plan;
    if (!plan_has_credential(plan, PLAN_MASTER)) {
        /* The package starts a master of its own, which gfsctl would take for the cluster. */
        if (plan->installs && units_disable(plan->ctl, "gfs-master") != CTL_OK) {
            return CTL_FAILED;
        }
        return leave_out(plan, "gfs-master");
    }
    struct child *child = add_child(daemons, PLAN_MASTER, plan->layout.home, PORTS_PAGE_OFFSET);
    plan->layout.master_count = 1;
    plan_address(plan, 0, child->addr);
    if (child->http[0] == '\0') { /* the page has no authentication */
        ports_replace(addr_is_loopback(child->addr) ? child->addr : "127.0.0.1:0",
                      addr_port(child->addr) + PORTS_PAGE_OFFSET, child->http);
    }
    if (!plan->installs && !ports_is_free(child->http)) {
        ports_replace(child->http, 0, child->http);
    }
    daemons->page = child->http;
    child->may_rebuild = local_files_exist(child->data, DAEMON_RECOVER_NAME);
    if (local_files_mkdir(plan->ctl, child->data, 0700) != CTL_OK) {
        return CTL_FAILED;
    }
    return start(plan, PLAN_MASTER, "gfs-master", child);
}

enum ctl_exit daemons_start_server(struct daemons *daemons, int number)
{
    const struct plan *plan = daemons->plan;
    const char *dir = plan_get(plan, SETTING_DISK + number - 1);
    char unit[2 * CHILD_NAME_BYTES];
    snprintf(unit, sizeof unit, SERVER_UNIT, number);
    if (dir == NULL || plan->is_foreign[number - 1]) {
        daemons->failed_count += dir != NULL;
        return leave_out(plan, unit);
    }
    if (!local_files_exist(dir, "chunkserver")) {
        ctl_fail(plan->ctl,
                 "warning: %s/chunkserver is missing: is its disk mounted? If the disk was "
                 "replaced, run gfsctl join %s--replace %s",
                 dir, plan->installs ? "--install " : "", dir);
        return CTL_OK;
    }
    struct child *child = add_child(daemons, PLAN_CHUNKSERVER, dir, PLAN_METRICS_OFFSET + number);
    snprintf(child->name, sizeof child->name, "chunkserver %d", number);
    plan_address(plan, number, child->addr);
    daemons->server_count++;
    return start(plan, PLAN_CHUNKSERVER, unit, child) == CTL_OK ? CTL_OK
                                                                : drop_server(daemons, child);
}

enum ctl_exit daemons_start_servers(struct daemons *daemons)
{
    for (int number = 1; number <= SETTINGS_DISKS_MAX && !daemons->has_started_servers; number++) {
        if (!daemons->plan->is_replaced[number - 1] &&
            daemons_start_server(daemons, number) != CTL_OK) {
            return CTL_FAILED;
        }
    }
    daemons->has_started_servers = true;
    return CTL_OK;
}

enum ctl_exit daemons_stop_server(const struct plan *plan, int number)
{
    char unit[2 * CHILD_NAME_BYTES];
    snprintf(unit, sizeof unit, SERVER_UNIT, number);
    return plan->installs ? units_stop(plan->ctl, unit) : CTL_OK;
}

enum ctl_exit daemons_start_gateway(struct daemons *daemons, struct gfs *admin)
{
    const struct plan *plan = daemons->plan;
    const char *listen = plan_get(plan, SETTING_S3);
    if (listen == NULL) {
        return leave_out(plan, "gfs-s3");
    }
    struct child *child = add_child(daemons, PLAN_S3, plan->layout.home, S3_METRICS_OFFSET);
    snprintf(child->addr, sizeof child->addr, "%s", listen);
    child->is_gateway = true;
    struct served_s3 without_key = {0};
    if (admin != NULL && served_s3_apply(&without_key, plan->ctl, admin, plan->layout.home,
                                         daemons->configs[PLAN_S3]) != CTL_OK) {
        return CTL_FAILED;
    }
    return start(plan, PLAN_S3, "gfs-s3", child);
}

/* A gfsctl that runs beside the master, as its administrator. `words` are borrowed. */
static enum ctl_exit start_service(struct daemons *daemons, const char *unit,
                                   const char *const *words)
{
    struct plan *plan = daemons->plan;
    struct layout *layout = &plan->layout;
    if (!plan_has_credential(plan, PLAN_MASTER)) {
        return leave_out(plan, unit);
    }
    struct ctl without_bin = *plan->ctl;
    without_bin.values[CTL_OPTION_BIN] = NULL;
    if (child_find_bin(&without_bin, daemons->own_bin) != CTL_OK) {
        return CTL_FAILED;
    }
    struct child *child = &layout->children[layout->child_count++];
    child_init(child, daemons->own_bin, "gfsctl", layout->home, unit + strlen("gfs-"));
    child->addr[0] = '\0';
    child->usual = words;
    return plan->installs
               ? units_start_as_root(plan->ctl, unit, child, plan->credential_dirs[PLAN_ADMIN])
               : child_spawn(plan->ctl, child, NULL);
}

enum ctl_exit daemons_start_replication(struct daemons *daemons)
{
    const char *const words[] = {"--credential", daemons->plan->credentials[PLAN_ADMIN],
                                 "replication", "serve", NULL};
    return start_service(daemons, "gfs-replication",
                         memcpy(daemons->options[PLAN_ADMIN], words, sizeof words));
}

enum ctl_exit daemons_start_backups(struct daemons *daemons)
{
    const struct plan *plan = daemons->plan;
    const char *disk = plan->layout.home;
    for (int i = SETTING_COUNT - 1; i >= SETTING_DISK; i--) {
        if (plan_get(plan, i) != NULL && !plan->is_foreign[i - SETTING_DISK]) {
            disk = plan_get(plan, i);
        }
    }
    const char *const words[] = {"--credential", plan->credentials[PLAN_ADMIN],
                                 "backup",       "--serve",
                                 disk,           NULL};
    return start_service(daemons, "gfs-backup",
                         memcpy(daemons->backup_options, words, sizeof words));
}

enum ctl_exit daemons_start_mount(struct daemons *daemons)
{
    struct plan *plan = daemons->plan;
    if (plan_get(plan, SETTING_MOUNT) == NULL) {
        return leave_out(plan, "gfs-mount");
    }
    const char **option = daemons->options[PLAN_MOUNT];
    plan->mount.daemon.usual = option;
    if (plan_get(plan, SETTING_MOUNT_OPTIONS) != NULL) {
        *option++ = "-o";
        *option++ = plan_get(plan, SETTING_MOUNT_OPTIONS);
    }
    if (!plan_shares_mount(plan)) {
        return served_mount_start(&plan->mount, plan->ctl, NULL,
                                  plan_has_credential(plan, PLAN_MASTER)
                                      ? plan->credentials[PLAN_ADMIN]
                                      : NULL);
    }
    const char *credential = plan->credentials[PLAN_MOUNT];
    option[0] = "-o";
    option[1] = "allow_other";
    return plan->installs ? units_start_mount(plan->ctl, &plan->mount, credential)
                          : served_mount_start(&plan->mount, plan->ctl, NULL, credential);
}

static enum ctl_exit check_server(const struct plan *plan, struct child *server)
{
    char unit[2 * CHILD_NAME_BYTES];
    if (!plan->installs) {
        return server->awaits_space ? CTL_OK : supervisor_check(plan->ctl, server, 1);
    }
    snprintf(unit, sizeof unit, SERVER_UNIT, disk_number(plan, server));
    return units_is_active(plan->ctl, unit)
               ? CTL_OK
               : ctl_fail(plan->ctl, "%s has ended; see journalctl -u %s", unit, unit);
}

enum ctl_exit daemons_check(struct daemons *daemons)
{
    struct plan *plan = daemons->plan;
    struct layout *layout = &plan->layout;
    if (plan->installs && clock_now_us() - daemons->units_checked_us < UNITS_CHECK_US) {
        return CTL_OK;
    }
    for (int i = daemons->server_count - 1; i >= 0; i--) {
        struct child *server = &layout->children[layout->master_count + i];
        if (check_server(plan, server) != CTL_OK && drop_server(daemons, server) != CTL_OK) {
            return CTL_FAILED;
        }
    }
    daemons->units_checked_us = clock_now_us();
    if (daemons->failed_count > 0 && layout->child_count == 0 &&
        plan_get(plan, SETTING_S3) == NULL && plan_get(plan, SETTING_MOUNT) == NULL) {
        return ctl_fail(plan->ctl, "none of this machine's daemons runs");
    }
    return supervisor_check(plan->ctl, layout->children, plan->installs ? 0 : layout->master_count);
}

enum ctl_exit daemons_await_refusals(struct daemons *daemons)
{
    uint64_t until_us = clock_now_us() + REFUSAL_US;
    enum ctl_exit result = daemons_check(daemons);
    while (result == CTL_OK && daemons->server_count > 0 && clock_now_us() < until_us) {
        clock_sleep_us(POLL_US);
        result = daemons_check(daemons);
    }
    return result;
}

/* Clients first, and the master last, because each needs the next to finish its work. */
void daemons_stop(struct daemons *daemons)
{
    struct plan *plan = daemons->plan;
    struct layout *layout = &plan->layout;
    int gateway = layout->master_count + daemons->server_count;
    served_mount_stop(&plan->mount, plan->ctl);
    supervisor_stop(plan->ctl, layout->children + gateway, layout->child_count - gateway);
    supervisor_stop(plan->ctl, layout->children + layout->master_count, daemons->server_count);
    supervisor_stop(plan->ctl, layout->children, layout->master_count);
}

static enum ctl_exit for_each_unit(const struct plan *plan,
                                   enum ctl_exit (*act)(const struct ctl *ctl, const char *unit))
{
    if (!plan->installs) {
        return CTL_OK;
    }
    bool is_done =
        act(plan->ctl, "gfs-mount") == CTL_OK && act(plan->ctl, "gfs-backup") == CTL_OK &&
        act(plan->ctl, "gfs-replication") == CTL_OK && act(plan->ctl, "gfs-s3") == CTL_OK;
    for (int number = 1; is_done && number <= SETTINGS_DISKS_MAX; number++) {
        char unit[2 * CHILD_NAME_BYTES];
        snprintf(unit, sizeof unit, SERVER_UNIT, number);
        is_done = act(plan->ctl, unit) == CTL_OK;
    }
    return is_done ? act(plan->ctl, "gfs-master") : CTL_FAILED;
}

enum ctl_exit daemons_stop_units(const struct plan *plan)
{
    return for_each_unit(plan, units_stop);
}

enum ctl_exit daemons_remove_units(const struct plan *plan)
{
    return for_each_unit(plan, units_remove);
}

enum ctl_exit daemons_set_master_aside(const struct plan *plan)
{
    const char *home = plan->layout.home;
    char name[LOCAL_FILES_NAME_BYTES];
    if (plan->installs && units_stop(plan->ctl, "gfs-master") != CTL_OK) {
        return CTL_FAILED;
    }
    if (!local_files_exist(home, "master/STAMP")) {
        return CTL_OK;
    }
    local_files_dated_name("master.old", name);
    while (local_files_exist(home, name)) {
        sleep(1);
        local_files_dated_name("master.old", name);
    }
    if (local_files_move(plan->ctl, home, "master", name) != CTL_OK) {
        return CTL_FAILED;
    }
    ctl_fail(plan->ctl, "the master's earlier directory is now %s/%s", home, name);
    return CTL_OK;
}

enum ctl_exit daemons_restore(struct daemons *daemons, const char *backup, const char *dir)
{
    const struct plan *plan = daemons->plan;
    char *program = ctl_join(plan->layout.bin, "gfs-master");
    choose_options(daemons, PLAN_MASTER);
    const char *config = daemons->configs[PLAN_MASTER]; /* it may have the data key */
    bool is_done = LOCAL_FILES_RUN(plan->ctl, program, "--data", dir, "--restore", backup,
                                   "--credential=", config[0] != '\0' ? "--config" : NULL, config);
    free(program);
    return is_done ? CTL_OK : CTL_FAILED;
}
