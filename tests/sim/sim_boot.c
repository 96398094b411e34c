/* sim_boot: starts and ends the processes of nodes, as main.c does, without signals or threads. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chunkserver/chunkserver.h"
#include "common/process/config.h"
#include "common/process/daemon.h"
#include "master/cluster/group/group_int.h"
#include "master/master.h"
#include "sim_disk.h"
#include "sim_int.h"
#include "sim_overload.h"

#define BOOT_ARGS_MAX        40u
#define BOOT_ARG_BYTES       160u
#define BOOT_NET_MAX         2u
#define BOOT_AGAIN_MIN_US    (100 * SIM_MS)
#define BOOT_AGAIN_MAX_US    (2 * SIM_S)
#define BOOT_ANEW_MAX_US     (20 * SIM_MS)
#define BOOT_TRIES_MAX       50u
#define BOOT_GROUP_DRIFT_PPM 45000
#define BOOT_UNEVEN_ONE_IN   7u
#define BOOT_GROUPS          20u /* of 100 clusters: a group of masters */
#define BOOT_GROUPS_5        5u  /* and of these, one of five */

/* What the process has made. */
struct sim_boot {
    struct sim_node *node;
    /* master */
    struct master master;
    struct loop_task leave; /* fn: it was told to */
    struct master_options master_options;
    char meta_path[SIM_PATH_MAX];
    /* chunkserver */
    struct cs_options cs_options;
    struct daemon_dir dir;
    struct chunkserver *cs;
};

/* A command line, in the making. */
struct boot_args {
    const struct config_program *program;
    int count;
    char *argv[BOOT_ARGS_MAX];
    char text[BOOT_ARGS_MAX][BOOT_ARG_BYTES];
};

/* The same for every start of a node in one run: drawn once. */
static struct {
    struct boot_args master, server;
    uint32_t lease_ms, margin_ms;
    const char *data_log;
    uint64_t data_db_max_bytes; /* less than the option allows: databases are to come and go */
    uint32_t failures;
    bool keeps_trash;
    uint32_t led_term; /* of the last master that served */
    char masters[BOOT_ARG_BYTES - 16];
} boot;

/* ---- options --------------------------------------------------------------------------------- */

static void args_name(struct boot_args *args)
{
    char *text = args->text[args->count];

    snprintf(text, BOOT_ARG_BYTES, "%s", args->program->name);
    args->argv[args->count++] = text;
}

static void args_add(struct boot_args *args, const char *name, const char *value)
{
    char *text = args->text[args->count];

    assert(args->count < (int)BOOT_ARGS_MAX - 1);
    snprintf(text, BOOT_ARG_BYTES, "--%s=%s", name, value);
    for (char *at = text; *at && *at != '='; at++)
        *at = *at == '_' ? '-' : *at;
    args->argv[args->count++] = text;
}

/* Options that a program does not have are left out. */
static void args_number(struct boot_args *args, const char *name, uint64_t value)
{
    char text[24];

    snprintf(text, sizeof(text), "%llu", (unsigned long long)value);
    for (size_t i = 0; i < args->program->option_count; i++)
        if (strcmp(args->program->options[i].name, name) == 0)
            args_add(args, name, text);
}

static uint64_t draw(uint64_t from, uint64_t to)
{
    return sim_between(SIM_STREAM_PLAN, from, to);
}

/* Kept for as long as the run, or for moments or until space is short, or not at all. */
static void draw_trash(struct boot_args *args)
{
    uint64_t what = draw(0, 9);

    boot.keeps_trash = what < 5;
    args_number(args, "trash_s", boot.keeps_trash ? 100000 : what < 8 ? draw(1, 10) : 0);
    args_number(args, "trash_free_min", boot.keeps_trash ? 0 : draw(0, 100));
}

bool sim_keeps_trash(void)
{
    return boot.keeps_trash;
}

/* Clusters hold so little that only the least margin and one large disk make many chunks move. */
static bool is_uneven(void)
{
    return sim->options.seed % BOOT_UNEVEN_ONE_IN == 0;
}

