#include "change_place.h"

#include <assert.h>
#include <stdio.h>

#include "common/objects/objects.h"
#include "master/fs/inodes/internal.h"
#include "master/objects/buckets/buckets.h"

#define MAY_SEARCH 1U
#define MAY_READ   4U
#define MAY_LIST   5U
#define ALL_LIST   0555U
#define ESCAPE     ".s3f-"
#define ESCAPE_DIR ".s3d-"

static bool is_bucket(const struct namespace *ns, const struct inode *dir)
{
    static const struct ns_bytes mark = {(const uint8_t *)SHARING_XATTR, sizeof(SHARING_XATTR) - 1};
    struct ns_bytes value;
    return xattr_list_find(ns_rare(ns, dir)->xattrs, mark, &value);
}

bool change_is_bucket_storage(const struct namespace *ns, const struct inode *dir,
                              struct path_name name)
{
    if (name.len_bytes != strlen(GFS_OBJECT_PRIVATE_DIR) ||
        memcmp(name.data, GFS_OBJECT_PRIVATE_DIR, name.len_bytes) != 0 || !is_bucket(ns, dir)) {
        return false;
    }
    do { /* inside another bucket, it is ordinary data */
        dir = dir->id != NS_ROOT_INODE ? inode_parent(ns, dir) : NULL;
    } while (dir != NULL && !is_bucket(ns, dir));
    return dir == NULL;
}

static bool is_bucket_storage(const struct namespace *ns, const struct dentry *dentry)
{
    return dentry->parent != 0 &&
           change_is_bucket_storage(ns, ns_dentry_dir(ns, dentry), dentry_name(ns, dentry));
}

static bool is_listed(const struct namespace *ns, const struct dentry *dentry)
{
    for (; dentry->parent != 0; dentry = inode_dentry(ns, ns_dentry_dir(ns, dentry))) {
        if (is_bucket_storage(ns, dentry)) {
            return false;
        }
    }
    return dentry_inode(ns, dentry)->id == NS_ROOT_INODE;
}

bool change_is_watched(const struct namespace *ns, const struct dentry *dentry)
{
    const struct inode *inode = dentry_inode(ns, dentry);
    const struct inode *dir = inode->is_dir ? inode : ns_dentry_dir(ns, dentry);
    struct policy_value policy;
    return dir != NULL && ns_policy(ns, dir, POLICY_EVENTS, &policy) && policy.value != 0 &&
           is_listed(ns, dentry);
}

bool change_is_parent_watched(const struct namespace *ns, const struct dentry *dentry)
{
    return dentry->parent != 0 &&
           change_is_watched(ns, inode_dentry(ns, ns_dentry_dir(ns, dentry)));
}

bool change_is_name_watched(const struct namespace *ns, const struct dentry *dentry)
{
    return dentry_inode(ns, dentry)->is_dir && change_is_parent_watched(ns, dentry) &&
           !is_bucket_storage(ns, dentry);
}

bool change_is_above_watched(const struct namespace *ns, const struct dentry *dentry)
{
    const struct inode *inode = dentry_inode(ns, dentry);
    return inode->is_dir && is_listed(ns, dentry) && ns_may_have_events_below(ns, inode);
}

const struct inode *change_unwatched_by(const struct namespace *ns, const struct inode *dir,
                                        uint64_t top)
{
    struct policy_value policy;
    for (; dir != NULL; dir = dir->id != top ? inode_parent(ns, dir) : NULL) {
        if (dir->id != top && is_bucket_storage(ns, inode_dentry(ns, dir))) {
            return dir;
        }
        if (dir->has_policy && ns_policy(ns, dir, POLICY_EVENTS, &policy) && policy.from == dir) {
            return policy.value != 0 ? NULL : dir;
        }
    }
    return NULL;
}

const struct dentry *change_next_name(const struct namespace *ns, const struct inode *inode,
                                      uint32_t *inout_at)
{
    while (inode != NULL &&
           *inout_at < min_u64(inode_dentry_count(ns, inode), CHANGE_NAMES_SEARCHED_MAX)) {
        const struct dentry *dentry = inode_dentry_at(ns, inode, (*inout_at)++);
        if (change_is_watched(ns, dentry)) {
            return dentry;
        }
    }
    return NULL;
}

