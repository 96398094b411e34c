/*
 * sim_fault_group: what befalls a group of masters, beside what befalls everybody (sim_fault.c):
 * the one that leads, or many of them at once.
 */
#include "master/cluster/group/group_int.h"
#include "sim_fault.h"
#include "work.h"

#define GROUP_FAULTS_1000     850u /* groups that have them */
#define GROUP_HAND_OVERS_1000 400u
#define GROUP_DOWN_MAX_US     (2 * SIM_S)

enum group_fault {
    GROUP_ENDS,    /* of one process, mostly the leader's */
    GROUP_ALL_END, /* several, a majority or all, at once */
    GROUP_CUT_OFF, /* one from the other masters, in one direction or both; clients reach it */
    GROUP_STANDS,  /* a process is stopped */
    GROUP_SLOW,    /* a link between two: elections cross each other */
    GROUP_LEAVES,  /* one is told to end */
    GROUP_WIPE,    /* one loses its disk: it is a stranger to the others from now on */
    GROUP_DISK,    /* one is slow, or full */
    GROUP_FAULTS,
};

static uint64_t mean_us;
static struct sim_node *out; /* NULL: every master is a member */

static uint64_t draw(uint64_t from, uint64_t to)
{
    return sim_between(SIM_STREAM_GROUP, from, to);
}

static struct sim_node *draw_one(void)
{
    return draw(0, 2) ? sim_master() : sim_master_at((uint32_t)draw(0, sim->master_count - 1));
}

static void on_restart(void *arg)
{
    sim_boot(arg);
}

static void end_one(struct sim_node *node, bool power)
{
    if (!node->up)
        return;
    sim_crash(node, power);
    sim_after(NULL, draw(5 * SIM_MS, GROUP_DOWN_MAX_US), "restart", on_restart, node);
}

static void end_many(void)
{
    bool power = draw(0, 3) > 0;
    uint32_t first = (uint32_t)draw(0, sim->master_count - 1);
    uint32_t count = (uint32_t)draw(sim->master_count / 2 + 1, sim->master_count);

    for (uint32_t i = 0; i < count; i++)
        end_one(sim_master_at((first + i) % sim->master_count), power);
}

static void cut_off(const struct sim_node *node)
{
    uint64_t directions = draw(1, 3), for_us = draw(50 * SIM_MS, 5 * SIM_S);

    sim_trace("fault: %s is cut off from the other masters, %llu, for %llu ms", node->name,
              (unsigned long long)directions, (unsigned long long)(for_us / SIM_MS));
    for (uint32_t i = 0; i < sim->master_count; i++) {
        const struct sim_node *other = sim_master_at(i);

        if (other == node)
            continue;
        if (directions & 1)
            sim_fault_cut(node->index, other->index, for_us);
        if (directions & 2)
            sim_fault_cut(other->index, node->index, for_us);
    }
}

static void stop(struct sim_node *node)
{
    uint64_t for_us = draw(20 * SIM_MS, 5 * SIM_S);

    if (!node->up)
        return;
    sim_trace("fault: %s stands still for %llu ms", node->name,
              (unsigned long long)(for_us / SIM_MS));
    node->paused_until_us = sim->now_us + for_us;
}

/* ---- who is no member ------------------------------------------------------------------------ */

/* One at a time, so that a majority stays. */
bool sim_master_take_out(struct sim_node *node)
{
    if (out && out != node)
        return false;
    out = node;
    return true;
}

struct sim_node *sim_master_out(void)
{
    return out;
}

void sim_master_is_in(void)
{
    out = NULL;
}

void sim_master_empty(struct sim_node *node)
{
    if (node->up)
        sim_crash(node, true);
    sim_trace("the disk of %s is lost", node->name);
    sim_disk_wipe(node->disk);
    sim_forget_ids(node);
    node->epoch = 0;
    node->term = 0;
    sim_after(NULL, draw(5 * SIM_MS, GROUP_DOWN_MAX_US), "restart", on_restart, node);
}

static void wipe(struct sim_node *node)
{
    if (node->up && !out && draw(0, 3) == 0 && sim_master_take_out(node))
        sim_master_empty(node);
}

static void begin_fault(enum group_fault kind)
{
    switch (kind) {
    case GROUP_ENDS:
        end_one(draw_one(), draw(0, 1));
        break;
    case GROUP_ALL_END:
        end_many();
        break;
    case GROUP_CUT_OFF:
        cut_off(draw_one());
        break;
    case GROUP_STANDS:
        stop(draw_one());
        break;
    case GROUP_SLOW:
        sim_fault_slow(draw_one()->index,
                       sim_master_at((uint32_t)draw(0, sim->master_count - 1))->index);
        break;
    case GROUP_LEAVES:
        sim_leave(draw_one());
        break;
    case GROUP_WIPE:
        wipe(draw_one());
        break;
    case GROUP_DISK:
        sim_disk_fault(draw_one());
        break;
    case GROUP_FAULTS:
        break;
    }
}

static void on_fault(void *arg)
{
    if (sim->now_us >= sim_fault_end_us())
        return;
    begin_fault((enum group_fault)draw(0, GROUP_FAULTS - 1));
    sim_after(NULL, draw(1, 2 * mean_us), "fault of masters", on_fault, NULL);
}

/* ---- hand-overs ------------------------------------------------------------------------------ */

static struct hand_over {
    struct loop_task task;
    struct group *group;
    uint32_t posted_in; /* the node's incarnation; 0: it is not posted */
} hand_overs[SIM_MASTERS_MAX];

static void handed_over(void *arg, enum gfs_err err)
{
    sim_trace("fault: the hand-over ends with %s", gfs_err_name(err));
}

static void hand_over_task(struct loop_task *task)
{
    struct hand_over *self = (struct hand_over *)task;

    self->posted_in = 0;
    if (self->group->node != NULL) {
        group_transfer(self->group, 0, handed_over, NULL);
    }
}

void sim_hand_over(const struct sim_node *node)
{
    struct hand_over *self = &hand_overs[node->number];
    struct group *group = sim_group_of(node);

    if (group != NULL && self->posted_in != node->incarnation) {
        *self = (struct hand_over){{.fn = hand_over_task}, group, node->incarnation};
        loop_post(group_loop(group), &self->task);
    }
}

static void on_hand_over(void *arg)
{
    if (sim->now_us < sim_fault_end_us()) {
        sim_hand_over(sim_master());
        sim_after(NULL, draw(10 * SIM_MS, 2 * SIM_S), "hand-over", on_hand_over, NULL);
    }
}

void sim_fault_group_begin(void)
{
    mean_us = draw(300 * SIM_MS, 4 * SIM_S);
    if (sim->master_count > 1 && sim_chance(SIM_STREAM_GROUP, GROUP_FAULTS_1000))
        sim_after(NULL, draw(0, SIM_S), "fault of masters", on_fault, NULL);
    if (sim->master_count > 1 && sim_chance(SIM_STREAM_GROUP, GROUP_HAND_OVERS_1000)) {
        sim_after(NULL, draw(0, 2 * SIM_S), "hand-over", on_hand_over, NULL);
    }
}
