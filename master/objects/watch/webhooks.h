/*
 * webhooks: which events each webhook is to get, and which gateway delivers them. Layer 5.
 *
 * The rules of a bucket are applied when an event is made, so later changes of the rules, or the
 * bucket's removal, neither lose nor add a notification. A rule was authorized when it was set, and
 * covers all objects of its bucket.
 */
#ifndef MASTER_WEBHOOKS_H
#define MASTER_WEBHOOKS_H

#include "webhook_trees.h"

#define WEBHOOK_ERROR_BYTES 200U

struct webhook {
    Gfs__Webhook *record; /* NULL: the slot is free */
    int64_t claimed_until_ms;
    /* Gateways, by their connections. The successor made the highest of the random bids. */
    uint32_t gateway, successor;
    uint64_t bid;
    bool has_current_bid; /* of a gateway after 0.5.0, which outbids older ones */
    int64_t test_until_ms;
    bool has_skipped; /* so the next event may not have been tried yet */
    char error[WEBHOOK_ERROR_BYTES], test_answer[WEBHOOK_ERROR_BYTES];
    struct tree_strays strays;
};

/* Zeroed: there are none. */
struct webhooks {
    struct webhook slots[WEBHOOKS_MAX];
    uint32_t expanded; /* the slot that had the last turn */
    uint32_t unsaved;  /* a bit for each slot that the next flush saves */
};

void webhooks_release(struct webhooks *webhooks);
enum gfs_err webhooks_load(struct webhooks *webhooks, const struct change *record) GFS_MUST_CHECK;
/* After the load. A holder keeps its claim for a while, since it may be delivering. */
void webhooks_start(struct webhooks *webhooks, struct change_log *log, int64_t now_ms);
/* NULL: there is none. A NULL name finds a free slot. */
struct webhook *webhooks_find(struct webhooks *webhooks, const char *name);
/* Replaces the settings of a webhook of that name, which keeps its backlog. TOO_LARGE. */
enum gfs_err webhooks_add(struct webhooks *webhooks, const struct change_log *log,
                          const Gfs__Webhook *wanted, struct changes *changes) GFS_MUST_CHECK;
enum gfs_err webhook_remove(struct webhook *webhook, struct change_log *log,
                            struct changes *changes) GFS_MUST_CHECK;
enum gfs_err webhook_save(const struct webhook *webhook, struct changes *changes) GFS_MUST_CHECK;
/* The length of the path of the bucket that has this path; 0: it is in none of the webhook's. */
size_t webhook_bucket_bytes(const struct webhook *webhook, const char *path);

/* The caller frees them. NULL: the directory has none. */
Gfs__NotificationRules *webhooks_rules_of(const struct namespace *ns, const struct inode *bucket);
/* Appends the event to the log, with the webhooks that are to get it. */
void webhooks_append(struct webhooks *webhooks, struct change_log *log, const struct namespace *ns,
                     const struct change_batch *batch, Gfs__ChangeEvent event);
/* See webhook_trees.h. Notes are flushed into the journal entry of their change. */
void webhooks_note_name(struct webhooks *webhooks, const struct namespace *ns,
                        const struct dentry *dentry, bool is_leaving);
void webhooks_flush(struct webhooks *webhooks, struct change_log *log, const struct namespace *ns,
                    const struct change_batch *batch);
void webhooks_expand(struct webhooks *webhooks, struct change_log *log, const struct namespace *ns,
                     const struct change_batch *batch);
/* The first event that the webhook has yet to get, up to `last`; NULL: there is none. */
struct change_entry *webhook_next(struct webhook *webhook, const struct change_log *log,
                                  uint64_t last);
/* Applies a gateway's report. *ret_webhook is the one that it may serve, or NULL. */
enum gfs_err webhooks_pull(struct webhooks *webhooks, struct change_log *log,
                           const struct change_batch *batch, const Gfs__WebhookPullRequest *msg,
                           uint32_t gateway, struct webhook **ret_webhook) GFS_MUST_CHECK;

#endif
