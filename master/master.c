/* master: how it starts, alone or in a group. See master.h. */
#include "master.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/kv/kv.h"
#include "common/metrics/metrics.h"
#include "common/token/token.h"
#include "gfs_facts.h"
#include "master/chunks/lease/lease.h"
#include "master/cluster/copies/copies.h"
#include "master/cluster/lineage/lineage_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/cluster/shadow/shadow.h"
#include "master/fs/image/images.h"

#define DAMAGE_ALONE                                                          \
    "; check the disk, keep this directory, and start with a new --data and " \
    "--rebuild-from-chunkservers, or --restore a backup"
#define DAMAGE_IN_GROUP                                                                          \
    "; check the disk, keep this directory, and replace the master: run gfsctl masters remove, " \
    "start it with a new --data, run masters add"

bool master_complain(const char *what, enum gfs_err err, const char *detail)
{
    log_event(LOG_ERROR, "start_failed", "what=\"%s\" err=%s detail=\"%s\"", what,
              gfs_err_name(err), detail != NULL ? detail : gfs_err_text(err));
    return false;
}

struct service *master_service(struct master *master)
{
    if (master->group == NULL) {
        return master->service;
    }
    return atomic_load(&master->lost) ? NULL : atomic_load(&master->serves);
}

/* ---- the database -------------------------------------------------------------------------- */

static bool open_database(struct master *master)
{
    struct kv_options kv_options = {
        .create = uuid_is_zero(master->dir.cluster_id),
        /* In a group, the other masters have whatever this one lost or finds damaged (saved.h). */
        .paranoid = !group_was_here(master->options->data),
        .verify = true,
        .clear = gfs_fact_clear,
        .write_buffer_bytes = 32u << 20,
    };
    struct kv_text text = {""};
    enum gfs_err err = kv_options.paranoid
                           ? kv_check_tail(master->meta_path, text.text, sizeof(text.text))
                           : GFS_OK;
    if (err == GFS_OK) {
        err = kv_open(master->meta_path, &kv_options, &master->kv, &text);
    }
    char detail[sizeof(text.text) + sizeof(DAMAGE_ALONE DAMAGE_IN_GROUP)];
    snprintf(detail, sizeof(detail), "%s%s", text.text,
             err != GFS_ERR_CORRUPT ? ""
             : kv_options.paranoid  ? DAMAGE_ALONE
                                    : DAMAGE_IN_GROUP);
    return err == GFS_OK ? true : master_complain(master->meta_path, err, detail);
}

/* Makes changes durable before anything is served. */
static enum gfs_err commit_now(struct master *master, struct changes *take_changes,
                               enum gfs_err err)
{
    if (err == GFS_OK && !changes_empty(take_changes)) {
        const struct changes *list[1] = {take_changes};
        err = master->backend.commit(master->backend.arg, list, 1);
    }
    changes_release(take_changes);
    return err;
}

/* Makes the root of a new cluster. */
static enum gfs_err format(struct master *master, uint8_t ret_cluster_id[GFS_UUID_BYTES],
                           int64_t now_ms)
{
    struct changes changes;
    changes_init(&changes);
    uuid_make(ret_cluster_id);
    enum gfs_err err = ns_format(master->metadata.ns, ret_cluster_id, now_ms, &changes);
    return commit_now(master, &changes, err);
}

/* Takes ids that no earlier run of the master can have given out. */
static enum gfs_err start_ids(struct master *master)
{
    struct changes changes;
    changes_init(&changes);
    enum gfs_err err = ns_start(master->metadata.ns, &changes);
    return commit_now(master, &changes, err);
}

static uint64_t random_u64(void)
{
    uint8_t uuid[GFS_UUID_BYTES];
    uint64_t value;
    uuid_make(uuid);
    memcpy(&value, uuid + 8, sizeof(value));
    return value ^ ((uint64_t)uuid[0] << 56) ^ ((uint64_t)uuid[1] << 48);
}

static void prepare_memory(struct master *master)
{
    master->metadata.kv = master->kv;
    master->metadata.options = (struct ns_options){
        .seed = random_u64(),
        .goal_default = (uint32_t)master->options->goal,
        .chunk_size_bytes = (uint32_t)master->options->chunk_size,
        .cut_at_once = master->cut_at_once,
    };
}

