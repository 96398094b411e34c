#include "plan.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/mounts/mounts.h"
#include "common/process/process.h"
#include "gfs_limits.h"
#include "local_files.h"
#include "mount_check.h"
#include "own_address.h"
#include "units.h"

#define SYSTEM_DIR   "/var/lib/gfs"
#define SYSTEM_STATE SYSTEM_DIR "/machine"
#define PORT_MAX     (PORTS_MAX - PLAN_METRICS_OFFSET - SETTINGS_DISKS_MAX)

const char *const plan_role_names[PLAN_ROLES] = {"master", "chunkserver", "s3", "mount", "admin"};

bool plan_has_disks(const struct plan *plan)
{
    for (int i = SETTING_DISK; i < SETTING_COUNT; i++) {
        if (plan_get(plan, i) != NULL) {
            return true;
        }
    }
    return false;
}

bool plan_inspect_disk(const struct plan *plan, int disk, struct daemon_dir *ret_dir)
{
    const char *dir = plan_get(plan, SETTING_DISK + disk);
    char path[PATH_MAX], detail[AUTH_DETAIL_BYTES];
    if (dir == NULL || plan->is_foreign[disk] || !local_files_exist(dir, "chunkserver/STAMP")) {
        return false;
    }
    snprintf(path, sizeof path, "%s/chunkserver", dir);
    return daemon_dir_inspect(ret_dir, path, "chunkserver", detail) == GFS_OK;
}

bool plan_shares_mount(const struct plan *plan)
{
    return plan_get(plan, SETTING_MOUNT) != NULL && geteuid() == 0;
}

bool plan_has_credential(const struct plan *plan, enum plan_role role)
{
    return access(plan->credentials[role], F_OK) == 0;
}

void plan_address(const struct plan *plan, int offset, char ret_addr[ADDR_TEXT_MAX_BYTES])
{
    const char *listen = plan_get(plan, SETTING_LISTEN);
    ports_replace(listen, addr_port(listen) + offset, ret_addr);
}

/* ---- directories ---- */
static const char *choose_state(const struct ctl *ctl)
{
    if (ctl->values[CTL_OPTION_STATE] != NULL) {
        return ctl->values[CTL_OPTION_STATE];
    }
    for (int i = 0; i < ctl->arg_count; i++) {
        if (local_files_exist(ctl->args[i], SETTINGS_FILE)) {
            return ctl->args[i];
        }
    }
    if (ctl_has(ctl, CTL_OPTION_INSTALL)) {
        return SYSTEM_STATE;
    }
    return ctl->arg_count > 0 ? ctl->args[0] : NULL;
}

const char *plan_advise_install(const struct ctl *ctl, const char *otherwise)
{
    return !ctl_has(ctl, CTL_OPTION_INSTALL) && local_files_exist(SYSTEM_STATE, SETTINGS_FILE)
               ? "this machine runs under systemd, so pass --install"
               : otherwise;
}

bool plan_exists(const struct ctl *ctl)
{
    const char *state = choose_state(ctl);
    return state != NULL && (local_files_exist(state, SETTINGS_FILE) ||
                             local_files_exist(state, "credentials/master/credential") ||
                             local_files_exist(state, "credentials/chunkserver/credential"));
}

static bool is_same_dir(const char *path, const char *absolute)
{
    char resolved[PATH_MAX];
    return realpath(path, resolved) != NULL && strcmp(resolved, absolute) == 0;
}

/* Paths are written into configuration files and units. */
static enum ctl_exit check_path(const struct ctl *ctl, const char *path)
{
    for (const char *at = path; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ' || *at == '"' || *at == '\\') {
            return ctl_usage(
                ctl,
                "%s: the path must not contain double quotes, backslashes or control characters",
                OUT_SAFE(path));
        }
    }
    return strlen(path) < LAYOUT_DIR_BYTES ? CTL_OK
                                           : ctl_usage(ctl, "%.40s...: the path is too long", path);
}

