#include "units.h"

#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "common/mounts/mounts.h"
#include "local_files.h"

#define DROP_IN_DIR         "/etc/systemd/system/%s.service.d"
#define DROP_IN             DROP_IN_DIR "/10-machine.conf"
#define PROTECT             "ExecStartPre=-:/usr/bin/chattr -f +i"
#define SYSTEMCTL(ctl, ...) LOCAL_FILES_RUN(ctl, "systemctl", "--quiet", __VA_ARGS__)

enum ctl_exit units_check_system(const struct ctl *ctl)
{
    if (sd_booted() <= 0) {
        return ctl_fail(ctl, "--install needs systemd, which does not run here; leave it out to "
                             "run in the foreground");
    }
    if (ctl->values[CTL_OPTION_BIN] != NULL && ctl->values[CTL_OPTION_BIN][0] != '/') {
        return ctl_fail(ctl, "--install needs an absolute path in --bin");
    }
    return geteuid() == 0 ? CTL_OK : ctl_fail(ctl, "--install needs root");
}

enum ctl_exit units_check_unused(const struct ctl *ctl)
{
    if (SYSTEMCTL(ctl, "is-active", "gfs-chunkserver@*", "gfs-s3")) {
        return ctl_fail(ctl, "this machine runs a chunkserver or gateway that was set up by hand, "
                             "and --install would replace it; see systemctl status 'gfs-*'");
    }
    return CTL_OK;
}

const char *units_hidden_dir(const char *path)
{
    static const char *const hidden[] = {"/home", "/root", "/run/user", "/tmp", "/var/tmp", "/dev"};
    for (size_t i = 0; i < sizeof hidden / sizeof *hidden; i++) {
        if (mounts_is_within(path, hidden[i])) {
            return hidden[i];
        }
    }
    return NULL;
}

enum ctl_exit units_check_dir(const struct ctl *ctl, const char *path)
{
    const char *hidden = units_hidden_dir(path);
    if (hidden != NULL) {
        return ctl_fail(
            ctl, "%s: systemd hides %s from the daemons; choose a directory such as /srv/disk1",
            path, hidden);
    }
    return CTL_OK;
}

/* REQUIRES: it has no double quotes, backslashes or control characters. */
static void print_word(FILE *to, const char *word)
{
    fputs(" \"", to);
    for (; *word != '\0'; word++) {
        if (*word == '%') {
            fputc('%', to);
        }
        fputc(*word, to);
    }
    fputc('"', to);
}

static void print_words(FILE *to, const char *start, const char *const *words)
{
    fputs(start, to);
    for (; *words != NULL; words++) {
        print_word(to, *words);
    }
    fputc('\n', to);
}

struct drop_in {
    const char *unit;
    const struct child *child;
    const char *const *extra; /* further arguments; may be NULL */
    const char *paths[3];     /* that it needs; NULL-terminated */
    const char *mount_point;  /* NULL: it is a daemon in a sandbox */
};

static void print_drop_in(FILE *to, const struct drop_in *drop_in)
{
    /* The colon turns off the expansion of variables. */
    char *program = ctl_format(":%s/%s", drop_in->child->bin, drop_in->child->program);
    const char *argv[1 + CHILD_ARGUMENTS_MAX] = {program};
    child_arguments(drop_in->child, drop_in->extra, argv + 1);
    fputs("# Written by gfsctl init and join, which replace any "
          "change.\n[Unit]\nConditionPathIsDirectory=\n",
          to);
    print_words(to, "RequiresMountsFor=", drop_in->paths);
    print_words(to, "\n[Service]\nExecStart=\nExecStart=", argv);
    if (drop_in->mount_point != NULL) {
        /* Programs that start earlier cannot write files that the mount would hide. */
        print_words(to, PROTECT, (const char *const[]){drop_in->mount_point, NULL});
        print_words(to,
                    "ExecStopPost=-:/bin/umount --quiet --lazy --internal-only --types fuse.gfs",
                    (const char *const[]){drop_in->mount_point, NULL});
    } else {
        print_words(to, "StateDirectory=\nReadWritePaths=", drop_in->paths);
    }
    free(program);
}

/* Undoes the PROTECT of a stopped mount, unless the next drop-in has it too. Only the drop-in knows
 * the directory once its line is gone from machine.conf. */
static void release_mount_point(const struct ctl *ctl, const char *path, const char *next)
{
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return;
    }
    char line[2 * PATH_MAX], point[2 * PATH_MAX];
    while (fgets(line, sizeof line, file) != NULL) {
        if (strncmp(line, PROTECT " \"", strlen(PROTECT " \"")) != 0 ||
            strstr(next, line) != NULL) {
            continue;
        }
        size_t len = 0;
        for (const char *at = line + strlen(PROTECT " \""); *at != '"' && *at != '\0'; at++) {
            point[len++] = *at;
            at += at[0] == '%' && at[1] == '%';
        }
        point[len] = '\0';
        (void)LOCAL_FILES_RUN(ctl, "chattr", "-f", "-i", point);
    }
    fclose(file);
}

/* The unit stops before its file changes, so an interrupted run cannot leave an old command
 * running. */
