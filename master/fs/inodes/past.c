#include "past.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

static struct past *past_ptr(const struct past_table *table, uint32_t ref)
{
    return ref != 0 ? slab_at(&table->slab, ref) : NULL;
}

/* ---- by place, by path --------------------------------------------------------------------- */
static uint64_t place_hash(uint64_t seed, uint64_t parent, const struct path_name *name)
{
    return index_hash_bytes(seed ^ (parent * 0x9e3779b97f4a7c15u), name->data, name->len_bytes);
}

static uint64_t hash_place(const void *arg, const void *item)
{
    const struct past_table *table = arg;
    const struct past *past = item;
    struct path_name name = past_name(past);
    return place_hash(table->seed, past->parent, &name);
}

static uint64_t hash_path(const void *arg, const void *item)
{
    const struct past_table *table = arg;
    const struct past *past = item;
    return index_hash_bytes(~table->seed, past->text, past->text_bytes);
}

static struct past *newest_of_place(const struct past_table *table, uint64_t parent,
                                    const struct path_name *name)
{
    uint32_t ref = index_first(&table->by_place, place_hash(table->seed, parent, name));
    for (; ref != 0; ref = index_next(&table->by_place, ref)) {
        struct past *past = past_ptr(table, ref);
        struct path_name other = past_name(past);
        if (past->parent == parent && path_name_compare(name, &other) == 0) {
            return past;
        }
    }
    return NULL;
}

static struct past *newest_of_path(const struct past_table *table, const void *path,
                                   size_t path_bytes)
{
    uint32_t ref = index_first(&table->by_path, index_hash_bytes(~table->seed, path, path_bytes));
    for (; ref != 0; ref = index_next(&table->by_path, ref)) {
        struct past *past = past_ptr(table, ref);
        if (past->text_bytes == path_bytes && memcmp(past->text, path, path_bytes) == 0) {
            return past;
        }
    }
    return NULL;
}

static struct past_strand *strand_at(const struct index *index, uint32_t ref)
{
    return (struct past_strand *)(void *)index_next_field(index, ref);
}

/* newest: of the same name or path, NULL: there is none. */
static void strand_add(struct index *index, uint32_t ref, const struct past *newest)
{
    uint64_t hash = index->hash(index->arg, slab_at(index->slab, ref));
    struct past_strand *strand = strand_at(index, ref);
    strand->older = newest != NULL ? slab_ref(index->slab, newest) : 0;
    strand->newer = 0;
    if (newest != NULL) {
        strand_at(index, strand->older)->newer = ref;
        index_remove(index, hash, strand->older);
    }
    index_insert(index, hash, ref);
}

static void strand_remove(struct index *index, uint32_t ref)
{
    struct past_strand strand = *strand_at(index, ref);
    if (strand.older != 0) {
        strand_at(index, strand.older)->newer = strand.newer;
    }
    if (strand.newer != 0) {
        strand_at(index, strand.newer)->older = strand.older;
        return;
    }
    uint64_t hash = index->hash(index->arg, slab_at(index->slab, ref));
    index_remove(index, hash, ref);
    if (strand.older != 0) {
        index_insert(index, hash, strand.older);
    }
}

/* ---- by seq -------------------------------------------------------------------------------- */
static uint64_t priority(const struct past_table *table, uint32_t ref)
{
    return index_mix(table->seed ^ past_ptr(table, ref)->seq);
}

/* A new record has the highest seq, so it belongs on the right edge. */
static void treap_add(struct past_table *table, uint32_t ref)
{
    uint32_t *link = &table->by_seq;
    while (*link != 0 && priority(table, *link) > priority(table, ref)) {
        link = &past_ptr(table, *link)->right;
    }
    past_ptr(table, ref)->left = *link;
    past_ptr(table, ref)->right = 0;
    *link = ref;
}

