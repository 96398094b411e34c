/*
 * The command: chooses addresses and options, starts the masters and then the chunkservers, waits
 * until the cluster accepts writes, and supervises it.
 *
 * HOME/master.addr lists the masters' addresses. A group needs them at every start, because its
 * members cannot move; for a single master the file is only a convenience for scripts.
 */
#include "serve.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/loop/loop.h"
#include "common/process/process.h"
#include "gfs_limits.h"
#include "layout.h"
#include "served_mount.h"
#include "served_s3.h"
#include "supervisor.h"

#define SERVE_DEFAULT_ADDR  "127.0.0.1:7400"
#define SERVE_GOAL_DEFAULT  3
#define SERVE_POLL_US       20000
#define SERVE_SLOW_START_US 15000000
#define SERVE_FOREIGN_US    3000000
#define SERVE_HEARTBEAT_US  2500000
#define SERVE_CALL_MS       2000

struct serve_role {
    char config[CHILD_PATH_BYTES]; /* empty: there is no file */
    const char *options[CHILD_OPTIONS_MAX + 1];
    int count;
};

struct serve {
    struct ctl *ctl;
    struct layout layout;
    char listen[ADDR_TEXT_MAX_BYTES]; /* numeric */
    char addr_file[CHILD_PATH_BYTES];
    char masters[PORTS_LIST_BYTES];
    char goal[16];
    struct serve_role master, server, s3;
    char s3_listen[ADDR_TEXT_MAX_BYTES];
    struct child *gateway; /* NULL: there is none */
    struct served_mount mount;
    struct served_s3 setup;
};

static enum ctl_exit parse_count(const struct ctl *ctl, const char *label, enum ctl_option option,
                                 int max, int *ret_count)
{
    const char *text = ctl->values[option];
    uint64_t count = 0;
    enum ctl_exit result = text ? number_count(ctl, label, text, 1, (uint64_t)max, &count) : CTL_OK;
    *ret_count = (int)count;
    return result;
}

static enum ctl_exit parse_listen(struct serve *serve)
{
    const struct ctl *ctl = serve->ctl;
    const char *s3 = ctl->values[CTL_OPTION_S3];
    const char *text = ctl_value_or(ctl, CTL_OPTION_LISTEN, SERVE_DEFAULT_ADDR);
    if (addr_resolve(text, GFS_PORT_MASTER_DEFAULT, serve->listen) != GFS_OK) {
        return ctl_usage(ctl, "--listen: invalid address '%s'; write it as " SERVE_DEFAULT_ADDR,
                         text);
    }
    if (addr_is_wildcard(serve->listen)) {
        return ctl_usage(ctl,
                         "--listen %s: name one address of this machine, because clients are "
                         "sent to the chunkservers at that address",
                         text);
    }
    if (s3 != NULL && addr_resolve(s3, PORTS_S3, serve->s3_listen) != GFS_OK) {
        return ctl_usage(ctl, "--s3: invalid address '%s'; write it as 127.0.0.1:%d", s3, PORTS_S3);
    }
    return CTL_OK;
}

static enum ctl_exit load_group_addrs(struct serve *serve)
{
    struct layout *layout = &serve->layout;
    char list[TEXT_LINE_BYTES], *rest = NULL;
    struct text_file file = {.stream = fopen(serve->addr_file, "re"),
                             .buffer = list,
                             .buffer_bytes = sizeof list};
    char *line = file.stream != NULL ? text_file_next(&file) : NULL;
    if (file.stream != NULL) {
        fclose(file.stream);
    }
    for (int i = 0; i < layout->master_count; i++) {
        const char *addr = line != NULL ? strtok_r(i == 0 ? line : NULL, ", \t", &rest) : NULL;
        if (addr == NULL || addr_resolve(addr, 0, layout->children[i].addr) != GFS_OK) {
            return ctl_fail(serve->ctl, "%s must list the addresses of the %d masters",
                            serve->addr_file, layout->master_count);
        }
    }
    const char *first = layout->children[0].addr;
    if (ctl_has(serve->ctl, CTL_OPTION_LISTEN) && addr_port(serve->listen) == 0) {
        ports_replace(serve->listen, addr_port(first), serve->listen);
    }
    if (ctl_has(serve->ctl, CTL_OPTION_LISTEN) && strcmp(serve->listen, first) != 0) {
        return ctl_fail(serve->ctl,
                        "the group of masters in %s keeps its address, %s; leave out --listen",
                        layout->home, first);
    }
    return CTL_OK;
}

