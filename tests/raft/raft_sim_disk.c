/* What a simulated member has for good: its log, its state, which is all that was committed up to
 * an index; and how it gets the state of another one. */
#include <stdlib.h>
#include <string.h>

#include "raft_sim_impl.h"

uint64_t sim_digest(unsigned short kind, const void *data, size_t size_bytes)
{
    uint64_t hash = 0xcbf29ce484222325ULL ^ kind;
    for (size_t i = 0; i < size_bytes; i++) {
        hash = (hash ^ ((const uint8_t *)data)[i]) * 0x100000001b3ULL;
    }
    return hash;
}

/* ---- the log ------------------------------------------------------------------------------- */
uint64_t sim_disk_last(const struct sim_disk *disk)
{
    return disk->first + disk->count - 1;
}

const struct sim_entry *sim_disk_entry(const struct sim_disk *disk, uint64_t index)
{
    return index >= disk->first && index <= sim_disk_last(disk)
               ? &disk->entries[index - disk->first]
               : NULL;
}

uint64_t sim_disk_term(const struct sim_disk *disk, uint64_t index)
{
    const struct sim_entry *entry = sim_disk_entry(disk, index);
    if (entry != NULL) {
        return entry->term;
    }
    return index == disk->point.index ? disk->point.term : 0;
}

static void disk_append(struct sim_disk *disk, uint64_t term, unsigned short kind, const void *data,
                        size_t size_bytes)
{
    disk->entries = realloc(disk->entries, (disk->count + 1) * sizeof(*disk->entries));
    struct sim_entry *entry = &disk->entries[disk->count++];
    *entry = (struct sim_entry){
        .term = term,
        .kind = kind,
        .digest = sim_digest(kind, data, size_bytes),
        .data = malloc(size_bytes + 1),
        .size_bytes = size_bytes,
    };
    memcpy(entry->data, data, size_bytes);
}

static void disk_truncate(struct sim_disk *disk, uint64_t index)
{
    while (disk->count > 0 && sim_disk_last(disk) >= index) {
        free(disk->entries[--disk->count].data);
    }
}

static void set_point(struct sim_disk *disk, const struct raft_point *point)
{
    free(disk->point.members);
    disk->point = *point;
    disk->point.members = malloc(point->members_bytes);
    memcpy(disk->point.members, point->members, point->members_bytes);
}

static void disk_cut(struct sim_node *node, const struct raft_op *op)
{
    struct sim_disk *disk = &node->disk;
    if (op->point.index > disk->applied || op->first > op->point.index + 1 ||
        op->point.term != node->sim->committed[op->point.index].term) {
        sim_fail(node->sim, "m%zu cuts its log at %llu, its state has %llu", node->number + 1,
                 (unsigned long long)op->point.index, (unsigned long long)disk->applied);
        return;
    }
    set_point(disk, &op->point);
    size_t gone = (size_t)(op->first - disk->first);
    for (size_t i = 0; i < gone; i++) {
        free(disk->entries[i].data);
    }
    disk->count -= gone;
    disk->first = op->first;
    memmove(disk->entries, disk->entries + gone, disk->count * sizeof(*disk->entries));
    node->sim->result->cuts++;
}

void sim_disk_first(struct sim_disk *disk, const void *members, size_t size_bytes)
{
    disk->term = 1;
    disk_append(disk, 1, RAFT_CHANGE, members, size_bytes);
}

void sim_disk_release(struct sim_disk *disk)
{
    disk_truncate(disk, 0);
    free(disk->entries);
    free(disk->point.members);
    *disk = (struct sim_disk){.first = 1};
}

void sim_disk_write(struct sim_node *node, const struct raft_ops *ops)
{
    struct sim_disk *disk = &node->disk;
    for (const struct raft_op *op = ops->first; op != NULL; op = op->next) {
        switch (op->kind) {
        case RAFT_OP_TERM:
            if (op->term < disk->term) {
                sim_fail(node->sim, "m%zu: a term that falls is stored", node->number + 1);
            }
            disk->term = op->term;
            disk->vote = op->vote;
            break;
        case RAFT_OP_TRUNCATE:
            disk_truncate(disk, op->index);
            break;
        case RAFT_OP_APPEND:
            if (op->index != sim_disk_last(disk) + 1) {
                sim_fail(node->sim, "m%zu: entry %llu is stored behind %llu", node->number + 1,
                         (unsigned long long)op->index, (unsigned long long)sim_disk_last(disk));
            }
            for (size_t i = 0; i < op->count; i++) {
                disk_append(disk, op->entries[i].term, op->entries[i].type, op->entries[i].buf.base,
                            op->entries[i].buf.len);
            }
            break;
        case RAFT_OP_COMPACT:
            disk_cut(node, op);
            break;
        }
    }
}