static enum ctl_exit open_dir(struct plan *plan, const char *given, const char **ret_path)
{
    struct layout *layout = &plan->layout;
    if (layout->home != NULL && is_same_dir(given, layout->home)) {
        *ret_path = layout->home;
        return CTL_OK;
    }
    enum ctl_exit result = layout_open_dir(layout, plan->ctl, given);
    if (result != CTL_OK) {
        return result;
    }
    const char *path = *ret_path = layout->dirs[layout->dir_count - 1].path;
    if (local_files_exist(path, "master.addr") || local_files_exist(path, "chunkserver1")) {
        return ctl_fail(plan->ctl, "%s holds a cluster of gfsctl serve; choose another directory",
                        given);
    }
    if (layout->dir_count > 1 && local_files_exist(path, SETTINGS_FILE)) {
        return ctl_fail(plan->ctl, "%s and %s belong to two different machines", layout->home,
                        path);
    }
    if (plan->installs && units_check_dir(plan->ctl, path) != CTL_OK) {
        return CTL_FAILED;
    }
    return check_path(plan->ctl, path);
}

static enum ctl_exit open_state(struct plan *plan, const char *state)
{
    const struct ctl *ctl = plan->ctl;
    if (state == NULL) {
        return ctl_usage(
            ctl, "name a DIR on each disk; a machine without disks needs --install or --state DIR");
    }
    enum ctl_exit result = open_dir(plan, state, &plan->layout.home);
    if (result != CTL_OK) {
        return result;
    }
    const char *home = plan->layout.home;
    if (plan->installs && local_files_exist(SYSTEM_STATE, SETTINGS_FILE) &&
        !is_same_dir(SYSTEM_STATE, home)) {
        return ctl_fail(ctl,
                        "this machine is installed already, with its state in " SYSTEM_STATE
                        " and not in %s",
                        home);
    }
    for (int role = 0; role < PLAN_ROLES; role++) {
        snprintf(plan->credential_dirs[role], sizeof *plan->credential_dirs, "%s/credentials/%s",
                 home, plan_role_names[role]);
        snprintf(plan->credentials[role], sizeof *plan->credentials, "%s/credentials/%s/credential",
                 home, plan_role_names[role]);
    }
    plan->is_new = !local_files_exist(home, SETTINGS_FILE);
    return settings_load(&plan->settings, ctl, home);
}

static enum ctl_exit add_disk(struct plan *plan, const char *given)
{
    const char *path = NULL;
    enum ctl_exit result = open_dir(plan, given, &path);
    if (result != CTL_OK || path == NULL) {
        return result;
    }
    int unused = -1;
    for (int i = SETTINGS_DISKS_MAX - 1; i >= 0; i--) {
        const char *disk = plan_get(plan, SETTING_DISK + i);
        if (disk == NULL) {
            unused = i;
        } else if (is_same_dir(disk, path)) {
            return CTL_OK;
        }
    }
    if (unused < 0) {
        return ctl_usage(plan->ctl, "more than %d directories", SETTINGS_DISKS_MAX);
    }
    settings_set(&plan->settings, SETTING_DISK + unused, path);
    plan->is_new_disk[unused] = true;
    return CTL_OK;
}

/* A remembered disk may be dead or unmounted, so it is not opened unless it has its data or is
 * replaced. With --replace, a mistyped directory is not created. */
static enum ctl_exit take_disk(struct plan *plan, const char *given)
{
    bool replaces = ctl_has(plan->ctl, CTL_OPTION_NEW_DISKS);
    for (int i = 0; i < SETTINGS_DISKS_MAX; i++) {
        const char *disk = plan_get(plan, SETTING_DISK + i);
        if (disk != NULL && (strcmp(given, disk) == 0 || is_same_dir(given, disk))) {
            plan->is_replaced[i] = replaces;
            bool opens = replaces || plan->is_new_disk[i] || local_files_exist(disk, "chunkserver");
            return opens ? add_disk(plan, given) : CTL_OK;
        }
    }
    if (!replaces) {
        return add_disk(plan, given);
    }
    return ctl_fail(plan->ctl, "%s is not a disk of this machine; %s/" SETTINGS_FILE " lists them",
                    given, plan->layout.home);
}

