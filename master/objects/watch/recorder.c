#include "recorder.h"

#include <stdlib.h>
#include <utlist.h>

#include "master/fs/inodes/internal.h"
#include "master/objects/buckets/buckets.h"

#define NAMES_MAX    2000U    /* of a file, that get an event when it changes */
#define PENDING_MAX  1000000U /* further files get an event for each commit */
#define EXPIRE_SLICE 1000U
#define QUIET_MS     500
#define RETRY_MS     2000
#define WRITING_MS   10000 /* a writer without a session may never pause */
#define RECORD_BYTES (CHANGES_HEAD_BYTES + RECORD_NAME_KEY_BYTES + AUTH_NAME_BYTES + 8U)
#define KIND(name)   GFS__CHANGE_KIND__CHANGE_##name

struct change_note {
    enum { NOTE_LEFT, NOTE_ADDED, NOTE_WRITTEN, NOTE_CLOSED, NOTE_ATTRIBUTES, NOTE_OTHER } what;
    const struct changes *changes;
    Gfs__ChangeEvent event;
    bool has_entries, borrows_place;
    char version[VERSION_ID_TEXT_BYTES];
    struct change_actor actor;
    struct change_place *place; /* NULL: it is about all names of the inode */
    bool is_requested;          /* false: the master changes the attributes for its own purposes */
    struct object_identity identity;       /* of a regular file, before its attributes changed */
    struct change_restriction permissions; /* likewise of a directory */
    struct change_note *prev, *next;
};

/* One journal entry. */
struct flush {
    struct recorder *recorder;
    const struct change_batch *batch;
    struct change_note *names; /* that have left or were added */
};

static void free_notes(struct change_note *take_list)
{
    for (struct change_note *note = take_list, *next; note != NULL; note = next) {
        next = note->next;
        free(note->borrows_place ? NULL : note->place);
        free(note);
    }
}

void recorder_release(struct recorder *recorder)
{
    free_notes(recorder->notes);
    HASH_FREE_ALL(recorder->pending);
}

/* ---- files that are being written ---- */

static struct change_pending *find_pending(const struct recorder *recorder, uint64_t inode)
{
    struct change_pending *pending = NULL;
    HASH_FIND(hh, recorder->pending, &inode, sizeof(inode), pending);
    return pending;
}

static struct change_pending *add_pending(struct recorder *recorder, uint64_t inode, bool is_new)
{
    struct change_pending *pending = need_memory(sizeof(*pending));
    *pending = (struct change_pending){.inode = inode, .is_new = is_new};
    HASH_ADD(hh, recorder->pending, inode, sizeof(inode), pending);
    return pending;
}

enum gfs_err recorder_load(struct recorder *recorder, const struct change *record)
{
    Gfs__ChangePending *stored =
        gfs__change_pending__unpack(NULL, record->value_bytes, record->value);
    if (stored == NULL) {
        return GFS_ERR_CORRUPT;
    }
    struct change_pending *added = add_pending(recorder, be64_get(record->key + 1), stored->is_new);
    COPY_TEXT(added->writer.user, stored->user);
    gfs__change_pending__free_unpacked(stored, NULL);
    return GFS_OK;
}

/* False: its event cannot wait. */
static bool postpone(const struct flush *flush, const struct change_note *note, bool is_new)
{
    struct change_pending *pending = find_pending(flush->recorder, note->event.inode);
    if (pending == NULL) {
        uint8_t key[RECORD_NAME_KEY_BYTES];
        Gfs__ChangePending stored = GFS__CHANGE_PENDING__INIT;
        if (HASH_COUNT(flush->recorder->pending) >= PENDING_MAX ||
            changes_reserve(flush->batch->changes, RECORD_BYTES) != GFS_OK) {
            return false;
        }
        stored.is_new = is_new;
        stored.user = (char *)note->actor.client.user;
        record_set_key(key, RECORD_KIND_CHANGE_PENDING, note->event.inode);
        record_put(flush->batch->changes, key, sizeof(key), &stored.base);
        pending = add_pending(flush->recorder, note->event.inode, is_new);
        pending->since_ms = flush->batch->now_ms;
    }
    pending->written_ms = flush->batch->now_ms;
    if (note->actor.client.user[0] != '\0') {
        pending->writer = note->actor.client;
    }
    return true;
}

