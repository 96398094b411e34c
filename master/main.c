/* gfs-master: options, data directory, signals, descriptors; the rest is in master.h. */
#include <errno.h>
#include <malloc.h>
#include <poll.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>

#include "common/base/base.h"
#include "common/confine/confine.h"
#include "common/enrolment/enrolment.h"
#include "common/kv/kv.h"
#include "common/metrics/metrics.h"
#include "common/seal/seal.h"
#include "master/check_config.h"
#include "master/ends.h"
#include "master/master.h"
#include "master/pages.h"
#include "master/probe.h"

#define DATA_MARKER     "meta/CURRENT"
#define ANEW_TURNS      4u
#define SPACE_MIN_BYTES (4u << 20) /* a database may need more: then it waits again */
#define SPACE_POLL_MS   500
#define SQUASH_WRONG    "--root-squash: " AUTH_SQUASH_FORMAT
#define KEY_MISSING     "--require-encryption: the master needs --data-key or --data-key-command too"

/* The program's root. */
struct program {
    struct master master;
    struct master_options options;
    struct master_options read, read_again; /* of `reload` */
    struct reload reload;
    char *const *argv;
    char meta_path[sizeof(((struct daemon_dir *)NULL)->path) + 16];
    struct http *http; /* NULL: not wanted */
    struct pages pages;
    struct credential_watch watch;
    struct renewer *renewer;
    struct probe probe;
    struct seal *seal; /* of the data directory; NULL: it is in clear */
    struct loop_task anew;
    uint32_t anew_turns;
    bool failed;
};

/* Applies the live options that are used outside the service. */
static void take_options(struct program *program)
{
    const struct master_options *options = &program->options;
    log_set_level(options->log_level);
    log_set_json(options->log_format);
    atomic_store(&program->master.slow.least_ms, (uint32_t)options->slow_request_ms);
    audit_set_mode(program->master.audit, (enum audit_mode)options->audit);
}

/* Twice: before the database is opened, so that it is not opened with too little, and after. */
static bool plan_descriptors(struct program *program, struct descriptors *ret_plan)
{
    char detail[DESCRIPTORS_DETAIL_BYTES];
    enum gfs_err err = descriptors_plan(program->options.conn_max, ret_plan, detail);
    return err == GFS_OK ? true : master_complain("descriptors", err, detail);
}

static bool limit_descriptors(struct program *program)
{
    struct descriptors plan;
    if (!plan_descriptors(program, &plan)) {
        return false;
    }
    program->options.conn_max = plan.conn_max;
    program->master.conn_below = plan.conn_below;
    return true;
}

static bool open_dir(struct program *program)
{
    const char *path = program->options.data;
    char detail[256] = "";
    enum gfs_err err = daemon_dir_open(&program->master.dir, path, MASTER_ROLE, detail);
    if (err == GFS_OK) {
        err = group_take_state(path, detail);
    }
    if (err == GFS_OK) {
        err = daemon_dir_check(&program->master.dir, DATA_MARKER, detail);
    }
    if (err != GFS_OK) {
        return master_complain(path, err, detail);
    }
    snprintf(program->meta_path, sizeof(program->meta_path), "%s/meta", path);
    program->master.meta_path = program->meta_path;
    return true;
}

static bool open_audit(struct program *program)
{
    const char *elsewhere = program->options.audit_dir;
    if (!check_config_audit_dir(&program->options)) {
        return master_complain(elsewhere, GFS_ERR_LOCAL, CHECK_CONFIG_AUDIT_DIR);
    }
    const struct audit_options options = {
        .dir = elsewhere[0] != '\0' ? elsewhere : program->options.data,
        .hides_paths = elsewhere[0] == '\0' && program->seal != NULL,
        .mode = (enum audit_mode)program->options.audit,
        .file_bytes = program->options.audit_size,
        .files = (uint32_t)program->options.audit_files,
    };
    enum gfs_err err = audit_new(&options, &program->master.audit);
    return err == GFS_OK ? true : master_complain("audit.log", err, NULL);
}