static enum ctl_exit replace_drop_in(const struct ctl *ctl, const char *unit, const char *text)
{
    char dir[PATH_MAX], path[PATH_MAX];
    snprintf(dir, sizeof dir, DROP_IN_DIR, unit);
    snprintf(path, sizeof path, DROP_IN, unit);
    if (local_files_equal(path, text)) {
        return CTL_OK;
    }
    if (!SYSTEMCTL(ctl, "stop", unit)) {
        return ctl_fail(ctl, "cannot control the unit %s; is its package installed?", unit);
    }
    release_mount_point(ctl, path, text);
    if (local_files_mkdir(ctl, dir, 0755) != CTL_OK) {
        return CTL_FAILED;
    }
    return local_files_write(ctl, path, 0644, text);
}

static enum ctl_exit install(const struct ctl *ctl, const struct drop_in *drop_in)
{
    const char *unit = drop_in->unit;
    char *text = NULL;
    size_t len = 0;
    FILE *stream = open_memstream(&text, &len);
    if (stream == NULL) {
        return ctl_fail(ctl, "out of memory");
    }
    print_drop_in(stream, drop_in);
    enum ctl_exit result =
        fclose(stream) == 0 ? replace_drop_in(ctl, unit, text) : ctl_fail(ctl, "out of memory");
    free(text);
    if (result != CTL_OK) {
        return result;
    }
    /* `enable` also reloads the unit files. */
    bool is_instance = strchr(unit, '@') != NULL;
    if (!SYSTEMCTL(ctl, "enable", unit, is_instance ? "gfs-chunkserver.target" : NULL) ||
        !SYSTEMCTL(ctl, "start", unit)) {
        return ctl_fail(ctl, "%s did not start; see journalctl -u %s", unit, unit);
    }
    return CTL_OK;
}

/* chown changes a directory after its contents, so its owner tells whether this is done. */
static enum ctl_exit hand_over(const struct ctl *ctl, const char *path, const char *user)
{
    const struct passwd *account = getpwnam(user);
    char owner[CHILD_NAME_BYTES];
    struct stat st;
    if (account == NULL) {
        return ctl_fail(ctl,
                        "the account %s is missing; create it with: adduser --system --group %s",
                        user, user);
    }
    if (stat(path, &st) == 0 && st.st_uid == account->pw_uid) {
        return CTL_OK;
    }
    snprintf(owner, sizeof owner, "%s:", user);
    return LOCAL_FILES_RUN(ctl, "chown", "-R", owner, path) ? CTL_OK : CTL_FAILED;
}

enum ctl_exit units_start(const struct ctl *ctl, const char *unit, const struct child *child,
                          const char *credential_dir)
{
    const struct drop_in drop_in = {.unit = unit,
                                    .child = child,
                                    .paths = {credential_dir,
                                              child->is_gateway ? NULL : child->data}};
    const char *user = child->is_gateway ? "gfs-s3" : "gfs";
    char credential[PATH_MAX];
    snprintf(credential, sizeof credential, "%s/credential", credential_dir);
    for (const char *const *path = drop_in.paths; *path != NULL; path++) {
        if (hand_over(ctl, *path, user) != CTL_OK) {
            return CTL_FAILED;
        }
    }
    return hand_over(ctl, credential, user) == CTL_OK ? install(ctl, &drop_in) : CTL_FAILED;
}

enum ctl_exit units_start_as_root(const struct ctl *ctl, const char *unit,
                                  const struct child *child, const char *credential_dir)
{
    return install(ctl, &(struct drop_in){.unit = unit, .child = child, .paths = {credential_dir}});
}

enum ctl_exit units_start_mount(const struct ctl *ctl, const struct served_mount *mount,
                                const char *credential)
{
    const struct drop_in drop_in = {
        .unit = "gfs-mount",
        .child = &mount->daemon,
        .extra = (const char *const[]){"--credential", credential, mount->point, NULL},
        .paths = {credential},
        .mount_point = mount->point,
    };
    return install(ctl, &drop_in);
}

bool units_is_active(const struct ctl *ctl, const char *unit)
{
    return SYSTEMCTL(ctl, "is-active", unit);
}

enum ctl_exit units_disable(const struct ctl *ctl, const char *unit)
{
    if (units_is_active(ctl, unit) && !SYSTEMCTL(ctl, "disable", "--now", unit)) {
        return ctl_fail(ctl, "cannot disable the unit %s", unit);
    }
    return CTL_OK;
}

enum ctl_exit units_stop(const struct ctl *ctl, const char *unit)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, DROP_IN, unit);
    if (access(path, F_OK) == 0 && !SYSTEMCTL(ctl, "stop", unit)) {
        return ctl_fail(ctl, "cannot stop the unit %s", unit);
    }
    return CTL_OK;
}

enum ctl_exit units_remove(const struct ctl *ctl, const char *unit)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, DROP_IN, unit);
    if (access(path, F_OK) != 0) {
        return CTL_OK;
    }
    bool is_stopped = SYSTEMCTL(ctl, "disable", "--now", unit);
    if (is_stopped) {
        release_mount_point(ctl, path, "");
    }
    if (!is_stopped || unlink(path) != 0 || !SYSTEMCTL(ctl, "daemon-reload")) {
        return ctl_fail(ctl, "cannot remove the unit %s", unit);
    }
    return CTL_OK;
}