/* A new leader keeps the memory that it built as a follower, or else loads the database. */
static enum gfs_err fill_memory(struct master *master, char *ret_detail)
{
    struct metadata *metadata = &master->metadata;
    if (metadata->ns != NULL) {
        return GFS_OK;
    }
    if (master->shadow != NULL) {
        shadow_set(master->shadow, NULL);
    }
    return metadata_load(metadata, clock_wall_ms(), ret_detail);
}

static bool load(struct master *master)
{
    master->backend =
        master->group != NULL ? group_backend(master->group) : journal_backend_kv(master->kv);
    char detail[IMAGE_DETAIL_BYTES] = "";
    uint8_t cluster_id[GFS_UUID_BYTES];
    enum gfs_err err = fill_memory(master, detail);
    if (err == GFS_OK) {
        ns_cluster_id(master->metadata.ns, cluster_id);
        err = start_ids(master);
    } else if (err == GFS_ERR_NOT_FOUND && uuid_is_zero(master->dir.cluster_id)) {
        err = format(master, cluster_id, clock_wall_ms());
    }
    if (err != GFS_OK) {
        return master_complain("metadata", err, detail[0] != '\0' ? detail : NULL);
    }
    if (uuid_is_zero(master->dir.cluster_id)) {
        err = stamp_set_cluster(&master->stamp, &master->dir, cluster_id);
        return err == GFS_OK ? true : master_complain("stamp", err, NULL);
    }
    if (memcmp(master->dir.cluster_id, cluster_id, GFS_UUID_BYTES) != 0) {
        return master_complain("metadata", GFS_ERR_OTHER_CLUSTER,
                               "its cluster id differs from STAMP's");
    }
    return true;
}

/* ---- memory and service -------------------------------------------------------------------- */

static void on_journal_failed(void *arg)
{
    struct master *master = arg;
    log_event(LOG_ERROR, "journal_failed", "action=exit");
    service_stop(master->service);
    master->events.on_failed(master->events.arg);
}

/* Takes the next epoch and a range of handles, durably. */
static bool begin_run(struct master *master, uint32_t *ret_epoch)
{
    enum gfs_err err = lineage_load(master->kv, master->metadata.ns, &master->lineage);
    if (err != GFS_OK) {
        return master_complain("metadata", err, "the records of earlier runs");
    }
    uint32_t least = ns_chunkmap(master->metadata.ns)->highest_version >> LEASE_EPOCH_SHIFT;
    if (least < lineage_last_epoch(master->lineage)) {
        least = lineage_last_epoch(master->lineage);
    }
    err = master->group != NULL ? group_epoch_next(master->group, least, ret_epoch)
                                : epoch_next(master->options->data, least, ret_epoch);
    if (err != GFS_OK) {
        return master_complain("EPOCH", err, NULL);
    }
    const struct lineage_start start = {
        .id = random_u64(),
        .random = random_u64(),
        .now_ms = clock_wall_ms(),
        .epoch = *ret_epoch,
        .announced = master->group != NULL, /* a leader leaves its term on the chunkservers */
    };
    struct changes changes;
    changes_init(&changes);
    master->backend = lineage_backend(master->lineage, &master->backend);
    err = commit_now(master, &changes, lineage_begin(master->lineage, &start, &changes));
    return err == GFS_OK ? true : master_complain("metadata", err, NULL);
}

static bool start_service(struct master *master)
{
    struct journal_options journal_options = {0};
    uint32_t epoch = 0;
    if (!begin_run(master, &epoch)) {
        return false;
    }
    if (master->group != NULL) {
        journal_options.commit_max_bytes = GROUP_COMMIT_MAX_BYTES;
    }
    enum gfs_err err = export_log_open(master->kv, &master->export_log);
    if (err != GFS_OK) {
        return master_complain("metadata", err, NULL);
    }
    master->backend = export_log_backend(master->export_log, &master->backend);
    err = journal_new(master->loop, &master->backend, &journal_options, on_journal_failed, master,
                      &master->journal);
    if (err != GFS_OK) {
        return master_complain("journal", err, NULL);
    }
    struct service_parts parts = {
        .options = master->options,
        .kv = master->kv,
        .mint = master->mint,
        .loop = master->loop,
        .ns = master->metadata.ns,
        .window = master->metadata.window,
        .journal = master->journal,
        .random_seed = random_u64(),
        .epoch = epoch,
        .version_offset = (uint32_t)(random_u64() % LEASE_OFFSET_LIMIT),
        .data_dir = master->options->data,
        .export_log = master->export_log,
        .lineage = master->lineage,
        .slow = &master->slow,
        .audit = master->audit,
        .foreign = &master->foreign,
    };
    if (master->group != NULL) {
        parts.group =
            (struct service_group){master->group,     group_leads,          group_confirm,
                                   group_epoch_next,  group_format_readers, group_allows_many_links,
                                   group_visit_peers, group_visit_members};
        parts.registry = shadow_end(master->shadow);
    }
    memcpy(parts.cluster_id, master->dir.cluster_id, GFS_UUID_BYTES);
    err = service_new(&parts, &master->service);
    return err == GFS_OK ? true : master_complain("service", err, NULL);
}