static enum ctl_exit choose_addrs(struct serve *serve)
{
    struct layout *layout = &serve->layout;
    struct child *children = layout->children;
    enum ctl_exit result = CTL_OK;
    if (layout->master_count == 1) {
        memcpy(children[0].addr, serve->listen, sizeof serve->listen);
    } else if (layout->is_new) {
        result = ports_assign(serve->ctl, serve->listen, children, layout->master_count);
    } else {
        result = load_group_addrs(serve);
    }
    for (int i = 0; i < layout->master_count && result == CTL_OK; i++) {
        int port = addr_port(children[i].addr);
        bool has_page_port = port != 0 && port + PORTS_PAGE_OFFSET <= PORTS_MAX;
        result = ports_check(serve->ctl, children[i].addr, "choose another with --listen");
        ports_replace(children[i].addr, has_page_port ? port + PORTS_PAGE_OFFSET : 0,
                      children[i].http);
        if (!ports_is_free(children[i].http)) {
            ports_replace(children[i].addr, 0, children[i].http);
        }
    }
    for (int i = layout->master_count; i < layout->child_count; i++) {
        ports_replace(children[0].addr, 0, children[i].addr);
    }
    ports_list(children, layout->master_count, serve->masters);
    return result;
}

static void add_option(struct serve_role *role, const char *name, const char *value)
{
    role->options[role->count++] = name;
    role->options[role->count++] = value;
}

static void init_role(const struct serve *serve, struct serve_role *role, const char *file)
{
    snprintf(role->config, sizeof role->config, "%s/%s", serve->layout.home, file);
    if (access(role->config, F_OK) == 0) {
        add_option(role, "--config", role->config);
    } else {
        role->config[0] = '\0';
    }
    if (ctl_has(serve->ctl, CTL_OPTION_INSECURE)) {
        role->options[role->count++] = "--insecure";
    }
}

static enum ctl_exit choose_options(struct serve *serve)
{
    struct layout *layout = &serve->layout;
    int servers = layout->child_count - layout->master_count;
    init_role(serve, &serve->master, "master.conf");
    init_role(serve, &serve->server, "chunkserver.conf");
    if (!addr_is_loopback(layout->children[0].addr) && serve->master.config[0] == '\0' &&
        !ctl_has(serve->ctl, CTL_OPTION_INSECURE)) {
        return ctl_fail(serve->ctl,
                        "anyone who reaches %s could read and change everything; pass --insecure, "
                        "or set credential in master.conf and chunkserver.conf in %s",
                        layout->children[0].addr, layout->home);
    }
    if (servers < SERVE_GOAL_DEFAULT) {
        snprintf(serve->goal, sizeof serve->goal, "%d", servers);
        add_option(&serve->master, "--goal", serve->goal);
    }
    if (layout->master_count > 1) {
        add_option(&serve->master, "--peers", serve->masters);
    }
    add_option(&serve->server, "--master", serve->masters);
    for (int i = 0; i < layout->child_count; i++) {
        layout->children[i].usual =
            i < layout->master_count ? serve->master.options : serve->server.options;
    }
    return CTL_OK;
}

static bool save_addrs(const struct serve *serve)
{
    char line[PORTS_LIST_BYTES + 1];
    int len = snprintf(line, sizeof line, "%s\n", serve->masters);
    return whole_file_replace(serve->addr_file, 0644, line, (size_t)len);
}