static void treap_remove(struct past_table *table, const struct past *past)
{
    uint32_t *link = &table->by_seq;
    for (struct past *at; (at = past_ptr(table, *link)) != past;) {
        link = past->seq < at->seq ? &at->left : &at->right;
    }
    uint32_t left = past->left, right = past->right;
    while (left != 0 && right != 0) {
        if (priority(table, left) > priority(table, right)) {
            *link = left;
            link = &past_ptr(table, left)->right;
            left = *link;
        } else {
            *link = right;
            link = &past_ptr(table, right)->left;
            right = *link;
        }
    }
    *link = left != 0 ? left : right;
}

static struct past *first_behind(const struct past_table *table, uint64_t seq)
{
    struct past *first = NULL;
    for (struct past *at = past_ptr(table, table->by_seq); at != NULL;) {
        first = at->seq > seq ? at : first;
        at = past_ptr(table, at->seq > seq ? at->left : at->right);
    }
    return first;
}

/* ---- by time ------------------------------------------------------------------------------- */
static uint32_t span_update(struct past_table *table, uint32_t ref)
{
    struct past *past = past_ptr(table, ref);
    const struct past *below[] = {past_ptr(table, past->earlier), past_ptr(table, past->later)};
    past->span_from_ms = past->from_ms;
    past->span_to_ms = past->to_ms;
    for (size_t i = 0; i < 2; i++) {
        if (below[i] != NULL && below[i]->span_from_ms < past->span_from_ms) {
            past->span_from_ms = below[i]->span_from_ms;
        }
        if (below[i] != NULL && below[i]->span_to_ms > past->span_to_ms) {
            past->span_to_ms = below[i]->span_to_ms;
        }
    }
    return ref;
}

static uint32_t span_join(struct past_table *table, uint32_t earlier, uint32_t later)
{
    if (earlier == 0 || later == 0) {
        return earlier != 0 ? earlier : later;
    }
    if (priority(table, earlier) > priority(table, later)) {
        past_ptr(table, earlier)->later = span_join(table, past_ptr(table, earlier)->later, later);
        return span_update(table, earlier);
    }
    past_ptr(table, later)->earlier = span_join(table, earlier, past_ptr(table, later)->earlier);
    return span_update(table, later);
}

static uint32_t span_without(struct past_table *table, uint32_t root, const struct past *past)
{
    struct past *at = past_ptr(table, root);
    if (at == past) {
        return span_join(table, at->earlier, at->later);
    }
    uint32_t *link = past->seq < at->seq ? &at->earlier : &at->later;
    *link = span_without(table, *link, past);
    return span_update(table, root);
}

/* The record that was the newest of its name, if there is one, goes into the treap. */
static void span_add(struct past_table *table, struct past *added)
{
    struct past *older = past_ptr(table, added->of_place.older);
    added->earlier = added->later = 0;
    if (older != NULL) {
        uint32_t root = older->earlier;
        older->earlier = 0;
        added->earlier = span_join(table, root, span_update(table, added->of_place.older));
    }
}

static void span_remove(struct past_table *table, const struct past *past)
{
    struct past *older = past_ptr(table, past->of_place.older);
    if (past->of_place.newer != 0) {
        struct path_name name = past_name(past);
        struct past *newest = newest_of_place(table, past->parent, &name);
        newest->earlier = span_without(table, newest->earlier, past);
    } else if (older != NULL) {
        older->earlier = span_without(table, past->earlier, older);
    }
}

static bool covers(const struct past *past, int64_t at_ms)
{
    return past->from_ms <= at_ms && at_ms < past->to_ms;
}

/* The newest match wins, because times overlap after the clock was set back. */
static struct past *span_find(const struct past_table *table, uint32_t root, int64_t at_ms)
{
    struct past *past = past_ptr(table, root);
    if (past == NULL || at_ms < past->span_from_ms || at_ms >= past->span_to_ms) {
        return NULL;
    }
    struct past *later = span_find(table, past->later, at_ms);
    if (later != NULL) {
        return later;
    }
    return covers(past, at_ms) ? past : span_find(table, past->earlier, at_ms);
}