/* ---- the only master ----------------------------------------------------------------------- */

static void alone_on_request(void *arg, struct rpc_request *take_request)
{
    struct master *master = arg;
    if (!grow_takes(&master->grow, take_request)) {
        service_on_request(master->service, take_request);
    }
}

static void alone_on_close(void *arg, struct rpc_conn *conn)
{
    struct master *master = arg;
    service_on_close(master->service, conn);
}

static void on_grown(void *arg)
{
    struct master *master = arg;
    master->events.on_anew(master->events.arg);
}

static void prepare_grow(struct master *master)
{
    master->grow.options = (struct grow_options){
        .loop = master->loop,
        .data_dir = master->options->data,
        .listen = master->options->listen,
        .term = (uint32_t)master->options->term,
        .on_grown = on_grown,
        .arg = master,
    };
}

/* ---- one master of a group ----------------------------------------------------------------- */

static void group_on_request(void *arg, struct rpc_request *take_request)
{
    struct master *master = arg;
    struct service *service = atomic_load(&master->serves);
    if (group_takes(master->group, take_request)) {
        return;
    }
    bool lost = atomic_load(&master->lost);
    if (service != NULL && !lost) {
        rpc_conn_move(take_request->conn); /* hand-overs cost half as much as a stat */
        service_on_request(service, take_request);
    } else if (!lost && shadow_takes(take_request)) {
        shadow_on_request(master->shadow, take_request);
    } else {
        group_redirect(master->group, take_request);
    }
}

static void group_on_close(void *arg, struct rpc_conn *conn)
{
    struct master *master = arg;
    service_on_close(NULL, conn);
    if (atomic_load(&master->serves) == NULL) {
        shadow_on_close(master->shadow, conn);
    }
}

static void on_denied(void *arg, const struct rpc_denied *denied)
{
    struct master *master = arg;
    metrics_log_denied(NULL, denied);
    pthread_mutex_lock(&master->serves_lock);
    struct service *service =
        master->group != NULL ? atomic_load(&master->serves) : master->service;
    if (service != NULL) {
        service_on_denied(service, denied);
    }
    pthread_mutex_unlock(&master->serves_lock);
}

/* Peers that connected before the cluster id was known did not get it, and would wait for it. */
static void tell_cluster(struct master *master, bool is_new)
{
    rpc_server_set_cluster(master->server, master->dir.cluster_id);
    if (is_new) {
        rpc_server_begin_anew(master->server);
    }
}

static void on_news(void *arg, struct group_news *news)
{
    struct master *master = arg;
    struct metadata *metadata = &master->metadata;
    uint32_t loads = metadata->loads;
    if (master->stopping) {
        return;
    }
    metadata_follow(metadata, news, clock_wall_ms());
    if (metadata->damaged) {
        group_mend(master->group);
    }
    if (metadata->loads != loads) {
        shadow_set(master->shadow, metadata->ns);
    }
}

/* It is elected, and has all that was committed in database and memory: a start like any other. */
static void on_lead(void *arg, uint32_t term)
{
    struct master *master = arg;
    if (master->stopping) {
        return;
    }
    bool is_new = uuid_is_zero(master->dir.cluster_id);
    if (!load(master) || !start_service(master)) {
        if (!atomic_load(&master->lost)) {
            master->events.on_failed(master->events.arg);
        }
        return;
    }
    group_set_cluster(master->group, master->dir.cluster_id);
    tell_cluster(master, is_new);
    atomic_store(&master->serves, master->service);
    log_event(LOG_INFO, "leads", "term=%u", term);
    if (master->on_elected != NULL) {
        master->on_elected(master->events.arg);
    }
}

