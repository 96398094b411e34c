/* What must hold. */
#include "raft_sim_impl.h"

/* Is the entry on as many disks as are a majority? Of the group as some member has it, since each
 * learns of changes in its time; and on anybody's, since the group may have been another one. */
static bool has_majority(const struct sim *sim, uint64_t index, uint64_t term)
{
    for (size_t i = 0; i < sim->members; i++) {
        if (sim->nodes[i].core == NULL) {
            continue;
        }
        const struct raft_configuration *conf = &sim->nodes[i].core->lib.raft.configuration;
        size_t voters = 0;
        size_t count = 0;
        for (unsigned j = 0; j < conf->n; j++) {
            voters += conf->servers[j].role == RAFT_VOTER;
        }
        for (size_t j = 0; j < sim->members; j++) {
            const struct sim_disk *disk = &sim->nodes[j].disk;
            count += disk->point.index >= index || sim_disk_term(disk, index) == term;
        }
        if (count + sim->emptied > voters / 2) {
            return true;
        }
    }
    return false;
}

void sim_check_applied(struct sim_node *node, const struct raft_node_entry *entry)
{
    struct sim *sim = node->sim;
    unsigned long long index = entry->index;
    if (entry->index != node->applied + 1 || index >= SIM_ENTRIES_MAX) {
        sim_fail(sim, "m%zu applies %llu after %llu", node->number + 1, index,
                 (unsigned long long)node->applied);
        return;
    }
    uint64_t digest =
        entry->data == NULL ? 0 : sim_digest(RAFT_COMMAND, entry->data, entry->size_bytes);
    struct sim_entry *known = &sim->committed[entry->index];
    if (known->term == 0) {
        known->term = entry->term;
        known->digest = digest;
        sim->committed_in[entry->index] = node->core->lib.raft.current_term;
        sim->committed_count = entry->index;
    }
    if (known->term != entry->term || known->digest != digest) {
        sim_fail(sim, "m%zu applies another entry %llu (term %llu) than was applied (term %llu)",
                 node->number + 1, index, (unsigned long long)entry->term,
                 (unsigned long long)known->term);
    }
    if (!has_majority(sim, entry->index, entry->term)) {
        sim_fail(sim, "m%zu applies %llu, which a majority does not have", node->number + 1, index);
    }
}

void sim_check_acknowledged(struct sim_proposal *proposal)
{
    struct sim *sim = proposal->sim;
    uint64_t index = proposal->base.index;
    if (sim->committed[index].digest != proposal->digest) {
        sim_fail(sim, "m%zu acknowledged a proposal at %llu: it is not there", proposal->node + 1,
                 (unsigned long long)index);
    }
    if (!has_majority(sim, index, sim->committed[index].term)) {
        sim_fail(sim, "m%zu acknowledged %llu, which a majority does not have", proposal->node + 1,
                 (unsigned long long)index);
    }
}

/* The stamp in an answer extends the lease of that term's leader, so it is from its clock. */
static void check_stamp(const struct sim_node *node, uint64_t term, uint64_t stamp_ms)
{
    struct sim *sim = node->sim;
    uint64_t leader = term < SIM_TERMS_MAX ? sim->leader_of[term] : 0;
    if (leader != 0 && stamp_ms > sim_clock(&sim->nodes[leader - 1])) {
        sim_fail(sim, "m%zu returns a stamp from the future of m%llu", node->number + 1,
                 (unsigned long long)leader);
    }
}

/* A vote is asked for and given by what is on disk: term, vote, and the log it was compared with.
 */
void sim_check_vote(struct sim_node *node, const void *bytes, size_t len_bytes)
{
    struct raft_wire_head head;
    struct raft_message message;
    if (raft_wire_decode(bytes, len_bytes, &head, &message) != GFS_OK) {
        sim_fail(node->sim, "m%zu sends what cannot be read", node->number + 1);
        return;
    }
    if (message.type == RAFT_IO_APPEND_ENTRIES_RESULT) {
        check_stamp(node, message.append_entries_result.term, head.stamp_ms);
    }
    const struct sim_disk *disk = &node->disk;
    const struct raft_request_vote *asks = &message.request_vote;
    if (message.type == RAFT_IO_REQUEST_VOTE &&
        (sim_disk_term(disk, asks->last_log_index) != asks->last_log_term ||
         (!asks->pre_vote &&
          (disk->term < asks->term || (disk->term == asks->term && disk->vote != node->id))))) {
        sim_fail(node->sim, "m%zu asks for votes with what is not on its disk", node->number + 1);
    }
    const struct raft_request_vote_result *gives = &message.request_vote_result;
    if (message.type == RAFT_IO_REQUEST_VOTE_RESULT && gives->vote_granted &&
        gives->pre_vote != RAFT_LIB_TRUE &&
        (disk->term < gives->term || (disk->term == gives->term && disk->vote != head.to))) {
        sim_fail(node->sim, "m%zu has voted, and its disk does not know", node->number + 1);
    }
    raft_wire_release(&message);
}

