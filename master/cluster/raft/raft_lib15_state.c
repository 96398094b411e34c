/* The state of libraft 0.15. It has few accessors, so this reads the fields of struct raft. */
#include "raft_lib.h"

#if RAFT_LIB == 15

#include "raft_core_impl.h"

int raft_lib_state(const struct raft_core *core)
{
    return core->lib.raft.state;
}

uint64_t raft_lib_term(const struct raft_core *core)
{
    return core->lib.raft.current_term;
}

uint64_t raft_lib_committed(const struct raft_core *core)
{
    return core->lib.raft.last_applied;
}

const struct raft_configuration *raft_lib_members(const struct raft_core *core)
{
    return &core->lib.raft.configuration;
}

bool raft_lib_is_changing(const struct raft_core *core)
{
    return core->lib.raft.configuration_uncommitted_index != 0;
}

bool raft_lib_is_transferring(const struct raft_core *core)
{
    return core->lib.raft.transfer != NULL;
}

uint64_t raft_lib_offset(const struct raft_core *core)
{
    return core->lib.raft.log.offset;
}

struct raft_point raft_lib_snapshot(const struct raft_core *core)
{
    return (struct raft_point){.index = core->lib.raft.log.snapshot.last_index,
                               .term = core->lib.raft.log.snapshot.last_term};
}

const struct raft_entry *raft_core_entry(const struct raft_core *core, uint64_t index)
{
    const struct raft_log *log = &core->lib.raft.log;
    size_t count =
        log->front <= log->back ? log->back - log->front : log->size - log->front + log->back;
    if (index <= log->offset || index - log->offset > count) {
        return NULL;
    }
    return &log->entries[(log->front + (index - log->offset - 1)) % log->size];
}

void raft_lib_leader(struct raft_core *core, raft_id *ret_id, const char **ret_address)
{
    raft_leader(&core->lib.raft, ret_id, ret_address);
}

struct raft_progress *raft_lib_progress(const struct raft_core *core, uint64_t id)
{
    const struct raft_configuration *conf = &core->lib.raft.configuration;
    for (unsigned i = 0; core->lib.raft.state == RAFT_LEADER && i < conf->n; i++) {
        if (conf->servers[i].id == id) {
            return &core->lib.raft.leader_state.progress[i];
        }
    }
    return NULL;
}

bool raft_lib_is_behind(struct raft_core *core, uint64_t id)
{
    const struct raft_progress *progress = raft_lib_progress(core, id);
    return progress != NULL && progress->state == RAFT_LIB_PROGRESS_SNAPSHOT;
}

uint64_t raft_lib_match(const struct raft_core *core, uint64_t id)
{
    const struct raft_progress *progress = raft_lib_progress(core, id);
    return progress != NULL ? progress->match_index : 0;
}

#endif
