#include "drill_cluster.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "drill_report.h"

#define DRILL_START_MS     20000
#define DRILL_POLL_MS      20
#define DRILL_TIMEOUT_MS   10000 /* of one call to the cluster */
#define DRILL_REMOVE_TRIES 100

static void pause_ms(uint32_t ms)
{
    const struct timespec pause = {.tv_sec = ms / 1000, .tv_nsec = (long)(ms % 1000) * 1000000};
    nanosleep(&pause, NULL);
}

/* ---- the directory and its keeper ------------------------------------------------------------ */

static int remove_one(const char *path, const struct stat *stat, int type, struct FTW *where)
{
    return remove(path) == 0 || errno == ENOENT ? 0 : -1;
}

static bool remove_tree(const char *path)
{
    return nftw(path, remove_one, 16, FTW_DEPTH | FTW_PHYS) == 0 || access(path, F_OK) != 0;
}

/* A process that removes the directory when the other end of its pipe is closed: by us, or by our
 * death. The daemons may take a moment to be gone. */
static void keeper_run(const char *dir, int fd)
{
    char byte;
    setsid(); /* so that Ctrl-C does not reach the keeper */
    while (read(fd, &byte, 1) < 0 && errno == EINTR) {
    }
    for (int i = 0; i < DRILL_REMOVE_TRIES && !remove_tree(dir); i++)
        pause_ms(DRILL_POLL_MS);
    _exit(access(dir, F_OK) == 0);
}

static enum ctl_exit keeper_start(struct drill_cluster *cluster)
{
    int fds[2];
    if (pipe2(fds, O_CLOEXEC) != 0)
        return ctl_fail(cluster->ctl, "pipe: %s", strerror(errno));
    pid_t pid = fork();
    if (pid == 0) {
        close(fds[1]);
        keeper_run(cluster->dir, fds[0]);
    }
    close(fds[0]);
    if (pid < 0) {
        close(fds[1]);
        return ctl_fail(cluster->ctl, "fork: %s", strerror(errno));
    }
    cluster->keeper = pid;
    cluster->keeper_fd = fds[1];
    return CTL_OK;
}

enum ctl_exit drill_bin(struct ctl *ctl, const char *bin, char ret_bin[DRILL_PATH_BYTES])
{
    static const char *const programs[] = {"gfs-master", "gfs-chunkserver"};
    char self[DRILL_PATH_BYTES] = "";
    if (bin == NULL) {
        ssize_t len = readlink("/proc/self/exe", self, sizeof self - 1);
        char *slash = len > 0 ? strrchr(self, '/') : NULL;
        if (slash == NULL)
            return ctl_fail(ctl, "cannot tell where this program is; give --bin DIR");
        *slash = 0;
        bin = self;
    }
    if (snprintf(ret_bin, DRILL_PATH_BYTES, "%s", bin) >= DRILL_PATH_BYTES - 32)
        return ctl_fail(ctl, "%.40s...: the path is too long", bin);
    for (size_t i = 0; i < 2; i++) {
        char path[DRILL_PATH_BYTES + 32];
        snprintf(path, sizeof path, "%s/%s", ret_bin, programs[i]);
        if (access(path, X_OK) != 0)
            return ctl_fail(ctl,
                            "%s: %s; say with --bin DIR where gfs-master and gfs-chunkserver "
                            "are",
                            path, strerror(errno));
    }
    return CTL_OK;
}

/* ---- daemons ----------------------------------------------------------------------------------
 */

struct drill_daemon *drill_daemon(struct drill_cluster *cluster, int i)
{
    return i <= DRILL_MASTER ? &cluster->masters[DRILL_MASTER - i] : &cluster->servers[i];
}

/* In the child; only what is safe between fork and exec. */
static void daemon_exec(char *const *argv, int out, int log, pid_t parent)
{
    setsid(); /* a Ctrl-C is for gfsctl, which ends us */
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent)
        _exit(127);
    signal(SIGPIPE, SIG_DFL);
    dup2(out, STDOUT_FILENO);
    dup2(log, STDERR_FILENO);
    execv(argv[0], argv);
    _exit(127);
}

