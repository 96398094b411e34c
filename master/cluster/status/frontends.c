#include "frontends.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"

#define KEY_BYTES        10U
#define RECORD_MAX_BYTES (CHANGES_HEAD_BYTES + KEY_BYTES + sizeof(struct frontend))
#define TICK_CHANGES_MAX 500U

static void make_key(uint64_t id, uint8_t ret_key[KEY_BYTES])
{
    ret_key[0] = RECORD_KIND_FRONTEND;
    ret_key[1] = RECORD_TAG_FRONTEND;
    be64_put(ret_key + 2, id);
}

/* REQUIRES: RECORD_MAX_BYTES are reserved. */
static void save(const struct frontend *frontend, struct changes *changes)
{
    uint8_t key[KEY_BYTES];
    make_key(frontend->info.id, key);
    size_t bytes = gfs__frontend__get_packed_size(&frontend->info);
    assert(bytes <= sizeof(*frontend));
    gfs__frontend__pack(&frontend->info, changes_put(changes, key, sizeof(key), bytes));
}

/* False: out of memory, and it stays. */
static bool drop(struct frontends *frontends, struct frontend *frontend, struct changes *changes)
{
    uint8_t key[KEY_BYTES];
    if (changes_reserve(changes, CHANGES_HEAD_BYTES + KEY_BYTES) != GFS_OK) {
        return false;
    }
    make_key(frontend->info.id, key);
    changes_delete(changes, key, sizeof(key));
    assert((frontend->hh.prev == NULL) == (frontend == frontends->by_id));
    HASH_DEL(frontends->by_id, frontend);
    free(frontend);
    return true;
}

struct frontend *frontends_find(const struct frontends *frontends, uint64_t id)
{
    struct frontend *found = NULL;
    HASH_FIND(hh, frontends->by_id, &id, sizeof(id), found);
    return found;
}

static char *keep_text(char *buffer, size_t bytes, const char *text)
{
    text_copy(buffer, bytes, text);
    return buffer;
}

static void assign(struct frontend *to, const Gfs__Frontend *info)
{
    to->info = *info;
    to->info.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&gfs__frontend__descriptor);
    to->info.host = keep_text(to->host, sizeof(to->host), info->host);
    to->info.name = keep_text(to->name, sizeof(to->name), info->name);
    to->info.version = keep_text(to->version, sizeof(to->version), info->version);
    to->info.ip = keep_text(to->ip, sizeof(to->ip), info->ip);
    to->info.user = keep_text(to->user, sizeof(to->user), info->user);
    to->info.machine = (char *)protobuf_c_empty_string;
    to->silent_s = 0;
}

static struct frontend *insert(struct frontends *frontends, const Gfs__Frontend *info)
{
    struct frontend *frontend = calloc(1, sizeof(*frontend));
    if (frontend != NULL) {
        assign(frontend, info);
        HASH_ADD(hh, frontends->by_id, info.id, sizeof(info->id), frontend);
    }
    return frontend;
}

void frontends_release(struct frontends *frontends)
{
    HASH_FREE_ALL(frontends->by_id);
}

enum gfs_err frontends_restore(struct frontends *frontends, const Gfs__Frontend *info)
{
    return insert(frontends, info) != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
}

static bool is_same_place(const struct frontend *one, const struct frontend *other)
{
    return one->info.kind == other->info.kind && strcmp(one->host, other->host) == 0 &&
           strcmp(one->name, other->name) == 0;
}

/* Two containers may look alike. The one that is replaced although it runs returns with its next
 * heartbeat, which is not its first and so replaces nothing. */
static enum gfs_err make_room(struct frontends *frontends, const struct frontend *newcomer,
                              bool is_first, struct changes *changes)
{
    uint32_t of_user = 0;
    for (struct frontend *at = frontends->by_id, *next; at != NULL; at = next) {
        next = at->hh.next;
        bool is_same_user = strcmp(at->user, newcomer->user) == 0;
        bool is_same_credential = is_same_user && at->user[0] != '\0';
        bool may_replace = strcmp(at->ip, newcomer->ip) == 0
                               ? is_same_user || at->info.down_since_s != 0
                               : is_same_credential; /* its machine has a new address */
        if (!is_first || !may_replace || !is_same_place(at, newcomer)) {
            of_user += is_same_credential;
        } else if (!drop(frontends, at, changes)) {
            return GFS_ERR_NO_MEMORY;
        }
    }
    bool is_full = HASH_COUNT(frontends->by_id) >= FRONTENDS_MAX || of_user >= FRONTENDS_USER_MAX;
    return is_full ? GFS_ERR_BUSY : GFS_OK;
}

