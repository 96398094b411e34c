/* drill_acts: the drills. Each does one thing to a cluster under load and says what must follow. */
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "drill.h"
#include "drill_flip.h"
#include "drill_site.h"

#define ACT_OPS       40 /* of each kind, to see that they go on */
#define ACT_WAIT_S    30
#define ACT_HANG_MS   "1000"
#define ACT_DELAY_MS  5000
#define ACT_REPAIR_S  60
#define ACT_PAUSE_MAX 8000 /* of one operation of a user */

#define TRY(call)                          \
    do {                                   \
        enum ctl_exit try_result = (call); \
        if (try_result != CTL_OK)          \
            return try_result;             \
    } while (0)

/* ---- what the drills have in common -----------------------------------------------------------
 */

static enum ctl_exit act_begin(struct drill *drill, int servers, const char *const *options)
{
    struct drill_cluster *cluster = &drill->cluster;
    for (int i = 0; i < servers; i++)
        TRY(drill_add_server(cluster, options));
    if (!drill_wait(cluster, drill_servers_up, &servers, ACT_WAIT_S, NULL))
        return ctl_fail(drill->ctl, "the chunkservers did not register");
    TRY(drill_load_start(&drill->load, cluster));
    drill_did(
        &drill->report,
        "%d master%s and %d chunkservers run in %s; %d files in 3 replicas are stored, replaced "
        "and read",
        cluster->master_count, cluster->master_count == 1 ? "" : "s", servers, cluster->dir,
        DRILL_LOAD_FILES);
    drill->events_mark = drill_events_mark(cluster);
    return CTL_OK;
}

/* Expects reads and writes to continue despite the fault. */
static void act_goes_on(struct drill *drill)
{
    struct drill_load_goal goal;
    uint64_t took_ms;
    drill_load_more(&drill->load, ACT_OPS, &goal);
    bool reached = drill_wait(&drill->cluster, drill_load_reached, &goal, ACT_WAIT_S, &took_ms);
    drill_expect(&drill->report, reached, "%d more writes and %d more reads are done within %.1f s",
                 ACT_OPS, ACT_OPS, (double)took_ms / 1000);
}

static bool is_down(struct drill_cluster *cluster, void *arg)
{
    struct gfs_server_info info;
    return !drill_server_info(cluster, *(int *)arg, &info) || !info.up;
}

static bool is_up(struct drill_cluster *cluster, void *arg)
{
    struct gfs_server_info info;
    return drill_server_info(cluster, *(int *)arg, &info) && info.up && !info.hangs &&
           !info.read_only;
}

static bool hangs(struct drill_cluster *cluster, void *arg)
{
    struct gfs_server_info info;
    return drill_server_info(cluster, *(int *)arg, &info) && info.hangs;
}

/* The master still lists the old server as down, and suggests gfsctl forget. */
static bool is_refused(struct drill_cluster *cluster, void *arg)
{
    struct gfs_server_info info;
    return drill_server_info(cluster, *(int *)arg, &info) && !info.up &&
           strstr(info.why, "gfsctl forget") != NULL;
}

static bool forgets(struct drill_cluster *cluster, void *arg)
{
    const char *addr = cluster->servers[*(int *)arg].addr;
    return gfs_forget(cluster->fs, addr, false, NULL) == GFS_OK;
}

static bool is_read_only(struct drill_cluster *cluster, void *arg)
{
    struct gfs_server_info info;
    return drill_server_info(cluster, *(int *)arg, &info) && info.read_only;
}

static void act_expect(struct drill *drill, drill_condition *fn, int i, const char *what)
{
    uint64_t took_ms;
    bool held = drill_wait(&drill->cluster, fn, &i, ACT_WAIT_S, &took_ms);
    drill_expect(&drill->report, held, "%s %s %.1f s", what, held ? "after" : "is not so after",
                 (double)took_ms / 1000);
}

static uint64_t chunks_of(struct drill *drill, int i)
{
    struct gfs_server_info info;
    return drill_server_info(&drill->cluster, i, &info) ? info.chunks : 0;
}

