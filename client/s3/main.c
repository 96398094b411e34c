/* gfs-s3. This thread handles signals, deadlines and monitoring; connections have their own. */
#include <assert.h>
#include <errno.h>
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/param.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#include "client/lib/admin/admin.h"
#include "client/s3/auth/s3_auth.h"
#include "client/s3/console/s3_console.h"
#include "client/s3/notify/s3_notify.h"
#include "common/audit/audit.h"
#include "common/confine/confine.h"
#include "connections.h"
#include "expiry.h"
#include "listener.h"
#include "monitor.h"
#include "readers.h"
#include "server.h"
#include "setup_check.h"

#define TICK_MS       1000U
#define DRAIN_TICK_MS 20U
#define DRAIN_MS      10000U
#define DISCONNECT_S  4
#define MALLOC_ARENAS 4
/* Buffers of a MiB are reused, since fresh pages cost more than filling them. */
#define MALLOC_MMAP_BYTES (2 << 20)
#define MALLOC_TRIM_BYTES (8 << 20)

struct program {
    struct loop_timer tick; /* first, so that its callback finds the rest */
    struct gateway gateway;
    struct loop *loop;
    struct server *server;
    struct expiry *expiry;
    struct delivery *delivery;
    struct http *http;
    struct heartbeat *heartbeat;
    uint64_t stop_by_ms; /* 0: it is not stopping */
};

#define WRITE_MEMORY_BYTES (48U << 20) /* of all uploads, which have another MiB each */

static void on_tick(struct loop_timer *timer)
{
    struct program *program = (struct program *)timer;
    server_tick(program->server);
    if (program->stop_by_ms == 0 || program->gateway.counters.active_requests > 0) {
        monitor_probe(&program->gateway);
    }
    if (program->stop_by_ms == 0) {
        credential_log_expiry(gfs_credential_end_ms(program->gateway.fs) / 1000);
        loop_timer_arm(timer, TICK_MS);
    } else if (program->gateway.counters.active_requests > 0 && program->gateway.has_master &&
               loop_now_ms() < program->stop_by_ms) {
        loop_timer_arm(timer, DRAIN_TICK_MS);
    } else {
        loop_stop(program->loop);
    }
}

static void on_stop_signal(int signo, void *arg)
{
    struct program *program = arg;
    daemon_stopping();
    server_drain(program->server);
    program->stop_by_ms = loop_now_ms() + (program->stop_by_ms == 0 ? DRAIN_MS : 0);
    loop_timer_arm(&program->tick, 0);
}

static void on_reload_signal(int signo, void *arg)
{
    struct program *program = arg;
    server_reload(program->server);
}

/* This and the following functions log their failures. */
static bool connect_cluster(struct gateway *gateway)
{
    const struct options *options = &gateway->options;
    const struct gfs_options library = {
        .timeout_ms = (uint32_t)options->timeout_s * 1000,
        .credential = options->credential, /* never a user's own, as with other daemons */
    };
    struct gfs_identity identity;
    const char *master = options->master[0] != '\0' ? options->master : NULL;
    enum gfs_err err = gfs_connect(master, &library, &gateway->fs);
    if (err != GFS_OK || gfs_whoami(gateway->fs, &identity) != GFS_OK) {
        /* The library would also suggest GFS_CREDENTIAL, which is not read here. */
        log_plain("gfs-s3: %s", err == GFS_ERR_CREDENTIAL && options->credential[0] == '\0'
                                    ? "the cluster needs --credential FILE, of the role gateway"
                                    : gfs_last_error());
        return false;
    }
    gateway->has_credential = identity.is_proven;
    gateway->has_master = true;
    gfs_set_session_name(gateway->fs, "gfs-s3");
    throttle_init(gateway);
    gfs_set_write_memory(gateway->fs, WRITE_MEMORY_BYTES);

    const struct credential_wanted none = {.file = "",
                                           .listen = options->listen,
                                           .http = options->http,
                                           .insecure = options->insecure};
    char detail[CREDENTIAL_DETAIL_BYTES];
    struct auth *auth;
    if (!identity.is_proven && credential_open(&none, &auth, detail) != GFS_OK) {
        log_plain("gfs-s3: %s", detail);
        return false;
    }
    return true;
}

