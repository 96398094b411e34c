/* gfs-csi: the Container Storage Interface driver, and the mounter of a node. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "mounter.h"
#include "mounter_wire.h"
#include "server.h"
#include "unix_socket.h"
#include "volume.h"

#define SCHEME "unix://"

static const struct config_option OPTIONS[] = {
#define OPT(name, type, default_text, min, max, unit, help)                              \
    {#name, CONFIG_##type, offsetof(struct options, name), default_text, min, max, unit, \
     help,  false},
#include "csi_options.tbl"
#undef OPT
};

static bool check_options(const void *values, char ret_why[CONFIG_WHY_BYTES])
{
    const struct options *options = values;
    if (!volume_is_plain_path(options->root)) {
        snprintf(ret_why, CONFIG_WHY_BYTES,
                 "--root: \"%.200s\" is not an absolute path without a final slash", options->root);
        return false;
    }
    return true;
}

static const struct config_program PROGRAM = {
    .name = "gfs-csi",
    .summary = "provides directories of a cluster as Kubernetes volumes",
    .examples = "  gfs-csi --role controller --master 10.0.0.1:7400 --endpoint /csi/csi.sock\n"
                "  gfs-csi --role mounter --credential node.credential\n",
    .options = OPTIONS,
    .option_count = sizeof(OPTIONS) / sizeof(OPTIONS[0]),
    .check = check_options,
};

static void complete_options(struct options *options)
{
    static char host[HOST_NAME_MAX + 1];
    if (options->node[0] == '\0' && gethostname(host, sizeof(host)) == 0) {
        options->node = host;
    }
    if (options->master[0] == '\0') {
        const char *master = getenv("GFS_MASTER");
        options->master = master != NULL && master[0] != '\0' ? master : "127.0.0.1:7400";
    }
    if (strncmp(options->endpoint, SCHEME, strlen(SCHEME)) == 0) {
        options->endpoint += strlen(SCHEME);
    }
}

static int open_mount_program(void)
{
    char self[PATH_MAX], path[PATH_MAX + sizeof("/gfs-mount")];
    if (realpath("/proc/self/exe", self) == NULL) {
        return -1;
    }
    snprintf(path, sizeof(path), "%s/gfs-mount", dirname(self));
    return open(path, O_RDONLY | O_CLOEXEC);
}

/* Nothing reads it, so it stays readable for all threads. */
static int open_stop_fd(void)
{
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    signal(SIGPIPE, SIG_IGN);
    return signalfd(-1, &signals, SFD_CLOEXEC);
}

static bool serve(struct driver *driver, int listener, int stop_fd)
{
    if (driver->options.role == ROLE_MOUNTER) {
        return mounter_run(driver, listener, stop_fd);
    }
    if (driver->options.role != ROLE_CONTROLLER) {
        /* A mounter that is not running has no mounts to upgrade. */
        const char *const words[] = {MOUNTER_UPGRADE, NULL};
        struct mounter_reply reply;
        mounter_ask(driver->options.mounter, driver->mount_program, words, &reply);
    }
    return server_run(driver, listener, stop_fd);
}

int main(int argc, char **argv)
{
    static struct driver driver = {.lock = PTHREAD_MUTEX_INITIALIZER,
                                   .released = PTHREAD_COND_INITIALIZER};
    static struct options given; /* owns the texts, some of which the driver's copy replaces */
    struct options *options = &driver.options;
    enum config_result parsed = config_parse(&PROGRAM, argc, argv, &given);
    if (parsed != CONFIG_RUN) {
        return parsed == CONFIG_EXIT_OK ? 0 : 2;
    }
    descriptors_raise();
    *options = given;
    complete_options(options);
    driver.mount_program = open_mount_program();
    if (driver.mount_program < 0 && options->role != ROLE_CONTROLLER) {
        log_plain("gfs-csi: gfs-mount must be in this program's directory: %s", strerror(errno));
        return 1;
    }
    if (options->credential[0] != '\0' && access(options->credential, R_OK) != 0) {
        log_plain("gfs-csi: --credential %s: %s", options->credential, strerror(errno));
        return 1;
    }
    bool is_mounter = options->role == ROLE_MOUNTER;
    const char *path = is_mounter ? options->mounter : options->endpoint;
    int stop_fd = open_stop_fd();
    int listener = unix_socket_listen(path, is_mounter ? SOCK_SEQPACKET : SOCK_STREAM);
    if (stop_fd < 0 || listener < 0) {
        log_plain("gfs-csi: cannot listen on %s: %s", path, strerror(errno));
        return 1;
    }
    log_start_writer();
    log_event(LOG_INFO, "csi_listening", "socket=\"%s\" version=%s", path, gfs_version());
    bool is_served = serve(&driver, listener, stop_fd);
    if (!is_served) {
        log_plain("gfs-csi: cannot serve: %s", strerror(errno));
    }
    unlink(path);
    log_flush();
    /* Exit handlers would free what running calls use. */
    _exit(is_served && !driver.has_failed ? 0 : 1);
}
