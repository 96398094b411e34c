/* Connecting to a cluster, and disconnecting. */
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "call.h"
#include "common/auth/auth.h"
#include "common/base/base.h"
#include "common/enrolment/enrolment.h"
#include "common/process/process.h"
#include "failure.h"
#include "gfs.h"
#include "rpc.pb-c.h"

#define FS_SILENCE_MS         800 /* of a chunkserver that does not even answer a ping */
#define FS_CONNECT_REFUSED_MS 5000
#define FS_HOSTS_MAX          64
#define FS_SHADOW_AGE_MS      5000
/* Shorter than the wait for a hello, so that silence ends in TIMEOUT and only refusal in CONN. */
#define FS_CONNECT_FIRST_MS 4500
#define CONNECT_USER_BYTES  4096 /* an entry of the user database */

static enum gfs_err options_fill(struct gfs_options *opts, const struct gfs_options *given)
{
    if (given != NULL)
        *opts = *given;
    if (opts->timeout_ms == 0)
        opts->timeout_ms = 30000;
    if (opts->write_window == 0)
        opts->write_window = 4;
    if (opts->read_window == 0)
        opts->read_window = 4;
    if (opts->request_bytes == 0)
        opts->request_bytes = 1u << 20;
    if (opts->server_timeout_ms == 0)
        opts->server_timeout_ms = 5000;
    if (opts->shadow_age_ms == 0)
        opts->shadow_age_ms = FS_SHADOW_AGE_MS;
    if (opts->shadow_reads && (opts->at_ms != 0 || opts->fresh_reads))
        return failure_set(GFS_ERR_INVAL,
                           "connect: shadow_reads cannot be combined with at_ms or fresh_reads");
    if (opts->write_window > GFS_CLIENT_WINDOW_MAX || opts->read_window > GFS_CLIENT_WINDOW_MAX)
        return failure_set(GFS_ERR_INVAL, "connect: a window is at most %d requests",
                           GFS_CLIENT_WINDOW_MAX);
    if (opts->request_bytes > GFS_MUTATION_MAX_BYTES ||
        opts->request_bytes < GFS_BLOCK_SIZE_BYTES ||
        (opts->request_bytes & (opts->request_bytes - 1)) != 0)
        return failure_set(GFS_ERR_INVAL,
                           "connect: request_bytes must be a power of two, 64 KiB to 4 MiB");
    return GFS_OK;
}

/* Chunkservers that the user says are near, instead of those on this host. */
static void hosts_take(struct gfs *fs, const char *near)
{
    while (*near != '\0' && fs->host_count < FS_HOSTS_MAX) {
        near += strspn(near, ", ");
        size_t bytes = strcspn(near, ", ");
        if (bytes > 0 && bytes < ADDR_TEXT_MAX_BYTES)
            memcpy(fs->hosts[fs->host_count++], near, bytes);
        near += bytes;
    }
}

/* Errors are ignored: a missed address only means that fewer replicas count as near. */
static void hosts_fill(struct gfs *fs)
{
    struct ifaddrs *list;
    const char *near = fs->opts.near != NULL ? fs->opts.near : getenv("GFS_NEAR");
    fs->hosts = calloc(FS_HOSTS_MAX, sizeof(fs->hosts[0]));
    if (near != NULL && near[0] != '\0' && fs->hosts != NULL) {
        hosts_take(fs, near);
        return;
    }
    if (getifaddrs(&list) != 0)
        return;
    for (struct ifaddrs *i = list; i != NULL && fs->hosts != NULL; i = i->ifa_next) {
        if (i->ifa_addr == NULL || fs->host_count == FS_HOSTS_MAX)
            continue;
        char *host = fs->hosts[fs->host_count];
        const void *in = i->ifa_addr->sa_family == AF_INET
                             ? (const void *)&((struct sockaddr_in *)i->ifa_addr)->sin_addr
                             : NULL;
        if (in != NULL && inet_ntop(AF_INET, in, host, ADDR_TEXT_MAX_BYTES) != NULL)
            fs->host_count++;
    }
    freeifaddrs(list);
}

static void rack_fill(struct gfs *fs)
{
    const char *rack = fs->opts.rack != NULL ? fs->opts.rack : getenv("GFS_RACK");
    snprintf(fs->rack, sizeof(fs->rack), "%s", rack != NULL ? rack : "");
}