static bool files_have_replicas(struct drill_cluster *cluster, void *arg)
{
    for (int i = 0; i < DRILL_LOAD_FILES; i++) {
        char path[32];
        struct gfs_chunk_info *chunks;
        size_t count;
        uint32_t good = 0;
        drill_load_path(i, path);
        if (gfs_chunks(cluster->fs, path, &chunks, &count) != GFS_OK)
            return false;
        for (uint32_t r = 0; count > 0 && r < chunks[0].replica_count; r++)
            good += chunks[0].replicas[r].state == GFS_REPLICA_OK;
        gfs_free(chunks);
        if (good < DRILL_LOAD_GOAL)
            return false;
    }
    return true;
}

static void act_expect_replicas(struct drill *drill)
{
    uint64_t took_ms;
    bool held = drill_wait(&drill->cluster, files_have_replicas, NULL, ACT_REPAIR_S, &took_ms);
    drill_expect(&drill->report, held, "every file has %u good replicas%s %.1f s", DRILL_LOAD_GOAL,
                 held ? " after" : ": not so within", (double)took_ms / 1000);
}

/* Covers all chunks, including those of files that the load keeps replacing. */
static bool is_at_goal(struct drill_cluster *cluster, void *arg)
{
    struct gfs_statfs fs;
    return gfs_statfs(cluster->fs, &fs) == GFS_OK && fs.under_replicated_chunks == 0 &&
           fs.lost_chunks == 0;
}

static void act_expect_goal(struct drill *drill)
{
    struct gfs_statfs fs = {0};
    uint64_t took_ms;
    bool held = drill_wait(&drill->cluster, is_at_goal, NULL, ACT_REPAIR_S, &took_ms);
    enum gfs_err err = gfs_statfs(drill->cluster.fs, &fs);
    drill_expect(&drill->report, held && err == GFS_OK,
                 "every chunk is at its goal %s %.1f s: %" PRIu64 " below it, %" PRIu64 " lost",
                 held ? "after" : "is not so after", (double)took_ms / 1000,
                 fs.under_replicated_chunks, fs.lost_chunks);
}

static void act_expect_no_pause(struct drill *drill)
{
    uint64_t longest_ms = drill_load_longest_ms(&drill->load);
    drill_expect(&drill->report, longest_ms < ACT_PAUSE_MAX, "no user waited longer than %.1f s",
                 (double)longest_ms / 1000);
}

/* Every drill ends so: nothing that was acknowledged is missing, and every chunk is at its goal. */
static enum ctl_exit act_end(struct drill *drill)
{
    drill_load_finish(&drill->load, &drill->report);
    act_expect_goal(drill);
    return CTL_OK;
}

/* ---- the drills ------------------------------------------------------------------------------ */

static enum ctl_exit act_kill_server(struct drill *drill)
{
    TRY(act_begin(drill, 4, NULL));
    drill_did(&drill->report, "kill -9 of chunkserver 1, which holds %" PRIu64 " replicas",
              chunks_of(drill, 0));
    drill_kill(&drill->cluster, 0);
    act_goes_on(drill);
    act_expect(drill, is_down, 0, "gfsctl servers says that it is down");
    TRY(drill_start(&drill->cluster, 0));
    drill_did(&drill->report, "chunkserver 1 is started again");
    act_expect(drill, is_up, 0, "it serves again");
    act_goes_on(drill);
    return act_end(drill);
}

static enum ctl_exit act_lose_server(struct drill *drill)
{
    TRY(act_begin(drill, 5, NULL));
    uint64_t held = chunks_of(drill, 0);
    TRY(drill_wipe(&drill->cluster, 0));
    drill_did(&drill->report,
              "chunkserver 1 is killed and its directory removed, with %" PRIu64
              " replicas; it stays away",
              held);
    act_goes_on(drill);
    act_expect(drill, is_down, 0, "gfsctl servers says that it is down");
    act_expect_replicas(drill);
    return act_end(drill);
}

static enum ctl_exit act_wipe_disk(struct drill *drill)
{
    TRY(act_begin(drill, 4, NULL));
    TRY(drill_wipe(&drill->cluster, 0));
    drill_did(&drill->report, "chunkserver 1 is killed and its directory removed");
    act_goes_on(drill);
    TRY(drill_start(&drill->cluster, 0));
    drill_did(&drill->report, "it is started again with an empty directory");
    act_expect(drill, is_refused, 0,
               "it is refused, since its disk may just not be mounted: gfsctl servers says so");
    drill_kill(&drill->cluster, 0);
    act_expect(drill, forgets, 0, "gfsctl forget says that the old one is lost");
    TRY(drill_start(&drill->cluster, 0));
    drill_did(&drill->report, "it is started once more");
    act_expect(drill, is_up, 0, "it serves as a new server");
    act_goes_on(drill);
    drill_load_finish(&drill->load, &drill->report);
    act_expect_goal(drill);
    drill_expect(&drill->report, chunks_of(drill, 0) > 0, "it holds %" PRIu64 " replicas again",
                 chunks_of(drill, 0));
    return CTL_OK;
}