bool change_has_watched_name(const struct namespace *ns, const struct inode *inode)
{
    return inode_dentry_count(ns, inode) > CHANGE_NAMES_SEARCHED_MAX ||
           change_next_name(ns, inode, &(uint32_t){0}) != NULL;
}

bool change_is_hidden(const struct namespace *ns, const char *path)
{
    struct path above;
    struct path_name name;
    const struct inode *dir = inode_find(ns, NS_ROOT_INODE);
    path_init_target(&above, path, (size_t)(strrchr(path, '/') - path));
    while (dir != NULL && dir->is_dir && path_next(&above, &name)) {
        if (key_form_of(name) == KEY_PLAIN &&
            key_find_escaped(ns, dir, KEY_DIR, name, NULL, NULL) != NULL) {
            return true;
        }
        const struct dentry *next = entries_lookup(ns, dir, &name);
        dir = next != NULL ? dentry_inode(ns, next) : NULL;
    }
    return false;
}

bool change_is_escaped(const char *path)
{
    return strncmp(strrchr(path, '/') + 1, ESCAPE, strlen(ESCAPE)) == 0;
}

const struct inode *change_find_hidden(const struct namespace *ns, const char *path,
                                       char ret_path[GFS_PATH_MAX_BYTES + 1])
{
    const char *name = strrchr(path, '/') + 1;
    if (strncmp(name, ESCAPE_DIR, strlen(ESCAPE_DIR)) != 0 || name[strlen(ESCAPE_DIR)] == '\0') {
        return NULL;
    }
    struct inode *dir = NULL;
    int len = snprintf(ret_path, GFS_PATH_MAX_BYTES + 1, "%.*s%s", (int)(name - path), path,
                       name + strlen(ESCAPE_DIR));
    return ns_lookup(ns, ret_path, (size_t)len, &dir) == GFS_OK && ns_is_populated(dir) ? dir
                                                                                        : NULL;
}

const struct inode *change_find_twin(const struct namespace *ns, const char *path,
                                     char ret_path[GFS_PATH_MAX_BYTES + 1])
{
    const char *name = strrchr(path, '/') + 1;
    bool is_escaped = change_is_escaped(path);
    int len = snprintf(ret_path, GFS_PATH_MAX_BYTES + 1, "%.*s%s%s", (int)(name - path), path,
                       is_escaped ? "" : ESCAPE, is_escaped ? name + strlen(ESCAPE) : name);
    struct inode *twin = NULL;
    /* What follows the prefix is no plain name if it has a prefix itself. */
    char key[STORED_PATH_KEY_MAX_BYTES + 1];
    const char *plain = is_escaped ? name + strlen(ESCAPE) : name;
    return (size_t)len <= GFS_PATH_MAX_BYTES && stored_path_key(plain, key) &&
                   strcmp(key, plain) == 0 &&
                   ns_lookup(ns, ret_path, (size_t)len, &twin) == GFS_OK &&
                   ns_file_format(twin) == NS_FORMAT_REGULAR
               ? twin
               : NULL;
}

void change_restriction_init(struct change_restriction *ret_restriction,
                             const struct ns_owner *owner, uint32_t mode)
{
    Gfs__ChangeRestriction *msg = &ret_restriction->msg;
    gfs__change_restriction__init(msg);
    msg->uid = owner->uid;
    msg->gid = owner->gid;
    msg->mode = mode;
    if (owner->acl != NULL) {
        msg->n_acl = owner->acl->count;
        msg->acl = memcpy(ret_restriction->acl, owner->acl->entries, msg->n_acl * sizeof(uint64_t));
    }
}

bool change_restriction_is(const struct change_restriction *restriction,
                           const struct ns_owner *owner, uint32_t mode)
{
    const Gfs__ChangeRestriction *msg = &restriction->msg;
    return msg->uid == owner->uid && msg->gid == owner->gid && msg->mode == mode &&
           msg->n_acl == (owner->acl != NULL ? owner->acl->count : 0) &&
           (owner->acl == NULL ||
            memcmp(restriction->acl, owner->acl->entries, msg->n_acl * sizeof(uint64_t)) == 0);
}