/* user@host, for people who look at what was done; on the caller's thread, since names may be
 * looked up in a directory service. */
static void user_fill(char ret_user[RPC_USER_TEXT_BYTES])
{
    char texts[CONNECT_USER_BYTES], host[HOST_NAME_MAX + 1] = "";
    struct passwd entry, *found = NULL;
    if (getpwuid_r(geteuid(), &entry, texts, sizeof(texts), &found) != 0)
        found = NULL;
    if (gethostname(host, sizeof(host) - 1) != 0)
        host[0] = '\0';
    if (found != NULL)
        snprintf(ret_user, RPC_USER_TEXT_BYTES, "%.32s@%.46s", found->pw_name, host);
    else
        snprintf(ret_user, RPC_USER_TEXT_BYTES, "uid%u@%s", (unsigned)geteuid(), host);
}

static enum gfs_err credential_take(struct gfs *fs)
{
    char path[AUTH_PATH_BYTES], detail[AUTH_DETAIL_BYTES];
    enrolment_find_credential(fs->opts.credential, path);
    enum gfs_err err = path[0] != '\0' ? auth_new(path, &fs->auth, detail) : GFS_OK;
    if (err == GFS_OK && fs->auth != NULL)
        auth_follow_file(fs->auth);
    if (err == GFS_OK) {
        return GFS_OK;
    }
    return failure_set(err, "connect: credential %s%s", detail,
                       err != GFS_ERR_CREDENTIAL ? "; check --credential or GFS_CREDENTIAL" : "");
}

static enum gfs_err credential_catch_up(struct gfs *fs)
{
    char detail[AUTH_DETAIL_BYTES];
    enum gfs_err err = renewer_catch_up(fs->renewer, fs->opts.timeout_ms, detail);
    if (err != GFS_OK) {
        return failure_set(err, "connect: the credential has expired and was not renewed: %s",
                           detail);
    }
    return GFS_OK;
}

static enum gfs_err credential_keep_current(struct gfs *fs, const char *masters)
{
    if (fs->auth == NULL || auth_schedule(fs->auth).version == 0) {
        return GFS_OK;
    }
    enum gfs_err err = renewer_new(fs->auth, masters, NULL, &fs->renewer);
    if (err != GFS_OK) {
        return failure_set(err, "connect: cannot start a thread: %s", gfs_err_text(err));
    }
    return credential_catch_up(fs);
}

void gfs_default_masters(const char *credential, char *ret_masters, size_t masters_size)
{
    char path[AUTH_PATH_BYTES], listed[AUTH_MASTERS_BYTES];
    const char *masters = getenv("GFS_MASTER");
    if (masters == NULL || masters[0] == '\0') {
        enrolment_find_credential(credential, path);
        masters = enrolment_masters(path, listed) ? listed : "127.0.0.1:7400";
    }
    snprintf(ret_masters, masters_size, "%s", masters);
}

static enum gfs_err runtime_start(struct gfs *fs, const char *masters)
{
    enum gfs_err err = rpc_stats_new(&fs->stats);
    if (err == GFS_OK)
        err = loop_new("gfs", &fs->loop);
    if (err == GFS_OK) {
        err = keep_alive_init(&fs->keep_alive, fs->loop, &fs->leader);
    }
    if (err == GFS_OK) {
        err = meter_new(fs->loop, &fs->leader, &fs->meter);
    }
    if (err != GFS_OK)
        return failure_set(err, "connect: cannot create an event loop: %s",
                           err == GFS_ERR_LOCAL ? "too many open files" : gfs_err_text(err));
    struct rpc_identity identity = {.role = GFS_ROLE_CLIENT, .auth = fs->auth};
    memcpy(identity.peer_id, fs->client_id, GFS_UUID_BYTES);
    user_fill(identity.user);
    const struct rpc_events events = {.on_silent = leader_on_silent, .arg = &fs->leader};
    uint32_t patience_ms = fs->opts.server_timeout_ms;
    const char *always_tls = getenv("GFS_ALWAYS_TLS");
    const struct rpc_limits limits = {
        .silence_ms = min_u64(patience_ms, FS_SILENCE_MS),
        .judges_masters = leader_is_list(&fs->leader),
        .calls = fs->stats,
        .local_sockets = always_tls == NULL || always_tls[0] == '\0',
    };
    err = rpc_client_new(fs->loop, &identity, &limits, &events, &fs->rpc);
    fs->leader.rpc = fs->rpc;
    receivers_init(&fs->receivers, (struct receiver){fs->loop, fs->rpc}, &identity, &limits);
    if (err == GFS_OK)
        err = leader_follow_names(&fs->leader, masters);
    if (err == GFS_OK)
        err = loop_start(fs->loop);
    if (err != GFS_OK)
        return failure_set(err, "connect: cannot start a thread: %s", gfs_err_text(err));
    return GFS_OK;
}