void sim_disk_load(const struct sim_disk *disk, struct raft_loaded *ret_loaded)
{
    *ret_loaded = (struct raft_loaded){.term = disk->term,
                                       .vote = disk->vote,
                                       .first_index = disk->first,
                                       .count = disk->count,
                                       .point = disk->point};
    if (disk->point.index > 0) {
        ret_loaded->point.members = raft_malloc(disk->point.members_bytes);
        memcpy(ret_loaded->point.members, disk->point.members, disk->point.members_bytes);
    }
    ret_loaded->entries = raft_calloc(disk->count + 1, sizeof(struct raft_entry));
    for (size_t i = 0; i < disk->count; i++) {
        struct raft_entry *entry = &ret_loaded->entries[i];
        entry->term = disk->entries[i].term;
        entry->type = disk->entries[i].kind;
        entry->buf.len = disk->entries[i].size_bytes;
        entry->buf.base = raft_malloc(entry->buf.len + 1);
        memcpy(entry->buf.base, disk->entries[i].data, entry->buf.len);
    }
}

/* ---- the state of another one -------------------------------------------------------------- */
/* The leader's as it is now; it takes a while until it is here. */
void sim_node_fetch(struct sim_node *node, uint64_t from)
{
    struct sim *sim = node->sim;
    struct sim_node *source = &sim->nodes[(from - 1) % SIM_MEMBERS_MAX];
    if (node->fetching.index != 0 || source->core == NULL || source->id != from ||
        raft_core_point(source->core, source->applied, &node->fetching) != GFS_OK) {
        return;
    }
    raft_core_lend(source->core, sim_clock(source), node->fetching.index, 1000);
    sim_log(sim, "m%zu fetches the state at %llu", node->number + 1,
            (unsigned long long)node->fetching.index);
    sim_event(sim, SIM_FETCHED, node->number, sim_random(sim, 400000), NULL, 0);
}

void sim_node_fetch_ends(struct sim_node *node)
{
    raft_free(node->fetching.members);
    node->fetching = (struct raft_point){0};
}

/* It ends, and begins again with what it has got. */
void sim_node_fetched(struct sim_node *node)
{
    struct sim *sim = node->sim;
    struct sim_disk *disk = &node->disk;
    struct raft_point point = node->fetching;
    node->fetching = (struct raft_point){0};
    if (sim_random(sim, 4) == 0) {
        raft_free(point.members); /* whoever had it went away meanwhile */
        return;
    }
    sim_node_end(node);
    struct raft_loaded loaded;
    sim_disk_load(disk, &loaded);
    uint64_t index = point.index;
    if (raft_loaded_begin_at(&loaded, &point)) {
        disk->applied = index;
        disk->term = loaded.term;
        disk->vote = loaded.vote;
        set_point(disk, &loaded.point);
        if (loaded.count == 0) {
            disk_truncate(disk, 0);
            disk->first = index + 1;
        }
        sim->result->fetched++;
    }
    sim_log(sim, "m%zu has the state at %llu, and %zu entries", node->number + 1,
            (unsigned long long)disk->applied, disk->count);
    raft_loaded_release(&loaded);
    raft_free(point.members);
    sim_event(sim, SIM_RESTART, node->number, sim_random(sim, 50000), NULL, 0);
}

/* Would the others still be a majority? */
static bool can_lose(const struct sim *sim, const struct sim_node *lost)
{
    for (size_t i = 0; i < sim->members; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (node == lost || node->core == NULL || node->core->role != RAFT_NODE_LEADER) {
            continue;
        }
        const struct raft_configuration *conf = &node->core->lib.raft.configuration;
        size_t voters = 0;
        for (unsigned j = 0; j < conf->n; j++) {
            voters += conf->servers[j].role == RAFT_VOTER;
        }
        return voters >= 3 && node->core->change.step == RAFT_CORE_NO_CHANGE;
    }
    return false;
}

/* Its disk is a new one, and so is it. */
void sim_node_empty(struct sim_node *node)
{
    if (!can_lose(node->sim, node)) {
        sim_event(node->sim, SIM_EMPTY, node->number, 100000, NULL, 0);
        return;
    }
    sim_node_end(node);
    sim_log(node->sim, "m%zu loses its disk", node->number + 1);
    sim_disk_release(&node->disk);
    node->id += SIM_MEMBERS_MAX;
    node->sim->emptied++;
    node->sim->emptied_us = node->sim->now_us;
    sim_event(node->sim, SIM_RESTART, node->number, sim_random(node->sim, 1200000), NULL, 0);
}