static enum ctl_exit start_daemons(struct serve *serve)
{
    struct layout *layout = &serve->layout;
    int masters = layout->master_count;
    if (masters > 1 && layout->is_new && !save_addrs(serve)) {
        return ctl_fail(serve->ctl, "%s: %s", serve->addr_file, strerror(errno));
    }
    if (supervisor_start(serve->ctl, layout->children, masters) != CTL_OK) {
        return CTL_FAILED;
    }
    if (masters == 1) {
        ports_list(layout->children, 1, serve->masters);
        save_addrs(serve);
    }
    if (supervisor_start(serve->ctl, layout->children + masters, layout->child_count - masters) !=
        CTL_OK) {
        return CTL_FAILED;
    }
    if (!layout_record_servers(layout)) {
        ctl_fail(serve->ctl, "warning: cannot write to %s: %s", layout->home, strerror(errno));
    }
    return CTL_OK;
}

/* The user's own credential may be for another cluster, so it is tried second. */
static struct gfs *connect_within(const struct serve *serve, uint32_t timeout_ms)
{
    struct gfs_options options = {.timeout_ms = timeout_ms, .credential = ""};
    struct gfs *fs = NULL;
    if (gfs_connect(serve->masters, &options, &fs) == GFS_OK) {
        return fs;
    }
    options.credential = serve->ctl->credential;
    bool may_need_one = serve->master.config[0] != '\0';
    return may_need_one && gfs_connect(serve->masters, &options, &fs) == GFS_OK ? fs : NULL;
}

static struct gfs *try_connect(const struct serve *serve)
{
    return connect_within(serve, SERVE_CALL_MS);
}

/* Chunkservers of another cluster wait forever. They may also be somebody else's, so ours get a
 * moment to register. inout_until_us: 0 at first. Prints the error. */
static bool are_refused(const struct serve *serve, struct gfs *fs, uint64_t *inout_until_us)
{
    struct gfs_statfs totals;
    struct gfs_cluster_status status;
    if (gfs_statfs_status(fs, &totals, &status, sizeof status) != GFS_OK ||
        status.foreign_servers == 0) {
        return false;
    }
    if (*inout_until_us == 0) {
        *inout_until_us = clock_now_us() + SERVE_FOREIGN_US;
    }
    if (clock_now_us() < *inout_until_us) {
        return false;
    }
    ctl_fail(serve->ctl, "%s", OUT_SAFE(status.foreign_warning));
    return true;
}

static enum ctl_exit wait_until_ready(struct serve *serve)
{
    struct layout *layout = &serve->layout;
    uint64_t warn_us = clock_now_us() + SERVE_SLOW_START_US, refused_us = 0;
    struct gfs *fs = NULL;
    enum ctl_exit result;
    while ((result = supervisor_check(serve->ctl, layout->children, layout->child_count)) ==
           CTL_OK) {
        fs = fs != NULL ? fs : try_connect(serve);
        if (fs != NULL && layout_is_registered(layout, fs)) {
            break;
        }
        if (fs != NULL && are_refused(serve, fs, &refused_us)) {
            result = CTL_FAILED;
            break;
        }
        if (clock_now_us() > warn_us) {
            warn_us = UINT64_MAX;
            ctl_fail(serve->ctl, "still waiting (%s); the logs are in %s",
                     fs != NULL ? "not all chunkservers have registered" : gfs_last_error(),
                     layout->home);
        }
        clock_sleep_us(SERVE_POLL_US);
    }
    gfs_disconnect(fs);
    return result;
}

/* Without credentials the master ignores owners, but on a mount the kernel does not. */
static void take_root(const struct serve *serve, struct gfs *fs)
{
    struct gfs_attr root;
    uint64_t changed;
    if (geteuid() != 0 && gfs_stat(fs, "/", &root) == GFS_OK && root.uid == 0 &&
        gfs_set_owner(fs, "/", geteuid(), getegid(), false, &changed) != GFS_OK) {
        ctl_fail(serve->ctl, "warning: you may not be able to write to the mount: %s",
                 gfs_last_error());
    }
}

