/* Changes of the group, one at a time, and the hand-over to another leader. */
#include <string.h>

#include "raft_core_impl.h"

static enum gfs_err err_of(int rv)
{
    switch (rv) {
    case 0:
        return GFS_OK;
    case RAFT_NOTLEADER:
    case RAFT_LEADERSHIPLOST:
        return GFS_ERR_NOT_LEADER;
    case RAFT_CANTCHANGE:
    case RAFT_BUSY:
        return GFS_ERR_BUSY;
    case RAFT_DUPLICATEID:
    case RAFT_DUPLICATEADDRESS:
        return GFS_ERR_EXISTS;
    case RAFT_BADID:
    case RAFT_NOTFOUND:
        return GFS_ERR_NOT_FOUND;
    case RAFT_NOMEM:
        return GFS_ERR_NO_MEMORY;
    case RAFT_NOCONNECTION:
        return GFS_ERR_TIMEOUT;
    default:
        return GFS_ERR_CANCELLED;
    }
}

static const struct raft_server *server_of(const struct raft_core *core, uint64_t id)
{
    const struct raft_configuration *conf = &core->raft.configuration;
    for (unsigned i = 0; i < conf->n; i++) {
        if (conf->servers[i].id == id) {
            return &conf->servers[i];
        }
    }
    return NULL;
}

/* libraft calls back from deep within: what follows is done by raft_core_members. */
static void changed(struct raft_change *req, int status)
{
    struct raft_core_change *change = req->data;
    if (change->step != RAFT_CORE_CHANGES || change->transfers) {
        return;
    }
    change->err = err_of(status);
    change->step = change->promotes && status == 0 ? RAFT_CORE_PROMOTES : RAFT_CORE_CHANGED;
}

static void transferred(struct raft_transfer *req)
{
    struct raft_core *core = req->data;
    core->change.step = RAFT_CORE_CHANGED;
    core->steps_down = core->raft.state == RAFT_LEADER;
    core->change.err = core->steps_down ? GFS_ERR_TIMEOUT : GFS_OK;
}

/* After a failed transfer the target may still win the next term, ignoring our lease. So step
 * down. */
static void step_down(struct raft_core *core)
{
    core->steps_down = false;
    if (core->raft.state == RAFT_LEADER) {
        raft_core_enter_term(core, core->raft.current_term + 1);
        core->again = true;
    }
}

/* libraft may still have a pointer to the change before. */
static void set_change(struct raft_core *core, uint64_t id, raft_node_done *done, void *arg)
{
    struct raft_change held = core->change.change;
    core->change = (struct raft_core_change){
        .change = held, .id = id, .began_ms = core->now_ms, .done = done, .arg = arg};
    core->change.change.data = &core->change;
}

static enum gfs_err begin(struct raft_core *core, uint64_t now_ms, uint64_t id,
                          raft_node_done *done, void *arg)
{
    core->now_ms = now_ms;
    if (core->failed || core->role != RAFT_NODE_LEADER) {
        return GFS_ERR_NOT_LEADER;
    }
    if (core->change.step != RAFT_CORE_NO_CHANGE) {
        return GFS_ERR_BUSY;
    }
    set_change(core, id, done, arg);
    return GFS_OK;
}

static enum gfs_err end_begin(struct raft_core *core, int rv)
{
    core->change.step = rv == 0 ? RAFT_CORE_CHANGES : RAFT_CORE_NO_CHANGE;
    core->pump(core);
    return err_of(rv);
}

enum gfs_err raft_core_add(struct raft_core *core, uint64_t now_ms, uint64_t id,
                           const char *address, raft_node_done *done, void *arg)
{
    enum gfs_err err = begin(core, now_ms, id, done, arg);
    if (err != GFS_OK) {
        return err;
    }
    const struct raft_server *server = server_of(core, id);
    if (server != NULL && server->role == RAFT_VOTER) {
        return GFS_ERR_EXISTS;
    }
    if (id == 0 || strlen(address) >= RAFT_NODE_ADDRESS_MAX_BYTES ||
        (server == NULL && core->raft.configuration.n >= RAFT_NODE_MEMBERS_MAX)) {
        return GFS_ERR_INVAL;
    }
    if (server != NULL) { /* an addition that a change of leaders has cut short */
        return end_begin(core,
                         raft_assign(&core->raft, &core->change.change, id, RAFT_VOTER, changed));
    }
    core->change.promotes = true;
    return end_begin(core, raft_add(&core->raft, &core->change.change, id, address, changed));
}

static bool answers(struct raft_core *core, uint64_t id)
{
    const struct raft_core_peer *peer = raft_core_peer(core, id);
    return peer != NULL && peer->heard_ms != UINT64_MAX &&
           core->now_ms - peer->heard_ms < 2 * core->options.election_ms;
}

/* Would the others still be a majority that answers? */
static bool can_do_without(struct raft_core *core, uint64_t id)
{
    const struct raft_configuration *conf = &core->raft.configuration;
    unsigned voters = 0;
    unsigned answer = 0;
    for (unsigned i = 0; i < conf->n; i++) {
        const struct raft_server *server = &conf->servers[i];
        if (server->role != RAFT_VOTER || server->id == id) {
            continue;
        }
        voters++;
        answer += server->id == core->options.self_id || answers(core, server->id);
    }
    return answer > voters / 2;
}