/* Directories in a row with the same permissions count as the deepest of them. */
static void restrict_by(struct change_place *place, const struct ns_owner *owner, uint32_t mode)
{
    static const struct ns_owner root = {0};
    uint32_t count = place->at.restriction_count, before_bytes = place->at.last_restricted_bytes;
    place->at.last_restricted_bytes = place->at.path_bytes;
    if (count == CHANGE_RESTRICTIONS_MAX ||
        (count > 0 && change_restriction_is(&place->restrictions[count - 1], owner, mode))) {
        return;
    }
    if (count > 0) {
        place->restrictions[count - 1].msg.path_bytes = before_bytes;
    }
    bool is_last = ++place->at.restriction_count == CHANGE_RESTRICTIONS_MAX;
    change_restriction_init(&place->restrictions[count], is_last ? &root : owner,
                            is_last ? 0 : mode);
    place->list[count] = &place->restrictions[count].msg;
}

void change_place_enter(struct change_place *place, const struct namespace *ns,
                        const struct inode *dir, struct path_name name)
{
    struct change_position *at = &place->at;
    at->is_cut |= at->path_bytes + 1 + name.len_bytes > GFS_PATH_MAX_BYTES;
    if (at->is_cut) {
        return;
    }
    if (dir != NULL && ((dir->mode & ALL_LIST) != ALL_LIST || ns_acl(ns, dir) != NULL)) {
        restrict_by(place, inode_owner(ns, dir), dir->mode);
    }
    at->directory = dir != NULL ? dir->id : 0;
    place->path[at->path_bytes++] = '/';
    memcpy(place->path + at->path_bytes, name.data, name.len_bytes);
    at->path_bytes += name.len_bytes;
    place->path[at->path_bytes] = '\0';
}

void change_place_init(struct change_place *ret_place, const struct namespace *ns,
                       const struct dentry *dentry)
{
    enum { NAMES_MAX = GFS_PATH_MAX_BYTES / 2 + 1 }; /* more do not fit into a path */
    const struct dentry *names[NAMES_MAX];
    size_t depth = 0;
    for (; dentry->parent != 0; dentry = inode_dentry(ns, ns_dentry_dir(ns, dentry))) {
        names[depth++ % NAMES_MAX] = dentry;
    }
    ret_place->at = (struct change_position){0};
    ret_place->path[0] = '\0';
    while (depth > 0 && !ret_place->at.is_cut) {
        dentry = names[--depth % NAMES_MAX];
        change_place_enter(ret_place, ns, ns_dentry_dir(ns, dentry), dentry_name(ns, dentry));
    }
}

void change_place_enter_key(struct change_place *place, const struct namespace *ns,
                            const struct ns_resolved *at)
{
    assert(at->dir != NULL);
    const struct inode *bucket = ns_versioned_bucket(ns, at->dir);
    struct path rest = at->path;
    struct path_name name;
    rest.at = (size_t)(at->name.data - rest.data);
    for (const struct inode *dir = at->dir; path_next(&rest, &name); dir = NULL) {
        if (dir == NULL) {
            restrict_by(place, inode_owner(ns, bucket != NULL ? bucket : at->dir), 0700);
        }
        change_place_enter(place, ns, dir, name);
    }
}

bool change_place_is(const struct change_place *one, const struct change_place *other)
{
    return one->at.path_bytes == other->at.path_bytes &&
           memcmp(one->path, other->path, one->at.path_bytes) == 0;
}

bool change_place_has_key(const struct change_place *one, const struct change_place *other)
{
    char key[STORED_PATH_KEY_MAX_BYTES + 1], other_key[STORED_PATH_KEY_MAX_BYTES + 1];
    return stored_path_key(one->path + 1, key) && stored_path_key(other->path + 1, other_key) &&
           strcmp(key, other_key) == 0;
}

