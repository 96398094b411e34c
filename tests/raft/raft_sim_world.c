#include "raft_sim.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "master/cluster/raft/raft_conf.h"
#include "raft_sim_impl.h"

#define SIM_TROUBLE_US (12U * 1000 * 1000)
#define SIM_CALM_US    (8U * 1000 * 1000)
#define SIM_EVENTS_MAX 400000

/* ---- chance, words ------------------------------------------------------------------------- */
uint64_t sim_random(struct sim *sim, uint64_t below)
{
    sim->random ^= sim->random << 13;
    sim->random ^= sim->random >> 7;
    sim->random ^= sim->random << 17;
    return below == 0 ? 0 : (sim->random >> 11) % below;
}

uint64_t sim_clock(const struct sim_node *node)
{
    return node->offset_ms + (uint64_t)((double)node->sim->now_us * node->rate / 1000);
}

void sim_fail(struct sim *sim, const char *format, ...)
{
    if (sim->result->failed) {
        return;
    }
    sim->result->failed = true;
    int used = snprintf(sim->result->why, RAFT_SIM_WHY_BYTES,
                        "at %llu ms: ", (unsigned long long)sim->now_us / 1000);
    va_list args;
    va_start(args, format);
    vsnprintf(sim->result->why + used, RAFT_SIM_WHY_BYTES - (size_t)used, format, args);
    va_end(args);
}

void sim_log(struct sim *sim, const char *format, ...)
{
    if (!sim->verbose) {
        return;
    }
    printf("%8.1f ", (double)sim->now_us / 1000);
    va_list args;
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    putchar('\n');
}

/* ---- events: a heap by time ---------------------------------------------------------------- */
static bool before(const struct sim_event *a, const struct sim_event *b)
{
    return a->at_us != b->at_us ? a->at_us < b->at_us : a->order < b->order;
}

static void swap(struct sim_event *a, struct sim_event *b)
{
    struct sim_event kept = *a;
    *a = *b;
    *b = kept;
}

void sim_event(struct sim *sim, enum sim_kind kind, size_t node, uint64_t delay_us,
               uint8_t *take_bytes, size_t len_bytes)
{
    if (sim->heap_count == sim->heap_cap) {
        sim->heap_cap = sim->heap_cap * 2 + 64;
        sim->heap = realloc(sim->heap, sim->heap_cap * sizeof(*sim->heap));
    }
    size_t i = sim->heap_count++;
    sim->heap[i] = (struct sim_event){
        .at_us = sim->now_us + delay_us,
        .order = sim->order++,
        .kind = kind,
        .node = node,
        .life = sim->nodes[node].life,
        .bytes = take_bytes,
        .len_bytes = len_bytes,
    };
    while (i > 0 && before(&sim->heap[i], &sim->heap[(i - 1) / 2])) {
        swap(&sim->heap[i], &sim->heap[(i - 1) / 2]);
        i = (i - 1) / 2;
    }
}

static struct sim_event next_event(struct sim *sim)
{
    struct sim_event first = sim->heap[0];
    sim->heap[0] = sim->heap[--sim->heap_count];
    size_t i = 0;
    for (;;) {
        size_t least = i;
        for (size_t child = 2 * i + 1; child <= 2 * i + 2; child++) {
            if (child < sim->heap_count && before(&sim->heap[child], &sim->heap[least])) {
                least = child;
            }
        }
        if (least == i) {
            return first;
        }
        swap(&sim->heap[i], &sim->heap[least]);
        i = least;
    }
}

