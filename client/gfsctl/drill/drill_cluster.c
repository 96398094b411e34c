#include "drill_cluster.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "common/loop/loop.h"

#define DRILL_START_MS     20000
#define DRILL_POLL_US      20000
#define DRILL_TIMEOUT_MS   10000 /* of one call to the cluster */
#define DRILL_REMOVE_TRIES 100

/* ---- the directory and its keeper ------------------------------------------------------------ */

static int remove_one(const char *path, const struct stat *stat, int type, struct FTW *where)
{
    return remove(path) == 0 || errno == ENOENT ? 0 : -1;
}

static bool remove_tree(const char *path)
{
    return nftw(path, remove_one, 16, FTW_DEPTH | FTW_PHYS) == 0 || access(path, F_OK) != 0;
}

/* The daemons may take a moment to be gone. */
static void keeper_run(const char *dir)
{
    for (int i = 0; i < DRILL_REMOVE_TRIES && !remove_tree(dir); i++) {
        clock_sleep_us(DRILL_POLL_US);
    }
}

/* ---- daemons ----------------------------------------------------------------------------------
 */

static struct child *drill_daemon(struct drill_cluster *cluster, int i)
{
    return i <= DRILL_MASTER ? &cluster->masters[DRILL_MASTER - i] : &cluster->servers[i];
}

enum ctl_exit drill_start(struct drill_cluster *cluster, int i)
{
    return drill_start_child(cluster, drill_daemon(cluster, i));
}

enum ctl_exit drill_start_child(struct drill_cluster *cluster, struct child *daemon)
{
    enum ctl_exit result = child_spawn(cluster->ctl, daemon, NULL);
    if (result != CTL_OK)
        return result;
    uint64_t until_ms = progress_now_ms() + DRILL_START_MS;
    while (!child_is_listening(daemon)) {
        if (supervisor_check(cluster->ctl, daemon, 1) != CTL_OK || interrupt_pending()) {
            return CTL_FAILED;
        }
        if (progress_now_ms() > until_ms)
            return ctl_fail(cluster->ctl, "%s does not serve after %d s", daemon->name,
                            DRILL_START_MS / 1000);
        clock_sleep_us(DRILL_POLL_US);
    }
    return CTL_OK;
}

enum ctl_exit drill_run_once(struct drill_cluster *cluster, int i, const char *const *options)
{
    struct child *daemon = drill_daemon(cluster, i);
    enum ctl_exit result = child_spawn(cluster->ctl, daemon, options);
    if (result != CTL_OK)
        return result;
    child_wait(daemon);
    if (daemon->status == 0)
        return CTL_OK;
    char line[CHILD_LINE_BYTES];
    child_describe_end(daemon, line);
    return ctl_fail(cluster->ctl, "%s %s: %s", daemon->program, options[0], line);
}

void drill_kill(struct drill_cluster *cluster, int i)
{
    child_kill(drill_daemon(cluster, i));
}

enum ctl_exit drill_wipe(struct drill_cluster *cluster, int i)
{
    struct child *daemon = drill_daemon(cluster, i);
    child_kill(daemon);
    if (!remove_tree(daemon->data))
        return ctl_fail(cluster->ctl, "%s: cannot be removed: %s", daemon->data, strerror(errno));
    return CTL_OK;
}

/* ---- the cluster ------------------------------------------------------------------------------
 */

static enum ctl_exit start_masters(struct drill_cluster *cluster, const char *const *options)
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
    for (int i = 0; i < cluster->master_count; i++) {
        char name[CHILD_NAME_BYTES];
        snprintf(name, sizeof name, i == 0 ? "master" : "master%d", i + 1);
        child_init(&cluster->masters[i], cluster->bin, "gfs-master", cluster->dir, name);
        cluster->masters[i].usual = cluster->master_usual;
        cluster->masters[i].options = options;
    }
    enum ctl_exit result = CTL_OK;
    if (is_group) {
        result = ports_assign(cluster->ctl, "127.0.0.1:0", cluster->masters, cluster->master_count);
        ports_list(cluster->masters, cluster->master_count, cluster->master_list);
        cluster->master_usual[count] = "--peers";
        cluster->master_usual[count + 1] = cluster->master_list;
    }
    for (int i = 0; i < cluster->master_count && result == CTL_OK; i++) {
        result = drill_start(cluster, DRILL_MASTER - i);
    }
    ports_list(cluster->masters, cluster->master_count, cluster->master_list);
    return result;
}

/* A group takes a moment to have a leader. */
static enum ctl_exit connect_to_it(struct drill_cluster *cluster, const char *credential)
{
    struct gfs_options opts = {.timeout_ms = DRILL_TIMEOUT_MS, .credential = credential};
    uint64_t until_ms = progress_now_ms() + DRILL_START_MS;
    enum gfs_err err;
    while ((err = gfs_connect(cluster->master_list, &opts, &cluster->fs)) != GFS_OK &&
           !interrupt_pending() && progress_now_ms() < until_ms)
        clock_sleep_us(DRILL_POLL_US);
    return ctl_report(cluster->ctl, err);
}

enum ctl_exit drill_cluster_init(struct drill_cluster *cluster, struct ctl *ctl, const char *bin,
                                 int masters)
{
    const char *tmp = getenv("TMPDIR");
    *cluster = (struct drill_cluster){.ctl = ctl};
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
    const char *failed_call = child_guard_start(&cluster->keeper, false, keeper_run, cluster->dir);
    if (failed_call != NULL) {
        return ctl_fail(ctl, "%s: %s", failed_call, strerror(errno));
    }
    return masters > 0 ? drill_cluster_start(cluster, masters, NULL, "") : CTL_OK;
}

enum ctl_exit drill_cluster_start(struct drill_cluster *cluster, int masters,
                                  const char *const *options, const char *credential)
{
    cluster->master_count = masters;
    enum ctl_exit result = start_masters(cluster, options);
    if (result != CTL_OK)
        return result;
    const char *const usual[] = {"--free-min",         "16M", "--write-buffer", "1M", "--master",
                                 cluster->master_list, NULL};
    memcpy(cluster->server_usual, usual, sizeof usual);
    return connect_to_it(cluster, credential);
}

enum ctl_exit drill_add_server(struct drill_cluster *cluster, const char *const *options)
{
    int i = cluster->server_count;
    struct child *daemon = &cluster->servers[i];
    char name[CHILD_NAME_BYTES];
    snprintf(name, sizeof name, "chunkserver%d", i + 1);
    child_init(daemon, cluster->bin, "gfs-chunkserver", cluster->dir, name);
    daemon->usual = cluster->server_usual;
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
    if (cluster->keeper.pid != 0) {
        child_guard_finish(&cluster->keeper);
    } else if (cluster->dir[0]) {
        remove_tree(cluster->dir);
    }
}

/* ---- waiting ----------------------------------------------------------------------------------
 */

bool drill_wait(struct drill_cluster *cluster, drill_condition *fn, void *arg, uint32_t timeout_s,
                uint64_t *ret_ms)
{
    uint64_t began_ms = progress_now_ms();
    bool held;
    while (!(held = fn(cluster, arg)) && !interrupt_pending() &&
           progress_now_ms() < began_ms + timeout_s * 1000ull)
        clock_sleep_us(DRILL_POLL_US);
    if (ret_ms != NULL)
        *ret_ms = progress_now_ms() - began_ms;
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