void change_place_fill(struct change_place *place, Gfs__ChangeEvent *inout_event)
{
    const struct change_position *at = &place->at;
    place->path[at->path_bytes] = '\0';
    inout_event->path = at->path_bytes > 0 ? place->path : (char *)"/";
    inout_event->directory = at->directory;
    inout_event->restrictions = place->list;
    inout_event->n_restrictions = at->restriction_count;
    if (at->restriction_count > 0) {
        place->list[at->restriction_count - 1]->path_bytes = at->last_restricted_bytes;
    }
    if (at->is_cut) {
        inout_event->kind = GFS__CHANGE_KIND__CHANGE_MODIFIED;
        inout_event->format = NS_FORMAT_DIR;
        inout_event->is_incomplete = true;
    }
}

/* ---- readers ---- */

static bool grants(const Gfs__ChangeRestriction *inode, const struct ns_user *user, unsigned access)
{
    struct acl acl = {0};
    for (; acl.count < inode->n_acl && acl.count < ACL_ENTRIES_MAX; acl.count++) {
        acl.entries[acl.count] = inode->acl[acl.count];
    }
    const struct ns_owner owner = {.uid = inode->uid,
                                   .gid = inode->gid,
                                   .acl = acl.count > 0 ? &acl : NULL};
    return ns_permissions_allow(&owner, inode->mode, user, access);
}

static bool allows(const Gfs__ChangeRestriction *dir, const struct ns_user *user, bool is_above_top)
{
    return grants(dir, user, is_above_top ? MAY_SEARCH : MAY_LIST);
}

bool change_could_read(const Gfs__ChangeEvent *event, const struct ns_user *user)
{
    return event->metadata != NULL && event->metadata->permissions != NULL &&
           grants(event->metadata->permissions, user, MAY_READ);
}

bool change_was_visible(const Gfs__ChangeEvent *event, const struct ns_user *user, size_t top_bytes)
{
    for (size_t i = 0; i < event->n_restrictions; i++) {
        const Gfs__ChangeRestriction *dir = event->restrictions[i];
        if (!allows(dir, user, dir->path_bytes < top_bytes)) {
            return false;
        }
    }
    return true;
}

/* A reader that has named its directory by inode may have no permissions above it. */
static bool comes_from_root(const struct change_reader *reader)
{
    const struct inode *dir = reader->top;
    while (dir != NULL && dir->id != NS_ROOT_INODE) {
        dir = inode_parent(reader->ns, dir);
        dir = dir != NULL && ns_may(reader->ns, reader->user, dir, MAY_SEARCH) ? dir : NULL;
    }
    return dir != NULL;
}

/* Leaves out the restriction that stands for all further ones. */
static bool could_list(const struct change_reader *reader, Gfs__ChangeEvent event)
{
    event.n_restrictions = min_u64(event.n_restrictions, CHANGE_RESTRICTIONS_MAX - 1);
    while (event.n_restrictions > 0 && event.restrictions[0]->path_bytes < reader->path_bytes &&
           !comes_from_root(reader)) {
        event.n_restrictions--;
        event.restrictions++;
    }
    return change_was_visible(&event, reader->user, reader->path_bytes);
}

void change_make_incomplete(Gfs__ChangeEvent *inout_event, char *path, const struct inode *dir)
{
    Gfs__ChangeEvent event = GFS__CHANGE_EVENT__INIT;
    event.path = path;
    event.number = inout_event->number;
    event.time_ms = inout_event->time_ms;
    event.inode = dir->id;
    event.kind = GFS__CHANGE_KIND__CHANGE_MODIFIED;
    event.format = NS_FORMAT_DIR;
    event.is_incomplete = true;
    *inout_event = event;
}

/* Whether the reader can list the directory wherever it is today. One that is gone is open. */
static bool is_open(const struct change_reader *reader, const struct inode *dir)
{
    for (unsigned access = MAY_LIST; dir != NULL && dir != reader->top; access = MAY_SEARCH) {
        if (!ns_may(reader->ns, reader->user, dir, access)) {
            return false;
        }
        dir = dir->id != NS_ROOT_INODE ? inode_parent(reader->ns, dir) : NULL;
    }
    return true;
}