/* Notes the unusable entries of the master list; a member that is down now is not one. A host name
 * may well resolve to addresses where no master listens. */
static void note_wrong(struct gfs *fs, const char *list)
{
    struct leader *leader = &fs->leader;
    char foreign[MASTERS_TEXT_BYTES];
    size_t used;
    pthread_mutex_lock(&leader->lock);
    masters_foreign_text(&leader->masters, foreign);
    if (!masters_has_names(list))
        masters_add_strays(&leader->masters, foreign);
    used = strlen(leader->bad);
    snprintf(leader->bad + used, sizeof(leader->bad) - used, "%s%s", used && foreign[0] ? ", " : "",
             foreign);
    pthread_mutex_unlock(&leader->lock);
}

static enum gfs_err find_leader(struct gfs *fs, uint32_t budget_ms)
{
    struct retry retry;
    enum gfs_err err = leader_settle(&fs->leader, budget_ms, &retry);
    if (err == GFS_OK && !fs->opts.shadow_reads && !leader_seek(&fs->leader, &retry)) {
        return GFS_ERR_NOT_LEADER;
    }
    return err;
}

static uint64_t credential_version(struct gfs *fs)
{
    return fs->auth != NULL ? auth_schedule(fs->auth).version : 0;
}

/* After a refusal the renewer asks for a newer credential, which can take long on a busy master. */
static bool credential_is_renewing(struct gfs *fs, uint64_t version_before)
{
    return version_before != 0 &&
           (auth_hints(fs->auth)->was_refused || credential_version(fs) != version_before);
}

static enum gfs_err masters_meet(struct gfs *fs, const char *list)
{
    uint64_t version = credential_version(fs);
    uint32_t budget_ms = min_u64(fs->opts.timeout_ms, FS_CONNECT_REFUSED_MS);
    enum gfs_err err = find_leader(fs, budget_ms);
    pthread_mutex_lock(&fs->leader.lock);
    bool may_be_slow = masters_may_be_slow(&fs->leader.masters);
    pthread_mutex_unlock(&fs->leader.lock);
    may_be_slow |= credential_is_renewing(fs, version);
    if (err != GFS_OK && may_be_slow && budget_ms < fs->opts.timeout_ms) {
        err = find_leader(fs, fs->opts.timeout_ms - budget_ms);
    }
    if (err != GFS_OK)
        return call_failed(fs, "connect", NULL, err, fs->leader.refusal);
    note_wrong(fs, list);
    pthread_mutex_lock(&fs->leader.lock);
    if (fs->leader.masters.count > 1) { /* as leader_settle does for fs->rpc */
        memcpy(fs->receivers.identity.cluster_id, fs->leader.masters.cluster_id, GFS_UUID_BYTES);
    }
    pthread_mutex_unlock(&fs->leader.lock);
    return GFS_OK;
}

static enum gfs_err master_ping(struct gfs *fs)
{
    Gfs__Ping ping = GFS__PING__INIT;
    struct call call = {
        .type = GFS_MSG_PING,
        .msg = &ping.base,
        .what = "connect",
        .budget_ms = min_u64(fs->opts.timeout_ms, FS_CONNECT_FIRST_MS),
    };
    uint64_t version = credential_version(fs);
    enum gfs_err err = call_master(fs, &call);
    bool is_renewing = err == GFS_ERR_CONN && credential_is_renewing(fs, version);
    /* A master that is silent, rather than absent, may be overloaded: it gets the whole timeout. */
    if ((err == GFS_ERR_TIMEOUT || is_renewing) && call.budget_ms < fs->opts.timeout_ms) {
        call.budget_ms = fs->opts.timeout_ms - call.budget_ms;
        err = call_master(fs, &call);
    }
    return err;
}