static void anew_task(struct loop_task *task)
{
    struct master *master = container_of(task, struct master, anew);
    master->events.on_anew(master->events.arg);
}

static void on_lost(void *arg)
{
    struct master *master = arg;
    log_event(LOG_WARN, "leads_no_more", "action=\"begins anew\"");
    atomic_store(&master->lost, true);
}

static void on_anew(void *arg)
{
    struct master *master = arg;
    master->anew.fn = anew_task;
    loop_post(master->loop, &master->anew);
}

static void on_group_failed(void *arg)
{
    struct master *master = arg;
    master->events.on_failed(master->events.arg);
}

static void on_standing(void *arg, const struct rpc_standing *standing)
{
    struct master *master = arg;
    rpc_server_set_standing(master->server, standing);
    auth_set_group(master->options->auth, standing->masters);
}

static void on_cluster(void *arg, const uint8_t cluster_id[GFS_UUID_BYTES])
{
    struct master *master = arg;
    if (master->stopping || !uuid_is_zero(master->dir.cluster_id)) {
        return;
    }
    if (stamp_set_cluster(&master->stamp, &master->dir, cluster_id) != GFS_OK) {
        log_event(LOG_WARN, "stamp_failed", "hint=\"tried again at the next start\"");
    }
    tell_cluster(master, true);
}

static void on_format(void *arg, uint32_t metadata_format)
{
    struct master *master = arg;
    stamp_set_format(&master->stamp, &master->dir, metadata_format);
}

static uint64_t as_of_ms(const void *arg)
{
    const struct master *master = arg;
    return group_as_of_ms(master->group);
}

/* Stamps a term once the cluster is known, so that a member that lost its log cannot pass for a
 * single master while its group goes on. */
static bool stamp_group(struct master *master)
{
    bool is_done = master->dir.term != 0 || uuid_is_zero(master->dir.cluster_id);
    master->dir.term = 1;
    enum gfs_err err = is_done ? GFS_OK : daemon_dir_stamp(&master->dir, MASTER_ROLE);
    stamp_begin(&master->stamp, &master->dir);
    return err == GFS_OK ? true : master_complain("stamp", err, NULL);
}

static bool open_group(struct master *master)
{
    struct group_options options = {
        .data_dir = master->options->data,
        .listen = master->options->listen,
        .peers = master->options->peers,
        .join = master->options->join,
        .election_ms = (uint32_t)master->options->election_ms,
        .log_entries = (uint32_t)master->options->log_entries,
        .kv = master->kv,
        .loop = master->loop,
        .auth = master->options->auth,
        .reported_servers = &master->reported_servers,
    };
    struct group_events events = {on_news, on_lead,     master_resign, on_lost,   on_group_failed,
                                  on_anew, on_standing, on_cluster,    on_format, master};
    char detail[GROUP_DETAIL_BYTES];
    if (master->dir.term != 0 && !group_was_here(options.data_dir)) {
        return master_complain("group", GFS_ERR_BAD_FORMAT, GROUP_LOG_LOST);
    }
    if (options.peers[0] == '\0' && options.join[0] == '\0' && !group_was_here(options.data_dir)) {
        return true; /* the only master */
    }
    memcpy(options.cluster_id, master->dir.cluster_id, GFS_UUID_BYTES);
    memcpy(options.server_id, master->dir.server_id, GFS_UUID_BYTES);
    const struct shadow_parts shadow_parts = {
        .loop = master->loop,
        .options = master->options,
        .mint = master->mint,
        .cluster_id = master->dir.cluster_id,
        .foreign = &master->foreign,
        .reported_servers = &master->reported_servers,
        .as_of_ms = as_of_ms,
        .arg = master,
    };
    enum gfs_err err = shadow_new(&shadow_parts, &master->shadow);
    if (err != GFS_OK) {
        return master_complain("memory", err, NULL);
    }
    err = group_new(&options, &events, &master->group, detail);
    if (err == GFS_ERR_CORRUPT) {
        char advice[GROUP_DETAIL_BYTES + sizeof(DAMAGE_IN_GROUP)];
        snprintf(advice, sizeof(advice), "%s" DAMAGE_IN_GROUP, detail);
        return master_complain("group", err, advice);
    }
    return err == GFS_OK ? stamp_group(master)
                         : master_complain("group", err, detail[0] != '\0' ? detail : NULL);
}