/* gfs-mount checks them before they are saved, or a typing error would fail every later start. */
static enum ctl_exit choose_mount_options(struct plan *plan)
{
    const struct ctl *ctl = plan->ctl;
    const char *given = ctl->values[CTL_OPTION_MOUNT_OPTIONS];
    if (given != NULL) {
        settings_set(&plan->settings, SETTING_MOUNT_OPTIONS, given);
    }
    const char *options = plan_get(plan, SETTING_MOUNT_OPTIONS);
    if (options == NULL) {
        return CTL_OK;
    }
    if (check_path(ctl, options) != CTL_OK) {
        return CTL_USAGE;
    }
    char *program = ctl_join(plan->layout.bin, "gfs-mount");
    bool is_valid = LOCAL_FILES_RUN(ctl, "sh", "-c", "exec \"$@\" >/dev/null", "sh", program, "-o",
                                    options, "--version");
    free(program);
    return is_valid ? CTL_OK : CTL_USAGE;
}

static enum ctl_exit choose_mount(struct plan *plan)
{
    struct ctl *ctl = plan->ctl;
    const char *before = plan_get(plan, SETTING_MOUNT);
    const char *point = ctl_value_or(ctl, CTL_OPTION_MOUNT, before);
    if (point == NULL) {
        return ctl_has(ctl, CTL_OPTION_MOUNT_OPTIONS)
                   ? ctl_usage(ctl, "--mount-options needs --mount DIR")
                   : CTL_OK;
    }
    plan->mount.may_exist = plan->installs && before != NULL && is_same_dir(point, before);
    if (served_mount_prepare(&plan->mount, ctl, &plan->layout, point) != CTL_OK) {
        return CTL_FAILED;
    }
    point = plan->mount.point;
    for (int i = SETTING_DISK; i < SETTING_COUNT; i++) {
        const char *disk = plan_get(plan, i);
        if (disk != NULL && (mounts_is_within(disk, point) || mounts_is_within(point, disk))) {
            return ctl_fail(ctl,
                            "the mount on %s overlaps the data in %s; choose another directory",
                            point, disk);
        }
    }
    settings_set(&plan->settings, SETTING_MOUNT, point);
    enum ctl_exit result = check_path(ctl, point);
    return result == CTL_OK ? choose_mount_options(plan) : result;
}

/* ---- addresses ---- */
static bool has_same_ip(const char *one, const char *other)
{
    char one_ip[ADDR_TEXT_MAX_BYTES], other_ip[ADDR_TEXT_MAX_BYTES];
    ports_strip(one, one_ip);
    ports_strip(other, other_ip);
    return strcmp(one_ip, other_ip) == 0;
}

/* Resolves the option, or else the remembered value. */
static enum ctl_exit choose_address(struct plan *plan, enum setting setting, enum ctl_option option,
                                    int default_port)
{
    const char *before = plan_get(plan, setting);
    const char *text = plan->ctl->values[option] != NULL ? plan->ctl->values[option] : before;
    char addr[ADDR_TEXT_MAX_BYTES], moved[ADDR_TEXT_MAX_BYTES];
    if (text == NULL) {
        return CTL_OK;
    }
    if (text == before && setting == SETTING_LISTEN && addr_is_valid(text) &&
        !addr_is_local(text)) {
        return ctl_fail(plan->ctl,
                        "this machine does not have its address, %s; if it has a new one, pass "
                        "--listen ADDR",
                        OUT_SAFE(text));
    }
    if (text == before && plan_has_moved(plan) && has_same_ip(before, plan->old_listen)) {
        ports_replace(plan_get(plan, SETTING_LISTEN), addr_port(before), moved);
        text = moved;
    }
    if (addr_resolve(text, default_port, addr) != GFS_OK || addr_port(addr) == 0 ||
        !addr_is_local(addr)) {
        return ctl_usage(
            plan->ctl,
            "--%s: '%s' is not an address of this machine with a fixed port, such as 10.0.0.1:%d",
            args_options[option].name, OUT_SAFE(text), default_port);
    }
    if (setting == SETTING_LISTEN && !plan->is_new && before != NULL && strcmp(addr, before) != 0) {
        if (addr_is_loopback(addr) && !addr_is_loopback(before)) {
            return ctl_fail(plan->ctl,
                            "other machines cannot reach %s, so this one keeps its address, %s",
                            addr, before);
        }
        snprintf(plan->old_listen, sizeof plan->old_listen, "%s", before);
        plan->restarts = true;
    }
    settings_set(&plan->settings, setting, addr);
    return CTL_OK;
}

