/* A member of the simulated group: its disk, its network, its state. */
#include <stdlib.h>
#include <string.h>

#include "raft_sim_impl.h"

#define SIM_GROUP 77

const char *sim_address(size_t number)
{
    return (const char *[]){"m1", "m2", "m3", "m4", "m5"}[number];
}

/* ---- effects ------------------------------------------------------------------------------- */
static uint64_t late(struct sim *sim)
{
    if (sim->calm || sim_random(sim, 50) > 0) {
        return 200 + sim_random(sim, 3000);
    }
    return sim_random(sim, sim_random(sim, 4) == 0 ? 2000000 : 100000);
}

/* A message that begins with entry 1 names no entry before it, so it fits every log: also one that
 * was cut since. Only who joins early gets one, and chance seldom holds it up for so long. */
static void keep_echo(struct sim_node *to, const void *bytes, size_t len_bytes)
{
    struct raft_wire_head head;
    struct raft_message message;
    if (!to->sim->echoes || raft_wire_decode(bytes, len_bytes, &head, &message) != GFS_OK) {
        return;
    }
    if (message.type == RAFT_IO_APPEND_ENTRIES && message.append_entries.prev_log_index == 0 &&
        message.append_entries.n_entries > 0) {
        to->echo = realloc(to->echo, len_bytes);
        memcpy(to->echo, bytes, len_bytes);
        to->echo_bytes = len_bytes;
    }
    raft_wire_release(&message);
}

static void on_send(void *arg, uint64_t peer, const char *address, const void *bytes,
                    size_t len_bytes)
{
    struct sim_node *node = arg;
    struct sim *sim = node->sim;
    size_t to = (size_t)(peer - 1) % SIM_MEMBERS_MAX;
    if (to >= sim->members) {
        sim_fail(sim, "m%zu sends to nobody", node->number + 1);
        return;
    }
    sim_check_vote(node, bytes, len_bytes);
    keep_echo(&sim->nodes[to], bytes, len_bytes);
    int copies = 1 + (!sim->calm && sim_random(sim, 30) == 0);
    for (int i = 0; i < copies; i++) {
        if (sim->cut[node->number][to] || sim_random(sim, 1000) < sim->loss) {
            continue;
        }
        uint8_t *copy = malloc(len_bytes);
        memcpy(copy, bytes, len_bytes);
        sim_event(sim, SIM_MESSAGE, to, late(sim), copy, len_bytes);
    }
}

static void on_persist(void *arg, const struct raft_ops *ops)
{
    struct sim_node *node = arg;
    struct sim *sim = node->sim;
    node->writing = ops;
    uint64_t delay_us = 300 + sim_random(sim, 6000);
    if (!sim->calm && sim_random(sim, sim->storm ? 10 : 40) == 0) {
        delay_us = sim_random(sim, 400000);
    }
    if (node->hangs_until > sim->now_us) {
        delay_us += node->hangs_until - sim->now_us;
    }
    sim_event(sim, SIM_PERSISTED, node->number, delay_us, NULL, 0);
}

static void on_apply(void *arg, const struct raft_node_entry *list, size_t count)
{
    struct sim_node *node = arg;
    node->giving = malloc(count * sizeof(*list));
    memcpy(node->giving, list, count * sizeof(*list));
    node->giving_count = count;
    sim_event(node->sim, SIM_APPLIED, node->number, sim_random(node->sim, 4000), NULL, 0);
}

/* A leader that is cut off or dies with entries that nobody else has, or one other. */
static void topple(struct sim_node *node)
{
    struct sim *sim = node->sim;
    uint64_t after_us = sim_random(sim, 30000);
    switch (sim_random(sim, 4)) {
    case 0:
        sim_event(sim, SIM_CRASH, node->number, after_us, NULL, 0);
        break;
    case 1:
    case 2:
        sim_event(sim, SIM_ISOLATE, node->number, after_us, NULL, 0);
        sim_event(sim, SIM_HEAL, node->number, after_us + sim_random(sim, 900000), NULL, 0);
        if (sim_random(sim, 2) == 0) {
            sim_event(sim, SIM_CRASH, node->number, after_us + sim_random(sim, 60000), NULL, 0);
        }
        break;
    default:
        break;
    }
}

