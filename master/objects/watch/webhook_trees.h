/*
 * webhook_trees: gives a webhook an event for each file of a tree that came or went as a whole.
 * Layer 5.
 *
 * The tree is walked in slices, as fast as the receiver takes the events. The walk is stored in the
 * webhook's record, so it survives a failover. Three rules keep it right while the files change:
 *
 * - An event is made only if it still describes its key. Otherwise a later change has its own.
 * - A name that leaves a departed tree before the walk reaches it is a stray, and is announced in
 *   the same journal entry. That includes the freeing of a removed tree.
 * - A name that comes into a departed tree is left out. It may be private.
 *
 * A tree that exceeds a limit gets one event that is marked as incomplete.
 */
#ifndef MASTER_WEBHOOK_TREES_H
#define MASTER_WEBHOOK_TREES_H

#include "change_log.h"
#include "change_metadata.h"

/* Zeroed: none. They last until the end of one journal entry. */
struct tree_strays {
    Gfs__WebhookTree **list;
    size_t count, capacity;
};

/* The caller saves the record after each call that takes this. */
struct tree_step {
    Gfs__Webhook *record;
    struct change_log *log;
    const struct namespace *ns;
    const struct change_batch *batch;
};

/* For a loaded record. */
bool webhook_trees_are_valid(const Gfs__Webhook *record);
/* Queues a copy of the tree. */
void webhook_trees_add(const struct tree_step *step, const Gfs__WebhookTree *tree);
/* Announces a slice of the oldest tree, unless the webhook has enough to do. False: no change. */
bool webhook_trees_expand(const struct tree_step *step);
/* Call for each name that is leaving, wherever it is. */
void webhook_trees_note(const Gfs__Webhook *record, const struct namespace *ns,
                        const struct dentry *leaving, struct tree_strays *strays);
/* And this for each new one. True: the record has changed. */
bool webhook_trees_note_added(Gfs__Webhook *record, const struct namespace *ns,
                              const struct dentry *added);
void webhook_trees_flush(const struct tree_step *step, struct tree_strays *strays);
void tree_strays_release(struct tree_strays *strays);

#endif
