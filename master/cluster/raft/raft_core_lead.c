/* What a leader does beside libraft: its no-op, proposals in batches; and what everyone does: hand
 * out committed entries, tell the role. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "raft_core_impl.h"

/* ---- proposals ----------------------------------------------------------------------------- */
enum gfs_err raft_core_propose(struct raft_core *core, uint64_t now_ms, const void *data,
                               size_t size_bytes, struct raft_node_proposal *proposal)
{
    core->now_ms = now_ms;
    if (core->failed || core->role != RAFT_NODE_LEADER) {
        return GFS_ERR_NOT_LEADER;
    }
    if (size_bytes > RAFT_NODE_DATA_MAX_BYTES) {
        return GFS_ERR_TOO_LARGE;
    }
    if (core->pending_count == RAFT_CORE_PENDING_MAX ||
        core->pending_bytes + size_bytes > RAFT_CORE_PENDING_BYTES) {
        return GFS_ERR_BUSY;
    }
    struct raft_core_pending *pending = calloc(1, sizeof(*pending));
    void *copy = raft_malloc(size_bytes + 1);
    if (pending == NULL || copy == NULL) {
        free(pending);
        raft_free(copy);
        return GFS_ERR_NO_MEMORY;
    }
    memcpy(copy, data, size_bytes);
    *pending =
        (struct raft_core_pending){.proposal = proposal, .data = copy, .size_bytes = size_bytes};
    proposal->next = NULL;
    if (core->pending_last != NULL) {
        core->pending_last->next = pending;
    } else {
        core->pending_first = pending;
    }
    core->pending_last = pending;
    core->pending_count++;
    core->pending_bytes += size_bytes;
    core->pump(core);
    return GFS_OK;
}

static struct raft_core_pending *pending_pop(struct raft_core *core)
{
    struct raft_core_pending *pending = core->pending_first;
    core->pending_first = pending->next;
    if (core->pending_first == NULL) {
        core->pending_last = NULL;
    }
    core->pending_count--;
    core->pending_bytes -= pending->size_bytes;
    return pending;
}

static void fly(struct raft_core *core, struct raft_node_proposal *proposal, uint64_t index)
{
    proposal->index = index;
    proposal->next = NULL;
    if (core->flying_last != NULL) {
        core->flying_last->next = proposal;
    } else {
        core->flying_first = proposal;
    }
    core->flying_last = proposal;
}

/* One batch at a time: libraft 0.15 commits only what its own disk has and a majority too, so with
 * the next one on its way already it would wait for that. */
static void submit(struct raft_core *core)
{
    if (core->role != RAFT_NODE_LEADER || core->pending_first == NULL ||
        raft_lib_committed(core) < core->batch_end || raft_lib_is_transferring(core)) {
        return;
    }
    struct raft_buffer bufs[RAFT_CORE_BATCH];
    unsigned count = 0;
    size_t bytes = 0;
    for (struct raft_core_pending *at = core->pending_first; at != NULL; at = at->next) {
        bytes += at->size_bytes + 32;
        if (count == RAFT_CORE_BATCH || (count > 0 && bytes > RAFT_NODE_DATA_MAX_BYTES)) {
            break;
        }
        bufs[count++] = (struct raft_buffer){.base = at->data, .len = at->size_bytes};
    }
    uint64_t first = core->tail + 1;
    if (raft_lib_submit(core, bufs, count) != 0) {
        return; /* short of memory, or about to lose the role: they wait, or end with it */
    }
    core->batch_end = first + count - 1;
    for (unsigned i = 0; i < count; i++) {
        struct raft_core_pending *pending = pending_pop(core);
        fly(core, pending->proposal, first + i);
        free(pending);
    }
    core->again = true;
}

/* Those up to `index` are done; with an error all. */
static void land(struct raft_core *core, uint64_t index, enum gfs_err err)
{
    while (core->flying_first != NULL && core->flying_first->index <= index) {
        struct raft_node_proposal *proposal = core->flying_first;
        core->flying_first = proposal->next;
        if (core->flying_first == NULL) {
            core->flying_last = NULL;
        }
        proposal->done(proposal, err);
    }
}

static void end_pending(struct raft_core *core, enum gfs_err err)
{
    while (core->pending_first != NULL) {
        struct raft_core_pending *pending = pending_pop(core);
        struct raft_node_proposal *proposal = pending->proposal;
        raft_free(pending->data);
        free(pending);
        proposal->done(proposal, err);
    }
}

/* Committed proposals complete once applied; the outcome of the rest is unknown. The next leader
 * may already have replaced an entry and committed its own. */
static void lose(struct raft_core *core)
{
    uint64_t term = core->lead_term;
    core->lead_term = 0;
    core->barrier_index = 0;
    core->batch_end = 0;
    struct raft_node_proposal *kept = NULL;
    struct raft_node_proposal **end = &kept;
    struct raft_node_proposal *last = NULL;
    while (core->flying_first != NULL && core->flying_first->index <= raft_lib_committed(core) &&
           raft_core_term_at(core, core->flying_first->index) == term) {
        last = *end = core->flying_first;
        core->flying_first = last->next;
        last->next = NULL;
        end = &last->next;
    }
    land(core, UINT64_MAX, GFS_ERR_CANCELLED);
    core->flying_first = kept;
    core->flying_last = last;
    end_pending(core, GFS_ERR_NOT_LEADER);
}

void raft_core_end_proposals(struct raft_core *core)
{
    land(core, UINT64_MAX, GFS_ERR_CANCELLED);
    end_pending(core, GFS_ERR_CANCELLED);
}