static bool is_unchanged(const struct frontend *known, const struct frontend *heard)
{
    return known->info.down_since_s == 0 && is_same_place(known, heard) &&
           strcmp(known->ip, heard->ip) == 0 && known->info.timeout_s == heard->info.timeout_s &&
           known->info.newest_format == heard->info.newest_format &&
           known->info.credential_until_s == heard->info.credential_until_s &&
           known->info.credential_renews == heard->info.credential_renews;
}

enum gfs_err frontends_heartbeat(struct frontends *frontends, const Gfs__Frontend *info,
                                 bool is_first, struct changes *changes)
{
    assert(info->id != 0 && info->timeout_s > 0 && info->down_since_s == 0);
    struct frontend heard;
    assign(&heard, info);
    struct frontend *known = frontends_find(frontends, info->id);
    /* An empty user: it registered before the cluster had credentials. */
    if (known != NULL && known->user[0] != '\0' && strcmp(known->user, heard.user) != 0) {
        return GFS_ERR_ACCESS;
    }
    if (known != NULL && known->silent_s > 0) {
        known->has_lasted = true;
    }
    if (known != NULL && is_unchanged(known, &heard)) {
        assign(known, info);
        return GFS_OK;
    }
    enum gfs_err err = known == NULL ? make_room(frontends, &heard, is_first, changes) : GFS_OK;
    if (err == GFS_OK) {
        err = changes_reserve(changes, RECORD_MAX_BYTES);
    }
    if (err != GFS_OK) {
        return err;
    }
    if (known != NULL) {
        assign(known, info);
    } else if (insert(frontends, info) == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    save(&heard, changes);
    return GFS_OK;
}

enum gfs_err frontends_leave(struct frontends *frontends, uint64_t id, const char *user,
                             struct changes *changes)
{
    struct frontend *frontend = frontends_find(frontends, id);
    if (frontend == NULL) {
        return GFS_OK;
    }
    if (strcmp(frontend->user, user) != 0) {
        return GFS_ERR_ACCESS;
    }
    return drop(frontends, frontend, changes) ? GFS_OK : GFS_ERR_NO_MEMORY;
}

uint32_t frontends_clear(struct frontends *frontends, uint64_t id, struct changes *changes)
{
    uint32_t cleared = 0;
    for (struct frontend *at = frontends->by_id, *next; at != NULL; at = next) {
        next = at->hh.next;
        if (at->info.down_since_s != 0 && (id == 0 || id == at->info.id)) {
            cleared += drop(frontends, at, changes);
        }
    }
    return cleared;
}

/* The last heartbeats of a process can arrive after the first one of its successor. */
static bool has_successor(const struct frontends *frontends, const struct frontend *silent)
{
    for (const struct frontend *at = frontends->by_id; at != NULL && !silent->has_lasted;
         at = at->hh.next) {
        if (at->has_lasted && at->info.down_since_s == 0 && is_same_place(at, silent) &&
            strcmp(at->ip, silent->ip) == 0 && strcmp(at->user, silent->user) == 0) {
            return true;
        }
    }
    return false;
}

void frontends_tick(struct frontends *frontends, int64_t now_s, struct changes *changes,
                    bool (*is_excused)(void *arg, const Gfs__Frontend *info),
                    void (*went_down)(void *arg, const Gfs__Frontend *info), void *arg)
{
    for (struct frontend *at = frontends->by_id, *next;
         at != NULL && changes->count < TICK_CHANGES_MAX; at = next) {
        next = at->hh.next;
        if (at->info.down_since_s != 0) {
            if (now_s - at->info.down_since_s > FRONTENDS_KEEP_S || is_excused(arg, &at->info)) {
                (void)drop(frontends, at, changes);
            }
        } else if (++at->silent_s <= at->info.timeout_s) {
            continue;
        } else if (has_successor(frontends, at) || is_excused(arg, &at->info)) {
            (void)drop(frontends, at, changes);
        } else if (changes_reserve(changes, RECORD_MAX_BYTES) == GFS_OK) {
            at->info.down_since_s = now_s - at->silent_s;
            save(at, changes);
            went_down(arg, &at->info);
        }
    }
}