/* libraft compares with the log in memory. */
void sim_check_asked(struct sim_node *node)
{
    const struct sim_disk *disk = &node->disk;
    uint64_t last = raft_last_index(&node->core->lib.raft);
    if (last == 0 && sim_disk_last(disk) == 0) {
        return; /* has joined, and is told what there is */
    }
    if (last != sim_disk_last(disk) ||
        raft_core_term_at(node->core, last) != sim_disk_term(disk, last)) {
        sim_fail(node->sim, "m%zu votes by entries that are not on its disk", node->number + 1);
    }
}

/* Rule E. False: libraft must not get the message, it would corrupt its memory. */
bool sim_check_append(struct sim_node *node, const struct raft_append_entries *append)
{
    const struct raft *raft = &node->core->lib.raft;
    if (append->term >= raft->current_term && append->prev_log_index == 0 &&
        append->n_entries > 0 && raft_lib_offset(node->core) > 0) {
        sim_fail(node->sim, "m%zu takes entries again that it has cut", node->number + 1);
        return false;
    }
    return true;
}

/* What is counted as stored is stored. */
static void check_stored(const struct sim_node *node)
{
    uint64_t stored = node->core->lib.raft.last_stored;
    if (stored == 0) {
        return; /* has joined, and is told what there is */
    }
    if (stored > sim_disk_last(&node->disk) ||
        raft_core_term_at(node->core, stored) != sim_disk_term(&node->disk, stored)) {
        sim_fail(node->sim, "m%zu counts %llu entries as stored", node->number + 1,
                 (unsigned long long)stored);
    }
}

static void check_leases(struct sim_node *leader)
{
    struct sim *sim = leader->sim;
    for (size_t i = 0; i < sim->members; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (node != leader && node->core != NULL &&
            node->core->lib.raft.current_term <= leader->core->lib.raft.current_term &&
            raft_core_leads_until_ms(node->core) > sim_clock(node)) {
            sim_fail(sim, "m%zu leads while the lease of m%zu runs", leader->number + 1, i + 1);
        }
    }
}

void sim_check_leader(struct sim_node *node, uint64_t term)
{
    struct sim *sim = node->sim;
    if (term < SIM_TERMS_MAX) {
        if (sim->leader_of[term] != 0 && sim->leader_of[term] != node->number + 1) {
            sim_fail(sim, "two leaders of term %llu: m%llu and m%zu", (unsigned long long)term,
                     (unsigned long long)sim->leader_of[term], node->number + 1);
        }
        sim->leader_of[term] = node->number + 1;
    }
    for (uint64_t index = node->disk.applied + 1; index <= sim->committed_count; index++) {
        const struct raft_entry *entry = raft_core_entry(node->core, index);
        if (sim->committed_in[index] > term) {
            continue; /* the votes came when there was a later leader already */
        }
        if (entry == NULL || entry->term != sim->committed[index].term) {
            sim_fail(sim, "m%zu leads term %llu without entry %llu, which is committed",
                     node->number + 1, (unsigned long long)term, (unsigned long long)index);
            return;
        }
    }
    check_leases(node);
}

/* Two logs agree before the last entry in which they agree. */
static void check_matching(struct sim *sim, const struct sim_disk *a, const struct sim_disk *b)
{
    bool agrees = false;
    uint64_t last = sim_disk_last(a) < sim_disk_last(b) ? sim_disk_last(a) : sim_disk_last(b);
    for (; last >= a->first && last >= b->first; last--) {
        const struct sim_entry *x = sim_disk_entry(a, last);
        const struct sim_entry *y = sim_disk_entry(b, last);
        bool same = x->term == y->term && x->digest == y->digest;
        if ((agrees || x->term == y->term) && !same) {
            sim_fail(sim, "two logs differ at %llu and agree later", (unsigned long long)last);
            return;
        }
        agrees = same;
    }
}