static enum ctl_exit start_mount(struct serve *serve)
{
    if (!ctl_has(serve->ctl, CTL_OPTION_MOUNT)) {
        return CTL_OK;
    }
    struct gfs *fs = try_connect(serve);
    bool is_open = fs != NULL && gfs_credential_end_ms(fs) == 0;
    if (is_open) {
        take_root(serve, fs);
    }
    gfs_disconnect(fs);
    return served_mount_start(&serve->mount, serve->ctl, serve->masters,
                              is_open || serve->master.config[0] == '\0' ? ""
                                                                         : serve->ctl->credential);
}

static enum ctl_exit prepare_gateway(struct serve *serve)
{
    struct layout *layout = &serve->layout;
    if (child_check_program(serve->ctl, layout->bin, "gfs-s3") != CTL_OK) {
        return CTL_FAILED;
    }
    init_role(serve, &serve->s3, "s3.conf");
    add_option(&serve->s3, "--master", serve->masters);
    serve->gateway = &layout->children[layout->child_count];
    child_init(serve->gateway, layout->bin, "gfs-s3", layout->home, "s3");
    memcpy(serve->gateway->addr, serve->s3_listen, sizeof serve->s3_listen);
    serve->gateway->is_gateway = true;
    serve->gateway->usual = serve->s3.options;
    return CTL_OK;
}

/* Its port opens last, so a client that can connect finds the key and the buckets. */
static enum ctl_exit start_gateway(struct serve *serve)
{
    const struct ctl *ctl = serve->ctl;
    if (serve->gateway == NULL) {
        return CTL_OK;
    }
    if (served_s3_has_work(&serve->setup, ctl)) {
        struct gfs *fs = connect_within(serve, ctl->timeout_ms);
        enum ctl_exit result = fs != NULL ? served_s3_apply(&serve->setup, ctl, fs,
                                                            serve->layout.home, serve->s3.config)
                                          : ctl_fail(ctl, "%s", gfs_last_error());
        gfs_disconnect(fs);
        if (result != CTL_OK) {
            return result;
        }
    }
    return supervisor_start(ctl, serve->gateway, 1);
}

static void warn_of_full_disks(const struct serve *serve)
{
    struct gfs *fs = try_connect(serve);
    struct gfs_server_info *servers = NULL;
    size_t count = 0;
    if (fs != NULL && gfs_servers(fs, &servers, &count) == GFS_OK) {
        for (size_t i = 0; i < count; i++) {
            if (servers[i].up && servers[i].read_only) {
                ctl_fail(serve->ctl,
                         "warning: chunkserver %s is read-only; free some disk space, or lower "
                         "free_min in %s/chunkserver.conf",
                         OUT_SAFE(servers[i].addr), serve->layout.home);
            }
        }
        gfs_free(servers);
    }
    gfs_disconnect(fs);
}

static void supervise(struct serve *serve)
{
    struct layout *layout = &serve->layout;
    bool restarts = !ctl_has(serve->ctl, CTL_OPTION_NO_RESTART);
    int count = layout->child_count + (serve->gateway != NULL);
    /* The master learns of a full disk from the first heartbeat, not at registration. */
    supervisor_watch(serve->ctl, layout->children, count, restarts,
                     clock_now_us() + SERVE_HEARTBEAT_US);
    if (!supervisor_is_stopping()) {
        warn_of_full_disks(serve);
    }
    supervisor_watch(serve->ctl, layout->children, count, restarts, UINT64_MAX);
}

/* False: there is none. Only s3.conf can turn it off, or turn on HTTPS. */
static bool find_console(const struct serve *serve, char ret_url[CHILD_LINE_BYTES])
{
    if (serve->gateway == NULL) {
        return false;
    }
    snprintf(ret_url, CHILD_LINE_BYTES, "http://%s/_console/", serve->gateway->addr);
    return serve->s3.config[0] == '\0' || child_find_console(serve->gateway, ret_url);
}