/* Without memory the record stays, and the next leader repeats the event. */
static void drop_pending(const struct flush *flush, struct change_pending *take_pending)
{
    uint8_t key[RECORD_NAME_KEY_BYTES];
    record_set_key(key, RECORD_KIND_CHANGE_PENDING, take_pending->inode);
    if (changes_reserve(flush->batch->changes, RECORD_BYTES) == GFS_OK) {
        changes_delete(flush->batch->changes, key, sizeof(key));
    }
    HASH_DEL(flush->recorder->pending, take_pending);
    free(take_pending);
}

/* ---- notes ---- */

static Gfs__ChangeEvent event_of(const struct inode *inode, Gfs__ChangeKind kind)
{
    Gfs__ChangeEvent event = GFS__CHANGE_EVENT__INIT;
    event.kind = kind;
    event.inode = inode->id;
    event.format = ns_file_format(inode);
    event.size = inode->is_dir ? 0 : inode->length_bytes;
    return event;
}

static struct change_note *add_note(struct recorder *recorder, struct change_note draft,
                                    const struct dentry *name)
{
    const struct namespace *ns = recorder->ns;
    struct change_note *note = need_memory(sizeof(*note));
    *note = draft;
    if (name != NULL) {
        note->place = need_memory(sizeof(*note->place));
        change_place_init(note->place, ns, name);
        note->event.is_versioned = !(note->actor.restores && note->what == NOTE_LEFT) &&
                                   ns_versioned_bucket(ns, ns_dentry_dir(ns, name)) != NULL;
    }
    DL_APPEND(recorder->notes, note);
    return note;
}

static void note_attributes(struct recorder *recorder, struct change_note draft,
                            const struct dentry *dentry, bool sets_permissions)
{
    const struct namespace *ns = recorder->ns;
    const struct inode *inode = dentry_inode(ns, dentry);
    struct change_note *last = recorder->notes != NULL ? recorder->notes->prev : NULL;
    draft.is_requested = sets_permissions || draft.actor.sets_attributes;
    draft.event.is_above = !change_has_watched_name(ns, inode);
    if (draft.event.is_above && !(sets_permissions && change_is_above_watched(ns, dentry))) {
        return;
    }
    if (recorder->notes != NULL && last->what == draft.what && last->event.inode == inode->id &&
        last->changes == draft.changes) {
        last->is_requested |= draft.is_requested;
        return;
    }
    struct change_note *note = add_note(recorder, draft, draft.event.is_above ? dentry : NULL);
    if (inode->is_dir) {
        change_restriction_init(&note->permissions, inode_owner(ns, inode), inode->mode);
    } else if (draft.event.format == NS_FORMAT_REGULAR) {
        note->identity = ns_identify(ns, inode);
    }
}

/* The directory's contents change without events of their own. */
static void note_incomplete(struct recorder *recorder, struct change_note draft,
                            const struct dentry *dentry, bool is_above)
{
    draft.what = NOTE_OTHER;
    draft.event.is_incomplete = true;
    draft.event.is_above = draft.event.is_side_effect = is_above;
    add_note(recorder, draft, dentry);
}