/* Figure 8 of the Raft paper: an entry of an earlier term is committed by one of the leader's own.
 */
static void check_counted(struct sim_node *node)
{
    const struct raft *raft = &node->core->lib.raft;
    if (raft->state != RAFT_LEADER || node->sim->moves) {
        return; /* who votes alone has all that there is */
    }
    if (node->led_term != raft->current_term) {
        node->led_term = raft->current_term;
        node->led_commit = raft->commit_index;
    }
    if (raft->commit_index > node->led_commit &&
        raft_core_term_at(node->core, raft->commit_index) != raft->current_term) {
        sim_fail(node->sim, "m%zu counts copies of entry %llu of an earlier term", node->number + 1,
                 (unsigned long long)raft->commit_index);
    }
}

#if RAFT_LIB == 15
/* A candidate takes for the group what its log says. */
static void check_members(struct sim_node *node)
{
    const struct raft *raft = &node->core->lib.raft;
    if (raft->state == RAFT_CANDIDATE && node->asked_term != raft->current_term) {
        node->asked_term = raft->current_term;
        if (!raft_lib_has_members_of_log(node->core)) {
            sim_fail(node->sim, "m%zu asks for votes of another group than its log says",
                     node->number + 1);
        }
    }
}
#else
/* libraft uses the configuration that the log has, and knows where it is. */
static void check_members(struct sim_node *node)
{
    const struct raft_lib *lib = &node->core->lib;
    const struct raft_configuration *used = &lib->raft.configuration;
    uint64_t index = lib->raft.configuration_uncommitted_index;
    bool same =
        used->n == lib->members.n &&
        (index != 0 ? index : lib->raft.configuration_committed_index) == lib->members_index;
    for (unsigned i = 0; same && i < used->n; i++) {
        same = used->servers[i].id == lib->members.servers[i].id &&
               used->servers[i].role == lib->members.servers[i].role;
    }
    if (!same) {
        sim_fail(node->sim, "m%zu uses another group than its log says", node->number + 1);
    }
}
#endif

void sim_check_all(struct sim *sim)
{
    for (size_t i = 0; i < sim->members; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (node->core != NULL && node->core->lib.raft.state == RAFT_LEADER &&
            sim->leader_of[node->core->lib.raft.current_term] != node->number + 1) {
            sim_check_leader(node, node->core->lib.raft.current_term);
        }
        if (node->core != NULL) {
            check_stored(node);
            check_counted(node);
            check_members(node);
        }
    }
    if (sim->result->events % 512 == 0) {
        for (size_t i = 1; i < sim->members; i++) {
            check_matching(sim, &sim->nodes[i - 1].disk, &sim->nodes[i].disk);
        }
    }
}

/* Who is no member does not have to be told anything. */
static bool is_member(const struct sim *sim, size_t number)
{
    for (size_t i = 0; i < sim->members; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (node->core == NULL || node->core->role != RAFT_NODE_LEADER) {
            continue;
        }
        const struct raft_configuration *conf = &node->core->lib.raft.configuration;
        for (unsigned j = 0; j < conf->n; j++) {
            if (conf->servers[j].id == sim->nodes[number].id &&
                conf->servers[j].role == RAFT_VOTER) {
                return true;
            }
        }
        return false;
    }
    return true;
}

void sim_check_end(struct sim *sim)
{
    uint64_t acknowledged = sim->result->acknowledged - sim->calm_acknowledged;
    for (size_t i = 0; i < sim->members; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (!is_member(sim, i) || node->dead) {
            continue;
        }
        if (node->core == NULL || node->applied + 64 < sim->committed_count) {
            sim_fail(sim, "m%zu is at %llu of %llu when all is well", i + 1,
                     (unsigned long long)node->applied, (unsigned long long)sim->committed_count);
        }
        check_matching(sim, &node->disk, &sim->nodes[0].disk);
    }
    if (acknowledged < 20) {
        sim_fail(sim, "only %llu proposals were acknowledged when all is well",
                 (unsigned long long)acknowledged);
    }
}