static void on_role(void *arg, enum raft_node_role role, uint64_t term,
                    const struct raft_node_leader *leader)
{
    struct sim_node *node = arg;
    sim_log(node->sim, "m%zu role %d term %llu leader %llu", node->number + 1, (int)role,
            (unsigned long long)term, (unsigned long long)leader->id);
    if (role == RAFT_NODE_LEADER) {
        node->sim->result->elections++;
    }
    if (node->core->lib.raft.state == RAFT_LEADER && node->sim->storm) {
        topple(node);
    }
}

static void on_failed(void *arg, enum gfs_err err, const char *text)
{
    struct sim_node *node = arg;
    if (err == GFS_ERR_STOPPING) {
        node->ended = true;
        sim_event(node->sim, SIM_CRASH, node->number, 0, NULL, 0);
        return;
    }
    sim_fail(node->sim, "m%zu gives up: %s", node->number + 1, text);
}

static uint32_t on_random(void *arg, uint32_t below)
{
    return (uint32_t)sim_random(((struct sim_node *)arg)->sim, below);
}

#if RAFT_LIB == 15
static void on_recv(struct raft_io *io, struct raft_message *message)
{
    struct sim_node *node = ((struct raft_core *)io->impl)->io.arg;
    if (message->type == RAFT_IO_REQUEST_VOTE && message->server_id != node->id) {
        sim_check_asked(node);
    }
    if (message->type == RAFT_IO_APPEND_ENTRIES &&
        !sim_check_append(node, &message->append_entries)) {
        raft_wire_release(message);
        return;
    }
    node->recv(io, message);
}
#endif

static void on_behind(void *arg, const struct raft_node_leader *leader)
{
    sim_node_fetch(arg, leader->id);
}

/* ---- life ---------------------------------------------------------------------------------- */
void sim_node_start(struct sim_node *node)
{
    struct raft_core_options options = {
        .self_id = node->id,
        .address = sim_address(node->number),
        .group_id = SIM_GROUP,
        .applied = node->disk.applied,
        .election_ms = 300,
        .heartbeat_ms = 60,
        .keep = 1 + (uint32_t)(node->sim->seed % 64),
    };
    struct raft_core_io io = {
        .arg = node,
        .send = on_send,
        .persist = on_persist,
        .apply = on_apply,
        .on_role = on_role,
        .on_failed = on_failed,
        .on_behind = on_behind,
        .random = on_random,
    };
    struct raft_loaded loaded;
    sim_disk_load(&node->disk, &loaded);
    node->applied = node->disk.applied;
    sim_log(node->sim, "m%zu starts: term %llu, %zu entries, applied %llu", node->number + 1,
            (unsigned long long)node->disk.term, node->disk.count,
            (unsigned long long)node->applied);
    if (raft_core_new(&options, &loaded, &io, sim_clock(node), &node->core) != GFS_OK) {
        sim_fail(node->sim, "m%zu does not start", node->number + 1);
        node->core = NULL;
        return;
    }
    /* A leader must be found even if all yield. */
    raft_core_set_yields(node->core, node->sim->seed % 16 == 5);
#if RAFT_LIB == 15 /* with 0.22, rule D is unnecessary and rule E is asserted */
    node->recv = node->core->lib.recv;
    node->core->lib.recv = on_recv;
#endif
    sim_event(node->sim, SIM_TICK, node->number, sim_random(node->sim, 20000), NULL, 0);
}

/* A batch in flight is on disk whole or not at all. */
void sim_node_end(struct sim_node *node)
{
    if (node->core == NULL) {
        return;
    }
    bool kept = node->writing != NULL && sim_random(node->sim, 2) == 0;
    if (kept) {
        sim_disk_write(node, node->writing);
    }
    sim_log(node->sim, "m%zu ends%s", node->number + 1, kept ? ", its write is kept" : "");
    node->writing = NULL;
    raft_core_free(node->core);
    node->core = NULL;
    free(node->giving);
    node->giving = NULL;
    node->life++;
    node->ended = false;
    node->led_term = 0;
    sim_node_fetch_ends(node);
}