static bool open_http(struct program *program)
{
    const struct http_options options = {
        .loop = program->master.loop,
        .listen = program->options.http,
        .pages = master_pages,
        .page_count = master_page_count,
        .arg = &program->pages,
    };
    if (options.listen[0] == '\0') {
        return true;
    }
    program->pages.master = &program->master;
    program->pages.web.shows_tenant_names = &program->options.http_tenant_names;
    enum gfs_err err = rpc_stats_new(&program->master.stats);
    if (err == GFS_OK) {
        err = web_init(&program->pages.web, program->master.loop, program->options.auth,
                       &program->master.metadata);
    }
    if (err == GFS_OK) {
        err = http_new(&options, &program->http);
    }
    return err == GFS_OK ? true
                         : master_complain(options.listen, err,
                                           err == GFS_ERR_LOCAL ? strerror(errno) : NULL);
}

/* ---- ends ---------------------------------------------------------------------------------- */

static void on_failed(void *arg)
{
    struct program *program = arg;
    program->failed = true;
    loop_stop(program->master.loop);
}

/* Blocks signals, then lets the loop handle pending ones, so that none is lost across the exec. */
static void anew_task(struct loop_task *task)
{
    struct program *program = container_of(task, struct program, anew);
    if (program->master.leave.begun) {
        loop_stop(program->master.loop);
        return;
    }
    daemon_hold_signals();
    if (program->anew_turns++ < ANEW_TURNS) {
        loop_post(program->master.loop, task);
        return;
    }
    audit_flush(program->master.audit);
    group_begin_anew(program->argv);
}

static void on_anew(void *arg)
{
    struct program *program = arg;
    program->anew.fn = anew_task;
    anew_task(&program->anew);
}

static void on_left(void *arg)
{
    struct program *program = arg;
    loop_stop(program->master.loop);
}

static void on_signal(int signo, void *arg)
{
    struct program *program = arg;
    if (program->master.leave.begun) {
        return;
    }
    log_event(LOG_INFO, "stopping", "signal=%d", signo);
    daemon_stopping();
    if (master_leave(&program->master) != GFS_OK) {
        loop_stop(program->master.loop);
    }
}

/* ---- SIGHUP -------------------------------------------------------------------------------- */

static bool apply_option(void *arg, const char *name, const char *text,
                         char ret_why[CONFIG_REASON_BYTES])
{
    struct program *program = arg;
    struct master_options *options = &program->options;
    struct service *service = master_service(&program->master);
    if (service != NULL) {
        return service_option_reload(service, name, text, ret_why);
    }
    /* On a follower the option takes effect once it leads. */
    if (config_set_live(&master_options_program, options, name, text, ret_why) != GFS_OK) {
        return false;
    }
    take_options(program);
    return true;
}

static void on_credential_read(void *arg, enum gfs_err err, const char *why)
{
    struct program *program = arg;
    audit_credential(program->master.audit, program->options.credential, err, why);
}

static void on_reload(int signo, void *arg)
{
    struct program *program = arg;
    if (program->master.leave.begun) {
        return;
    }
    reload_run(&program->reload);
    credential_renew(&program->watch);
}

static bool prepare_reload(struct program *program, int argc, char **argv)
{
    program->reload = (struct reload){
        .program = &master_options_program,
        .argc = argc,
        .argv = argv,
        .now = &program->read,
        .next = &program->read_again,
        .apply = apply_option,
        .arg = program,
    };
    enum gfs_err err = reload_init(&program->reload, &program->options);
    return err == GFS_OK ? true : master_complain("options", err, NULL);
}

/* ---- credentials --------------------------------------------------------------------------- */

static struct credential_wanted wanted_credential(const struct master_options *options)
{
    bool serves = options->backup[0] == '\0' && options->restore[0] == '\0';
    return (struct credential_wanted){
        .file = options->credential,
        .role = AUTH_ROLE_MASTER,
        .listen = serves ? options->listen : "",
        .http = serves ? options->http : "",
        .insecure = options->insecure,
        .switching = (enum auth_switching)options->switching,
    };
}

static bool take_squash(struct program *program)
{
    return auth_squash_parse(program->options.root_squash, &program->master.squash)
               ? true
               : master_complain("root_squash", GFS_ERR_INVAL, SQUASH_WRONG);
}