static void draw_master_options(void)
{
    struct boot_args *args = &boot.master;

    args->program = &master_options_program;
    args_name(args);
    args_add(args, "data", "/m"); /* each has its own */
    args_number(args, "net_threads", draw(0, BOOT_NET_MAX));
    args_number(args, "goal", sim->server_count < 3 ? sim->server_count : 3);
    args_number(args, "chunk_size", 1u << 20);
    args_number(args, "lease_ms", boot.lease_ms);
    args_number(args, "lease_margin_ms", boot.margin_ms);
    args_number(args, "heartbeat_ms", draw(200, 800));
    args_number(args, "dead_missed", draw(3, 6) * (sim_overload_is_only_fault() ? 10 : 1));
    args_number(args, "set_version_timeout_ms", draw(400, 1500));
    args_number(args, "startup_wait_ms", draw(500, 3000));
    args_number(args, "collect_delay_s", draw(1, 8));
    args_number(args, "collect_quarantine_s", draw(1, 8));
    args_number(args, "collect_unknown_percent", 0); /* no operator confirms */
    args_number(args, "anonymous_ttl_s", draw(60, sim->options.coding ? 60 : 200));
    args_number(args, "repair_grace_s", draw(0, 6));
    args_number(args, "repair_target_rate", 1u << draw(21, 26));
    args_number(args, "repair_copies_server", draw(1, 4));
    args_number(args, "balance_margin", draw(1, is_uneven() ? 1 : 12));
    args_number(args, "heat_reads_s", 1);
    args_number(args, "heat_cool_s", draw(1, 4));
    args_number(args, "slow_ms", draw(22, 60));
    args_number(args, "slow_after_s", draw(1, 3));
    args_number(args, "spares_after", sim->options.seed / 2 % 3); /* runs are short here */
    args_number(args, "lazy_lengths_after", sim->options.seed / 3 % 4);
    args_number(args, "code_retry_leases", work_scene_retry_leases());
    args_number(args, "code_min_bytes", sim_coding_min_bytes());
    args_number(args, "code_quiet_max_s", sim->options.seed / 5 % 3);
    if (sim->master_count > 1) {
        args_number(args, "election_ms", draw(150, 1000));
        args_number(args, "log_entries", draw(16, 80));
    }
    draw_trash(args);
}

static void draw_server_options(void)
{
    struct boot_args *args = &boot.server;

    args->program = &cs_options_program;
    args_name(args);
    args_add(args, "data", "/data");
    args_add(args, "master", boot.masters);
    args_number(args, "net_threads", draw(0, BOOT_NET_MAX));
    args_number(args, "store_threads", draw(1, 4));
    args_number(args, "apply_timeout_ms", draw(400, 3000));
    args_number(args, "gap_timeout_ms", draw(100, 1000));
    args_number(args, "report_interval_ms", draw(300, 3000));
    args_number(args, "push_ttl_s", draw(2, 15));
    args_number(args, "free_min", 1u << 20);
    args_number(args, "replay_max", 1u << draw(16, 22));
    args_number(args, "merge_extents", 2 + sim->options.seed / 2 % 3);
    args_number(args, "merge_idle_ms", 100u << sim->options.seed % 5);
    boot.data_db_max_bytes = 1u << draw(19, 23);
    boot.data_log = (const char *const[]){"leveldb", "segment", ""}[draw(0, 2)];
}

/* ---- the cluster ----------------------------------------------------------------------------- */

static void draw_clock(struct sim_node *node, uint64_t base_us)
{
    /* Two clocks drift apart by twice that: together at most the margin in one lease. */
    int64_t most_ppm = (int64_t)boot.margin_ms * 1000000 / boot.lease_ms / 2 * 8 / 10;

    /* And those of masters by a tenth: see raft_node_leads_until_ms. */
    if (node->role == SIM_MASTER && sim->master_count > 1 && most_ppm > BOOT_GROUP_DRIFT_PPM)
        most_ppm = BOOT_GROUP_DRIFT_PPM;
    node->clock_base_us = base_us;
    node->clock_since_us = sim->now_us;
    node->suspended_us = 0;
    node->drift_ppm = 0;
    if (!sim->options.no_faults && sim_chance(SIM_STREAM_PLAN, 700))
        node->drift_ppm = (int64_t)draw(0, (uint64_t)(2 * most_ppm)) - most_ppm;
    node->wall_offset_ms = (int64_t)draw(0, 10000) - 5000;
}