static void print_banner(const struct serve *serve, FILE *to)
{
    const struct layout *layout = &serve->layout;
    const struct child *first = &layout->children[0];
    int servers = layout->child_count - layout->master_count;
    char console[CHILD_LINE_BYTES];
    bool has_console = find_console(serve, console);
    if (serve->ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "listen", first->addr);
        out_add_text(object, "master", serve->masters);
        out_add_text(object, "http", first->http);
        out_add_u64(object, "masters", (uint64_t)layout->master_count);
        out_add_u64(object, "servers", (uint64_t)servers);
        if (ctl_has(serve->ctl, CTL_OPTION_MOUNT)) {
            out_add_text(object, "mount", serve->mount.point);
        }
        if (serve->gateway != NULL) {
            out_add_text(object, "s3", serve->gateway->addr);
        }
        if (has_console) {
            out_add_text(object, "console", console);
        }
        out_json_to(to, object);
    } else {
        const char *usual = getenv("GFS_MASTER");
        usual = usual != NULL && usual[0] != '\0' ? usual : SERVE_DEFAULT_ADDR;
        char option[PORTS_LIST_BYTES + 16] = "";
        if (strcmp(usual, serve->masters) != 0) {
            const char *quote = strchr(serve->masters, '[') != NULL ? "'" : "";
            snprintf(option, sizeof option, " --master %s%s%s", quote, serve->masters, quote);
        }
        fprintf(to, "listening on %s\nstatus page: http://%s/\n", first->addr, first->http);
        if (ctl_has(serve->ctl, CTL_OPTION_MOUNT)) {
            fprintf(to, "mounted on %s\n", OUT_SAFE(serve->mount.point));
        }
        if (serve->gateway != NULL) {
            /* Only its configuration file can turn on HTTPS. */
            fprintf(to, "S3 endpoint: %s%s ", serve->s3.config[0] == '\0' ? "http://" : "",
                    serve->gateway->addr);
            if (serve->setup.key.access_key[0] != '\0') {
                fprintf(to, "(access key %s)\n", serve->setup.key.access_key);
            } else {
                fprintf(to, "(get a key with: gfsctl%s s3 key add NAME)\n", option);
            }
        }
        if (has_console) {
            fprintf(to, "S3 console: %s\n", console);
        }
        fprintf(to, "%s and %s; Ctrl-C stops them. Try in another terminal:\n",
                OUT_COUNT(layout->master_count, "master"), OUT_COUNT(servers, "chunkserver"));
        fprintf(to, "  echo hello | gfsctl%s put --force - /hello.txt\n", option);
        fprintf(to, "  gfsctl%s cat /hello.txt\n", option);
    }
}

/* One write, so that a script never reads half of the banner. */
static enum ctl_exit announce(const struct serve *serve)
{
    char *text = NULL;
    size_t len = 0;
    FILE *stream = open_memstream(&text, &len);
    if (stream != NULL) {
        print_banner(serve, stream);
        fclose(stream);
    }
    if (len > 0) {
        log_stdout("%.*s", (int)len - 1, text);
    }
    free(text);
    return len > 0 ? CTL_OK : ctl_fail(serve->ctl, "out of memory");
}