void recorder_note(struct recorder *recorder, enum ns_activity activity,
                   const struct dentry *dentry, const struct changes *changes,
                   const struct change_actor *actor)
{
    static const struct {
        int what;
        Gfs__ChangeKind kind;
    } ROWS[] = {
        [NS_NAME_ADDED] = {NOTE_ADDED, KIND(CREATED)},
        [NS_NAME_LEAVING] = {NOTE_LEFT, KIND(REMOVED)},
        [NS_DATA_CHANGED] = {NOTE_WRITTEN, KIND(MODIFIED)},
        [NS_PERMISSIONS_CHANGING] = {NOTE_ATTRIBUTES, KIND(ATTRIBUTES)},
        [NS_ATTRIBUTES_CHANGING] = {NOTE_ATTRIBUTES, KIND(ATTRIBUTES)},
        [NS_EVENTS_ENDING] = {NOTE_OTHER, KIND(DISABLED)},
        [NS_EVENTS_BEGUN] = {NOTE_OTHER, KIND(MODIFIED)},
    };
    const struct namespace *ns = recorder->ns;
    const struct inode *inode = dentry_inode(ns, dentry);
    struct change_note note = {.what = ROWS[activity].what,
                               .changes = changes,
                               .event = event_of(inode, ROWS[activity].kind),
                               .has_entries = ns_is_populated(inode),
                               .actor = *actor};
    note.event.is_side_effect = actor->changes_versions;
    /* A close makes no journal entry, so its event may share one with the next writer's change. */
    struct change_pending *pending = find_pending(recorder, inode->id);
    if (pending != NULL && note.what == NOTE_WRITTEN) {
        pending->is_complete = false;
    }
    if (note.what == NOTE_ATTRIBUTES) {
        note_attributes(recorder, note, dentry, activity == NS_PERMISSIONS_CHANGING);
    } else if (activity == NS_EVENTS_BEGUN) {
        if (note.has_entries && change_is_parent_watched(ns, dentry)) {
            note_incomplete(recorder, note, dentry, false);
        }
    } else if (note.what == NOTE_WRITTEN
                   ? change_has_watched_name(ns, inode)
                   : change_is_watched(ns, dentry) ||
                         (note.what != NOTE_OTHER && change_is_name_watched(ns, dentry))) {
        add_note(recorder, note, note.what == NOTE_WRITTEN ? NULL : dentry);
    }
    /* What takes its path will have no events, if its parent has none. */
    if (activity == NS_NAME_LEAVING && inode->is_dir &&
        !(change_is_watched(ns, dentry) && change_is_parent_watched(ns, dentry)) &&
        change_is_above_watched(ns, dentry)) {
        note_incomplete(recorder, note, dentry, true);
    }
}

void recorder_note_version(struct recorder *recorder, const struct ns_resolved *at,
                           struct version_id id, bool is_removed, const struct changes *changes,
                           const struct change_actor *actor)
{
    const struct namespace *ns = recorder->ns;
    if (at->dir == NULL || !change_is_watched(ns, inode_dentry(ns, at->dir))) {
        return;
    }
    const struct change_note draft = {.what = NOTE_OTHER,
                                      .changes = changes,
                                      .event = GFS__CHANGE_EVENT__INIT,
                                      .actor = *actor};
    /* The key's directories may have gone with its file. */
    const struct change_note *left = recorder->notes;
    while (left != NULL &&
           (left->what != NOTE_LEFT || left->changes != changes || !left->event.is_side_effect ||
            left->event.format != NS_FORMAT_REGULAR)) {
        left = left->next;
    }
    struct change_note *note =
        add_note(recorder, draft, left == NULL ? inode_dentry(ns, at->dir) : NULL);
    note->borrows_place = left != NULL;
    if (left != NULL) {
        note->place = left->place;
    } else {
        change_place_enter_key(note->place, ns, at);
    }
    version_id_format(id, note->version);
    note->event.kind = is_removed ? KIND(VERSION_REMOVED) : KIND(DELETE_MARKER);
    note->event.format = NS_FORMAT_REGULAR;
    note->event.version = note->version;
    note->event.is_versioned = true;
}

void recorder_complete(struct recorder *recorder, const struct inode *file)
{
    struct change_pending *pending = find_pending(recorder, file->id);
    if (pending != NULL) {
        pending->is_complete = true;
        add_note(recorder,
                 (struct change_note){.what = NOTE_CLOSED, .event = event_of(file, KIND(MODIFIED))},
                 NULL);
    }
}

/* ---- events ---- */

static bool is_departure(const Gfs__ChangeEvent *event)
{
    return event->kind == KIND(REMOVED) || event->kind == KIND(MOVED_FROM);
}

/* has_version: false if the file is yet to get its id as a version. */
static void emit_filled(const struct flush *flush, Gfs__ChangeEvent event,
                        const struct change_actor *actor, bool has_version)
{
    const struct recorder *recorder = flush->recorder;
    const struct inode *file = event.format == NS_FORMAT_REGULAR && !is_departure(&event)
                                   ? inode_find(recorder->ns, event.inode)
                                   : NULL;
    struct object_identity identity;
    char version[VERSION_ID_TEXT_BYTES];
    if (file != NULL) {
        identity = ns_identify(recorder->ns, file);
        event.etag = identity.etag;
        event.size = identity.size_bytes;
        version_id_format(identity.id, version);
        event.version = event.is_versioned && has_version ? version : event.version;
    }
    event.user = (char *)actor->client.user;
    event.address = (char *)actor->client.address;
    event.operation = (char *)actor->operation;
    event.request_id = (char *)actor->request_id;
    event.user_agent = (char *)actor->user_agent;
    recorder->emit(recorder->arg, flush->batch, &event);
}

