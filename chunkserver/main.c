/*
 * gfs-chunkserver. This thread handles signals and HTTP only; the server's own threads do the work.
 */
#include <errno.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "chunkserver.h"
#include "chunkserver/store/store.h"
#include "common/audit/audit.h"
#include "common/confine/confine.h"
#include "common/enrolment/enrolment.h"
#include "common/kv/kv.h"
#include "common/process/process.h"
#include "common/seal/seal.h"
#include "convert.h"
#include "network.h"
#include "pages.h"

#define MAIN_DETAIL_BYTES   512u
#define MAIN_DESCRIBE_BYTES 1536u
#define MAIN_MMAP_THRESHOLD (16 << 20)
#define MAIN_TRIM_THRESHOLD (64 << 20)
#define MAIN_ARENAS         4
#define MAIN_ROLE           "chunkserver"
#define MAIN_DATA_MARKER    "store/" STORE_FORMAT_NAME
#define TLS_DATA_CLEAR      1u /* of --tls */

struct main_state {
    struct cs_options options;
    struct cs_options read, read_again; /* of `reload` */
    struct reload reload;
    struct daemon_dir dir;
    struct loop *signals;
    struct credential_watch watch;
    struct renewer *renewer;
    struct http *http; /* NULL: not wanted */
    struct chunkserver *cs;
    struct seal *seal; /* of the data directory; NULL: it is in clear */
    struct audit *audit;
};

/* Buffers of 1 to 4 MiB are reused: fresh pages from the kernel cost more than the copies. Fast
 * bins are off: they fill with the parts of LevelDB's iterators, and each large allocation empties
 * them. */
static void tune_malloc(void)
{
    mallopt(M_MMAP_THRESHOLD, MAIN_MMAP_THRESHOLD);
    mallopt(M_TRIM_THRESHOLD, MAIN_TRIM_THRESHOLD);
    mallopt(M_MXFAST, 0);
    mallopt(M_ARENA_MAX, MAIN_ARENAS);
}

static enum gfs_err load_delays(struct main_state *state)
{
    const struct cs_options *options = &state->options;

    if (options->debug_delay_file[0])
        return debug_delay_load(state->cs->delay, options->debug_delay_file);
    return debug_delay_set(state->cs->delay, options->debug_delay);
}

static void on_stop_signal(int signo, void *arg)
{
    struct main_state *state = arg;

    daemon_stopping();
    chunkserver_drain(state->cs);
}

static bool apply_option(void *arg, const char *name, const char *text,
                         char ret_why[CONFIG_REASON_BYTES])
{
    struct main_state *state = arg;

    chunkserver_set_option(state->cs, &state->options, name, text);
    return true;
}

static bool prepare_reload(struct main_state *state, int argc, char **argv)
{
    state->reload = (struct reload){
        .program = &cs_options_program,
        .argc = argc,
        .argv = argv,
        .now = &state->read,
        .next = &state->read_again,
        .apply = apply_option,
        .arg = state,
    };
    return reload_init(&state->reload, &state->options) == GFS_OK;
}

static void on_credential_read(void *arg, enum gfs_err err, const char *why)
{
    struct main_state *state = arg;

    audit_credential(state->audit, state->options.credential, err, why);
}

static void on_reload_signal(int signo, void *arg)
{
    struct main_state *state = arg;
    enum gfs_err err;

    reload_run(&state->reload);
    credential_renew(&state->watch);
    if (!state->options.debug_delay_file[0])
        return;
    err = load_delays(state);
    log_event(err == GFS_OK ? LOG_INFO : LOG_ERROR, "debug_delays_loaded", "error=%s",
              gfs_err_name(err));
}

/* Control thread. */
static void on_stopped(void *arg)
{
    struct main_state *state = arg;

    loop_stop(state->signals);
}

static enum gfs_err open_dir(struct main_state *state, char *ret_detail)
{
    enum gfs_err err = daemon_dir_open(&state->dir, state->options.data, MAIN_ROLE, ret_detail);

    if (err == GFS_OK)
        err = daemon_dir_check(&state->dir, MAIN_DATA_MARKER, ret_detail);
    return err;
}

static enum gfs_err open_audit(struct main_state *state)
{
    const struct audit_options options = {
        .dir = state->options.data,
        .hides_paths = state->seal != NULL,
        .mode = (enum audit_mode)state->options.audit,
        .file_bytes = state->options.audit_size,
        .files = (uint32_t)state->options.audit_files,
    };

    return audit_new(&options, &state->audit);
}

/* Descriptors are planned twice: before the store opens, to check that there are enough, and
 * finally after it. */
static enum gfs_err open_parts(struct main_state *state, char *ret_detail)
{
    struct descriptors plan;
    enum gfs_err err;