/* more: options beside its own, or NULL. */
static enum ctl_exit daemon_spawn(struct drill_cluster *cluster, struct drill_daemon *daemon,
                                  const char *const *more)
{
    char program[DRILL_PATH_BYTES + 32], out_path[DRILL_PATH_BYTES + 8],
        log_path[DRILL_PATH_BYTES + 8];
    const char *argv[3 * DRILL_OPTIONS_MAX + 6];
    const char *const *const lists[] = {daemon->usual, daemon->options, more};
    int count = 0;
    snprintf(program, sizeof program, "%s/%s", cluster->bin, daemon->program);
    snprintf(out_path, sizeof out_path, "%s.out", daemon->data);
    snprintf(log_path, sizeof log_path, "%s.log", daemon->data);
    argv[count++] = program;
    argv[count++] = "--data";
    argv[count++] = daemon->data;
    argv[count++] = "--listen";
    argv[count++] = daemon->addr[0] ? daemon->addr : "127.0.0.1:0";
    for (size_t l = 0; l < sizeof lists / sizeof *lists; l++)
        for (int i = 0; lists[l] != NULL && i < DRILL_OPTIONS_MAX && lists[l][i] != NULL; i++)
            argv[count++] = lists[l][i];
    argv[count] = NULL;
    int out = open(out_path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    int log = open(log_path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    pid_t parent = getpid();
    pid_t pid = out < 0 || log < 0 ? -1 : fork();
    if (pid == 0)
        daemon_exec((char *const *)argv, out, log, parent);
    int error = errno;
    if (out >= 0)
        close(out);
    if (log >= 0)
        close(log);
    if (pid < 0)
        return ctl_fail(cluster->ctl, "%s: cannot be started: %s", daemon->program,
                        strerror(error));
    daemon->pid = pid;
    daemon->is_stopped = false;
    return CTL_OK;
}

/* Takes the address out of the line "listening on ADDR:PORT". */
static bool daemon_listens(struct drill_daemon *daemon)
{
    char path[DRILL_PATH_BYTES + 8], line[128] = "";
    snprintf(path, sizeof path, "%s.out", daemon->data);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return false;
    bool whole = fgets(line, sizeof line, file) != NULL && strchr(line, '\n') != NULL;
    fclose(file);
    char addr[64];
    if (!whole || sscanf(line, "listening on %63s", addr) != 1)
        return false;
    memcpy(daemon->addr, addr, sizeof addr);
    return true;
}

/* The last line of its log, for the error. */
static void daemon_last_words(const struct drill_daemon *daemon, char *ret_line, size_t line_bytes)
{
    char path[DRILL_PATH_BYTES + 8], line[512];
    snprintf(path, sizeof path, "%s.log", daemon->data);
    FILE *file = fopen(path, "re");
    snprintf(ret_line, line_bytes, "no log");
    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        line[strcspn(line, "\n")] = 0;
        snprintf(ret_line, line_bytes, "%s", line);
    }
    if (file != NULL)
        fclose(file);
}

enum ctl_exit drill_start(struct drill_cluster *cluster, int i)
{
    struct drill_daemon *daemon = drill_daemon(cluster, i);
    enum ctl_exit result = daemon_spawn(cluster, daemon, NULL);
    if (result != CTL_OK)
        return result;
    uint64_t until_ms = drill_now_ms() + DRILL_START_MS;
    while (!daemon_listens(daemon)) {
        if (waitpid(daemon->pid, NULL, WNOHANG) == daemon->pid) {
            char line[512];
            daemon->pid = 0;
            daemon_last_words(daemon, line, sizeof line);
            return ctl_fail(cluster->ctl, "%s did not start: %s", daemon->name, line);
        }
        if (interrupt_pending())
            return CTL_FAILED;
        if (drill_now_ms() > until_ms)
            return ctl_fail(cluster->ctl, "%s does not serve after %d s", daemon->name,
                            DRILL_START_MS / 1000);
        pause_ms(DRILL_POLL_MS);
    }
    return CTL_OK;
}

enum ctl_exit drill_run_once(struct drill_cluster *cluster, int i, const char *const *options)
{
    struct drill_daemon *daemon = drill_daemon(cluster, i);
    int status = -1;
    enum ctl_exit result = daemon_spawn(cluster, daemon, options);
    if (result != CTL_OK)
        return result;
    while (waitpid(daemon->pid, &status, 0) < 0 && errno == EINTR) {
    }
    daemon->pid = 0;
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
        return CTL_OK;
    char line[512];
    daemon_last_words(daemon, line, sizeof line);
    return ctl_fail(cluster->ctl, "%s %s: %s", daemon->program, options[0], line);
}

void drill_kill(struct drill_cluster *cluster, int i)
{
    struct drill_daemon *daemon = drill_daemon(cluster, i);
    if (daemon->pid == 0)
        return;
    kill(daemon->pid, SIGKILL);
    while (waitpid(daemon->pid, NULL, 0) < 0 && errno == EINTR) {
    }
    daemon->pid = 0;
}

void drill_freeze(struct drill_cluster *cluster, int i)
{
    struct drill_daemon *daemon = drill_daemon(cluster, i);
    kill(daemon->pid, SIGSTOP);
    daemon->is_stopped = true;
}

void drill_thaw(struct drill_cluster *cluster, int i)
{
    struct drill_daemon *daemon = drill_daemon(cluster, i);
    kill(daemon->pid, SIGCONT);
    daemon->is_stopped = false;
}

enum ctl_exit drill_wipe(struct drill_cluster *cluster, int i)
{
    const struct drill_daemon *daemon = drill_daemon(cluster, i);
    if (!remove_tree(daemon->data))
        return ctl_fail(cluster->ctl, "%s: cannot be removed: %s", daemon->data, strerror(errno));
    return CTL_OK;
}

/* ---- the cluster ------------------------------------------------------------------------------
 */

static void daemon_init(struct drill_cluster *cluster, struct drill_daemon *daemon,
                        const char *program, const char *const *usual)
{
    daemon->usual = usual;
    daemon->program = program;
    char dir[DRILL_DIR_BYTES];
    memcpy(dir, cluster->dir, sizeof dir);
    snprintf(daemon->data, sizeof daemon->data, "%s/%s", dir, daemon->name);
}

/* Free ports: the masters of a group are told each other's before any of them runs. */
static enum ctl_exit choose_addrs(struct drill_cluster *cluster)
{
    int fds[DRILL_MASTERS_MAX];
    int count = 0;
    bool chosen = true;
    for (; count < cluster->master_count && chosen; count++) {
        struct sockaddr_in addr = {.sin_family = AF_INET,
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        socklen_t len = sizeof addr;
        fds[count] = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
        chosen = fds[count] >= 0 && bind(fds[count], (struct sockaddr *)&addr, len) == 0 &&
                 getsockname(fds[count], (struct sockaddr *)&addr, &len) == 0;
        snprintf(cluster->masters[count].addr, sizeof cluster->masters[count].addr, "127.0.0.1:%u",
                 ntohs(addr.sin_port));
    }
    int error = errno;
    while (count-- > 0)
        close(fds[count]);
    return chosen ? CTL_OK : ctl_fail(cluster->ctl, "no free port: %s", strerror(error));
}

static enum ctl_exit start_masters(struct drill_cluster *cluster)
{
    static const char *const usual[] = {"--heartbeat-ms",
                                        "200",
                                        "--dead-missed",
                                        "8",
                                        "--repair-grace-s",
                                        "2",
                                        "--collect-delay-s",
                                        "5",
                                        "--startup-wait-ms",
                                        "2000",
                                        NULL};
    const size_t count = sizeof usual / sizeof *usual - 1;
    bool is_group = cluster->master_count > 1;
    memcpy(cluster->master_usual, usual, sizeof usual);
    if (is_group) {
        enum ctl_exit result = choose_addrs(cluster);
        if (result != CTL_OK)
            return result;
        cluster->master_usual[count] = "--peers";
        cluster->master_usual[count + 1] = cluster->master_list;
    }
    for (int i = 0; is_group && i < cluster->master_count; i++) {
        size_t used = strlen(cluster->master_list);
        snprintf(cluster->master_list + used, sizeof cluster->master_list - used, "%s%s",
                 i > 0 ? "," : "", cluster->masters[i].addr);
    }
    for (int i = 0; i < cluster->master_count; i++) {
        struct drill_daemon *master = &cluster->masters[i];
        snprintf(master->name, sizeof master->name, i == 0 ? "master" : "master%d", i + 1);
        daemon_init(cluster, master, "gfs-master", cluster->master_usual);
        enum ctl_exit result = drill_start(cluster, DRILL_MASTER - i);
        if (result != CTL_OK)
            return result;
    }
    if (!is_group)
        memcpy(cluster->master_list, cluster->masters[0].addr, sizeof cluster->masters[0].addr);
    return CTL_OK;
}

/* A group takes a moment to have a leader. */
static enum ctl_exit connect_to_it(struct drill_cluster *cluster)
{
    struct gfs_options opts = {.timeout_ms = DRILL_TIMEOUT_MS, .credential = ""};
    uint64_t until_ms = drill_now_ms() + DRILL_START_MS;
    enum gfs_err err;
    while ((err = gfs_connect(cluster->master_list, &opts, &cluster->fs)) != GFS_OK &&
           !interrupt_pending() && drill_now_ms() < until_ms)
        pause_ms(DRILL_POLL_MS);
    return err == GFS_OK ? CTL_OK : ctl_fail_gfs(cluster->ctl, err, NULL);
}

enum ctl_exit drill_cluster_init(struct drill_cluster *cluster, struct ctl *ctl, const char *bin,
                                 int masters)
{
    const char *tmp = getenv("TMPDIR");
    *cluster = (struct drill_cluster){.ctl = ctl, .keeper_fd = -1, .master_count = masters};
    snprintf(cluster->bin, sizeof cluster->bin, "%s", bin);
    if (snprintf(cluster->dir, sizeof cluster->dir, "%s/gfs-drill-XXXXXX",
                 tmp != NULL && *tmp ? tmp : "/tmp") >= DRILL_DIR_BYTES)
        return ctl_fail(ctl, "TMPDIR is too long");
    if (mkdtemp(cluster->dir) == NULL) {
        enum ctl_exit failed =
            ctl_fail(ctl, "%s: cannot be made: %s; see $TMPDIR", cluster->dir, strerror(errno));
        cluster->dir[0] = 0;
        return failed;
    }
    enum ctl_exit result = keeper_start(cluster);
    if (result == CTL_OK)
        result = start_masters(cluster);
    if (result != CTL_OK)
        return result;
    const char *const usual[] = {"--free-min",         "16M", "--write-buffer", "1M", "--master",
                                 cluster->master_list, NULL};
    memcpy(cluster->server_usual, usual, sizeof usual);
    return connect_to_it(cluster);
}

enum ctl_exit drill_add_server(struct drill_cluster *cluster, const char *const *options)
{
    int i = cluster->server_count;
    struct drill_daemon *daemon = &cluster->servers[i];
    snprintf(daemon->name, sizeof daemon->name, "chunkserver%d", i + 1);
    daemon_init(cluster, daemon, "gfs-chunkserver", cluster->server_usual);
    daemon->options = options;
    cluster->server_count++;
    return drill_start(cluster, i);
}

void drill_set_options(struct drill_cluster *cluster, int i, const char *const *options)
{
    drill_daemon(cluster, i)->options = options;
}

void drill_cluster_release(struct drill_cluster *cluster)
{
    for (int i = 0; i < cluster->server_count; i++)
        drill_kill(cluster, i);
    for (int i = 0; i < cluster->master_count; i++)
        drill_kill(cluster, DRILL_MASTER - i);
    gfs_disconnect(cluster->fs);
    cluster->fs = NULL;
    if (cluster->keeper != 0) {
        close(cluster->keeper_fd);
        while (waitpid(cluster->keeper, NULL, 0) < 0 && errno == EINTR) {
        }
        cluster->keeper = 0;
    } else if (cluster->dir[0]) {
        remove_tree(cluster->dir);
    }
}

/* ---- waiting ----------------------------------------------------------------------------------
 */

bool drill_wait(struct drill_cluster *cluster, drill_condition *fn, void *arg, uint32_t timeout_s,
                uint64_t *ret_ms)
{
    uint64_t began_ms = drill_now_ms();
    bool held;
    while (!(held = fn(cluster, arg)) && !interrupt_pending() &&
           drill_now_ms() < began_ms + timeout_s * 1000ull)
        pause_ms(DRILL_POLL_MS);
    if (ret_ms != NULL)
        *ret_ms = drill_now_ms() - began_ms;
    return held;
}

bool drill_servers_up(struct drill_cluster *cluster, void *arg)
{
    struct gfs_statfs fs;
    return gfs_statfs(cluster->fs, &fs) == GFS_OK && fs.servers_up == (uint32_t) * (int *)arg;
}

bool drill_server_info(struct drill_cluster *cluster, int i, struct gfs_server_info *ret_info)
{
    struct gfs_server_info *servers;
    size_t count;
    bool found = false;
    if (gfs_servers(cluster->fs, &servers, &count) != GFS_OK)
        return false;
    for (size_t s = 0; s < count; s++) {
        if (strcmp(servers[s].addr, cluster->servers[i].addr) == 0 && (!found || servers[s].up)) {
            *ret_info = servers[s];
            found = true;
        }
    }
    gfs_free(servers);
    return found;
}

enum ctl_exit drill_write_file(struct drill_cluster *cluster, const char *name, const char *text)
{
    char path[DRILL_PATH_BYTES + 64];
    snprintf(path, sizeof path, "%s/%s", cluster->dir, name);
    FILE *file = fopen(path, "we");
    bool written = file != NULL && fputs(text, file) >= 0;
    if (file != NULL && fclose(file) != 0)
        written = false;
    return written ? CTL_OK : ctl_fail(cluster->ctl, "%s: %s", path, strerror(errno));
}