void past_init(struct past_table *table, uint64_t seed)
{
    *table = (struct past_table){.seed = seed, .next_seq = 1, .limit = PAST_MAX / 2};
    slab_init(&table->slab, sizeof(struct past));
    index_init(&table->by_place, &table->slab, offsetof(struct past, of_place.next), hash_place,
               table);
    index_init(&table->by_path, &table->slab, offsetof(struct past, of_path.next), hash_path,
               table);
}

void past_release(struct past_table *table)
{
    for (uint32_t ref = table->queue.first; ref != 0; ref = past_ptr(table, ref)->next) {
        free(past_ptr(table, ref)->text);
    }
    index_release(&table->by_place);
    index_release(&table->by_path);
    slab_release(&table->slab);
}

uint64_t past_memory_bytes(const struct past_table *table)
{
    return slab_memory_bytes(&table->slab) + index_memory_bytes(&table->by_place) +
           index_memory_bytes(&table->by_path) + table->text_bytes;
}

/* ---- coming and going ---------------------------------------------------------------------- */
enum gfs_err past_reserve(struct past_table *table, uint32_t count)
{
    if (table->slab.used_count + count > PAST_MAX) {
        return GFS_ERR_BUSY;
    }
    enum gfs_err err = slab_reserve(&table->slab, count);
    if (err == GFS_OK) {
        err = index_reserve(&table->by_place, count);
    }
    return err == GFS_OK ? index_reserve(&table->by_path, count) : err;
}

static void queue_add(struct past_table *table, struct past *past)
{
    uint32_t ref = slab_ref(&table->slab, past);
    past->prev = table->queue.last;
    past->next = 0;
    assert(past->prev == 0 || past_ptr(table, past->prev)->seq < past->seq);
    if (past->prev != 0) {
        past_ptr(table, past->prev)->next = ref;
    } else {
        table->queue.first = ref;
    }
    table->queue.last = ref;
    assert(past->lifetime != PAST_LIVED_UNKNOWN && past->lifetime <= PAST_LIVED_LONG);
    if (table->cohorts[past->lifetime].count++ == 0) {
        table->cohorts[past->lifetime].cursor = ref;
    }
}

static void queue_remove(struct past_table *table, struct past *past)
{
    if (table->round == slab_ref(&table->slab, past)) {
        table->round = past->next;
    }
    assert(table->cohorts[past->lifetime].count > 0);
    table->cohorts[past->lifetime].count--;
    for (unsigned i = PAST_LIVED_SECONDS; i <= PAST_LIVED_LONG; i++) {
        if (table->cohorts[i].cursor == slab_ref(&table->slab, past)) {
            table->cohorts[i].cursor = past->next;
        }
    }
    if (past->prev != 0) {
        past_ptr(table, past->prev)->next = past->next;
    } else {
        table->queue.first = past->next;
    }
    if (past->next != 0) {
        past_ptr(table, past->next)->prev = past->prev;
    } else {
        table->queue.last = past->prev;
    }
}

struct past *past_add(struct past_table *table, const struct past *past)
{
    uint32_t ref = slab_alloc(&table->slab);
    struct past *added = past_ptr(table, ref);
    *added = *past;
    if (added->seq == 0) {
        added->seq = table->next_seq;
    }
    if (added->lifetime == PAST_LIVED_UNKNOWN) {
        added->lifetime = past_lifetime_of(added);
    }
    assert(added->seq >= table->next_seq);
    assert(added->from_ms <= added->to_ms && added->name_bytes <= added->text_bytes);
    table->next_seq = added->seq + 1;
    table->text_bytes += (uint64_t)added->text_bytes + added->by_bytes;
    struct path_name name = past_name(added);
    const struct past *newest = newest_of_place(table, added->parent, &name);
    queue_add(table, added);
    strand_add(&table->by_place, ref, newest);
    span_add(table, added);
    treap_add(table, ref);
    if (added->holds) {
        strand_add(&table->by_path, ref, newest_of_path(table, added->text, added->text_bytes));
        table->totals.entries++;
    }
    return added;
}

