/*
 * Layer 5. The records are in docs/internals/disk-format-master.md.
 *
 * A mark may be removed at any time: the entry that removes it follows all changes that relied on
 * it, and the journal loses only a suffix.
 */
#include "replay.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "common/base/base.h"

#define NUMBER_KEY_BYTES (sizeof(KEY_PREFIX) + sizeof(uint64_t))
#define MARK_KEY_BYTES   (NUMBER_KEY_BYTES + sizeof(uint64_t))
#define RECORD_BYTES     (CHANGES_HEAD_BYTES + MARK_KEY_BYTES) /* of either kind */

static const uint8_t KEY_PREFIX[] = {RECORD_PREFIX(REPLAY)};

/* ---- records ---- */

/* The key of the session's number is its beginning. */
static void make_key(const struct replay_session *session, uint64_t dir,
                     uint8_t ret_key[MARK_KEY_BYTES])
{
    memcpy(ret_key, KEY_PREFIX, sizeof(KEY_PREFIX));
    be64_put(ret_key + sizeof(KEY_PREFIX), session->id);
    be64_put(ret_key + NUMBER_KEY_BYTES, dir);
}

/* ---- dirty directories ---- */

static struct replay_mark *find_mark(const struct replay_session *session, uint64_t dir)
{
    for (uint32_t i = session->mark_count; i > 0; i--) {
        if (session->marks[i - 1].dir == dir) {
            return &session->marks[i - 1];
        }
    }
    return NULL;
}

static enum gfs_err reserve_marks(struct replay_session *session, uint32_t count)
{
    if (!ARRAY_RESERVE(session->marks, session->mark_cap, session->mark_count + count)) {
        return GFS_ERR_NO_MEMORY;
    }
    return GFS_OK;
}

static void add_mark(struct replay_table *table, struct replay_session *session,
                     const struct replay_mark *mark)
{
    assert(session->mark_count < session->mark_cap);
    session->marks[session->mark_count++] = *mark;
    table->mark_count++;
}

/* The last mark takes its place. */
static void unmark(struct replay_table *table, struct replay_session *session,
                   struct replay_mark *mark, struct changes *changes)
{
    uint8_t key[MARK_KEY_BYTES];
    assert(session->mark_count > 0 && table->mark_count >= session->mark_count);
    make_key(session, mark->dir, key);
    changes_delete(changes, key, sizeof(key));
    *mark = session->marks[--session->mark_count];
    table->mark_count--;
}

static struct replay_mark *least_recent(const struct replay_session *session)
{
    struct replay_mark *oldest = &session->marks[0];
    for (uint32_t i = 1; i < session->mark_count; i++) {
        if (session->marks[i].used_ms < oldest->used_ms) {
            oldest = &session->marks[i];
        }
    }
    return oldest;
}

bool replay_is_marked(const struct replay_session *session, uint64_t dir, uint64_t durable)
{
    const struct replay_mark *mark = find_mark(session, dir);
    return mark != NULL && mark->sequence <= durable;
}

bool replay_has_mark(const struct replay_session *session, uint64_t dir)
{
    return find_mark(session, dir) != NULL;
}

void replay_mark(struct replay_table *table, struct replay_session *session,
                 const struct replay_mark *mark, bool may_evict, struct changes *changes)
{
    struct replay_mark *existing = find_mark(session, mark->dir);
    if (existing != NULL) {
        existing->used_ms = mark->used_ms;
        return;
    }
    if (may_evict &&
        (session->mark_count >= REPLAY_SESSION_DIRS_MAX || table->mark_count >= REPLAY_DIRS_MAX)) {
        if (session->mark_count == 0) {
            return;
        }
        unmark(table, session, least_recent(session), changes);
    }
    uint8_t key[MARK_KEY_BYTES];
    make_key(session, mark->dir, key);
    changes_put(changes, key, sizeof(key), 0);
    add_mark(table, session, mark);
}

void replay_unmark_idle(struct replay_table *table, struct replay_session *session, uint64_t now_ms,
                        struct changes *changes)
{
    for (uint32_t i = session->mark_count; i > 0; i--) {
        struct replay_mark *mark = &session->marks[i - 1];
        if (now_ms >= mark->used_ms + REPLAY_MARK_IDLE_MS &&
            changes_reserve(changes, RECORD_BYTES) == GFS_OK) {
            unmark(table, session, mark, changes);
        }
    }
}

/* ---- changes ---- */

static const struct replay_entry *entry_at(const struct replay_session *session, uint32_t i)
{
    assert(i < session->entry_count);
    return &session->entries[(session->first_entry + i) % GFS_EARLY_CHANGES_MAX];
}

static void add_entry(struct replay_session *session, uint64_t sequence, bool is_early)
{
    uint32_t count = session->entry_count;
    assert(!replay_is_full(session));
    assert(count == 0 || entry_at(session, count - 1)->sequence < sequence);
    session->entries[(session->first_entry + count) % GFS_EARLY_CHANGES_MAX] =
        (struct replay_entry){.sequence = sequence, .is_early = is_early};
    session->entry_count++;
}

void replay_advance(struct replay_session *session, uint64_t durable)
{
    while (session->entry_count > 0 && entry_at(session, 0)->sequence <= durable) {
        session->durable_number += entry_at(session, 0)->is_early;
        session->first_entry = (session->first_entry + 1) % GFS_EARLY_CHANGES_MAX;
        session->entry_count--;
    }
    assert(session->durable_number <= session->number);
    assert(session->number - session->durable_number <= session->entry_count);
}

