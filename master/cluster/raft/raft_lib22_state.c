/* The state of libraft 0.22, from its accessors and from the log that raft_lib22_log.c keeps. */
#include "raft_lib.h"

#if RAFT_LIB == 22

#include "raft_core_impl.h"

int raft_lib_state(const struct raft_core *core)
{
    return (int)raft_state((struct raft *)&core->lib.raft);
}

uint64_t raft_lib_term(const struct raft_core *core)
{
    return raft_current_term(&core->lib.raft);
}

uint64_t raft_lib_committed(const struct raft_core *core)
{
    return core->lib.committed;
}

const struct raft_configuration *raft_lib_members(const struct raft_core *core)
{
    return &core->lib.members;
}

bool raft_lib_is_changing(const struct raft_core *core)
{
    return core->lib.members_index > core->lib.committed;
}

bool raft_lib_is_transferring(const struct raft_core *core)
{
    return core->lib.wait == RAFT_LIB_MATCH || core->lib.wait == RAFT_LIB_ELECTION;
}

/* libraft forgets a leader only when it becomes a candidate, which a non-voter never does. */
bool raft_lib_leader_is_silent(const struct raft_core *core)
{
    return raft_lib_state(core) == RAFT_FOLLOWER &&
           core->now_ms - core->lib.leader_heard_ms >= 2 * core->options.election_ms;
}

void raft_lib_leader(struct raft_core *core, raft_id *ret_id, const char **ret_address)
{
    raft_leader(&core->lib.raft, ret_id, ret_address);
    if (raft_lib_leader_is_silent(core)) {
        *ret_id = 0;
    }
}

uint64_t raft_lib_match(const struct raft_core *core, uint64_t id)
{
    raft_index index = 0;
    return raft_match_index(&core->lib.raft, id, &index) == 0 ? index : 0;
}

bool raft_lib_is_behind(struct raft_core *core, uint64_t id)
{
    for (size_t i = 0; i < RAFT_NODE_MEMBERS_MAX; i++) {
        if (core->lib.behind[i] == id) {
            return true;
        }
    }
    return false;
}

void raft_lib_set_behind(struct raft_core *core, uint64_t id, bool is_behind)
{
    if (raft_lib_is_behind(core, id) == is_behind) {
        return;
    }
    for (size_t i = 0; i < RAFT_NODE_MEMBERS_MAX; i++) {
        if (core->lib.behind[i] == (is_behind ? 0 : id)) {
            core->lib.behind[i] = is_behind ? id : 0;
            return;
        }
    }
}

uint64_t raft_lib_offset(const struct raft_core *core)
{
    return core->lib.offset;
}

struct raft_point raft_lib_snapshot(const struct raft_core *core)
{
    return (struct raft_point){.index = core->point.index, .term = core->point.term};
}

const struct raft_entry *raft_core_entry(const struct raft_core *core, uint64_t index)
{
    if (index <= core->lib.offset || index > core->tail) {
        return NULL;
    }
    return &core->lib.entries[index - core->lib.offset - 1];
}

#endif