static bool scrub_is_clean(struct drill_cluster *cluster, void *arg)
{
    uint64_t replicas, bad;
    return gfs_scrub_file(cluster->fs, arg, &replicas, &bad) == GFS_OK && bad == 0 && replicas == 3;
}

static bool is_mended(struct drill *drill, const char *path)
{
    struct gfs_chunk_info *chunks;
    size_t count;
    bool mended = false;
    if (gfs_chunks(drill->cluster.fs, path, &chunks, &count) != GFS_OK)
        return false;
    for (size_t i = 0; i < count && !mended; i++)
        mended =
            drill_events_has(&drill->cluster, drill->events_mark, "replica_sync", chunks[i].handle);
    gfs_free(chunks);
    return mended;
}

/* The master compares the replicas of a server that came back: it may find the damage before the
 * scrub. */
static void act_expect_damage_known(struct drill *drill, const char *path)
{
    uint64_t replicas = 0, bad = 0;
    enum gfs_err err = gfs_scrub_file(drill->cluster.fs, path, &replicas, &bad);
    bool mended = err == GFS_OK && bad == 0 && is_mended(drill, path);
    drill_expect(&drill->report, err == GFS_OK && (bad > 0 || mended),
                 "gfsctl scrub knows of the damage: %" PRIu64 " of %" PRIu64
                 " replicas of %s are bad%s",
                 bad, replicas, path, mended ? ", one was mended when the server came back" : "");
}

static enum ctl_exit act_flip_bytes(struct drill *drill)
{
    char path[32];
    uint32_t flipped = 0;
    uint64_t took_ms;
    TRY(act_begin(drill, 3, NULL));
    act_goes_on(drill);
    drill_load_finish(&drill->load, &drill->report);
    drill_load_path(5, path);
    drill_kill(&drill->cluster, 0);
    TRY(drill_flip(&drill->cluster, &drill->load, 0, 5, &flipped));
    TRY(drill_start(&drill->cluster, 0));
    drill_did(&drill->report, "one bit of %s is flipped in %u place%s on the disk of chunkserver 1",
              path, flipped, flipped == 1 ? "" : "s");
    act_expect(drill, is_up, 0, "it serves again");
    act_expect_damage_known(drill, path);
    bool clean = drill_wait(&drill->cluster, scrub_is_clean, path, ACT_WAIT_S, &took_ms);
    drill_expect(&drill->report, clean, "3 replicas of %s are good again %s %.1f s", path,
                 clean ? "after" : "is not so after", (double)took_ms / 1000);
    drill_load_check(&drill->load, &drill->report);
    return CTL_OK;
}

static enum ctl_exit act_fill_disk(struct drill *drill)
{
    static const char *const full[] = {"--free-min", "900T", NULL};
    TRY(act_begin(drill, 4, NULL));
    drill_kill(&drill->cluster, 0);
    drill_set_options(&drill->cluster, 0, full);
    TRY(drill_start(&drill->cluster, 0));
    drill_did(&drill->report,
              "chunkserver 1 takes its disk for full: it is started with "
              "--free-min 900T (a disk that is really full needs a mount, and root)");
    act_expect(drill, is_read_only, 0, "gfsctl servers says that it is full");
    uint64_t before = chunks_of(drill, 0);
    act_goes_on(drill);
    drill_expect(&drill->report, chunks_of(drill, 0) <= before, "no new chunk is placed on it");
    drill_kill(&drill->cluster, 0);
    drill_set_options(&drill->cluster, 0, NULL);
    TRY(drill_start(&drill->cluster, 0));
    drill_did(&drill->report, "it has space again");
    act_expect(drill, is_up, 0, "it takes chunks again");
    return act_end(drill);
}