static enum ctl_exit choose_addresses(struct plan *plan, const char *masters)
{
    const struct ctl *ctl = plan->ctl;
    char found[ADDR_TEXT_MAX_BYTES];
    if (plan->is_new && !ctl_has(ctl, CTL_OPTION_ADDRESS)) {
        if (!own_address_find(masters, found)) {
            return masters != NULL ? ctl_fail(ctl, "this machine has no route to the masters, %s",
                                              OUT_SAFE(masters))
                                   : ctl_usage(ctl, "cannot tell at which address other machines "
                                                    "reach this one; pass --listen ADDR");
        }
        settings_set(&plan->settings, SETTING_LISTEN, found);
    }
    const char *before = plan_get(plan, SETTING_LISTEN);
    enum ctl_exit result =
        choose_address(plan, SETTING_LISTEN, CTL_OPTION_ADDRESS,
                       before != NULL ? addr_port(before) : GFS_PORT_MASTER_DEFAULT);
    if (result != CTL_OK) {
        return result;
    }
    const char *listen = plan_get(plan, SETTING_LISTEN);
    if (addr_is_wildcard(listen) || addr_port(listen) > PORT_MAX) {
        return ctl_usage(ctl,
                         "--listen %s: name the one address at which other machines reach this "
                         "one, and a port up to %d",
                         listen, PORT_MAX);
    }
    if (choose_address(plan, SETTING_S3, CTL_OPTION_S3, PORTS_S3) != CTL_OK) {
        return CTL_USAGE;
    }
    return choose_address(plan, SETTING_HTTP, CTL_OPTION_METRICS,
                          addr_port(listen) + PORTS_PAGE_OFFSET);
}

static enum ctl_exit check_ports(const struct plan *plan)
{
    const char *advice =
        plan_advise_install(plan->ctl,
                            "stop the program that uses it, or choose other ports with --listen");
    for (int i = 0; i <= SETTINGS_DISKS_MAX; i++) {
        char addr[ADDR_TEXT_MAX_BYTES];
        plan_address(plan, i, addr);
        bool is_used = i == 0 || plan_get(plan, SETTING_DISK + i - 1) != NULL;
        if (is_used && ports_check(plan->ctl, addr, advice) != CTL_OK) {
            return CTL_FAILED;
        }
    }
    const char *s3 = plan_get(plan, SETTING_S3);
    return s3 != NULL ? ports_check(plan->ctl, s3, "choose another with --s3") : CTL_OK;
}

static enum ctl_exit check_machine(const struct plan *plan)
{
    const struct ctl *ctl = plan->ctl;
    if (plan_has_disks(plan) &&
        child_check_program(ctl, plan->layout.bin, "gfs-chunkserver") != CTL_OK) {
        return CTL_FAILED;
    }
    if (plan_get(plan, SETTING_S3) != NULL &&
        child_check_program(ctl, plan->layout.bin, "gfs-s3") != CTL_OK) {
        return CTL_FAILED;
    }
    if (plan->installs && local_files_exist(SYSTEM_STATE, SETTINGS_FILE)) {
        return CTL_OK; /* its own daemons have the ports */
    }
    if (plan->installs && units_check_unused(ctl) != CTL_OK) {
        return CTL_FAILED;
    }
    return check_ports(plan);
}

/* ---- the name ---- */
static bool read_disk_name(const char *disk, char ret_name[AUTH_NAME_BYTES])
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/" PLAN_NAME_FILE, disk);
    FILE *file = local_files_exist(disk, "chunkserver/STAMP") ? fopen(path, "re") : NULL;
    if (file == NULL) {
        return false;
    }
    bool is_read = fscanf(file, "%56s", ret_name) == 1 && auth_name_is_valid(ret_name);
    fclose(file);
    return is_read;
}

static bool read_credential_name(const struct plan *plan, char ret_name[AUTH_NAME_BYTES])
{
    char detail[AUTH_DETAIL_BYTES];
    for (int role = 0; role < PLAN_ADMIN; role++) {
        struct auth_file *file = NULL;
        if (auth_file_open(plan->credentials[role], &file, detail) == GFS_OK) {
            const char *name = auth_file_subject(file)->name, *at = strrchr(name, '@');
            snprintf(ret_name, AUTH_NAME_BYTES, "%s", at != NULL ? at + 1 : name);
            auth_file_free(file);
            return true;
        }
    }
    return false;
}