enum gfs_err raft_core_remove(struct raft_core *core, uint64_t now_ms, uint64_t id,
                              raft_node_done *done, void *arg)
{
    enum gfs_err err = begin(core, now_ms, id, done, arg);
    if (err != GFS_OK) {
        return err;
    }
    if (server_of(core, id) == NULL) {
        return GFS_ERR_NOT_FOUND;
    }
    if (!can_do_without(core, id)) {
        return GFS_ERR_CANNOT_MEET;
    }
    if (id == core->options.self_id) {
        /* If only its own log had the removal, it could neither be elected nor vote for a shorter
         * log. */
        return GFS_ERR_INVAL;
    }
    return end_begin(core, raft_remove(&core->raft, &core->change.change, id, changed));
}

static bool can_lead(struct raft_core *core, const struct raft_server *server)
{
    return server->role == RAFT_VOTER && server->id != core->options.self_id &&
           answers(core, server->id) && !raft_core_is_behind(core, server->id) &&
           raft_core_peer(core, server->id)->fitness != RAFT_NODE_UNFIT;
}

/* Chooses the next leader, among all or only `id`: the fittest, then the one with the longest log.
 * libraft might pick a dead member, leaving the group without a leader meanwhile. 0: none. */
static uint64_t find_next(struct raft_core *core, uint64_t id)
{
    const struct raft_configuration *conf = &core->raft.configuration;
    uint64_t next = 0;
    uint64_t most = 0;
    enum raft_node_fitness best = RAFT_NODE_UNFIT;
    for (unsigned i = 0; i < conf->n; i++) {
        const struct raft_server *server = &conf->servers[i];
        uint64_t has = core->raft.leader_state.progress[i].match_index;
        if ((id != 0 && server->id != id) || !can_lead(core, server)) {
            continue;
        }
        enum raft_node_fitness fitness = raft_core_peer(core, server->id)->fitness;
        if (fitness < best || (fitness == best && has > most)) {
            next = server->id;
            most = has;
            best = fitness;
        }
    }
    return next;
}

enum gfs_err raft_core_transfer(struct raft_core *core, uint64_t now_ms, uint64_t id,
                                raft_node_done *done, void *arg)
{
    core->now_ms = now_ms;
    if (core->failed || core->role != RAFT_NODE_LEADER || core->raft.state != RAFT_LEADER) {
        return GFS_ERR_NOT_LEADER;
    }
    if (core->change.step != RAFT_CORE_NO_CHANGE && core->change.transfers) {
        return GFS_ERR_BUSY;
    }
    if (id != 0 && server_of(core, id) == NULL) {
        return GFS_ERR_NOT_FOUND;
    }
    uint64_t next = find_next(core, id);
    if (next == 0) {
        return GFS_ERR_CANNOT_MEET;
    }
    raft_core_end_change(core, GFS_ERR_CANCELLED);
    set_change(core, next, done, arg);
    core->change.transfers = true;
    core->transfer.data = core;
    return end_begin(core, raft_transfer(&core->raft, &core->transfer, next, transferred));
}

/* libraft has one limit for a new member that copies the state and for one that is dead. */
void raft_core_watch_new(struct raft_core *core)
{
    const struct raft_core_change *change = &core->change;
    uint64_t since_ms = change->began_ms;
    for (size_t i = 0; i < core->peer_count; i++) {
        const struct raft_core_peer *peer = &core->peers[i];
        if (peer->id == change->id && peer->heard_ms != UINT64_MAX && peer->heard_ms > since_ms) {
            since_ms = peer->heard_ms;
        }
    }
    bool is_silent = change->step == RAFT_CORE_CHANGES &&
                     core->now_ms - since_ms >= RAFT_CORE_SILENCE * core->options.election_ms;
    raft_set_max_catch_up_round_duration(&core->raft, is_silent ? 0 : RAFT_CORE_CATCH_UP_MS);
}

void raft_core_members(struct raft_core *core)
{
    if (core->steps_down) {
        step_down(core);
    }
    struct raft_core_change *change = &core->change;
    if (change->step == RAFT_CORE_PROMOTES) {
        change->promotes = false;
        change->step = RAFT_CORE_CHANGES;
        int rv = raft_assign(&core->raft, &change->change, change->id, RAFT_VOTER, changed);
        if (rv != 0) {
            change->step = RAFT_CORE_CHANGED;
            change->err = err_of(rv);
        }
        core->again = true;
    }
    if (change->step == RAFT_CORE_CHANGES && core->lead_term == 0 &&
        core->raft.transfer == NULL) { /* lost in the middle */
        change->step = RAFT_CORE_CHANGED;
        change->err = GFS_ERR_CANCELLED;
    }
    if (change->step == RAFT_CORE_CHANGED) {
        raft_core_end_change(core, change->err);
    }
}

void raft_core_end_change(struct raft_core *core, enum gfs_err err)
{
    if (core->change.step != RAFT_CORE_NO_CHANGE) {
        core->change.step = RAFT_CORE_NO_CHANGE;
        core->again = true;
        core->change.done(core->change.arg, err);
    }
}
