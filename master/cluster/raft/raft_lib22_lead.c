/* A leader's requests to libraft 0.22. It has no callbacks, so raft_lib_poll sees when one ends. */
#include "raft_lib.h"

#if RAFT_LIB == 22

#include <assert.h>

#include "raft_core_impl.h"

#define BARRIER_BYTES 8 /* zeros, as both versions of libraft write them */

/* ---- entries ------------------------------------------------------------------------------- */
static int submit(struct raft_core *core, enum raft_entry_type type, const struct raft_buffer *bufs,
                  unsigned count)
{
    assert(count > 0 && count <= RAFT_CORE_BATCH);
    struct raft_entry entries[RAFT_CORE_BATCH];
    for (unsigned i = 0; i < count; i++) {
        entries[i] = (struct raft_entry){.term = raft_lib_term(core),
                                         .type = type,
                                         .buf = bufs[i],
                                         .batch = bufs[i].base};
    }
    struct raft_event event = {.type = RAFT_SUBMIT, .submit = {.entries = entries, .n = count}};
    return raft_lib_step(core, &event);
}

/* Frees the buffer on failure. */
static int submit_one(struct raft_core *core, enum raft_entry_type type, struct raft_buffer buf)
{
    int rv = submit(core, type, &buf, 1);
    if (rv != 0) {
        raft_free(buf.base);
    }
    return rv;
}

int raft_lib_submit(struct raft_core *core, const struct raft_buffer *bufs, unsigned count)
{
    return submit(core, RAFT_COMMAND, bufs, count);
}

/* libraft appends a no-op itself only if it has uncommitted entries. */
int raft_lib_barrier(struct raft_core *core)
{
    if (raft_core_term_at(core, core->tail) == raft_lib_term(core)) {
        return 0;
    }
    struct raft_buffer buf = {.base = raft_calloc(1, BARRIER_BYTES), .len = BARRIER_BYTES};
    return buf.base != NULL ? submit_one(core, RAFT_BARRIER, buf) : RAFT_NOMEM;
}

/* ---- changes of the group ------------------------------------------------------------------ */
static void wait_for(struct raft_core *core, enum raft_lib_wait wait, uint64_t id)
{
    core->lib.wait = wait;
    core->lib.target = id;
    core->lib.wait_term = raft_lib_term(core);
    core->lib.wait_began_ms = core->now_ms;
}

/* Submits the configuration in which `id` has this role, or is gone if address is NULL. The members
 * keep their order, on which libraft relies. */
static int change_member(struct raft_core *core, uint64_t id, const char *address, int role)
{
    const struct raft_configuration *before = &core->lib.members;
    struct raft_configuration after = {0};
    int rv = 0;
    for (unsigned i = 0; i < before->n && rv == 0; i++) {
        const struct raft_server *server = &before->servers[i];
        if (server->id != id) {
            rv = raft_configuration_add(&after, server->id, server->address, server->role);
        } else if (address != NULL) {
            rv = raft_configuration_add(&after, id, address, role);
        }
    }
    if (rv == 0 && raft_core_server(core, id) == NULL) {
        rv = raft_configuration_add(&after, id, address, role);
    }
    struct raft_buffer buf = {0};
    if (rv == 0) {
        rv = raft_configuration_encode(&after, &buf);
    }
    raft_configuration_close(&after);
    if (rv == 0) {
        rv = submit_one(core, RAFT_CHANGE, buf);
    }
    if (rv == 0) {
        raft_lib_set_behind(core, id, false);
        wait_for(core, RAFT_LIB_COMMIT, id);
    }
    return rv;
}

static int give_vote(struct raft_core *core, uint64_t id)
{
    return change_member(core, id, raft_core_server(core, id)->address, RAFT_VOTER);
}

int raft_lib_add(struct raft_core *core, uint64_t id, const char *address)
{
    return change_member(core, id, address, RAFT_SPARE);
}

int raft_lib_promote(struct raft_core *core, uint64_t id)
{
    if (raft_lib_state(core) != RAFT_LEADER) {
        return RAFT_NOTLEADER;
    }
    if (raft_lib_is_changing(core)) {
        return RAFT_CANTCHANGE;
    }
    if (raft_lib_match(core, id) == core->tail) {
        return give_vote(core, id);
    }
    struct raft_event event = {.type = RAFT_CATCH_UP, .catch_up.server_id = id};
    int rv = raft_lib_step(core, &event);
    if (rv == 0) {
        wait_for(core, RAFT_LIB_CATCH_UP, id);
    }
    return rv;
}

int raft_lib_remove(struct raft_core *core, uint64_t id)
{
    return change_member(core, id, NULL, RAFT_SPARE);
}

static void end_change(struct raft_core *core, int status)
{
    core->lib.wait = RAFT_LIB_IDLE;
    core->again = true;
    raft_core_changed(core, status);
}

static void poll_change(struct raft_core *core)
{
    struct raft_lib *lib = &core->lib;
    int status = RAFT_CATCH_UP_NONE;
    if (raft_lib_state(core) != RAFT_LEADER || raft_lib_term(core) != lib->wait_term) {
        end_change(core, RAFT_LEADERSHIPLOST);
    } else if (lib->wait == RAFT_LIB_COMMIT) {
        if (!raft_lib_is_changing(core)) {
            end_change(core, 0);
        }
    } else if (raft_catch_up(&lib->raft, lib->target, &status) != 0 ||
               status == RAFT_CATCH_UP_ABORTED) {
        end_change(core, RAFT_NOCONNECTION);
    } else if (status == RAFT_CATCH_UP_FINISHED) {
        int rv = give_vote(core, lib->target);
        if (rv != 0) {
            end_change(core, rv);
        }
    }
}

/* ---- transfers ----------------------------------------------------------------------------- */
int raft_lib_transfer(struct raft_core *core, uint64_t id)
{
    wait_for(core, RAFT_LIB_MATCH, id);
    return 0;
}

/* libraft would ask for the election at the target's next answer, even if entries are still
 * missing, and the target would ignore that. So the transfer begins when it has them all. */
static void poll_transfer(struct raft_core *core)
{
    struct raft_lib *lib = &core->lib;
    raft_id leader = 0;
    const char *address = NULL;
    raft_leader(&lib->raft, &leader, &address);
    if (leader == lib->target || core->now_ms - lib->wait_began_ms >= core->options.election_ms) {
        lib->wait = RAFT_LIB_IDLE;
        core->again = true;
        raft_core_transferred(core);
    } else if (lib->wait == RAFT_LIB_MATCH && raft_lib_term(core) == lib->wait_term &&
               raft_lib_match(core, lib->target) == core->tail) {
        struct raft_event event = {.type = RAFT_TRANSFER, .transfer.server_id = lib->target};
        lib->wait = RAFT_LIB_ELECTION;
        raft_lib_step(core, &event);
    }
}

void raft_lib_poll(struct raft_core *core)
{
    if (core->lib.broken) {
        return;
    }
    if (!raft_lib_is_changing(core)) {
        raft_lib_confirm_members(core);
    }
    if (raft_lib_is_transferring(core)) {
        poll_transfer(core);
    } else if (core->lib.wait != RAFT_LIB_IDLE) {
        poll_change(core);
    }
    raft_lib_poll_cut(core);
}

#endif