static void node_init(enum sim_role role, uint8_t number)
{
    struct sim_node *node = &sim->nodes[sim->node_count];
    uint8_t racks = (uint8_t)(sim->options.racks ? sim->options.racks : 3);

    node->role = role;
    node->number = number;
    node->index = sim->node_count++;
    snprintf(node->name, sizeof(node->name), "%c%u", "msc"[role], number);
    snprintf(node->ip, sizeof(node->ip), "10.0.%u.%u", role, number + 1);
    snprintf(node->addr, sizeof(node->addr), "10.0.%u.%u:%u", role, number + 1, 7400 + role);
    snprintf(node->rack, sizeof(node->rack), "r%u", number % racks);
    if (role == SIM_SERVER && sim->options.seed % 3 == 0 && sim->options.racks == 0) {
        /* Servers share two or three machines, in one or two racks. */
        uint8_t host = number % (sim->options.seed % 9 == 0 ? 2 : 3);
        snprintf(node->host, sizeof(node->host), "h%u", host);
        snprintf(node->rack, sizeof(node->rack), "r%u", sim->options.seed % 4 == 0 ? host % 2 : 0);
    }
    node->machine_up = true;
    node->random_state = sim_random(SIM_STREAM_PLAN);
    draw_clock(node, draw(SIM_S, 100000 * SIM_S));
}

/* Most clusters have one. */
static uint32_t draw_masters(void)
{
    uint64_t what = sim_below(SIM_STREAM_GROUP, 100);

    return what < BOOT_GROUPS_5 ? 5 : what < BOOT_GROUPS ? 3 : 1;
}

static void init_masters(void)
{
    size_t used = 0;

    sim->master_count = sim->options.masters ? sim->options.masters : draw_masters();
    for (uint8_t i = 0; i < sim->master_count; i++) {
        node_init(SIM_MASTER, i);
        used += (size_t)snprintf(boot.masters + used, sizeof(boot.masters) - used, "%s%s",
                                 i ? "," : "", sim->nodes[i].addr);
    }
}

void sim_boot_init(void)
{
    uint32_t servers = sim->options.servers, clients = sim->options.clients;

    memset(&boot, 0, sizeof(boot));
    boot.lease_ms = (uint32_t)draw(1500, sim->options.coding ? 3000 : 6000);
    boot.margin_ms = (uint32_t)draw(boot.lease_ms / 10, boot.lease_ms / 3);
    sim->server_count = servers ? servers : sim_chance(SIM_STREAM_PLAN, 700) ? 4 : 3 + draw(0, 2);
    sim->client_count = clients ? clients : 1 + (uint32_t)draw(0, 2);
    assert(sim->server_count <= SIM_SERVERS_MAX && sim->client_count <= SIM_CLIENTS_MAX);
    init_masters();
    for (uint8_t i = 0; i < sim->server_count; i++)
        node_init(SIM_SERVER, i);
    for (uint8_t i = 0; i < sim->client_count; i++)
        node_init(SIM_CLIENT, i);
    for (uint32_t i = 0; i < sim->master_count + sim->server_count; i++)
        sim->nodes[i].disk = sim_disk_new(&sim->nodes[i]);
    if (is_uneven())
        sim_server(sim->server_count - 1)->disk->capacity_bytes *= 8;
    draw_master_options();
    draw_server_options();
}

struct sim_node *sim_master_at(uint32_t i)
{
    assert(i < sim->master_count);
    return &sim->nodes[i];
}

const char *sim_masters(void)
{
    return boot.masters;
}

/* Of those that think they lead only the last one elected does, also when it has ended since. */
struct sim_node *sim_master(void)
{
    struct sim_node *found = &sim->nodes[0];

    for (uint32_t i = 0; i < sim->master_count && sim->master_count > 1; i++) {
        const struct sim_boot *self = sim->nodes[i].boot;

        if (!sim_service_of(&sim->nodes[i]))
            continue;
        found = &sim->nodes[i];
        boot.led_term = self->master.group->lead_term;
    }
    return found;
}

void sim_forget_terms(void)
{
    boot.led_term = 0;
}

struct sim_node *sim_server(uint32_t i)
{
    assert(i < sim->server_count);
    return &sim->nodes[sim->master_count + i];
}

struct sim_node *sim_client(uint32_t i)
{
    assert(i < sim->client_count);
    return &sim->nodes[sim->master_count + sim->server_count + i];
}

struct service *sim_service_of(const struct sim_node *node)
{
    const struct master *master = node->boot ? &node->boot->master : NULL;

    if (!master || master->lost || (master->group && master->group->lead_term < boot.led_term))
        return NULL;
    return master->resignation.began_ms == 0 ? master->service : NULL;
}

struct namespace *sim_namespace_of(const struct sim_node *node)
{
    return sim_service_of(node) ? node->boot->master.metadata.ns : NULL;
}

struct namespace *sim_memory_of(const struct sim_node *node)
{
    const struct group *group = sim_group_of(node);