static bool open_credential(struct master_options *options)
{
    const struct credential_wanted wanted = wanted_credential(options);
    char detail[CREDENTIAL_DETAIL_BYTES];
    enum gfs_err err = credential_open(&wanted, &options->auth, detail);
    if (renewal_extend_master(options->auth)) {
        credential_log_renewal(GFS_OK, "this master");
    }
    return err == GFS_OK ? true : master_complain("credential", err, detail);
}

static bool lacks_data_key(const struct master_options *options)
{
    return options->require_encryption && options->data_key[0] == '\0' &&
           options->data_key_command[0] == '\0';
}

static struct data_key_wanted wanted_data_key(const struct master_options *options)
{
    return (struct data_key_wanted){
        .dir = options->data,
        .content = "meta",
        .file = options->data_key,
        .command = options->data_key_command,
    };
}

static bool open_data_key(struct program *program)
{
    const struct master_options *options = &program->options;
    const struct data_key_wanted wanted = wanted_data_key(options);
    if (lacks_data_key(options)) {
        return master_complain("data key", GFS_ERR_INVAL, KEY_MISSING);
    }
    char detail[DATA_KEY_DETAIL_BYTES];
    enum gfs_err err = data_key_open(&wanted, &program->seal, detail);
    return err == GFS_OK ? true : master_complain("data key", err, detail);
}

/* ---- a full disk --------------------------------------------------------------------------- */

static bool is_full(const char *path)
{
    struct statvfs fs;
    return statvfs(path, &fs) == 0 && (uint64_t)fs.f_bavail * fs.f_frsize < SPACE_MIN_BYTES;
}

static bool is_to_stop(void)
{
    sigset_t pending;
    return sigpending(&pending) == 0 &&
           (sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1);
}

/* A master that begins anew on a full disk cannot open its database. The others of its group go on;
 * it waits for space, as a running one does, and is one of them again then. */
static void wait_for_space(struct program *program)
{
    const char *path = program->master.dir.path;
    log_event(LOG_WARN, "no_space", "path=\"%s\" action=\"waits for space\"", path);
    while (is_full(path) && !is_to_stop()) {
        poll(NULL, 0, SPACE_POLL_MS);
    }
    if (!is_to_stop()) {
        group_begin_anew(program->argv);
    }
}

/* ---- life ---------------------------------------------------------------------------------- */

static bool start_loop(struct program *program)
{
    struct loop **loop = &program->master.loop;
    signal(SIGPIPE, SIG_IGN);
    daemon_hold_signals();
    /* The database has no other copy: better to exit than to compact a table with a part
     * missing. */
    if (kv_fault_tell() != GFS_OK)
        log_event(LOG_WARN, "no_proc",
                  "hint=\"disk read errors in mapped tables will not be reported\"");
    program->watch = (struct credential_watch){.on_read = on_credential_read, .arg = program};
    enum gfs_err err = loop_new("meta", loop);
    if (err == GFS_OK) {
        err = loop_on_signal(*loop, SIGTERM, on_signal, program);
    }
    if (err == GFS_OK) {
        err = loop_on_signal(*loop, SIGINT, on_signal, program);
    }
    if (err == GFS_OK) {
        err = loop_on_signal(*loop, SIGHUP, on_reload, program);
    }
    if (err == GFS_OK) {
        err = credential_watch_begin(&program->watch, *loop, program->options.auth);
    }
    return err == GFS_OK ? true : master_complain("loop", err, NULL);
}

static void on_elected(void *arg)
{
    struct program *program = arg;
    probe_begin(&program->probe);
}

static bool start_probe(struct program *program)
{
    program->master.on_elected = on_elected;
    enum gfs_err err = probe_init(&program->probe, &program->master);
    return err == GFS_OK ? true : master_complain("network", err, NULL);
}

static bool start_renewer(struct program *program)
{
    enum gfs_err err = renewer_new(program->options.auth, rpc_server_addr(program->master.server),
                                   credential_log_renewal, &program->renewer);
    return err == GFS_OK ? true : master_complain("credential", err, NULL);
}