/* ---- the no-op of a new leader (rule A) ------------------------------------------------------ */
void raft_core_lead(struct raft_core *core)
{
    bool leads = raft_lib_state(core) == RAFT_LEADER;
    if (core->lead_term != 0 && (!leads || raft_lib_term(core) != core->lead_term)) {
        lose(core);
    }
    if (leads && core->lead_term == 0) {
        /* Short of memory: at the next event again. */
        if (raft_lib_barrier(core) == 0) {
            core->lead_term = raft_lib_term(core);
            core->barrier_index = core->tail;
            for (size_t i = 0; i < core->peer_count; i++) {
                core->peers[i].acked_ms = 0;
            }
            core->again = true;
        }
    }
    submit(core);
}

/* ---- committed entries --------------------------------------------------------------------- */
void raft_core_deliver(struct raft_core *core)
{
    /* Committed entries wait for our own disk: a log that ends before the applied index would look
     * damaged. */
    uint64_t end = raft_lib_committed(core);
    end = end < core->durable_index ? end : core->durable_index;
    if (core->given != core->applied || core->given >= end) {
        return;
    }
    size_t count = 0;
    while (count < RAFT_CORE_BATCH && core->given < end) {
        const struct raft_entry *entry = raft_core_entry(core, core->given + 1);
        if (entry == NULL) {
            break;
        }
        bool is_data = entry->type == RAFT_COMMAND;
        core->not_given_bytes -= entry->buf.len;
        core->list[count++] = (struct raft_node_entry){
            .index = ++core->given,
            .term = entry->term,
            .data = is_data ? entry->buf.base : NULL,
            .size_bytes = is_data ? entry->buf.len : 0,
        };
    }
    if (count > 0) {
        core->io.apply(core->io.arg, core->list, count);
    }
}

void raft_core_applied(struct raft_core *core, uint64_t now_ms, uint64_t index)
{
    core->now_ms = now_ms;
    assert(index == core->given && core->applied < index);
    core->applied = index;
    land(core, index, GFS_OK);
    core->pump(core);
}

/* ---- the role ------------------------------------------------------------------------------ */
static bool has_vote(const struct raft_core *core)
{
    const struct raft_configuration *conf = raft_lib_members(core);
    for (unsigned i = 0; i < conf->n; i++) {
        if (conf->servers[i].id == core->options.self_id) {
            return conf->servers[i].role == RAFT_VOTER;
        }
    }
    return false;
}

static enum raft_node_role role_now(const struct raft_core *core)
{
    switch (raft_lib_state(core)) {
    case RAFT_LEADER:
        return core->lead_term == raft_lib_term(core) && core->applied >= core->barrier_index
                   ? RAFT_NODE_LEADER
                   : RAFT_NODE_CANDIDATE;
    case RAFT_CANDIDATE:
        return RAFT_NODE_CANDIDATE;
    default:
        return has_vote(core) ? RAFT_NODE_FOLLOWER : RAFT_NODE_LEARNER;
    }
}

void raft_core_tell_role(struct raft_core *core)
{
    enum raft_node_role role = role_now(core);
    struct raft_node_leader leader = {0};
    raft_id id = 0;
    const char *address = NULL;
    raft_lib_leader(core, &id, &address);
    if (id != 0 && address != NULL && (role == RAFT_NODE_LEADER || id != core->options.self_id)) {
        leader.id = id;
        strncpy(leader.address, address, sizeof(leader.address) - 1);
    }
    uint64_t term = raft_lib_term(core);
    if (role == core->role && term == core->role_term && leader.id == core->leader.id) {
        return;
    }
    core->role = role;
    core->role_term = term;
    core->leader = leader;
    core->again = true; /* what waited for the role goes on */
    core->io.on_role(core->io.arg, role, term, &core->leader);
}

static int newer_first(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a;
    uint64_t y = *(const uint64_t *)b;
    return x < y ? 1 : x > y ? -1 : 0;
}

/* A member that answered a message votes for no other for an election timeout after it was sent. A
 * majority of such answers is a lease, shortened to allow for clock drift. */
uint64_t raft_core_leads_until_ms(const struct raft_core *core)
{
    if (core->failed || core->role != RAFT_NODE_LEADER || raft_lib_state(core) != RAFT_LEADER ||
        raft_lib_term(core) != core->lead_term || raft_lib_is_transferring(core) ||
        core->steps_down) {
        return 0;
    }
    uint64_t acked[RAFT_NODE_MEMBERS_MAX];
    size_t voters = 0;
    const struct raft_configuration *conf = raft_lib_members(core);
    for (unsigned i = 0; i < conf->n && voters < RAFT_NODE_MEMBERS_MAX; i++) {
        if (conf->servers[i].role != RAFT_VOTER) {
            continue;
        }
        /* The peer table may have an entry for this member, which never answers. */
        bool is_self = conf->servers[i].id == core->options.self_id;
        acked[voters] = is_self ? core->now_ms : 0;
        for (size_t j = 0; j < core->peer_count; j++) {
            if (!is_self && core->peers[j].id == conf->servers[i].id) {
                acked[voters] = core->peers[j].acked_ms;
            }
        }
        voters++;
    }
    if (voters == 0) {
        return 0;
    }
    qsort(acked, voters, sizeof(acked[0]), newer_first);
    uint64_t since_ms = acked[voters / 2];
    return since_ms == 0 ? 0 : since_ms + core->options.election_ms * 8 / 10;
}
