/* A chunk map and servers for the core of repair, without a cluster. */
#ifndef REPAIR_RIG_H
#define REPAIR_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "master/chunks/repair/repair_impl.h"

#define MIB      (1u << 20)
#define GRACE_MS 10000u
#define NOW_MS   1000000u

struct rig {
    struct chunkmap map;
    struct registry registry;
    struct repair *repair;
    struct repair_limits limits;
    uint64_t now_ms;
    int links[64];
    struct heat *heat;
    uint64_t label; /* that chunks are to have; 0: none */
    uint32_t racks; /* their policy */
};

static struct spread_policy label_of(const void *arg, const struct chunk *chunk)
{
    const struct rig *rig = arg;
    return (struct spread_policy){rig->label, rig->racks};
}

/* machine NULL: one of its own. */
static void add_on_machine(struct rig *rig, const char *rack, const char *machine,
                           const char *labels)
{
    uint8_t uuid[GFS_UUID_BYTES] = {(uint8_t)(rig->registry.count + 1)};
    char addr[32];
    struct registry_server *server;
    void *old;
    snprintf(addr, sizeof(addr), "10.0.0.%zu:7401", rig->registry.count + 1);
    const struct registry_claim claim = {
        .uuid = uuid,
        .addr = addr,
        .rack = rack,
        .machine = machine,
        .labels = labels,
        .version = "1",
        .knows_coding = true,
        .load = {.capacity_bytes = 100ull << 30, .used_bytes = 1},
        .link = &rig->links[rig->registry.count],
    };
    assert_int_equal(registry_register(&rig->registry, &claim, rig->now_ms, &server, &old), GFS_OK);
    server->reported = true;
}

static void add_labelled(struct rig *rig, const char *rack, const char *labels)
{
    add_on_machine(rig, rack, NULL, labels);
}

static void add_server(struct rig *rig, const char *rack)
{
    add_labelled(rig, rack, NULL);
}

static void rig_begin(struct rig *rig, uint32_t servers)
{
    memset(rig, 0, sizeof(*rig));
    rig->now_ms = NOW_MS;
    rig->limits =
        (struct repair_limits){.grace_ms = GRACE_MS, .copies_server = 2, .copies_max = 64};
    chunkmap_init(&rig->map, 1);
    registry_init(&rig->registry, 1000000);
    assert_int_equal(repair_new(&rig->repair), GFS_OK);
    for (uint32_t i = 0; i < servers; i++) {
        add_server(rig, "");
    }
}

static void rig_end(struct rig *rig)
{
    repair_free(rig->repair);
    registry_release(&rig->registry);
    chunkmap_release(&rig->map);
}

static struct repair_view view_of(const struct rig *rig)
{
    struct repair_view view;
    repair_view_init(&view, &rig->map, &rig->registry, &rig->limits, rig->now_ms);
    view.heat = rig->heat;
    view.label_of = label_of;
    view.label_arg = rig;
    return view;
}

static void has(struct rig *rig, struct chunk *chunk, uint16_t slot,
                enum chunk_location_state state)
{
    assert_int_equal(chunk_add_location(&rig->map, chunk, slot, state), GFS_OK);
}

/* A chunk of goal 3 with good replicas on servers `first` up to `end`. */
static inline struct chunk *add_chunk(struct rig *rig, uint64_t handle, uint16_t first,
                                      uint16_t end)
{
    assert_int_equal(chunkmap_reserve(&rig->map), GFS_OK);
    struct chunk *chunk = chunkmap_add(&rig->map, handle);
    chunkmap_hold(&rig->map, chunk, 1);
    chunkmap_set_copies(&rig->map, chunk, 3);
    chunkmap_set_length(&rig->map, chunk, MIB);
    for (uint16_t i = first; i < end; i++) {
        has(rig, chunk, i, CHUNK_LOCATION_OK);
    }
    return chunk;
}

static inline void go_down(struct rig *rig, uint16_t slot)
{
    (void)registry_disconnect(&rig->registry, registry_get(&rig->registry, slot)->link,
                              rig->now_ms);
}

static inline enum repair_class class_now(const struct rig *rig, const struct chunk *chunk)
{
    struct repair_view view = view_of(rig);
    struct repair_verdict verdict;
    repair_judge(&view, chunk, &verdict);
    return verdict.cls;
}

static inline void look_at(struct rig *rig, const struct repair_view *view,
                           const struct chunk *chunk)
{
    struct repair_verdict verdict;
    repair_judge(view, chunk, &verdict);
    (void)repair_offer_move(rig->repair, view, chunk, &verdict);
    repair_look(rig->repair, view, chunk, true, &verdict);
}

static inline void look_at_all(struct rig *rig)
{
    struct repair_view view = view_of(rig);
    struct chunk *chunk;
    uint32_t at = 0;
    while ((chunk = chunkmap_walk(&rig->map, &at)) != NULL) {
        look_at(rig, &view, chunk);
    }
    repair_round_over(rig->repair, &view);
    repair_offers_over(rig->repair, &view);
}

static inline bool next(struct rig *rig, struct repair_effect *ret_effect)
{
    struct repair_view view = view_of(rig);
    uint64_t due_ms;
    repair_turn(rig->repair, &view);
    return repair_next(rig->repair, &view, ret_effect, &due_ms);
}

static inline void status_of(struct rig *rig, struct repair_status *ret_status)
{
    struct repair_view view = view_of(rig);
    repair_status(rig->repair, &view, ret_status);
}

static void sliced(struct rig *rig, const struct repair_effect *effect, enum gfs_err err,
                   uint64_t bytes, bool done)
{
    struct repair_view view = view_of(rig);
    const struct repair_slice slice = {.err = err, .bytes = bytes, .done = done};
    assert_int_equal(effect->kind, effect->rebuilt ? REPAIR_EFFECT_REBUILD : REPAIR_EFFECT_SLICE);
    repair_sliced(rig->repair, &view, effect->handle, &slice);
}

/* Carries the effect out as a cluster without faults does. */
static inline void carry_out(struct rig *rig, const struct repair_effect *effect)
{
    struct repair_view view = view_of(rig);
    struct chunk *chunk = chunkmap_find(&rig->map, effect->handle);
    switch (effect->kind) {
    case REPAIR_EFFECT_SLICE:
    case REPAIR_EFFECT_REBUILD:
        sliced(rig, effect, GFS_OK, chunk->length_bytes, true);
        break;
    case REPAIR_EFFECT_JOIN:
        has(rig, chunk, effect->target, CHUNK_LOCATION_OK);
        repair_joined(rig->repair, &view, effect->handle, GFS_OK);
        break;
    case REPAIR_EFFECT_TRIM:
        assert_true(chunk_remove_location(&rig->map, chunk, effect->target));
        repair_trimmed(rig->repair, &view, effect->handle, GFS_OK);
        break;
    }
}

#endif
