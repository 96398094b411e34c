/* Changes of the group, one at a time, and the hand-over to another leader. */
#include <string.h>

#include "raft_core_impl.h"

/* After a failed transfer the target may still win the next term, ignoring our lease. So step
 * down. */
static void step_down(struct raft_core *core)
{
    core->steps_down = false;
    if (raft_lib_state(core) == RAFT_LEADER) {
        raft_lib_enter_term(core, raft_lib_term(core) + 1);
        core->again = true;
    }
}

static void set_change(struct raft_core *core, uint64_t id, raft_node_done *done, void *arg)
{
    core->change =
        (struct raft_core_change){.id = id, .began_ms = core->now_ms, .done = done, .arg = arg};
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
    return raft_core_err(rv);
}

enum gfs_err raft_core_add(struct raft_core *core, uint64_t now_ms, uint64_t id,
                           const char *address, raft_node_done *done, void *arg)
{
    enum gfs_err err = begin(core, now_ms, id, done, arg);
    if (err != GFS_OK) {
        return err;
    }
    const struct raft_server *server = raft_core_server(core, id);
    if (server != NULL && server->role == RAFT_VOTER) {
        return GFS_ERR_EXISTS;
    }
    if (id == 0 || strlen(address) >= RAFT_NODE_ADDRESS_MAX_BYTES ||
        (server == NULL && raft_lib_members(core)->n >= RAFT_NODE_MEMBERS_MAX)) {
        return GFS_ERR_INVAL;
    }
    if (server != NULL) { /* an addition that a change of leaders has cut short */
        return end_begin(core, raft_lib_promote(core, id));
    }
    core->change.promotes = true;
    return end_begin(core, raft_lib_add(core, id, address));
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
    const struct raft_configuration *conf = raft_lib_members(core);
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
    if (raft_core_server(core, id) == NULL) {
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
    return end_begin(core, raft_lib_remove(core, id));
}

static bool can_lead(struct raft_core *core, const struct raft_server *server)
{
    return server->role == RAFT_VOTER && server->id != core->options.self_id &&
           answers(core, server->id) && !raft_lib_is_behind(core, server->id) &&
           raft_core_peer(core, server->id)->fitness != RAFT_NODE_UNFIT;
}

/* Chooses the next leader, among all or only `id`: the fittest, then the one with the longest log.
 * libraft might pick a dead member, leaving the group without a leader meanwhile. 0: none. */
static uint64_t find_next(struct raft_core *core, uint64_t id)
{
    const struct raft_configuration *conf = raft_lib_members(core);
    uint64_t next = 0;
    uint64_t most = 0;
    enum raft_node_fitness best = RAFT_NODE_UNFIT;
    for (unsigned i = 0; i < conf->n; i++) {
        const struct raft_server *server = &conf->servers[i];
        uint64_t has = raft_lib_match(core, server->id);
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

enum gfs_err raft_core_check_transfer(struct raft_core *core, uint64_t now_ms, uint64_t id)
{
    core->now_ms = now_ms;
    if (core->failed || core->role != RAFT_NODE_LEADER || raft_lib_state(core) != RAFT_LEADER) {
        return GFS_ERR_NOT_LEADER;
    }
    if (core->change.step != RAFT_CORE_NO_CHANGE && core->change.transfers) {
        return GFS_ERR_BUSY;
    }
    if (id != 0 && raft_core_server(core, id) == NULL) {
        return GFS_ERR_NOT_FOUND;
    }
    return find_next(core, id) != 0 ? GFS_OK : GFS_ERR_CANNOT_MEET;
}

void raft_core_step_down(struct raft_core *core, uint64_t now_ms)
{
    enum gfs_err err = raft_core_check_transfer(core, now_ms, 0);
    if (err != GFS_ERR_NOT_LEADER && err != GFS_ERR_BUSY) {
        core->steps_down = true;
        core->pump(core);
    }
}

enum gfs_err raft_core_transfer(struct raft_core *core, uint64_t now_ms, uint64_t id,
                                raft_node_done *done, void *arg)
{
    enum gfs_err err = raft_core_check_transfer(core, now_ms, id);
    if (err != GFS_OK) {
        return err;
    }
    uint64_t next = find_next(core, id);
    raft_core_end_change(core, GFS_ERR_CANCELLED);
    set_change(core, next, done, arg);
    core->change.transfers = true;
    return end_begin(core, raft_lib_transfer(core, next));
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
    raft_set_max_catch_up_round_duration(&core->lib.raft, is_silent ? 0 : RAFT_CORE_CATCH_UP_MS);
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
        int rv = raft_lib_promote(core, change->id);
        if (rv != 0) {
            change->step = RAFT_CORE_CHANGED;
            change->err = raft_core_err(rv);
        }
        core->again = true;
    }
    if (change->step == RAFT_CORE_CHANGES && core->lead_term == 0 &&
        !raft_lib_is_transferring(core)) { /* lost in the middle */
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