/* In a remembered place, such a disk must not keep the rest of the machine from starting. */
static enum ctl_exit mark_foreign(struct plan *plan, int disk, const char *owner)
{
    bool is_refused = plan->is_new_disk[disk] || plan->is_replaced[disk];
    plan->is_foreign[disk] = true;
    ctl_fail(plan->ctl,
             "%s%s holds replicas of the machine %s, which %s cannot take over; join it apart, "
             "with another --state and --listen port, or empty it if they are not needed",
             is_refused ? "" : "warning: ", plan_get(plan, SETTING_DISK + disk), owner, plan->name);
    return is_refused ? CTL_FAILED : CTL_OK;
}

/* The master believes only the machine that was given a replica, so a disk brings that name along.
 * Host names are often equal on cloned machines, so the default is the first address. */
static enum ctl_exit choose_name(struct plan *plan)
{
    const char *given = plan->ctl->values[CTL_OPTION_MACHINE_NAME];
    const char *listen = plan_get(plan, SETTING_LISTEN);
    char name[AUTH_NAME_BYTES], ip[ADDR_TEXT_MAX_BYTES];
    if (given != NULL && (!auth_name_is_valid(given) || strchr(given, '@') != NULL ||
                          strlen(given) > PLAN_NAME_MAX)) {
        return ctl_usage(plan->ctl,
                         "--name: use up to %d letters, digits and . _ - :", PLAN_NAME_MAX);
    }
    if (read_credential_name(plan, plan->name) && given != NULL && strcmp(given, plan->name) != 0) {
        return ctl_fail(plan->ctl, "this machine keeps its name, %s; leave out --name", plan->name);
    }
    if (given != NULL) {
        snprintf(plan->name, sizeof plan->name, "%s", given);
    }
    for (int i = 0; i < SETTINGS_DISKS_MAX; i++) {
        const char *disk = plan_get(plan, SETTING_DISK + i);
        if (disk == NULL || !read_disk_name(disk, name)) {
            continue;
        }
        if (plan->name[0] == '\0') {
            memcpy(plan->name, name, sizeof name);
        } else if (strcmp(name, plan->name) != 0 && mark_foreign(plan, i, name) != CTL_OK) {
            return CTL_FAILED;
        }
    }
    if (plan->name[0] == '\0') {
        ports_strip(listen, ip);
        snprintf(plan->name, sizeof plan->name,
                 addr_port(listen) != GFS_PORT_MASTER_DEFAULT ? "%.45s-%d" : "%.45s", ip,
                 (uint16_t)addr_port(listen));
    }
    return CTL_OK;
}

enum ctl_exit plan_load(struct plan *plan, struct ctl *ctl)
{
    const char *state = choose_state(ctl) != NULL ? choose_state(ctl) : SYSTEM_STATE;
    char resolved[PATH_MAX];
    plan->ctl = ctl;
    if (!local_files_exist(state, SETTINGS_FILE)) {
        return ctl_fail(
            ctl, "%s belongs to no machine; name the first DIR of init or join, or its --state",
            state);
    }
    plan->installs = realpath(state, resolved) != NULL && is_same_dir(SYSTEM_STATE, resolved);
    if ((plan->installs && units_check_system(ctl) != CTL_OK) ||
        child_find_bin(ctl, plan->layout.bin) != CTL_OK || open_state(plan, state) != CTL_OK) {
        return CTL_FAILED;
    }
    return choose_name(plan);
}