enum gfs_err gfs_connect(const char *master, const struct gfs_options *opts, struct gfs **ret_fs)
{
    return fs_connect_writer(master, opts, 0, ret_fs);
}

enum gfs_err fs_connect_writer(const char *master, const struct gfs_options *opts, uint64_t writer,
                               struct gfs **ret_fs)
{
    char usual[AUTH_PATH_BYTES];
    if (master == NULL || (master[0] == '\0' && getenv("GFS_MASTER") == NULL)) {
        gfs_default_masters(opts != NULL ? opts->credential : NULL, usual, sizeof(usual));
        master = usual;
    }
    if (master[0] == '\0')
        master = "127.0.0.1";
    struct gfs *fs = calloc(1, sizeof(*fs));
    if (fs == NULL)
        return failure_set(GFS_ERR_NO_MEMORY, "connect: out of memory");
    fs->forks = fs_count_forks();
    pthread_mutex_init(&fs->lock, NULL);
    leader_init(&fs->leader);
    hedge_init(&fs->hedge);
    uuid_make(fs->client_id);
    if (writer != 0) {
        le64_put(fs->client_id, RPC_STANDBY_WRITER);
        le64_put(fs->client_id + sizeof(uint64_t), writer);
    }
    uuid_make(fs->secret_id);
    uint8_t producers[GFS_UUID_BYTES];
    uuid_make(producers);
    memcpy(&fs->producers, producers, sizeof(fs->producers));
    memcpy(&fs->chance, fs->client_id + 8, 8);
    fs->widens_streams = opts == NULL || opts->write_window == 0;
    enum gfs_err err = options_fill(&fs->opts, opts);
    if (err != GFS_OK)
        goto out;
    err = masters_parse(master, &fs->leader.masters, fs->leader.bad);
    if (err != GFS_OK) {
        failure_set(err, "connect %.200s: %s; write a master as HOST:PORT, or up to 9 as A,B,C",
                    master,
                    err == GFS_ERR_INVAL ? "not an address" : "the name cannot be resolved");
        goto out;
    }
    hosts_fill(fs);
    rack_fill(fs);
    err = credential_take(fs);
    if (err == GFS_OK) {
        err = credential_keep_current(fs, master);
    }
    if (err == GFS_OK)
        err = runtime_start(fs, master);
    if (err == GFS_OK)
        err = leader_is_list(&fs->leader) ? masters_meet(fs, master) : master_ping(fs);
    if (err == GFS_OK) {
        fs->leader.auth = fs->auth;
        meter_start(fs->meter);
        err = credential_catch_up(fs); /* the master may have told of a change */
    }
out:
    if (err != GFS_OK)
        gfs_disconnect(fs);
    else
        *ret_fs = fs;
    return err;
}

void gfs_disconnect(struct gfs *fs)
{
    if (fs == NULL || fs_check_process(fs) != GFS_OK)
        return;
    struct fs_extension *inodes = atomic_load(&fs->inodes);
    if (inodes != NULL) {
        inodes->stop(inodes);
    }
    meter_stop(fs->meter);
    receivers_release(&fs->receivers);
    if (fs->rpc != NULL)
        rpc_client_free(fs->rpc);
    loop_drain(fs->loop);
    if (inodes != NULL) {
        inodes->free(inodes);
    }
    keep_alive_release(&fs->keep_alive);
    meter_free(fs->meter);
    loop_free(fs->loop);
    renewer_free(fs->renewer);
    auth_free(fs->auth);
    rpc_stats_free(fs->stats);
    rpc_trace_unref(fs->trace);
    leader_release(&fs->leader);
    pthread_mutex_destroy(&fs->lock);
    free(fs->hosts);
    free(fs->read_cache);
    free(fs);
}

uint32_t gfs_shadow_age_ms(const struct gfs *fs)
{
    return __atomic_load_n(&fs->shadow_oldest_ms, __ATOMIC_RELAXED);
}

const char *gfs_connect_note(const struct gfs *fs)
{
    return fs->leader.bad;
}

int64_t gfs_credential_end_ms(const struct gfs *fs)
{
    if (fs->auth == NULL) {
        return 0;
    }
    auth_renew_if_ended(fs->auth);
    return auth_until_s(fs->auth) * 1000;
}

const char *gfs_version(void)
{
    return version_number();
}

void gfs_free(void *memory)
{
    free(memory);
}