    descriptors_raise();
    err = descriptors_plan(state->options.conn_max, &plan, ret_detail);
    if (err == GFS_OK)
        err = open_dir(state, ret_detail);
    if (err == GFS_OK)
        err = network_wait(&state->options, ret_detail);
    if (err == GFS_OK)
        err = chunkserver_new(&state->options, &state->dir, &state->cs, ret_detail);
    if (err == GFS_OK)
        err = descriptors_plan(state->options.conn_max, &plan, ret_detail);
    if (err != GFS_OK)
        return err;
    state->options.conn_max = plan.conn_max;
    state->cs->conn_below = plan.conn_below;
    err = open_audit(state);
    state->cs->audit = state->audit;
    return err;
}

static enum gfs_err open_http(struct main_state *state, char *ret_detail)
{
    const struct http_options options = {
        .loop = state->signals,
        .listen = state->options.http,
        .pages = chunkserver_pages,
        .page_count = PAGES_COUNT,
        .arg = state->cs,
    };
    enum gfs_err err;

    if (!options.listen[0])
        return GFS_OK;
    err = http_new(&options, &state->http);
    if (err != GFS_OK)
        snprintf(ret_detail, MAIN_DETAIL_BYTES, "cannot listen on %.100s: %s", options.listen,
                 err == GFS_ERR_LOCAL ? strerror(errno) : gfs_err_text(err));
    return err;
}

static struct credential_wanted wanted_credential(const struct cs_options *options)
{
    return (struct credential_wanted){
        .file = options->credential,
        .role = AUTH_ROLE_CHUNKSERVER,
        .listen = options->listen,
        .http = options->http,
        .insecure = options->insecure,
        .switching = (enum auth_switching)options->switching,
    };
}

static enum gfs_err open_credential(struct main_state *state, char *ret_detail)
{
    const struct credential_wanted wanted = wanted_credential(&state->options);

    enum gfs_err err = credential_open(&wanted, &state->options.auth, ret_detail);

    if (err == GFS_OK && state->options.tls == TLS_DATA_CLEAR && state->options.auth)
        auth_leave_data_clear(state->options.auth);
    return err;
}

static struct data_key_wanted wanted_data_key(const struct cs_options *options)
{
    return (struct data_key_wanted){
        .dir = options->data,
        .content = "store",
        .file = options->data_key,
        .command = options->data_key_command,
    };
}

static enum gfs_err open_data_key(struct main_state *state, char *ret_detail)
{
    const struct data_key_wanted wanted = wanted_data_key(&state->options);

    return data_key_open(&wanted, &state->seal, ret_detail);
}

static enum gfs_err start(struct main_state *state, char *ret_detail)
{
    enum gfs_err err = open_credential(state, ret_detail);

    if (err == GFS_OK)
        err = open_data_key(state, ret_detail);
    if (err == GFS_OK && state->options.seccomp)
        confine(CONFINE_NO_PROGRAMS);
    if (err == GFS_OK)
        err = open_parts(state, ret_detail);

    if (err != GFS_OK)
        return err;
    state->watch = (struct credential_watch){.on_read = on_credential_read, .arg = state};
    snprintf(ret_detail, MAIN_DETAIL_BYTES, "debug_delay");
    err = load_delays(state);
    if (err == GFS_OK)
        err = loop_new("gfs-signals", &state->signals);
    if (err == GFS_OK)
        err = loop_on_signal(state->signals, SIGTERM, on_stop_signal, state);
    if (err == GFS_OK)
        err = loop_on_signal(state->signals, SIGINT, on_stop_signal, state);
    if (err == GFS_OK)
        err = loop_on_signal(state->signals, SIGHUP, on_reload_signal, state);
    if (err == GFS_OK)
        err = credential_watch_begin(&state->watch, state->signals, state->options.auth);
    if (err == GFS_OK) {
        err = renewer_new(state->options.auth, state->options.master, credential_log_renewal,
                          &state->renewer);
    }
    if (err == GFS_OK)
        err = open_http(state, ret_detail);
    if (err == GFS_OK)
        err = chunkserver_start(state->cs, on_stopped, state, ret_detail);
    return err;
}

static void warn_of_small_reserve(const struct main_state *state)
{
    uint64_t least_bytes = store_reserve_least_free_min(state->options.write_buffer);
    if (state->options.free_min < least_bytes &&
        strcmp(store_data_log(state->cs->store), "leveldb") == 0) {
        log_event(LOG_WARN, "reserve_too_small", "free_min=%llu needs=%llu",
                  (unsigned long long)state->options.free_min, (unsigned long long)least_bytes);
    }
}

static void log_start(const struct main_state *state)
{
    char options[MAIN_DESCRIBE_BYTES], server[37];
    struct store_damage damage = store_damage(state->cs->store);

    config_describe(&cs_options_program, &state->options, options, sizeof options);
    uuid_format(state->dir.server_id, server);
    log_event(LOG_INFO, "started", "server=%s addr=%s %s", server, state->cs->advertise, options);
    if (damage.databases > 0 || damage.chunks > 0)
        cs_store_tell_damage(damage.databases, damage.chunks);
    if (damage.index_rebuilt)
        log_event(LOG_WARN, "index_rebuilt",
                  "hint=\"it was missing or damaged, and was rebuilt from the data\"");
    warn_of_small_reserve(state);
}