/* A key shows the file with its plain name, and otherwise the one with its escaped name. */
static void emit(const struct flush *flush, Gfs__ChangeEvent event, struct change_place *place,
                 const struct change_actor *actor, bool has_version)
{
    char path[GFS_PATH_MAX_BYTES + 1];
    change_place_fill(place, &event);
    bool is_escaped = change_is_escaped(event.path);
    event.is_side_effect |=
        event.format == NS_FORMAT_REGULAR && change_is_hidden(flush->recorder->ns, event.path);
    const struct inode *twin = event.format == NS_FORMAT_REGULAR && event.inode != 0 &&
                                       !event.is_side_effect && (is_escaped || is_departure(&event))
                                   ? change_find_twin(flush->recorder->ns, event.path, path)
                                   : NULL;
    event.is_side_effect |= twin != NULL;
    emit_filled(flush, event, actor, has_version);
    const struct inode *uncovered = is_escaped ? NULL : twin;
    if (event.format == NS_FORMAT_DIR && is_departure(&event)) {
        uncovered = change_find_hidden(flush->recorder->ns, event.path, path);
    }
    if (uncovered != NULL) {
        event.path = path;
        event.kind = uncovered->is_dir ? KIND(CREATED) : KIND(MODIFIED);
        event.inode = uncovered->id;
        event.is_incomplete |= uncovered->is_dir;
        event.is_side_effect = false;
        emit_filled(flush, event, actor, true);
    }
}

static void emit_for_names(const struct flush *flush, const struct inode *inode,
                           Gfs__ChangeEvent event, const struct change_actor *actor)
{
    const struct namespace *ns = flush->recorder->ns;
    struct change_place place;
    uint32_t at = 0;
    const struct dentry *name = NULL;
    for (uint32_t count = 0; count < NAMES_MAX && (name = change_next_name(ns, inode, &at)) != NULL;
         count++) {
        event.is_versioned = ns_versioned_bucket(ns, ns_dentry_dir(ns, name)) != NULL;
        change_place_init(&place, ns, name);
        emit(flush, event, &place, actor, true);
    }
    if (inode_dentry_count(ns, inode) > CHANGE_NAMES_SEARCHED_MAX ||
        change_next_name(ns, inode, &at) != NULL) { /* the others may be anywhere */
        event = event_of(inode_find(ns, NS_ROOT_INODE), KIND(MODIFIED));
        event.path = (char *)"/";
        event.is_incomplete = event.is_above = event.is_side_effect = true;
        emit_filled(flush, event, actor, false);
    }
}

static void complete(const struct flush *flush, struct change_pending *take_pending)
{
    const struct inode *file = inode_find(flush->recorder->ns, take_pending->inode);
    if (file != NULL) {
        emit_for_names(flush, file,
                       event_of(file, take_pending->is_new ? KIND(CREATED) : KIND(MODIFIED)),
                       &(struct change_actor){.client = take_pending->writer});
    }
    drop_pending(flush, take_pending);
}

/* A new file that is still open is announced under the names that it has when it is closed. It may
 * have replaced a known file meanwhile, so no name leaves without an event. */
static void emit_for_name(const struct flush *flush, const struct change_note *note,
                          Gfs__ChangeEvent event)
{
    const struct recorder *recorder = flush->recorder;
    struct change_pending *pending = find_pending(recorder, event.inode);
    if (pending != NULL && pending->is_new) {
        if (!is_departure(&event)) {
            return;
        }
        const struct inode *file = inode_find(recorder->ns, event.inode);
        if (event.kind == KIND(REMOVED) || !recorder->has_writer(recorder->arg, event.inode)) {
            Gfs__ChangeEvent created = event;
            created.kind = KIND(CREATED);
            created.is_side_effect &= event.kind != KIND(MOVED_FROM);
            emit(flush, created, note->place, &(struct change_actor){.client = pending->writer},
                 true);
            /* The name that is left after a removal has not been announced. */
            if (event.kind == KIND(MOVED_FROM) && file != NULL && !file->has_links) {
                drop_pending(flush, pending);
            }
        }
        event.kind = find_pending(recorder, event.inode) != NULL ? KIND(REMOVED) : event.kind;
    }
    emit(flush, event, note->place, &note->actor, note->actor.publishes);
}

