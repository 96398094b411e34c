/*
 * tell_inbox: carries durably changed keys from the journal's thread to the loop. Floor 6. Bounded:
 * keys that do not fit are dropped, and the loss is reported.
 */
#ifndef MASTER_TELL_INBOX_H
#define MASTER_TELL_INBOX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "master/core/journal/journal.h"

struct tell_inbox;

enum gfs_err tell_inbox_new(struct tell_inbox **ret_inbox) GFS_MUST_CHECK;
void tell_inbox_free(struct tell_inbox *inbox);
/* Wraps `backend`: commits to it, then records the keys. The inbox must outlive the journal. */
struct journal_backend tell_inbox_backend(struct tell_inbox *inbox,
                                          const struct journal_backend *backend);

/* What has come in since the last time. */
struct tell_mail {
    uint8_t *data;
    size_t len_bytes;
    size_t at;
    bool lost; /* some keys were dropped */
};
/* Takes all; false: there is nothing. */
bool tell_inbox_take(struct tell_inbox *inbox, struct tell_mail *ret_mail);
bool tell_inbox_has(struct tell_inbox *inbox);
bool tell_mail_next(struct tell_mail *mail, const uint8_t **ret_key, size_t *ret_bytes);
void tell_mail_release(struct tell_mail *mail);

struct chunkmap;
/* True: the record is deleted, but its fact is to stay until the chunk is collected. If an overlay
 * has replaced the chunk, a rebuild needs it while the facts of the file or the overlay are late.
 */
bool tell_outlives_record(const struct chunkmap *map, const uint8_t *key, size_t key_bytes);

#endif