static bool run(struct program *program)
{
    struct master *master = &program->master;
    struct descriptors at_start;
    descriptors_raise();
    program->master.slow.tell = metrics_log_slow;
    take_options(program);
    if (!plan_descriptors(program, &at_start) || !start_loop(program) || !open_dir(program) ||
        !ends_recover(&program->options) || !open_audit(program) || !master_open(master) ||
        !limit_descriptors(program) || !open_http(program) || !master_serve(master) ||
        !start_renewer(program) || !start_probe(program)) {
        return false;
    }
    malloc_trim(0); /* what LevelDB needed to replay its log */
    program->pages.web.addr = rpc_server_addr(master->server);
    char text[1024];
    config_describe(&master_options_program, &program->options, text, sizeof(text));
    log_event(LOG_INFO, "serving", "addr=%s version=%s %s", rpc_server_addr(master->server),
              version_number(), text);
    daemon_ready(rpc_server_addr(master->server));
    if (program->http != NULL) {
        daemon_http(http_addr(program->http));
    }
    daemon_let_signals();
    loop_run(master->loop);
    daemon_hold_signals(); /* their handlers go with the loop */
    return !program->failed;
}

/* --check-config */
static bool check_here(const void *values, char ret_why[CONFIG_WHY_BYTES])
{
    const struct master_options *options = values;
    const struct startup_needs needs = {
        .role = MASTER_ROLE,
        .marker = DATA_MARKER,
        .conn_max = options->conn_max,
        .credential = wanted_credential(options),
        .data_key = wanted_data_key(options),
    };
    if (lacks_data_key(options)) {
        snprintf(ret_why, CONFIG_WHY_BYTES, KEY_MISSING);
        return false;
    }
    struct auth_squash squash;
    if (!auth_squash_parse(options->root_squash, &squash)) {
        snprintf(ret_why, CONFIG_WHY_BYTES, SQUASH_WRONG);
        return false;
    }
    struct daemon_dir dir;
    return startup_check(&needs, &dir, ret_why) && check_config_master(options, &dir, ret_why);
}

static void release_options(struct program *program)
{
    auth_free(program->options.auth);
    seal_free(program->seal);
    config_release(&master_options_program, &program->options);
    reload_release(&program->reload);
}

/* The constructor of libjose uses libcrypto, whose allocator cannot be replaced afterwards. */
__attribute__((section(".preinit_array"),
               used)) static void (*const shelter_first)(void) = auth_shelter_keys;

int main(int argc, char **argv)
{
    group_restore_process(argv);
    daemon_log();
    struct config_program checked = master_options_program;
    checked.check_here = check_here;
    static struct program program; /* too large for a small stack */
    program.argv = argv;
    program.master.dir.lock_fd = -1;
    struct master_options *options = &program.options;
    switch (config_parse(&checked, argc, argv, options)) {
    case CONFIG_RUN:
        break;
    case CONFIG_EXIT_OK:
        return 0;
    case CONFIG_EXIT_USAGE:
        return 2;
    }
    program.master.options = options;
    /* The filter survives exec. If it blocks the key command, that should fail now, not at a
     * restart. */
    if (options->seccomp && !group_has_begun_anew()) {
        confine(CONFINE_MAY_RUN_PROGRAMS);
    }
    if (!prepare_reload(&program, argc, argv) || !take_squash(&program) ||
        !open_credential(options) || !open_data_key(&program)) {
        release_options(&program);
        return 1;
    }
    program.master.events = (struct master_events){on_failed, on_anew, on_left, &program};
    /* Metadata grows and shrinks in small pieces: few arenas, no trimming on every free. */
    mallopt(M_ARENA_MAX, 4);
    mallopt(M_TRIM_THRESHOLD, 256 << 20);
    bool rebuild = ends_wants_rebuild(options);
    bool ok = options->backup[0] != '\0'          ? ends_backup(options)
              : options->restore[0] != '\0'       ? ends_restore(options)
              : rebuild && !ends_rebuild(options) ? false
                                                  : run(&program);
    web_release(&program.pages.web);
    masters_seen_release(&program.pages.masters);
    http_free(program.http);
    probe_release(&program.probe);
    renewer_free(program.renewer);
    credential_watch_end(&program.watch);
    master_release(&program.master);
    rpc_stats_free(program.master.stats);
    audit_free(program.master.audit);
    daemon_dir_release(&program.master.dir);
    release_options(&program);
    if (!ok && group_has_begun_anew() && is_full(program.master.dir.path)) {
        wait_for_space(&program);
        return 0;
    }
    return ok ? 0 : 1;
}