/* Directories come before their contents, and leave after them. */
static void emit_for_tree(const struct flush *flush, const struct change_note *note,
                          const struct inode *dir, Gfs__ChangeEvent event, bool is_watched)
{
    const struct namespace *ns = flush->recorder->ns;
    const struct change_position here = note->place->at;
    struct ns_entry entry = {0};
    size_t count = 0;
    bool more = dir != NULL && !here.is_cut;
    bool is_inside = more && change_unwatched_by(ns, dir, note->event.inode) == NULL;
    if (is_watched && !is_departure(&event)) {
        emit_for_name(flush, note, event);
    }
    while (more &&
           ns_list(ns, dir, entry.name.data, entry.name.len_bytes, &entry, 1, &count, &more) ==
               GFS_OK &&
           count > 0) {
        Gfs__ChangeEvent inside = event_of(entry.inode, event.kind);
        inside.is_versioned = event.is_versioned;
        inside.is_side_effect = event.is_side_effect;
        change_place_enter(note->place, ns, dir, entry.name);
        emit_for_tree(flush, note, entry.inode->is_dir ? entry.inode : NULL, inside,
                      is_inside && !change_is_bucket_storage(ns, dir, entry.name));
        note->place->at = here;
    }
    if (is_watched && is_departure(&event)) {
        emit_for_name(flush, note, event);
    }
}

/* ---- one journal entry ---- */

static const struct change_note *find_name(const struct flush *flush, unsigned what, uint64_t inode)
{
    const struct change_note *note = flush->names;
    while (note != NULL && (note->what != what || note->event.inode != inode)) {
        note = note->next;
    }
    return note;
}

/* By a file, which then has the only event. */
static bool is_replaced(const struct change_note *left)
{
    for (const struct change_note *note = left->next; note != NULL; note = note->next) {
        if (note->what == NOTE_ADDED && note->event.format == left->event.format &&
            change_place_is(note->place, left->place)) {
            return !left->has_entries;
        }
    }
    return false;
}

static void flush_name(const struct flush *flush, struct change_note *note)
{
    const struct namespace *ns = flush->recorder->ns;
    Gfs__ChangeEvent event = note->event;
    bool is_added = note->what == NOTE_ADDED;
    const struct change_note *other =
        find_name(flush, is_added ? NOTE_LEFT : NOTE_ADDED, event.inode);
    if (other != NULL ? change_place_is(note->place, other->place) /* a failed change was undone */
                      : !is_added && is_replaced(note)) {
        return;
    }
    if (other != NULL) {
        event.kind = is_added ? KIND(MOVED_TO) : KIND(MOVED_FROM);
        event.is_side_effect = note->event.is_side_effect |=
            event.format == NS_FORMAT_REGULAR && change_place_has_key(note->place, other->place);
    } else if (is_added && note->actor.creates_file && event.format == NS_FORMAT_REGULAR) {
        const struct inode *file = inode_find(ns, event.inode);
        event.format =
            file != NULL ? ns_file_format(file) : event.format; /* a special file gets it last */
        if (event.format == NS_FORMAT_REGULAR && postpone(flush, note, true)) {
            return;
        }
    }
    const struct inode *tree = note->has_entries ? inode_find(ns, event.inode) : NULL;
    uint64_t bytes = 0, inodes = 0;
    if (tree != NULL) {
        ns_use(ns, tree, &bytes, &inodes);
    }
    event.is_incomplete = inodes > RECORDER_TREE_MAX || (note->has_entries && tree == NULL);
    emit_for_tree(flush, note, event.is_incomplete ? NULL : tree, event, true);
}

static void flush_written(const struct flush *flush, const struct change_note *note,
                          const struct inode *file)
{
    if (!postpone(flush, note, false)) {
        emit_for_names(flush, file, event_of(file, KIND(MODIFIED)), &note->actor);
    }
}

static bool has_other_identity(const struct namespace *ns, const struct inode *file,
                               const struct object_identity *before)
{
    const struct object_identity now = ns_identify(ns, file);
    const struct dentry *name = change_next_name(ns, file, &(uint32_t){0});
    return now.size_bytes != before->size_bytes || strcmp(now.etag, before->etag) != 0 ||
           (version_id_compare(now.id, before->id) != 0 && name != NULL &&
            ns_versioned_bucket(ns, ns_dentry_dir(ns, name)) != NULL);
}