void sim_node_crash(struct sim_node *node)
{
    if (node->core == NULL) {
        return;
    }
    sim_node_end(node);
    node->sim->result->crashes++;
    sim_event(node->sim, SIM_RESTART, node->number,
              sim_random(node->sim, node->sim->storm ? 300000 : 1200000), NULL, 0);
}

void sim_node_persisted(struct sim_node *node)
{
    sim_disk_write(node, node->writing);
    node->writing = NULL;
    raft_core_persisted(node->core, sim_clock(node));
    if (node->echo != NULL && raft_lib_offset(node->core) > 0) {
        sim_event(node->sim, SIM_MESSAGE, node->number, 0, node->echo, node->echo_bytes);
        node->echo = NULL;
    }
}

void sim_node_applied(struct sim_node *node)
{
    struct raft_node_entry *list = node->giving;
    size_t count = node->giving_count;
    node->giving = NULL;
    for (size_t i = 0; i < count; i++) {
        sim_check_applied(node, &list[i]);
        node->applied = list[i].index;
    }
    if (sim_random(node->sim, 3) > 0) {
        node->disk.applied = node->applied;
    }
    free(list);
    raft_core_applied(node->core, sim_clock(node), node->applied);
    if (sim_random(node->sim, 4) == 0) {
        raft_core_saved(node->core, sim_clock(node), node->disk.applied);
    }
}

/* ---- proposals ----------------------------------------------------------------------------- */
static void proposed(struct raft_node_proposal *base, enum gfs_err err)
{
    struct sim_proposal *proposal = (struct sim_proposal *)base;
    if (err == GFS_OK) {
        proposal->sim->result->acknowledged++;
        sim_check_acknowledged(proposal);
    }
    free(proposal);
}

void sim_node_propose(struct sim_node *node)
{
    struct sim *sim = node->sim;
    if (node->core == NULL) {
        return;
    }
    uint8_t data[SIM_DATA_BYTES] = {0};
    uint64_t number = ++sim->proposals;
    memcpy(data, &number, sizeof(number));
    size_t size_bytes = sizeof(number) + sim_random(sim, SIM_DATA_BYTES - sizeof(number));
    struct sim_proposal *proposal = calloc(1, sizeof(*proposal));
    proposal->base.done = proposed;
    proposal->sim = sim;
    proposal->node = node->number;
    proposal->digest = sim_digest(RAFT_COMMAND, data, size_bytes);
    if (raft_core_propose(node->core, sim_clock(node), data, size_bytes, &proposal->base) !=
        GFS_OK) {
        free(proposal);
    }
}

static void changed(void *arg, enum gfs_err err)
{
    struct sim_node *node = arg;
    sim_log(node->sim, "m%zu has changed the group: %s", node->number + 1, gfs_err_name(err));
}

void sim_node_change(struct sim_node *node)
{
    struct sim *sim = node->sim;
    if (node->core == NULL || node->core->role != RAFT_NODE_LEADER) {
        return;
    }
    uint64_t now_ms = sim_clock(node);
    size_t other = sim_random(sim, sim->members);
    const struct raft_configuration *conf = &node->core->lib.raft.configuration;
    uint64_t what = sim_random(sim, 5);
    if (what == 2 && sim->emptied > 0 && sim->now_us - sim->emptied_us < 2000000) {
        return; /* that it is gone is not known yet: without one more there is no majority */
    }
    uint64_t id = what == 2 ? conf->servers[sim_random(sim, conf->n)].id : sim->nodes[other].id;
    sim_log(sim, "m%zu changes the group: %s m%llu", node->number + 1,
            what < 2    ? "with"
            : what == 2 ? "without"
                        : "leadership to",
            (unsigned long long)id);
    enum gfs_err err;
    if (what < 2) {
        err = raft_core_add(node->core, now_ms, id, sim_address(other), changed, node);
    } else if (what == 2) {
        err = raft_core_remove(node->core, now_ms, id, changed, node);
    } else {
        err = raft_core_transfer(node->core, now_ms, id, changed, node);
    }
    if (err != GFS_OK) {
        changed(node, err);
    }
}