enum ctl_exit plan_open(struct plan *plan, struct ctl *ctl, const char *masters)
{
    plan->ctl = ctl;
    plan->installs = ctl_has(ctl, CTL_OPTION_INSTALL);
    if (ctl->arg_count > SETTINGS_DISKS_MAX) {
        return ctl_usage(ctl, "more than %d directories", SETTINGS_DISKS_MAX);
    }
    if ((plan->installs && units_check_system(ctl) != CTL_OK) ||
        child_find_bin(ctl, plan->layout.bin) != CTL_OK) {
        return CTL_FAILED;
    }
    umask(022); /* the daemons' accounts pass through these directories */
    enum ctl_exit result = open_state(plan, choose_state(ctl));
    for (int i = 0; i < ctl->arg_count && result == CTL_OK; i++) {
        result = take_disk(plan, ctl->args[i]);
    }
    if (result == CTL_OK) {
        result = choose_addresses(plan, masters);
    }
    if (result == CTL_OK) {
        result = choose_name(plan);
    }
    if (result == CTL_OK) {
        result = check_machine(plan);
    }
    return result == CTL_OK ? choose_mount(plan) : result;
}

/* Lets a later --install find a state directory that is elsewhere. */
static enum ctl_exit link_state(const struct plan *plan)
{
    if (!plan->installs || is_same_dir(SYSTEM_STATE, plan->layout.home)) {
        return CTL_OK;
    }
    mkdir(SYSTEM_DIR, 0755);
    remove(SYSTEM_STATE); /* at most an empty directory, or a link without a machine */
    if (symlink(plan->layout.home, SYSTEM_STATE) != 0) {
        return ctl_fail(plan->ctl, "cannot create " SYSTEM_STATE ": %s", strerror(errno));
    }
    return CTL_OK;
}

/* A disk that has come with data and without a name may be another machine's. The name is not
 * needed for a start, so a full disk is no error. */
static void name_disk(const struct plan *plan, int number)
{
    const char *disk = plan_get(plan, SETTING_DISK + number);
    char path[PATH_MAX], line[AUTH_NAME_BYTES + 1];
    if (disk == NULL || plan->is_foreign[number] || !local_files_exist(disk, "chunkserver") ||
        (plan->is_new_disk[number] && local_files_exist(disk, "chunkserver/STAMP"))) {
        return;
    }
    snprintf(path, sizeof path, "%s/" PLAN_NAME_FILE, disk);
    snprintf(line, sizeof line, "%s\n", plan->name);
    if (!local_files_equal(path, line)) {
        (void)whole_file_replace(path, 0644, line, strlen(line));
    }
}

/* Not so in a trial, whose directories all lie in one home or temporary directory. */
static bool expects_own_disks(const struct plan *plan)
{
    struct stat first = {0}, own;
    for (int i = SETTING_DISK; i < SETTING_COUNT; i++) {
        const char *disk = plan_get(plan, i);
        if (disk == NULL || stat(disk, &own) != 0) {
            continue;
        }
        if (units_hidden_dir(disk) == NULL || (first.st_nlink > 0 && first.st_dev != own.st_dev)) {
            return true;
        }
        first = own;
    }
    return false;
}

static void warn_of_missing_disk(const struct plan *plan, const char *disk)
{
    const char *doubt = mount_check_doubt(&plan->settings, disk);
    if (doubt != NULL) {
        ctl_fail(plan->ctl,
                 "warning: %s %s. If it should be on a disk of its own, see \"Removing a daemon\" "
                 "in docs/reference/machines.md",
                 disk, doubt);
    }
}

/* The data directories come first: a remembered disk without one counts as not mounted. */
enum ctl_exit plan_save(struct plan *plan)
{
    for (int i = 0; i < SETTINGS_DISKS_MAX; i++) {
        char data[PATH_MAX];
        if (!plan->is_new_disk[i]) {
            continue;
        }
        snprintf(data, sizeof data, "%s/chunkserver", plan_get(plan, SETTING_DISK + i));
        if (!local_files_exist(data, ".") && expects_own_disks(plan)) {
            warn_of_missing_disk(plan, plan_get(plan, SETTING_DISK + i));
        }
        if (local_files_mkdir(plan->ctl, data, 0700) != CTL_OK) {
            return CTL_FAILED;
        }
    }
    for (int i = 0; i < SETTINGS_DISKS_MAX; i++) {
        name_disk(plan, i);
    }
    if (link_state(plan) != CTL_OK) {
        return CTL_FAILED;
    }
    return settings_save(&plan->settings, plan->ctl, plan->layout.home);
}

void plan_release(struct plan *plan)
{
    settings_release(&plan->settings);
    layout_release(&plan->layout);
}