static enum ctl_exit run_cluster(struct serve *serve)
{
    const struct ctl *ctl = serve->ctl;
    struct layout *layout = &serve->layout;
    snprintf(serve->addr_file, sizeof serve->addr_file, "%s/master.addr", layout->home);
    if (choose_addrs(serve) != CTL_OK || choose_options(serve) != CTL_OK) {
        return CTL_FAILED;
    }
    if (ctl_has(ctl, CTL_OPTION_MOUNT) &&
        served_mount_prepare(&serve->mount, ctl, layout, ctl->values[CTL_OPTION_MOUNT]) != CTL_OK) {
        return CTL_FAILED;
    }
    if (ctl_has(ctl, CTL_OPTION_S3) && prepare_gateway(serve) != CTL_OK) {
        return CTL_FAILED;
    }
    log_start_writer(); /* a stalled terminal must not delay a start, restart or stop */
    supervisor_catch_signals();
    if (start_daemons(serve) == CTL_OK && wait_until_ready(serve) == CTL_OK &&
        start_mount(serve) == CTL_OK && start_gateway(serve) == CTL_OK &&
        announce(serve) == CTL_OK) {
        supervise(serve);
    }
    enum ctl_exit result = supervisor_is_stopping() ? CTL_OK : CTL_FAILED;
    supervisor_stop(ctl, serve->gateway, serve->gateway != NULL);
    served_mount_stop(&serve->mount, ctl);
    /* Masters first, so that they do not begin to repair the loss of the chunkservers. */
    supervisor_stop(ctl, layout->children, layout->master_count);
    supervisor_stop(ctl, layout->children + layout->master_count,
                    layout->child_count - layout->master_count);
    return result;
}

static enum ctl_exit serve_run(struct ctl *ctl)
{
    int masters = 0, servers = 0;
    if (parse_count(ctl, "--masters", CTL_OPTION_MASTERS, PORTS_MASTERS_MAX, &masters) != CTL_OK ||
        parse_count(ctl, "--servers", CTL_OPTION_SERVERS, LAYOUT_SERVERS_MAX, &servers) != CTL_OK) {
        return CTL_USAGE;
    }
    if (masters > 0 && masters % 2 == 0) {
        return ctl_usage(ctl, "--masters must be 1, 3, 5, 7 or 9");
    }
    if (ctl->master != NULL) {
        return ctl_usage(ctl, "serve has no --master; use --listen ADDR:PORT or --masters N");
    }
    struct serve *serve = ctl_alloc(sizeof *serve);
    memset(serve, 0, sizeof *serve);
    serve->ctl = ctl;
    enum ctl_exit result = parse_listen(serve);
    if (result == CTL_OK) {
        result = served_s3_init(&serve->setup, ctl);
    }
    result = result == CTL_OK ? layout_open(&serve->layout, ctl, masters, servers) : result;
    result = result == CTL_OK ? run_cluster(serve) : result;
    layout_release(&serve->layout);
    gfs_s3_key_release(&serve->setup.key);
    free(serve);
    return result;
}

COMMAND("serve", "[--listen ADDR:PORT] [--servers N] [--mount DIR] [--s3 ADDR:PORT] DIR...",
        "run a complete cluster on this machine",
        "Runs a master, three chunkservers and the status page in the foreground, with their data "
        "and logs in DIR. With several DIRs, such as one on each disk, each gets one chunkserver. "
        "A daemon that ends is restarted. Ctrl-C stops all of them, and the next start continues "
        "with their data.\n\n"
        "The daemons read DIR/master.conf, DIR/chunkserver.conf and DIR/s3.conf if these exist. "
        "See docs/reference/serve.md.\n\n"
        "With --s3, $GFS_S3_ACCESS_KEY and $GFS_S3_SECRET_KEY become an admin key.",
        "gfsctl serve data\n"
        "gfsctl serve --s3 127.0.0.1:7490 --bucket photos data\n"
        "gfsctl serve --listen 127.0.0.1:0 --masters 3 --servers 4 trial\n"
        "gfsctl serve /srv/disk1/gfs /srv/disk2/gfs /srv/disk3/gfs",
        (CTL_WITH(LISTEN), CTL_WITH(SERVERS), CTL_WITH(MASTERS), CTL_WITH(INSECURE),
         CTL_WITH(NO_RESTART), CTL_WITH(MOUNT), CTL_WITH(S3), CTL_WITH(BIN), CTL_WITH(NEW_BUCKET),
         CTL_WITH(LOCAL)),
        1, -1, ctl_no_check, serve_run, SET_UP, 1);