static bool plan_descriptors(struct options *options)
{
    char detail[DESCRIPTORS_DETAIL_BYTES];
    struct descriptors plan;
    descriptors_raise();
    uint64_t wanted = options->conn_max + CONNECTIONS_REFUSED_MAX;
    if (descriptors_plan(wanted * LISTENER_FDS_PER_CONNECTION, &plan, detail) != GFS_OK) {
        log_plain("gfs-s3: %s", detail);
        return false;
    }
    uint64_t possible = plan.conn_max / LISTENER_FDS_PER_CONNECTION;
    options->conn_max =
        MIN(options->conn_max, possible - MIN(CONNECTIONS_REFUSED_MAX, possible / 8));
    return true;
}

static bool open_audit(struct gateway *gateway)
{
    const struct options *options = &gateway->options;
    const struct audit_options audit = {.dir = options->audit_dir,
                                        .mode = (enum audit_mode)options->audit,
                                        .file_bytes = options->audit_size,
                                        .files = (uint32_t)options->audit_files};
    char detail[CONFIG_WHY_BYTES] = "cannot start the audit log";
    if (audit.dir[0] != '\0' && (daemon_dir_make(audit.dir, detail) != GFS_OK ||
                                 audit_new(&audit, &gateway->audit) != GFS_OK)) {
        log_plain("gfs-s3: %s: %s", audit.dir, detail);
        return false;
    }
    return true;
}

static bool make_parts(struct program *program)
{
    struct gateway *gateway = &program->gateway;
    uint64_t first_id = 0;
    bool is_checked = proxies_parse(gateway->options.trusted_proxies, &gateway->proxies);
    assert(is_checked);
    gateway->keys = key_cache_new();
    if (gateway->keys == NULL || getrandom(&first_id, sizeof(first_id), 0) < 0 ||
        loop_new("gfs-s3", &program->loop) != GFS_OK ||
        loop_timer_init(&program->tick, program->loop, on_tick) != GFS_OK ||
        loop_on_signal(program->loop, SIGTERM, on_stop_signal, program) != GFS_OK ||
        loop_on_signal(program->loop, SIGHUP, on_reload_signal, program) != GFS_OK ||
        loop_on_signal(program->loop, SIGINT, on_stop_signal, program) != GFS_OK) {
        log_plain("gfs-s3: cannot start: %s", strerror(errno));
        return false;
    }
    gateway->next_request_id = first_id;
    return true;
}

static bool open_http(struct program *program)
{
    const struct http_options options = {.loop = program->loop,
                                         .listen = program->gateway.options.http,
                                         .pages = monitor_pages,
                                         .page_count = MONITOR_PAGE_COUNT,
                                         .arg = &program->gateway};
    enum gfs_err err = options.listen[0] != '\0' ? http_new(&options, &program->http) : GFS_OK;
    if (err != GFS_OK) {
        log_plain("gfs-s3: cannot listen on %s: %s", options.listen,
                  err == GFS_ERR_LOCAL ? strerror(errno) : gfs_err_text(err));
    }
    return err == GFS_OK;
}

static bool start(struct program *program)
{
    struct gateway *gateway = &program->gateway;
    if (gateway->options.seccomp) {
        confine(CONFINE_NO_PROGRAMS);
    }
    if (!plan_descriptors(&gateway->options) || !connect_cluster(gateway) ||
        !setup_check(gateway)) {
        return false;
    }
    daemon_hold_signals();
    if (!open_audit(gateway) || !make_parts(program) || !open_http(program)) {
        return false;
    }
    if (!media_types_load(&gateway->media_types, MEDIA_TYPES_PATH)) {
        log_event(LOG_WARN, "s3_media_types",
                  "file=%s cause=\"%s\" hint=\"install the package media-types\"", MEDIA_TYPES_PATH,
                  strerror(errno));
    }
    program->expiry = expiry_start(gateway);
    program->delivery = delivery_start(gateway);
    if (program->expiry == NULL || program->delivery == NULL) {
        log_plain("gfs-s3: cannot start the threads for lifecycle rules and webhooks");
        return false;
    }
    program->server = server_start(gateway);
    return program->server != NULL;
}