static void stop_holding(struct past_table *table, struct past *past)
{
    assert(past->holds && table->totals.entries > 0);
    strand_remove(&table->by_path, slab_ref(&table->slab, past));
    table->totals.entries--;
    past->holds = false;
}

void past_drop(struct past_table *table, struct past *past)
{
    uint32_t ref = slab_ref(&table->slab, past);
    if (past->holds) {
        stop_holding(table, past);
    }
    span_remove(table, past);
    strand_remove(&table->by_place, ref);
    treap_remove(table, past);
    queue_remove(table, past);
    table->text_bytes -= (uint64_t)past->text_bytes + past->by_bytes;
    free(past->text);
    slab_free(&table->slab, ref);
    assert(table->totals.entries <= table->slab.used_count);
    assert(table->queue.first != 0 || (table->by_seq == 0 && table->text_bytes == 0));
}

void past_let_go(struct past_table *table, struct past *past)
{
    stop_holding(table, past);
    struct path_name name = past_name(past);
    table->text_bytes -= (uint64_t)past->text_bytes + past->by_bytes - name.len_bytes;
    memmove(past->text, name.data, name.len_bytes);
    past->text_bytes = (uint16_t)name.len_bytes;
    past->by_bytes = 0;
}

/* ---- finding ------------------------------------------------------------------------------- */
struct past *past_find(const struct past_table *table, uint64_t seq)
{
    struct past *past = first_behind(table, seq - 1);
    return past != NULL && past->seq == seq ? past : NULL;
}

struct past *past_first(const struct past_table *table)
{
    return past_ptr(table, table->queue.first);
}

struct past *past_next(const struct past_table *table, const struct past *past)
{
    return past_ptr(table, past->next);
}

struct past_place past_place_of(const struct past_table *table, const struct past *past)
{
    return (struct past_place){past->seq, slab_ref(&table->slab, past)};
}

struct past *past_behind(const struct past_table *table, const struct past_place *place)
{
    if (place->ref != 0 && slab_next_used(&table->slab, place->ref) == place->ref) {
        struct past *there = past_ptr(table, place->ref);
        if (there->seq == place->seq) {
            return past_next(table, there);
        }
    }
    return first_behind(table, place->seq);
}

struct past *past_round(struct past_table *table)
{
    struct past *past = past_ptr(table, table->round);
    table->round = past != NULL ? past->next : table->queue.first;
    return past;
}

enum past_lifetime past_lifetime_of(const struct past *past)
{
    int64_t minutes = (past->to_ms - past->from_ms) / 60000;
    return past->from_ms == 0 || minutes >= 1440 ? PAST_LIVED_LONG
           : minutes >= 60                       ? PAST_LIVED_A_DAY
           : minutes >= 10                       ? PAST_LIVED_AN_HOUR
           : minutes >= 1                        ? PAST_LIVED_MINUTES
                                                 : PAST_LIVED_SECONDS;
}

struct past *past_victim(struct past_table *table, uint32_t reserve, uint32_t *inout_steps)
{
    unsigned lifetime = PAST_LIVED_SECONDS;
    while (table->cohorts[lifetime].count <= reserve) {
        if (lifetime++ == PAST_LIVED_LONG) {
            return NULL;
        }
    }
    struct past_cohort *cohort = &table->cohorts[lifetime];
    for (; *inout_steps > 0; --*inout_steps) {
        struct past *past = past_ptr(table, cohort->cursor);
        assert(past != NULL);
        if (past->lifetime == lifetime) {
            return past;
        }
        cohort->cursor = past->next;
    }
    return NULL;
}

struct past *past_at(const struct past_table *table, uint64_t parent, const struct path_name *name,
                     int64_t at_ms)
{
    struct past *past = newest_of_place(table, parent, name);
    return past == NULL || covers(past, at_ms) ? past : span_find(table, past->earlier, at_ms);
}

struct past *past_of_path(const struct past_table *table, const void *path, size_t path_bytes,
                          const struct past *before)
{
    return before != NULL ? past_ptr(table, before->of_path.older)
                          : newest_of_path(table, path, path_bytes);
}