static void flush_attributes(const struct flush *flush, struct change_note *note,
                             const struct inode *inode)
{
    const struct namespace *ns = flush->recorder->ns;
    const struct change_pending *pending = find_pending(flush->recorder, inode->id);
    const struct ns_owner *owner = inode_owner(ns, inode);
    struct change_restriction after;
    Gfs__ChangeEvent event = event_of(inode, KIND(ATTRIBUTES));
    event.is_above = note->event.is_above;
    event.changes_object = pending == NULL && note->event.format == NS_FORMAT_REGULAR &&
                           event.format == NS_FORMAT_REGULAR &&
                           has_other_identity(ns, inode, &note->identity);
    if (ns_is_populated(inode) && !change_restriction_is(&note->permissions, owner, inode->mode)) {
        change_restriction_init(&after, owner, inode->mode);
        event.before = &note->permissions.msg;
        event.after = &after.msg;
    }
    if (event.is_above) {
        if (event.before != NULL) {
            emit(flush, event, note->place, &note->actor, false);
        }
    } else if (note->is_requested && (pending == NULL || !pending->is_new)) {
        emit_for_names(flush, inode, event, &note->actor);
    } else if (event.changes_object) {
        flush_written(flush, note, inode);
    }
}

/* The event for a new name describes the inode, but not under its other names or for an old key. */
static void flush_inode(const struct flush *flush, struct change_note *note)
{
    const struct inode *inode = inode_find(flush->recorder->ns, note->event.inode);
    const struct change_note *added = find_name(flush, NOTE_ADDED, note->event.inode);
    if (inode == NULL || (added != NULL && !inode->has_links && !added->event.is_side_effect)) {
        return;
    }
    if (note->what == NOTE_WRITTEN) {
        flush_written(flush, note, inode);
    } else {
        flush_attributes(flush, note, inode);
    }
}

void recorder_flush(struct recorder *recorder, const struct change_batch *batch)
{
    struct flush flush = {recorder, batch, NULL};
    struct change_note *others = NULL, *note = NULL, *next = NULL;
    DL_FOREACH_SAFE (recorder->notes, note, next) {
        if (note->changes == NULL || note->changes == batch->changes) {
            struct change_note **list = note->what <= NOTE_ADDED ? &flush.names : &others;
            DL_DELETE(recorder->notes, note);
            DL_APPEND(*list, note);
        }
    }
    for (unsigned what = NOTE_LEFT; what <= NOTE_ADDED; what++) {
        DL_FOREACH (flush.names, note) {
            if (note->what == what) {
                flush_name(&flush, note);
            }
        }
    }
    DL_FOREACH (others, note) {
        struct change_pending *pending = find_pending(recorder, note->event.inode);
        if (note->what == NOTE_OTHER) {
            emit(&flush, note->event, note->place, &note->actor, false);
        } else if (note->what != NOTE_CLOSED) {
            flush_inode(&flush, note);
        } else if (pending != NULL && pending->is_complete) {
            complete(&flush, pending);
        }
    }
    free_notes(flush.names);
    free_notes(others);
}

void recorder_expire(struct recorder *recorder, const struct change_batch *batch)
{
    const struct flush flush = {recorder, batch, NULL};
    struct change_pending *next = find_pending(recorder, recorder->next_pending);
    next = next != NULL ? next : recorder->pending;
    for (uint32_t count = 0; next != NULL && count < EXPIRE_SLICE; count++) {
        struct change_pending *pending = next;
        next = pending->hh.next;
        /* A writer whose reply the previous leader has lost opens the file only with its retry. */
        if (pending->since_ms == 0 && !recorder->has_writer(recorder->arg, pending->inode)) {
            pending->since_ms = pending->written_ms = batch->now_ms + RETRY_MS;
        }
        if ((batch->now_ms - pending->written_ms >= QUIET_MS ||
             batch->now_ms - pending->since_ms >= WRITING_MS) &&
            !recorder->has_writer(recorder->arg, pending->inode)) {
            complete(&flush, pending);
        }
    }
    recorder->next_pending = next != NULL ? next->inode : 0;
}