/* ---- trouble ------------------------------------------------------------------------------- */
static void cut_links(struct sim *sim)
{
    memset(sim->cut, 0, sizeof(sim->cut));
    sim->loss = (uint32_t)(sim_random(sim, 3) == 0 ? sim_random(sim, 300) : sim_random(sim, 20));
    if (sim_random(sim, 3) == 0) {
        return; /* all well for a while */
    }
    bool one_way = sim_random(sim, 2) == 0;
    size_t alone = sim_random(sim, sim->members);
    size_t other = sim_random(sim, sim->members);
    for (size_t i = 0; i < sim->members; i++) {
        bool apart = i == alone || (sim->members == 5 && i == other);
        for (size_t j = 0; j < sim->members; j++) {
            if (apart != (j == alone || (sim->members == 5 && j == other))) {
                sim->cut[i][j] = !one_way || apart;
            }
        }
    }
}

static void trouble(struct sim *sim)
{
    sim_event(sim, SIM_TROUBLE, 0, 50000 + sim_random(sim, sim->storm ? 400000 : 700000), NULL, 0);
    struct sim_node *node = &sim->nodes[sim_random(sim, sim->members)];
    switch (sim_random(sim, 6)) {
    case 0:
    case 1:
        cut_links(sim);
        break;
    case 2: /* one */
    case 3:
        sim_node_crash(node);
        break;
    case 4: /* power */
        for (size_t i = 0; i < sim->members; i++) {
            if (sim_random(sim, 3) > 0) {
                sim_node_crash(&sim->nodes[i]);
            }
        }
        break;
    default:
        node->hangs_until = sim->now_us + sim_random(sim, 900000);
        break;
    }
}

static void become_calm(struct sim *sim)
{
    sim->calm = true;
    sim->calm_acknowledged = sim->result->acknowledged;
    sim->loss = 0;
    memset(sim->cut, 0, sizeof(sim->cut));
    for (size_t i = 0; i < sim->members; i++) {
        sim->nodes[i].hangs_until = 0;
    }
    for (size_t i = 0; i < (sim->members - 1) / 2 && sim->seed % 5 == 0 && !sim->moves; i++) {
        sim_node_crash(&sim->nodes[i]);
        sim->nodes[i].dead = true;
    }
}

static void isolate(struct sim *sim, size_t node, bool cut)
{
    for (size_t i = 0; i < sim->members && !sim->calm; i++) {
        sim->cut[i][node] = cut;
        sim->cut[node][i] = cut;
    }
}

static void change_group(struct sim *sim)
{
    if (!sim->calm) {
        sim_event(sim, SIM_CHANGE, 0, 100000 + sim_random(sim, 600000), NULL, 0);
        for (size_t i = 0; i < sim->members; i++) {
            sim_node_change(&sim->nodes[i]);
        }
    }
}

static void happen(struct sim *sim, struct sim_event *event)
{
    struct sim_node *node = &sim->nodes[event->node];
    bool is_void = event->life != node->life || node->core == NULL;
    switch (event->kind) {
    case SIM_TICK:
        if (!is_void) {
            sim_event(sim, SIM_TICK, event->node, 18000 + sim_random(sim, 4000), NULL, 0);
            raft_core_tick(node->core, sim_clock(node));
        }
        break;
    case SIM_MESSAGE: /* of any life: networks keep them */
        if (node->core != NULL) {
            raft_core_receive(node->core, sim_clock(node), event->bytes, event->len_bytes);
        }
        free(event->bytes);
        break;
    case SIM_PERSISTED:
        if (!is_void) {
            sim_node_persisted(node);
        }
        break;
    case SIM_APPLIED:
        if (!is_void) {
            sim_node_applied(node);
        }
        break;
    case SIM_PROPOSE:
        sim_event(sim, SIM_PROPOSE, 0, 500 + sim_random(sim, sim->seed % 4 == 0 ? 10000 : 60000),
                  NULL, 0);
        sim_node_propose(&sim->nodes[sim_random(sim, sim->members)]);
        break;
    case SIM_TROUBLE:
        if (!sim->calm) {
            trouble(sim);
        }
        break;
    case SIM_CRASH:
        if (!is_void && (!sim->calm || node->ended)) {
            sim_node_crash(node);
        }
        break;
    case SIM_ISOLATE:
    case SIM_HEAL:
        isolate(sim, event->node, event->kind == SIM_ISOLATE);
        break;
    case SIM_CHANGE:
        change_group(sim);
        break;
    case SIM_FETCHED:
        if (!is_void) {
            sim_node_fetched(node);
        }
        break;
    case SIM_EMPTY:
        if (!sim->calm) {
            sim_node_empty(node);
        }
        break;
    case SIM_RESTART:
        if (node->core == NULL && !node->dead) {
            sim_node_start(node);
        }
        break;
    }
}