    if (!node->boot || (group && !group->led && (group->follow.writing || group->follow.out)))
        return NULL;
    return node->boot->master.resignation.began_ms == 0 ? node->boot->master.metadata.ns : NULL;
}

struct journal *sim_journal_of(const struct sim_node *node)
{
    return node->boot ? node->boot->master.journal : NULL;
}

struct kv *sim_kv_of(const struct sim_node *node)
{
    return node->boot ? node->boot->master.kv : NULL;
}

struct group *sim_group_of(const struct sim_node *node)
{
    return node->boot ? node->boot->master.group : NULL;
}

struct chunkserver *sim_chunkserver_of(const struct sim_node *node)
{
    return node->boot ? node->boot->cs : NULL;
}

/* ---- ends of processes ----------------------------------------------------------------------- */

static void boot_again(void *arg)
{
    sim_boot(arg);
}

static void exit_now(void *arg)
{
    struct sim_node *node = arg;

    if (!node->up)
        return;
    sim_crash(node, false);
    sim_after(NULL, draw(BOOT_AGAIN_MIN_US, BOOT_AGAIN_MAX_US), "again", boot_again, node);
}

/* It executes itself. */
static void begin_anew(void *arg)
{
    struct sim_node *node = arg;

    if (!node->up)
        return;
    sim_crash(node, false);
    sim_after(NULL, draw(1, BOOT_ANEW_MAX_US), "again", boot_again, node);
}

/* The process gives up: its supervisor starts it again. */
static void process_exits(struct sim_node *node, const char *why)
{
    sim_trace("exit: %s", why);
    if (sim->healed && ++boot.failures > BOOT_TRIES_MAX)
        sim_fail("%s does not stay up: %s", node->name, why);
    sim_after(NULL, 0, "exit", exit_now, node);
}

void sim_crash(struct sim_node *node, bool power)
{
    assert(node->up && sim->current != node);
    sim_trace("%s %s", power ? "power cut of" : "kill of", node->name);
    sim_mix(node->index * 2u + power);
    node->up = false;
    node->crashes++;
    node->machine_up = !power;
    node->paused_until_us = 0;
    sim_net_node_ended(node, power);
    sim_rpc_node_ended(node);
    sim_task_drop_all(node);
    sim_drop_events(node);
    node->incarnation++;
    node->boot = NULL;
    if (node->disk)
        sim_disk_crash(node->disk, power);
}

/* ---- the data directory ---------------------------------------------------------------------- */

static void open_dir(struct sim_node *node, struct daemon_dir *ret_dir)
{
    ret_dir->lock_fd = -1;
    snprintf(ret_dir->path, sizeof(ret_dir->path), "/%s", node->name);
    if (uuid_is_zero(node->server_id))
        uuid_make(node->server_id);
    memcpy(ret_dir->server_id, node->server_id, GFS_UUID_BYTES);
    memcpy(ret_dir->cluster_id, node->cluster_id, GFS_UUID_BYTES);
    ret_dir->term = node->term;
}

void sim_forget_ids(struct sim_node *node)
{
    memset(node->server_id, 0, sizeof(node->server_id));
    memset(node->cluster_id, 0, sizeof(node->cluster_id));
}

/* ---- masters --------------------------------------------------------------------------------- */

static void on_failed(void *arg)
{
    struct sim_boot *self = arg;

    process_exits(self->node, "the master failed");
}

static void on_anew(void *arg)
{
    struct sim_boot *self = arg;

    sim_trace("begins anew");
    sim_after(NULL, 0, "anew", begin_anew, self->node);
}

static void on_left(void *arg)
{
    struct sim_boot *self = arg;

    sim_trace("has left");
    sim_after(NULL, 0, "left", exit_now, self->node);
}

static void leave_task(struct loop_task *task)
{
    struct sim_boot *self = (struct sim_boot *)((char *)task - offsetof(struct sim_boot, leave));

    if (master_leave(&self->master) != GFS_OK)
        sim_fail("%s cannot end in order", self->node->name);
}

void sim_leave(struct sim_node *node)
{
    struct sim_boot *self = node->boot;

    if (!self || !self->master.server || self->leave.fn)
        return;
    sim_trace("%s is told to end", node->name);
    self->leave.fn = leave_task;
    loop_post(self->master.loop, &self->leave);
}

static enum gfs_err boot_master(struct sim_boot *self)
{
    struct master *master = &self->master;
    char detail[GROUP_DETAIL_BYTES] = "";
    enum gfs_err err = loop_new("meta", &master->loop);