static enum ctl_exit act_stop_process(struct drill *drill)
{
    TRY(act_begin(drill, 4, NULL));
    child_signal(&drill->cluster.servers[0], SIGSTOP);
    drill_did(&drill->report,
              "chunkserver 1 is stopped (SIGSTOP): its connections stay, it answers "
              "nothing");
    act_goes_on(drill);
    act_expect(drill, is_down, 0, "the master counts it as down");
    child_signal(&drill->cluster.servers[0], SIGCONT);
    drill_did(&drill->report, "it goes on (SIGCONT)");
    act_expect(drill, is_up, 0, "it serves again");
    act_goes_on(drill);
    act_expect_no_pause(drill);
    return act_end(drill);
}

/* Delays all of the server's reads by delay_ms; 0: no delay. */
static enum ctl_exit delay_reads(struct drill *drill, int server, unsigned delay_ms)
{
    char text[32];
    snprintf(text, sizeof text, "0:%u\n", delay_ms);
    TRY(drill_write_file(&drill->cluster, "delays", text));
    kill(drill->cluster.servers[server].pid, SIGHUP);
    return CTL_OK;
}

static enum ctl_exit act_hang_disk(struct drill *drill)
{
    char delays[DRILL_PATH_BYTES + 16];
    snprintf(delays, sizeof delays, "%s/delays", drill->cluster.dir);
    const char *const options[] = {
        "--debug-delay-file", delays, "--disk-hang-ms", ACT_HANG_MS, "--store-threads", "1", NULL};
    TRY(drill_write_file(&drill->cluster, "delays", ""));
    TRY(act_begin(drill, 4, options));
    TRY(delay_reads(drill, 0, ACT_DELAY_MS));
    drill_did(&drill->report,
              "the disk of chunkserver 1 ends no read for %d s (played by "
              "--debug-delay-file)",
              ACT_DELAY_MS / 1000);
    act_expect(drill, hangs, 0, "gfsctl servers says that its disk hangs");
    act_goes_on(drill);
    TRY(delay_reads(drill, 0, 0));
    drill_did(&drill->report, "the disk moves again");
    act_expect(drill, is_up, 0, "it serves again");
    act_expect_no_pause(drill);
    return act_end(drill);
}

static enum ctl_exit act_kill_master(struct drill *drill)
{
    TRY(act_begin(drill, 3, NULL));
    drill_kill(&drill->cluster, DRILL_MASTER);
    drill_did(&drill->report, "kill -9 of the master, in the middle of writes");
    usleep(500 * 1000);
    TRY(drill_start(&drill->cluster, DRILL_MASTER));
    drill_did(&drill->report, "it is started again");
    act_goes_on(drill);
    drill_load_finish(&drill->load, &drill->report);
    act_expect_replicas(drill);
    return CTL_OK;
}

/* What gfsctl backup does. */
static enum ctl_exit take_backup(struct drill *drill, const char *path)
{
    struct gfs_backup *backup;
    const void *data;
    size_t len = 1;
    FILE *file = fopen(path, "we");
    if (file == NULL)
        return ctl_fail(drill->ctl, "%s: cannot be written", path);
    enum gfs_err err = gfs_backup_open(drill->cluster.fs, &backup);
    bool written = true;
    if (err == GFS_OK) {
        while (err == GFS_OK && len > 0 && written) {
            err = gfs_backup_read(backup, &data, &len);
            written = err != GFS_OK || len == 0 || fwrite(data, 1, len, file) == len;
        }
        gfs_backup_close(backup);
    }
    if (fclose(file) != 0)
        written = false;
    if (err != GFS_OK)
        return ctl_fail_gfs(drill->ctl, err, NULL);
    return written ? CTL_OK : ctl_fail(drill->ctl, "%s: cannot be written", path);
}

static enum ctl_exit act_lose_master(struct drill *drill)
{
    char backup[DRILL_PATH_BYTES + 16];
    snprintf(backup, sizeof backup, "%s/backup", drill->cluster.dir);
    const char *const restore[] = {"--restore", backup, NULL};
    TRY(act_begin(drill, 3, NULL));
    act_goes_on(drill);
    drill_load_finish(&drill->load, &drill->report);
    TRY(take_backup(drill, backup));
    drill_did(&drill->report, "gfsctl backup of the metadata");
    TRY(drill_wipe(&drill->cluster, DRILL_MASTER));
    drill_did(&drill->report, "the master is killed and its directory removed");
    uint64_t began_ms = progress_now_ms();
    TRY(drill_run_once(&drill->cluster, DRILL_MASTER, restore));
    TRY(drill_start(&drill->cluster, DRILL_MASTER));
    drill_did(&drill->report, "gfs-master --restore, and a start: %.1f s",
              (double)(progress_now_ms() - began_ms) / 1000);
    act_expect_replicas(drill);
    drill_load_check(&drill->load, &drill->report);
    return CTL_OK;
}

