/*
 * worklist: the items of a slab that need attention. Layer 5, pure.
 *
 * It takes two bits for each item, so it has no duplicates and cannot overflow. An item is
 * *changed* from worklist_mark until its owner has examined it. If work remains then, or may come
 * without another change, the owner keeps it *waiting*. Every round visits the waiting items again.
 *
 * An event that may concern any item starts a *walk*: rounds then visit all items, once. If memory
 * for a bit runs out, that starts a walk too.
 */
#ifndef MASTER_CORE_TABLES_WORKLIST_H
#define MASTER_CORE_TABLES_WORKLIST_H

#include "slab.h"

enum worklist_pass {
    WORKLIST_CHANGED, /* an item is no longer changed once this pass has returned it */
    WORKLIST_ROUND,   /* likewise no longer waiting */
    WORKLIST_WAITING, /* the waiting items, which stay so */
    WORKLIST_AUDIT,   /* all items */
    WORKLIST_PASSES,
};

struct worklist_set {
    uint64_t *bits;
    uint64_t *summary; /* a bit for each word of `bits` that is not 0 */
    uint32_t summary_words;
    uint32_t count;
};

struct worklist {
    const struct slab *slab;
    struct worklist_set changed, waiting;
    uint32_t at[WORKLIST_PASSES]; /* the item that each pass returned last; 0: it has ended */
    /* This round, and the next one, visit all items up to these. */
    uint32_t walk_last, next_walk_last;
    bool was_waiting; /* the round's last item */
};

/* It begins with a walk. */
void worklist_init(struct worklist *ret_list, const struct slab *slab);
void worklist_release(struct worklist *list);
/* Does nothing for reference 0. */
void worklist_mark(struct worklist *list, uint32_t ref);
void worklist_keep(struct worklist *list, uint32_t ref);
void worklist_start_walk(struct worklist *list);
/* In the order of the slab. 0: the pass has ended, and the next call begins another. */
uint32_t worklist_next(struct worklist *list, enum worklist_pass pass);
/* True if every change has been examined, so that only waiting items can have work. */
bool worklist_is_current(const struct worklist *list);
/* For an item in which the audit has found work: true if the list should have had it. */
bool worklist_has_missed(const struct worklist *list, uint32_t ref);
/* The pause after a round. It grows with the waiting items, which limits what they cost. */
uint64_t worklist_pause_ms(const struct worklist *list);

#endif
