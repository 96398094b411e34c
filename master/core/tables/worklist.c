#include "worklist.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"

#define WORD_BITS          64U
#define PAUSE_ITEMS_PER_MS 50U
#define PAUSE_MAX_MS       60000U

static uint64_t bit_of(uint32_t index)
{
    return 1ULL << (index % WORD_BITS);
}

static bool set_has(const struct worklist_set *set, uint32_t ref)
{
    return ref / WORD_BITS / WORD_BITS < set->summary_words &&
           (set->bits[ref / WORD_BITS] & bit_of(ref)) != 0;
}

/* It copies only the words that are in use, so most pages of a large set are never touched. */
static bool set_grow(struct worklist_set *set, uint32_t ref)
{
    uint32_t words = 2 * (ref / WORD_BITS / WORD_BITS + 1);
    uint64_t *summary = calloc((size_t)words * (WORD_BITS + 1), sizeof(*summary));
    if (summary == NULL) {
        return false;
    }
    uint64_t *bits = summary + words;
    for (size_t i = 0; i < set->summary_words; i++) {
        summary[i] = set->summary[i];
        if (summary[i] != 0) {
            memcpy(&bits[i * WORD_BITS], &set->bits[i * WORD_BITS], WORD_BITS * sizeof(*bits));
        }
    }
    free(set->summary);
    *set = (struct worklist_set){bits, summary, words, set->count};
    return true;
}

static bool set_add(struct worklist_set *set, uint32_t ref)
{
    uint32_t word = ref / WORD_BITS;
    if (word / WORD_BITS >= set->summary_words && !set_grow(set, ref)) {
        return false;
    }
    set->count += !set_has(set, ref);
    set->bits[word] |= bit_of(ref);
    set->summary[word / WORD_BITS] |= bit_of(word);
    return true;
}

static void set_remove(struct worklist_set *set, uint32_t ref)
{
    if (!set_has(set, ref)) {
        return;
    }
    uint32_t word = ref / WORD_BITS;
    assert(set->count > 0);
    set->count--;
    set->bits[word] &= ~bit_of(ref);
    if (set->bits[word] == 0) {
        set->summary[word / WORD_BITS] &= ~bit_of(word);
    }
}

/* The bits of the word above the one for `index`. */
static uint64_t above(uint64_t word, uint32_t index)
{
    return word & (~1ULL << (index % WORD_BITS));
}

/* The first member above `ref`; 0: there is none. */
static uint32_t set_next(const struct worklist_set *set, uint32_t ref)
{
    uint32_t word = ref / WORD_BITS;
    uint32_t group = word / WORD_BITS;
    if (set->count == 0 || group >= set->summary_words) {
        return 0;
    }
    uint64_t bits = above(set->bits[word], ref);
    if (bits == 0) {
        uint64_t words = above(set->summary[group], word);
        while (words == 0) {
            if (++group == set->summary_words) {
                return 0;
            }
            words = set->summary[group];
        }
        word = group * WORD_BITS + (uint32_t)__builtin_ctzll(words);
        bits = set->bits[word];
    }
    assert(bits != 0);
    return word * WORD_BITS + (uint32_t)__builtin_ctzll(bits);
}

void worklist_init(struct worklist *ret_list, const struct slab *slab)
{
    *ret_list = (struct worklist){.slab = slab, .walk_last = UINT32_MAX};
}

void worklist_release(struct worklist *list)
{
    free(list->changed.summary);
    free(list->waiting.summary);
    worklist_init(list, list->slab);
}

void worklist_start_walk(struct worklist *list)
{
    /* Starting over would never reach the last items while a server keeps failing. */
    list->walk_last = UINT32_MAX;
    list->next_walk_last = list->at[WORKLIST_ROUND];
}

void worklist_mark(struct worklist *list, uint32_t ref)
{
    if (ref != 0 && !set_add(&list->changed, ref)) {
        worklist_start_walk(list);
    }
}

void worklist_keep(struct worklist *list, uint32_t ref)
{
    assert(ref != 0);
    if (!set_add(&list->waiting, ref)) {
        worklist_start_walk(list);
    }
}

/* Drops the members whose items have been freed. */
static uint32_t next_member(const struct worklist *list, struct worklist_set *set, uint32_t ref)
{
    while ((ref = set_next(set, ref)) != 0 && !slab_is_used(list->slab, ref)) {
        set_remove(set, ref);
    }
    return ref;
}

static uint32_t next_of_round(struct worklist *list, uint32_t after)
{
    uint32_t ref = after < list->walk_last ? slab_next_used(list->slab, after + 1) : 0;
    if (ref == 0 || ref > list->walk_last) {
        ref = next_member(list, &list->waiting, after);
    }
    if (ref == 0) {
        list->walk_last = list->next_walk_last;
        list->next_walk_last = 0;
    }
    list->was_waiting = set_has(&list->waiting, ref);
    set_remove(&list->waiting, ref);
    return ref;
}

uint32_t worklist_next(struct worklist *list, enum worklist_pass pass)
{
    uint32_t *at = &list->at[pass];
    if (pass == WORKLIST_CHANGED) {
        *at = next_member(list, &list->changed, *at);
        set_remove(&list->changed, *at);
    } else if (pass == WORKLIST_ROUND) {
        *at = next_of_round(list, *at);
    } else if (pass == WORKLIST_WAITING) {
        *at = next_member(list, &list->waiting, *at);
    } else {
        *at = slab_next_used(list->slab, *at + 1);
    }
    return *at;
}

bool worklist_is_current(const struct worklist *list)
{
    return list->changed.count == 0 && list->at[WORKLIST_CHANGED] == 0 && list->walk_last == 0;
}

bool worklist_has_missed(const struct worklist *list, uint32_t ref)
{
    return worklist_is_current(list) && !set_has(&list->waiting, ref) &&
           ref != list->at[WORKLIST_ROUND];
}

uint64_t worklist_pause_ms(const struct worklist *list)
{
    return list->walk_last != 0 ? 0
                                : min_u64(list->waiting.count / PAUSE_ITEMS_PER_MS, PAUSE_MAX_MS);
}