/* ---- a run --------------------------------------------------------------------------------- */
static void build(struct sim *sim)
{
    struct raft_node_member members[SIM_MEMBERS_MAX];
    memset(members, 0, sizeof(members));
    for (size_t i = 0; i < sim->members; i++) {
        members[i].id = i + 1;
        members[i].voter = true;
        snprintf(members[i].address, sizeof(members[i].address), "m%zu", i + 1);
    }
    void *first = NULL;
    size_t first_bytes = 0;
    size_t voters = sim->moves ? 3 : sim->members;
    if (raft_conf_encode(members, voters, &first, &first_bytes) != GFS_OK) {
        abort();
    }
    for (size_t i = 0; i < sim->members; i++) {
        struct sim_node *node = &sim->nodes[i];
        node->sim = sim;
        node->number = i;
        node->id = i + 1;
        node->disk.first = 1;
        node->rate = 0.96 + (double)sim_random(sim, 80) / 1000;
        node->offset_ms = 1000 + sim_random(sim, 1000000);
        if (i < voters) {
            sim_disk_first(&node->disk, first, first_bytes);
        }
        sim_node_start(node);
    }
    raft_free(first);
    sim_event(sim, SIM_PROPOSE, 0, 0, NULL, 0);
    if (sim->moves) {
        sim_event(sim, SIM_CHANGE, 0, 500000, NULL, 0);
        sim_event(sim, SIM_EMPTY, sim_random(sim, sim->members),
                  1000000 + sim_random(sim, 10000000), NULL, 0);
    }
    sim_event(sim, SIM_TROUBLE, 0, sim_random(sim, 2000000), NULL, 0);
}

static void tear_down(struct sim *sim)
{
    for (size_t i = 0; i < sim->members; i++) {
        raft_core_free(sim->nodes[i].core);
        sim->nodes[i].core = NULL;
        free(sim->nodes[i].giving);
        free(sim->nodes[i].echo);
        sim_node_fetch_ends(&sim->nodes[i]);
        sim_disk_release(&sim->nodes[i].disk);
    }
    for (size_t i = 0; i < sim->heap_count; i++) {
        free(sim->heap[i].bytes);
    }
    free(sim->heap);
    free(sim);
}

void raft_sim_run(uint64_t seed, size_t members, bool verbose, struct raft_sim_result *ret_result)
{
    memset(ret_result, 0, sizeof(*ret_result));
    struct sim *sim = calloc(1, sizeof(*sim));
    sim->seed = seed;
    sim->random = seed * 0x9e3779b97f4a7c15ULL + 0x1234567;
    sim->members = members;
    sim->verbose = verbose;
    sim->storm = seed % 2 == 0;
    sim->moves = members == 5 && seed % 3 == 0;
    sim->echoes = sim->moves && seed / 3 % 3 == 1;
    sim->result = ret_result;
    for (int i = 0; i < 8; i++) {
        sim_random(sim, 1);
    }
    build(sim);
    while (sim->now_us < SIM_TROUBLE_US + SIM_CALM_US && !ret_result->failed &&
           ret_result->events < SIM_EVENTS_MAX) {
        struct sim_event event = next_event(sim);
        sim->now_us = event.at_us;
        if (!sim->calm && sim->now_us >= SIM_TROUBLE_US) {
            become_calm(sim);
        }
        happen(sim, &event);
        ret_result->events++;
        sim_check_all(sim);
    }
    if (!ret_result->failed) {
        sim_check_end(sim);
    }
    tear_down(sim);
}