static void serve(struct program *program)
{
    char options[1536];
    config_describe(&options_program, &program->gateway.options, options, sizeof(options));
    log_event(LOG_INFO, "started", "addr=%s %s", server_addr(program->server), options);
    loop_timer_arm(&program->tick, 0);
    program->heartbeat = heartbeat_start(program->gateway.fs, GFS__FRONTEND_KIND__FRONTEND_GATEWAY,
                                         server_addr(program->server));
    daemon_ready(server_addr(program->server));
    if (program->http != NULL) {
        daemon_http(http_addr(program->http));
    }
    if (program->gateway.options.console) {
        log_stdout("console at %s://%s" CONSOLE_PATH,
                   program->gateway.options.tls_key[0] != '\0' ? "https" : "http",
                   server_addr(program->server));
    }
    daemon_let_signals();
    loop_run(program->loop);
    daemon_hold_signals();
}

static void *disconnect(void *arg)
{
    struct program *program = arg;
    heartbeat_stop(program->heartbeat);
    delivery_stop(program->delivery);
    expiry_stop(program->expiry);
    server_free(program->server);
    gfs_disconnect(program->gateway.fs);
    return NULL;
}

/* Calls to a cluster that does not answer cannot be cancelled. Exiting without them is safe, since
 * their requests were not acknowledged. */
static void disconnect_or_exit(struct program *program, int status)
{
    int wait_s = program->gateway.has_master ? DISCONNECT_S : 0;
    const struct timespec deadline = {.tv_sec = time(NULL) + wait_s + 1};
    pthread_t thread;
    if (pthread_create(&thread, NULL, disconnect, program) != 0) {
        disconnect(program);
    } else if (pthread_timedjoin_np(thread, NULL, &deadline) != 0) {
        log_event(LOG_WARN, "s3_calls_abandoned", "waited_s=%d", wait_s);
        audit_flush(program->gateway.audit);
        log_flush();
        _exit(status);
    }
}

static void release(struct program *program, int status)
{
    struct gateway *gateway = &program->gateway;
    http_free(program->http);
    disconnect_or_exit(program, status);
    loop_timer_release(&program->tick);
    loop_free(program->loop);
    audit_free(gateway->audit);
    key_cache_free(gateway->keys);
    media_types_release(&gateway->media_types);
    config_release(&options_program, &gateway->options);
}

int main(int argc, char **argv)
{
    static struct program program;
    if (argc == READERS_ARGC && strcmp(argv[1], "readers") == 0) {
        return readers_main(argv);
    }
    daemon_log();
    const struct options *options = &program.gateway.options;
    enum config_result parsed =
        config_parse(&options_program, argc, argv, &program.gateway.options);
    if (parsed != CONFIG_RUN) {
        return parsed == CONFIG_EXIT_OK ? 0 : 2;
    }
    log_set_level(options->log_level);
    log_set_json(options->log_format != 0);
    signal(SIGPIPE, SIG_IGN);
    signal(SIGHUP, SIG_IGN);
    mallopt(M_ARENA_MAX, MALLOC_ARENAS);
    mallopt(M_MMAP_THRESHOLD, MALLOC_MMAP_BYTES);
    mallopt(M_TRIM_THRESHOLD, MALLOC_TRIM_BYTES);
    int status = start(&program) ? 0 : 1;
    if (status == 0) {
        serve(&program);
    }
    release(&program, status);
    return status;
}