/* --convert */
static int convert(struct main_state *state)
{
    char detail[MAIN_DETAIL_BYTES] = "";
    enum gfs_err err = convert_look(&state->options, detail);

    descriptors_raise();
    if (err == GFS_OK)
        err = open_data_key(state, detail);
    if (err == GFS_OK)
        err = open_dir(state, detail);
    if (err == GFS_OK)
        err = convert_run(&state->options, detail);
    if (err != GFS_OK)
        log_plain("gfs-chunkserver: %s: %s", state->options.data,
                  detail[0] ? detail : gfs_err_text(err));
    return err == GFS_OK ? 0 : 1;
}

static int run(struct main_state *state)
{
    char detail[MAIN_DETAIL_BYTES] = "";
    enum gfs_err err = start(state, detail);
    int exit_code;

    if (err == GFS_ERR_CANCELLED) {
        return 0;
    }
    if (err != GFS_OK) {
        log_plain("gfs-chunkserver: %s: %s", state->options.data,
                  detail[0] ? detail : gfs_err_text(err));
        log_event(LOG_ERROR, "start_failed", "error=%s detail=\"%s\"", gfs_err_name(err), detail);
        return 1;
    }
    log_start(state);
    daemon_ready(rpc_server_addr(state->cs->server));
    if (state->http)
        daemon_http(http_addr(state->http));
    daemon_let_signals();
    loop_run(state->signals);
    daemon_hold_signals(); /* their handlers go with the loop */
    exit_code = chunkserver_exit_code(state->cs);
    if (atomic_load(&state->cs->in_service) > 0 || atomic_load(&state->cs->hangs)) {
        /* Time is up and something hangs. Nothing durable depends on an orderly end. */
        log_event(LOG_WARN, "stopped", "unfinished=%u", atomic_load(&state->cs->in_service));
        log_flush();
        _exit(exit_code);
    }
    return exit_code;
}

/* --check-config */
static bool check_here(const void *values, char ret_why[CONFIG_WHY_BYTES])
{
    const struct cs_options *options = values;
    const struct startup_needs needs = {
        .role = MAIN_ROLE,
        .marker = MAIN_DATA_MARKER,
        .conn_max = options->conn_max,
        .credential = wanted_credential(options),
        .data_key = wanted_data_key(options),
    };
    struct daemon_dir dir;

    if (!startup_check(&needs, &dir, ret_why) || cs_store_check(options->data, ret_why) != GFS_OK ||
        (options->convert[0] && convert_look(options, ret_why) != GFS_OK)) {
        return false;
    }
    if (options->debug_delay_file[0] && access(options->debug_delay_file, R_OK) != 0) {
        snprintf(ret_why, CONFIG_WHY_BYTES, "--debug-delay-file: %s", strerror(errno));
        return false;
    }
    enum gfs_err err = network_check(options, ret_why);
    if (err == GFS_ERR_CONN) {
        log_plain("gfs-chunkserver: warning: the start would wait: %s", ret_why);
    }
    return err == GFS_OK || err == GFS_ERR_CONN;
}

int main(int argc, char **argv)
{
    static struct main_state state;
    struct config_program checked = cs_options_program;
    bool converts;
    int exit_code;

    tune_malloc();
    signal(SIGPIPE, SIG_IGN);
    daemon_log();
    daemon_hold_signals();
    state.dir.lock_fd = -1;
    checked.check_here = check_here;
    switch (config_parse(&checked, argc, argv, &state.options)) {
    case CONFIG_EXIT_OK:
        return 0;
    case CONFIG_EXIT_USAGE:
        return 2;
    case CONFIG_RUN:
        break;
    }
    log_set_level(state.options.log_level);
    log_set_json(state.options.log_format);
    if (!prepare_reload(&state, argc, argv))
        return 1;
    if (kv_fault_survive() != GFS_OK)
        log_event(LOG_WARN, "no_proc",
                  "hint=\"a disk read error in a mapped file will terminate the server\"");
    converts = state.options.convert[0] != '\0';
    exit_code = converts ? convert(&state) : run(&state);
    http_free(state.http);
    chunkserver_free(state.cs);
    audit_free(state.audit);
    renewer_free(state.renewer);
    credential_watch_end(&state.watch);
    loop_free(state.signals);
    daemon_dir_release(&state.dir);
    auth_free(state.options.auth);
    seal_free(state.seal);
    config_release(&cs_options_program, &state.options);
    reload_release(&state.reload);
    if (exit_code == 0 && !converts)
        log_event(LOG_INFO, "stopped", "unfinished=0");
    return exit_code;
}