/* Hides the event behind the first directory of its path that the reader cannot list today. */
static void hide_if_closed(const struct change_reader *reader, Gfs__ChangeEvent *inout_event)
{
    char *name = inout_event->path + reader->path_bytes + 1;
    const struct inode *dir = reader->top, *last = dir;
    char *end = NULL;
    for (; (end = strchr(name, '/')) != NULL; name = end + 1, last = dir) {
        dir = entries_find(reader->ns, dir,
                           &(struct path_name){(const uint8_t *)name, (uint32_t)(end - name)});
        if (dir == NULL || !dir->is_dir) {
            break;
        }
        if (!ns_may(reader->ns, reader->user, dir, MAY_LIST)) {
            *end = '\0';
            change_make_incomplete(inout_event, inout_event->path, dir);
            return;
        }
    }
    /* Its directory has moved since. */
    if (last->id != inout_event->directory &&
        !is_open(reader, inode_find(reader->ns, inout_event->directory))) {
        name[-1] = '\0';
        change_make_incomplete(inout_event, last == reader->top ? reader->path : inout_event->path,
                               last);
    }
}

uint64_t change_view(const struct change_reader *reader)
{
    const struct auth_ids *ids = reader->user->ids;
    uint32_t of_ids = ns_is_privileged(reader->user) ? 0 : 1 + ids->uid;
    for (uint32_t i = 0; !ns_is_privileged(reader->user) && i < ids->gid_count; i++) {
        of_ids += crc32c(1, &ids->gids[i], sizeof(ids->gids[i]));
    }
    return (uint64_t)(crc32c(0, reader->path, reader->path_bytes) | 1) << 32 | of_ids;
}

/* An ETag may be a digest of the data, and the file's present mode says nothing about other
 * contents, or another directory. Its owner could have given itself access. */
static bool is_still_shown(const struct change_reader *reader, const Gfs__ChangeEvent *event,
                           const struct inode *file)
{
    struct inode *named = NULL;
    return inode_owner(reader->ns, file)->uid == reader->user->ids->uid ||
           (ns_lookup(reader->ns, event->path, strlen(event->path), &named) == GFS_OK &&
            named == file && strcmp(ns_identify(reader->ns, file).etag, event->etag) == 0);
}

bool change_show(const struct change_reader *reader, Gfs__ChangeEvent *inout_event)
{
    Gfs__ChangeEvent *event = inout_event;
    size_t path_bytes = event->path[1] != '\0' ? strlen(event->path) : 0;
    bool is_above_top = path_bytes < reader->path_bytes;
    bool changes_view = event->before != NULL && event->after != NULL &&
                        allows(event->before, reader->user, is_above_top) !=
                            allows(event->after, reader->user, is_above_top);
    if (path_bytes <= reader->path_bytes) {
        if (changes_view || (event->is_above && event->is_incomplete)) {
            change_make_incomplete(event, reader->path, reader->top);
        }
        event->is_incomplete |= event->kind == GFS__CHANGE_KIND__CHANGE_DISABLED;
        return event->is_incomplete;
    }
    if (event->is_above || !could_list(reader, *event)) {
        return false;
    }
    if (event->n_restrictions >= CHANGE_RESTRICTIONS_MAX && !ns_is_privileged(reader->user)) {
        change_make_incomplete(event, reader->path, reader->top);
        return true;
    }
    if (changes_view) {
        event->kind = GFS__CHANGE_KIND__CHANGE_MODIFIED;
        event->is_incomplete = true;
    }
    hide_if_closed(reader, event);
    const struct inode *file = event->etag[0] != '\0' ? inode_find(reader->ns, event->inode) : NULL;
    bool can_read = file != NULL && ns_may(reader->ns, reader->user, file, MAY_READ);
    bool shows_etag = reader->sees_past_etags ? file == NULL || can_read
                                              : can_read && is_still_shown(reader, event, file);
    if (!shows_etag) {
        event->etag = (char *)"";
    }
    if (!change_could_read(event, reader->user) || (file != NULL && !can_read)) {
        event->metadata = NULL;
    }
    return true;
}