static bool is_told(struct drill_cluster *cluster, void *arg)
{
    struct gfs_rebuild state;
    return gfs_rebuild(cluster->fs, false, &state) == GFS_OK && !state.pass && state.waiting == 0;
}

static enum ctl_exit act_rebuild_master(struct drill *drill)
{
    static const char *const rebuild[] = {"--rebuild-from-chunkservers", "--rebuild-wait-s", "1",
                                          NULL};
    uint64_t took_ms;
    TRY(act_begin(drill, 4, NULL));
    act_goes_on(drill);
    drill_load_finish(&drill->load, &drill->report);
    bool told = drill_wait(&drill->cluster, is_told, NULL, ACT_WAIT_S, &took_ms);
    drill_expect(&drill->report, told, "chunkservers %s told all names %.1f s later",
                 told ? "were" : "were not", (double)took_ms / 1000);
    TRY(drill_wipe(&drill->cluster, DRILL_MASTER));
    drill_did(&drill->report,
              "the master is killed and its directory removed; there is no backup of it");
    drill_set_options(&drill->cluster, DRILL_MASTER, rebuild);
    TRY(drill_start(&drill->cluster, DRILL_MASTER));
    drill_did(&drill->report, "gfs-master --rebuild-from-chunkservers is started");
    act_expect_replicas(drill);
    drill_load_check(&drill->load, &drill->report);
    return CTL_OK;
}

/* The number of the master that leads, from 0; negative: none is known. */
static int leader_now(struct drill_cluster *cluster)
{
    struct gfs_master *masters;
    size_t count;
    int leader = -1;
    if (gfs_masters(cluster->fs, &masters, &count) != GFS_OK)
        return -1;
    for (size_t m = 0; m < count; m++) {
        for (int i = 0; i < cluster->master_count && strcmp(masters[m].role, "leader") == 0; i++)
            leader = strcmp(masters[m].addr, cluster->masters[i].addr) == 0 ? i : leader;
    }
    gfs_free(masters);
    return leader;
}

static bool other_leads(struct drill_cluster *cluster, void *arg)
{
    int leader = leader_now(cluster);
    return leader >= 0 && leader != *(int *)arg;
}

static enum ctl_exit act_lose_leader(struct drill *drill)
{
    int nobody = -1;
    TRY(act_begin(drill, 3, NULL));
    act_expect(drill, other_leads, nobody, "gfsctl masters says who leads");
    int leader = leader_now(&drill->cluster);
    if (leader < 0)
        return ctl_fail(drill->ctl, "no master leads");
    TRY(drill_wipe(&drill->cluster, DRILL_MASTER - leader));
    drill_did(
        &drill->report,
        "master %d, which leads, is killed in the middle of writes and its directory removed; "
        "it stays away",
        leader + 1);
    act_expect(drill, other_leads, leader, "another one leads");
    act_goes_on(drill);
    act_expect_no_pause(drill);
    return act_end(drill);
}

const struct drill_act drill_acts[] = {
    {"kill-server", "a chunkserver dies, and comes back", 1, act_kill_server},
    {"lose-server", "a chunkserver is lost for good, with its disk", 1, act_lose_server},
    {"wipe-disk", "a chunkserver loses its disk, and gets an empty one", 1, act_wipe_disk},
    {"flip-bytes", "bits flip on a disk", 1, act_flip_bytes},
    {"fill-disk", "a disk is full", 1, act_fill_disk},
    {"stop-process", "a chunkserver freezes, and continues", 1, act_stop_process},
    {"hang-disk", "a disk hangs, and recovers", 1, act_hang_disk},
    {"kill-master", "the master dies in the middle of writes", 1, act_kill_master},
    {"lose-master", "the master's directory is lost, and restored from a backup", 1,
     act_lose_master},
    {"rebuild-master", "the master's directory is lost, without a backup", 1, act_rebuild_master},
    {"lose-leader", "the leader of a group of masters is lost for good", 3, act_lose_leader},
    {"lose-site", "all machines and the CA are lost, and restored from an archive", 0,
     drill_lose_site},
};

const size_t drill_act_count = sizeof drill_acts / sizeof *drill_acts;
