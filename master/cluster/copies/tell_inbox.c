#include "tell_inbox.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "master/fs/tree/tree.h"
#include "tell.h"

#define INBOX_MAX_BYTES   (8u << 20)
#define INBOX_FIRST_BYTES 4096u
#define LENGTH_BYTES      2u

struct tell_inbox {
    struct journal_backend inner;
    pthread_mutex_t lock;
    struct tell_mail mail;
    size_t cap_bytes;
};

enum gfs_err tell_inbox_new(struct tell_inbox **ret_inbox)
{
    struct tell_inbox *inbox = calloc(1, sizeof(*inbox));
    if (inbox == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    pthread_mutex_init(&inbox->lock, NULL);
    *ret_inbox = inbox;
    return GFS_OK;
}

void tell_inbox_free(struct tell_inbox *inbox)
{
    if (inbox != NULL) {
        tell_mail_release(&inbox->mail);
        pthread_mutex_destroy(&inbox->lock);
        free(inbox);
    }
}

static bool make_room(struct tell_inbox *inbox, size_t bytes)
{
    size_t want = inbox->mail.len_bytes + bytes;
    if (want <= inbox->cap_bytes) {
        return true;
    }
    size_t cap = inbox->cap_bytes < INBOX_FIRST_BYTES ? INBOX_FIRST_BYTES : inbox->cap_bytes;
    while (cap < want) {
        cap *= 2;
    }
    uint8_t *data = cap <= INBOX_MAX_BYTES ? realloc(inbox->mail.data, cap) : NULL;
    if (data == NULL) {
        return false;
    }
    inbox->mail.data = data;
    inbox->cap_bytes = cap;
    return true;
}

static void add(struct tell_inbox *inbox, const uint8_t *key, size_t key_bytes)
{
    if (!tell_wants(key, key_bytes)) {
        return;
    }
    if (!make_room(inbox, LENGTH_BYTES + key_bytes)) {
        inbox->mail.lost = true;
        return;
    }
    uint8_t *at = inbox->mail.data + inbox->mail.len_bytes;
    at[0] = (uint8_t)key_bytes;
    at[1] = (uint8_t)(key_bytes >> 8);
    memcpy(at + LENGTH_BYTES, key, key_bytes);
    inbox->mail.len_bytes += LENGTH_BYTES + key_bytes;
}

static enum gfs_err commit(void *arg, const struct changes *const *list, size_t count)
{
    struct tell_inbox *inbox = arg;
    enum gfs_err err = inbox->inner.commit(inbox->inner.arg, list, count);
    if (err != GFS_OK) {
        return err;
    }
    pthread_mutex_lock(&inbox->lock);
    for (size_t i = 0; i < count; i++) {
        struct change change;
        size_t at = 0;
        while (changes_next(list[i], &at, &change)) {
            add(inbox, change.key, change.key_bytes);
        }
    }
    pthread_mutex_unlock(&inbox->lock);
    return GFS_OK;
}

struct journal_backend tell_inbox_backend(struct tell_inbox *inbox,
                                          const struct journal_backend *backend)
{
    inbox->inner = *backend;
    return (struct journal_backend){commit, inbox};
}

bool tell_inbox_take(struct tell_inbox *inbox, struct tell_mail *ret_mail)
{
    pthread_mutex_lock(&inbox->lock);
    bool some = inbox->mail.len_bytes > 0 || inbox->mail.lost;
    if (some) {
        *ret_mail = inbox->mail;
        memset(&inbox->mail, 0, sizeof(inbox->mail));
        inbox->cap_bytes = 0;
    }
    pthread_mutex_unlock(&inbox->lock);
    return some;
}

bool tell_inbox_has(struct tell_inbox *inbox)
{
    pthread_mutex_lock(&inbox->lock);
    bool some = inbox->mail.len_bytes > 0 || inbox->mail.lost;
    pthread_mutex_unlock(&inbox->lock);
    return some;
}

bool tell_mail_next(struct tell_mail *mail, const uint8_t **ret_key, size_t *ret_bytes)
{
    if (mail->at >= mail->len_bytes) {
        return false;
    }
    const uint8_t *at = mail->data + mail->at;
    *ret_bytes = at[0] | (size_t)at[1] << 8;
    *ret_key = at + LENGTH_BYTES;
    mail->at += LENGTH_BYTES + *ret_bytes;
    return true;
}

bool tell_outlives_record(const struct chunkmap *map, const uint8_t *key, size_t key_bytes)
{
    if (key_bytes != RECORD_NAME_KEY_BYTES || key[0] != RECORD_KIND_CHUNK) {
        return false;
    }
    const struct chunk *chunk = chunkmap_find(map, be64_get(key + 1));
    return chunk != NULL && chunk_released(chunk) && chunk_codings(map, chunk) > 0;
}

void tell_mail_release(struct tell_mail *mail)
{
    free(mail->data);
    memset(mail, 0, sizeof(*mail));
}