uint64_t replay_tell(struct replay_session *session, uint64_t durable)
{
    replay_advance(session, durable);
    session->told_number = session->durable_number;
    return session->told_number;
}

bool replay_owns(const void *session, uint64_t sequence)
{
    uint32_t low = 0;
    uint32_t high = ((const struct replay_session *)session)->entry_count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        uint64_t there = entry_at(session, middle)->sequence;
        if (there == sequence) {
            return true;
        }
        if (there < sequence) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return false;
}

bool replay_is_full(const struct replay_session *session)
{
    return session->entry_count == GFS_EARLY_CHANGES_MAX;
}

/* Each new mark may evict another. */
static size_t held_bytes(uint32_t dirs)
{
    return (2 * (size_t)dirs + 1) * RECORD_BYTES;
}

enum gfs_err replay_reserve(struct replay_session *session, uint32_t dirs, struct changes *changes)
{
    enum gfs_err err = reserve_marks(session, dirs);
    return err == GFS_OK ? changes_hold(changes, held_bytes(dirs)) : err;
}

void replay_unhold(uint32_t dirs, struct changes *changes)
{
    changes_unhold(changes, held_bytes(dirs));
}

static void put_number(const struct replay_session *session, struct changes *changes)
{
    uint8_t key[MARK_KEY_BYTES];
    make_key(session, 0, key);
    be64_put(changes_put(changes, key, NUMBER_KEY_BYTES, sizeof(uint64_t)), session->number);
}

uint64_t replay_add_change(struct replay_session *session, uint64_t sequence,
                           struct changes *changes)
{
    add_entry(session, sequence, true);
    session->number++;
    put_number(session, changes);
    return session->number;
}

void replay_add_write(struct replay_session *session, uint64_t sequence)
{
    if (!replay_is_full(session)) {
        add_entry(session, sequence, false);
    }
}

enum replay_verdict replay_judge(const struct replay_session *session, uint64_t number)
{
    if (number <= session->number) {
        return REPLAY_SKIP;
    }
    return number == session->number + 1 ? REPLAY_APPLY : REPLAY_GAP;
}

bool replay_is_inherited(const struct replay_session *session)
{
    return session->resume_sequence == UINT64_MAX;
}

/* If the entry is lost, the next leader skips the same numbers. So they count as durable at once.
 */
enum gfs_err replay_resume(struct replay_table *table, struct replay_session *session,
                           uint64_t sequence, struct changes *changes)
{
    assert(replay_is_inherited(session) && session->durable_number == session->number);
    enum gfs_err err = changes_reserve(changes, RECORD_BYTES);
    if (err == GFS_OK) {
        session->durable_number = session->number += GFS_EARLY_CHANGES_MAX;
        session->resume_sequence = sequence;
        table->inherited_count--;
        put_number(session, changes);
    }
    return err;
}

/* ---- sessions ---- */

struct replay_session *replay_session_new(struct replay_table *table, uint64_t id)
{
    struct replay_session *session = calloc(1, sizeof(*session));
    if (session != NULL) {
        session->id = id;
        DL_PREPEND(table->sessions, session);
    }
    return session;
}

static void free_session(struct replay_table *table, struct replay_session *session)
{
    assert(table->mark_count >= session->mark_count);
    table->mark_count -= session->mark_count;
    table->inherited_count -= replay_is_inherited(session);
    DL_DELETE(table->sessions, session);
    free(session->marks);
    free(session);
}

enum gfs_err replay_session_delete(struct replay_table *table, struct replay_session *session,
                                   struct changes *changes)
{
    enum gfs_err err = changes_reserve(changes, (session->mark_count + (size_t)1) * RECORD_BYTES);
    if (err != GFS_OK) {
        return err;
    }
    while (session->mark_count > 0) {
        unmark(table, session, &session->marks[0], changes);
    }
    uint8_t key[MARK_KEY_BYTES];
    make_key(session, 0, key);
    changes_delete(changes, key, NUMBER_KEY_BYTES);
    free_session(table, session);
    return GFS_OK;
}

void replay_table_release(struct replay_table *table)
{
    struct replay_session *session;
    struct replay_session *next;
    DL_FOREACH_SAFE (table->sessions, session, next) {
        free(session->marks);
        free(session);
    }
    *table = (struct replay_table){0};
}

enum gfs_err replay_load(struct replay_table *table, const struct change *record, uint64_t now_ms)
{
    bool is_number =
        record->key_bytes == NUMBER_KEY_BYTES && record->value_bytes == sizeof(uint64_t);
    if (!is_number && record->key_bytes != MARK_KEY_BYTES) {
        return GFS_ERR_CORRUPT;
    }
    uint64_t id = be64_get(record->key + sizeof(KEY_PREFIX));
    struct replay_session *session = table->sessions;
    if (session == NULL || session->id != id) {
        session = replay_session_new(table, id);
    }
    if (session == NULL || reserve_marks(session, 1) != GFS_OK) {
        return GFS_ERR_NO_MEMORY;
    }
    table->inherited_count += !replay_is_inherited(session);
    session->resume_sequence = UINT64_MAX;
    if (is_number) {
        session->number = session->durable_number = be64_get(record->value);
    } else {
        const struct replay_mark mark = {.dir = be64_get(record->key + NUMBER_KEY_BYTES),
                                         .used_ms = now_ms};
        add_mark(table, session, &mark);
    }
    return GFS_OK;
}