static bool start_group(struct master *master)
{
    enum gfs_err err = group_start(master->group);
    return err == GFS_OK ? true : master_complain("group", err, NULL);
}

/* ---- network ------------------------------------------------------------------------------- */

static bool start_net(struct master *master)
{
    struct loop *loops[MASTER_NET_MAX] = {master->group != NULL ? group_loop(master->group)
                                                                : master->loop};
    for (uint64_t i = 0; i < master->options->net_threads; i++) {
        char name[16];
        snprintf(name, sizeof(name), "net%u", (unsigned)i);
        enum gfs_err err = loop_new(name, &master->net[i]);
        if (err == GFS_OK) {
            loops[master->net_count++] = master->net[i];
            err = loop_start(master->net[i]);
        }
        if (err != GFS_OK) {
            return master_complain("network thread", err, NULL);
        }
    }
    struct rpc_identity identity = {.role = GFS_ROLE_MASTER, .auth = master->options->auth};
    memcpy(identity.cluster_id, master->dir.cluster_id, GFS_UUID_BYTES);
    memcpy(identity.peer_id, master->dir.server_id, GFS_UUID_BYTES);
    struct rpc_limits limits = {
        .conn_max = (uint32_t)master->options->conn_max,
        .conn_below = master->conn_below,
        .handshake_threads = cores_usable() - 1,
        .moves_to = master->group != NULL && master->net_count == 0 ? master->loop : NULL,
        .stats = master->stats,
        .slow = &master->slow,
        .audit = audit_requests(master->audit),
        .squash = &master->squash,
        .features = GFS_FEATURE_INODES | GFS_FEATURE_OBJECTS | GFS_FEATURE_NAMES |
                    GFS_FEATURE_CODING | GFS_FEATURE_ENCRYPTION | GFS_FEATURE_VERSIONS |
                    GFS_FEATURE_RETENTION | GFS_FEATURE_TENANTS | GFS_FEATURE_FORMAT_4 |
                    GFS_FEATURE_FORMAT_5,
    };
    struct rpc_events events = {
        .on_request = master->group != NULL ? group_on_request : alone_on_request,
        .on_close = master->group != NULL ? group_on_close : alone_on_close,
        .on_refused = daemon_on_refused,
        .on_connections = conn_limit_note,
        .on_denied = on_denied,
        .on_foreign = master_on_foreign,
        .arg = master,
    };
    prepare_grow(master);
    size_t loop_count = master->net_count > 0 ? master->net_count : 1;
    errno = 0;
    enum gfs_err err = rpc_server_new(master->options->listen, loops, loop_count, &identity,
                                      &limits, &events, &master->server);
    if (err == GFS_OK) {
        struct rpc_standing standing = {.term = (uint32_t)master->options->term,
                                        .follows = master->group != NULL};
        rpc_server_set_standing(master->server, &standing);
        return true;
    }
    char detail[256];
    snprintf(detail, sizeof(detail), "cannot listen on %.100s: %s", master->options->listen,
             errno != 0 ? strerror(errno) : gfs_err_text(err));
    return master_complain(master->options->listen, err, detail);
}

/* ---- life ---------------------------------------------------------------------------------- */

/* A server that has not heard of a new key after so long is down, and told when it registers. */
static bool make_mint(struct master *master)
{
    const struct master_options *options = master->options;
    if (options->auth == NULL) {
        return true;
    }
    enum gfs_err err = token_mint_new(loop_now_ms(), options->token_key_s * 1000,
                                      options->heartbeat_ms * options->dead_missed, &master->mint);
    return err == GFS_OK ? true : master_complain("token keys", err, NULL);
}

bool master_open(struct master *master)
{
    pthread_mutex_init(&master->serves_lock, NULL);
    if (!make_mint(master) || !open_database(master) || !open_group(master)) {
        return false;
    }
    prepare_memory(master);
    return master->group != NULL || (load(master) && start_service(master));
}

bool master_serve(struct master *master)
{
    return start_net(master) && (master->group == NULL || start_group(master));
}