    if (err != GFS_OK)
        return err;
    open_dir(self->node, &master->dir);
    snprintf(self->meta_path, sizeof(self->meta_path), "/%s/meta", self->node->name);
    self->master_options.data = master->dir.path;
    self->master_options.listen = self->node->addr;
    if (sim->master_count > 1)
        self->master_options.peers = boot.masters;
    else /* as if each life were another leader of a group */
        self->master_options.term = self->node->incarnation;
    master->options = &self->master_options;
    master->events = (struct master_events){on_failed, on_anew, on_left, self};
    master->meta_path = self->meta_path;
    master->cut_at_once = 1;
    if (sim_has_users() &&
        token_mint_new(loop_now_ms(), sim_token_key_ms(self->master_options.token_key_s),
                       self->master_options.heartbeat_ms * self->master_options.dead_missed,
                       &master->mint) != GFS_OK)
        sim_fail("%s has no keys for tokens", self->node->name);
    err = group_take_state(master->dir.path, detail);
    if (err == GFS_ERR_IO && self->node->disk->had_failure)
        return err; /* the next start goes on with it */
    if (err != GFS_OK)
        sim_fail("%s cannot take the state that it has copied: %s", self->node->name, detail);
    if (!master_open(master) || !master_serve(master))
        return GFS_ERR_IO;
    return loop_start(master->loop);
}

/* One that is elected waits for its disk and for the others; one that resigns, for its threads. */
bool sim_boot_may_wait(const struct loop *loop)
{
    const struct sim_boot *self = sim_loop_node(loop)->boot;

    return self && loop == self->master.loop && self->master.group && !self->master.serves;
}

/* ---- chunkservers ---------------------------------------------------------------------------- */

static void on_stopped(void *arg)
{
    struct sim_boot *self = arg;

    process_exits(self->node, "chunkserver stopped");
}

static enum gfs_err boot_server(struct sim_boot *self)
{
    char detail[512] = "";
    struct chunkserver *cs;
    enum gfs_err err;

    self->cs_options.listen = self->node->addr;
    self->cs_options.rack = self->node->rack;
    self->cs_options.host = self->node->host;
    self->cs_options.labels = self->node->number % 2 ? "" : "odd";
    self->cs_options.data_db_max_bytes = boot.data_db_max_bytes;
    /* Where there are many, they are closed and opened again all the time. */
    self->cs_options.data_dbs_open = boot.data_db_max_bytes <= 1u << 20 ? 1 : 64;
    /* With "" the servers differ, and each stays as it began. */
    self->cs_options.data_log = boot.data_log[0]        ? boot.data_log
                                : self->node->index % 2 ? "segment"
                                                        : "";
    open_dir(self->node, &self->dir);
    err = chunkserver_new(&self->cs_options, &self->dir, &cs, detail);
    if (err == GFS_OK)
        err = chunkserver_start(cs, on_stopped, self, detail);
    if (err == GFS_OK)
        self->cs = cs;
    else
        sim_trace("chunkserver: %s", detail);
    return err;
}

/* ---- start ----------------------------------------------------------------------------------- */

static void parse(struct boot_args *args, void *ret_options)
{
    if (config_parse(args->program, args->count, args->argv, ret_options) != CONFIG_RUN)
        sim_fail("%s refuses its options", args->program->name);
}

static void main_task(void *arg)
{
    struct sim_boot *self = arg;
    enum gfs_err err = GFS_OK;

    if (self->node->role == SIM_MASTER) {
        parse(&boot.master, &self->master_options);
        err = boot_master(self);
    } else if (self->node->role == SIM_SERVER) {
        parse(&boot.server, &self->cs_options);
        err = boot_server(self);
    } else if (self->node->crashes > 0) {
        work_client_back(self->node);
    }
    if (err != GFS_OK)
        process_exits(self->node, gfs_err_name(err));
    else
        sim_trace("up");
}

void sim_boot(struct sim_node *node)
{
    struct sim_boot *self;

    if (node->up)
        return;
    self = calloc(1, sizeof(*self));
    assert(self);
    sim_trace("start of %s", node->name);
    self->node = node;
    node->boot = self;
    node->up = true;
    node->agreed_offset_ms = 0;
    if (!node->machine_up) {
        node->machine_up = true;
        draw_clock(node, draw(SIM_S, 60 * SIM_S));
        sim_net_kick();
    }
    sim_spawn(node, "main", main_task, self);
}
