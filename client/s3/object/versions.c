#include "versions.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "compound_key.h"

#define FIND_ROUNDS_MAX 16U
#define RACES_MAX       200U
#define PAUSE_MAX_US    20000U

struct gfs_call versions_call(const struct request *request)
{
    struct gfs_call call = request->call;
    call.flags |= GFS_CALL_OBJECT_KEY;
    return call;
}

struct gfs_call versions_change_call(const struct request *request, const struct bucket *bucket)
{
    static const struct gfs_xattr settings[] = {
        [BUCKET_UNVERSIONED] = {sizeof(settings[0]), BUCKET_VERSIONING_XATTR, "", 0},
        [BUCKET_SUSPENDED] = {sizeof(settings[0]), BUCKET_VERSIONING_XATTR, "Suspended",
                              sizeof("Suspended") - 1},
    };
    struct gfs_call call = versions_call(request);
    call.if_base_xattr =
        bucket->versioning != BUCKET_VERSIONED ? &settings[bucket->versioning] : NULL;
    return call;
}

enum s3_err versions_init(struct versions *versions, struct request *request,
                          const struct bucket *bucket, const char *key, bool to_write)
{
    *versions = (struct versions){.request = request, .bucket = bucket, .key = key};
    if (bucket->versioning == BUCKET_UNVERSIONED) {
        return S3_OK;
    }
    /* A lifecycle rule may meet a file whose path is longer than any key. */
    return strlen(key) > REQUEST_KEY_MAX_BYTES
               ? S3_ERR_KEY_TOO_LONG
               : bucket_area(request, bucket, BUCKET_VERSIONS, to_write, &versions->archive);
}

static struct gfs *fs_of(const struct versions *versions)
{
    return versions->request->gateway->fs;
}

static void archived_name(const struct versions *versions, struct version_id id,
                          char ret_name[COMPOUND_KEY_BYTES])
{
    char suffix[VERSION_ID_TEXT_BYTES];
    version_id_format_suffix(id, suffix);
    bool fits = compound_key_join(versions->key, suffix, ret_name);
    assert(fits);
}

static uint64_t random_number(void)
{
    uint64_t number = 0;
    ssize_t got_bytes = getrandom(&number, sizeof(number), 0);
    assert(got_bytes == sizeof(number));
    return number;
}

/* ---- looking ---- */

static enum gfs_err stat_version(const struct versions *versions, uint64_t base, const char *name,
                                 struct version *ret_version)
{
    struct gfs_xattr_fetch fetch = {.struct_size = sizeof(fetch), .name = OBJECT_RECORD_XATTR};
    struct gfs_call call = versions_call(versions->request);
    call.fetch = &fetch;
    *ret_version = (struct version){.attr.struct_size = sizeof(ret_version->attr)};
    enum gfs_err err = gfs_stat_at(fs_of(versions), base, name, &ret_version->attr, &call);
    if (err == GFS_OK && S_ISREG(ret_version->attr.mode)) {
        ret_version->exists = true;
        object_record_identify(&ret_version->attr, fetch.value, fetch.len_bytes, ret_version->etag,
                               &ret_version->id);
    }
    gfs_free(fetch.value);
    return err == GFS_ERR_NOT_FOUND ? GFS_OK : err;
}

enum gfs_err versions_current(const struct versions *versions, struct version *ret_version)
{
    enum gfs_err err = stat_version(versions, versions->bucket->inode, versions->key, ret_version);
    ret_version->is_current = true;
    return err;
}

/* In the archive the name says which version a file is. */
static void set_archived_id(struct version *version, struct version_id id)
{
    version->id = id;
    if (version_id_is_marker(id)) {
        version->etag[0] = '\0';
    }
}

/* For the newest archived version that is not excluded. */
struct search {
    const struct version *except;  /* NULL: none */
    const struct version_id *upto; /* only older ones; NULL: all */
    bool only_null;
    size_t prefix_bytes;
    char after[COMPOUND_KEY_BYTES];
    struct version found;
};

static void search_entry(void *arg, const struct gfs_object_entry *entry)
{
    struct search *search = arg;
    const struct version *except = search->except;
    struct version_id id;
    snprintf(search->after, sizeof(search->after), "%s", entry->key);
    if (search->found.exists || !version_id_parse_suffix(entry->key + search->prefix_bytes, &id) ||
        (search->only_null && !version_id_is_null(id))) {
        return;
    }
    if (except == NULL || !except->exists ||
        (except->attr.inode != entry->attr->inode && version_id_compare(except->id, id) != 0)) {
        search->found = (struct version){.exists = true, .attr = *entry->attr};
        object_etag(entry->attr, entry->xattr, entry->xattr_bytes, search->found.etag);
        set_archived_id(&search->found, id);
    }
}

static enum gfs_err search_archive(const struct versions *versions, struct search *search,
                                   struct version *ret_version)
{
    char prefix[COMPOUND_KEY_BYTES];
    char after[COMPOUND_KEY_BYTES];
    bool has_more = versions->archive != 0 && compound_key_join(versions->key, "", prefix);
    search->prefix_bytes = has_more ? strlen(prefix) : 0;
    if (has_more && search->upto != NULL) {
        archived_name(versions, *search->upto, search->after);
    }
    const struct gfs_call call = versions_call(versions->request);
    enum gfs_err err = GFS_OK;
    while (err == GFS_OK && has_more && !search->found.exists) {
        memcpy(after, search->after, sizeof(after));
        const struct gfs_object_query query = {.struct_size = sizeof(query),
                                               .prefix = prefix,
                                               .after = after[0] != '\0' ? after : NULL,
                                               .limit = search->only_null ? 500 : 2,
                                               .xattr = OBJECT_RECORD_XATTR};
        err = gfs_list_objects(fs_of(versions), versions->archive, &query, search_entry, search,
                               &has_more, &call);
    }
    *ret_version = search->found;
    return err;
}

enum gfs_err versions_newest(const struct versions *versions, struct version *ret_current,
                             struct version *ret_other)
{
    struct search search = {.except = ret_current};
    *ret_other = (struct version){0};
    enum gfs_err err = versions_current(versions, ret_current);
    return err == GFS_OK ? search_archive(versions, &search, ret_other) : err;
}

static enum gfs_err find_current(const struct versions *versions, struct version_id wanted,
                                 struct version *ret_version)
{
    enum gfs_err err = versions_current(versions, ret_version);
    bool is_only_one = versions->bucket->versioning == BUCKET_UNVERSIONED;
    ret_version->exists &=
        version_id_matches(wanted, ret_version->id) || (is_only_one && version_id_is_null(wanted));
    return err;
}

static enum gfs_err find_archived(const struct versions *versions, struct version_id wanted,
                                  struct version *ret_version)
{
    if (version_id_is_null(wanted)) {
        struct search search = {.only_null = true};
        return search_archive(versions, &search, ret_version);
    }
    char name[COMPOUND_KEY_BYTES];
    archived_name(versions, wanted, name);
    enum gfs_err err = stat_version(versions, versions->archive, name, ret_version);
    set_archived_id(ret_version, wanted);
    return err;
}

/*
 * A version can move between the two places while they are looked at. It has not if the plain file
 * stayed the same. Without a plain file that cannot be told, so the archive is asked twice.
 */
enum gfs_err versions_find(const struct versions *versions, struct version_id wanted,
                           struct version *ret_version)
{
    enum gfs_err err = find_current(versions, wanted, ret_version);
    for (uint32_t round = 0; round < FIND_ROUNDS_MAX; round++) {
        if (err != GFS_OK || ret_version->exists || versions->archive == 0) {
            break;
        }
        const struct gfs_inode_attr before = ret_version->attr;
        err = find_archived(versions, wanted, ret_version);
        if (err != GFS_OK || ret_version->exists) {
            break;
        }
        err = find_current(versions, wanted, ret_version);
        if (ret_version->attr.inode == before.inode && ret_version->attr.change == before.change &&
            (before.inode != 0 || round > 0)) {
            break;
        }
    }
    return err;
}

/* ---- changing ---- */

/*
 * A delete marker is made after the plain file is gone, so it takes the very next stamp: a version
 * that another gateway adds in between is then newer, whatever its clock says.
 */
struct version_id versions_next_id(const struct versions *versions, const struct version *current,
                                   const struct version *other, uint64_t now_ns)
{
    uint64_t newest =
        MAX(current->exists ? current->id.stamp : 0, other->exists ? other->id.stamp : 0);
    bool is_marker = now_ns == 0;
    struct version_id id = {.stamp = is_marker ? newest + 1 : MAX(now_ns, newest + 2)};
    while (versions->bucket->versioning == BUCKET_VERSIONED && version_id_is_null(id)) {
        id.serial = random_number() & ~(uint64_t)VERSION_ID_MARKER;
    }
    id.serial |= is_marker ? VERSION_ID_MARKER : 0;
    return id;
}

static enum gfs_err as_race(enum gfs_err err)
{
    return err == GFS_ERR_NOT_FOUND || err == GFS_ERR_EXISTS ? GFS_ERR_PRECONDITION : err;
}

/* The change counter proves later that the link still exists, since removing it changes that. */
static enum gfs_err link_into_archive(const struct versions *versions, struct version *current)
{
    char name[COMPOUND_KEY_BYTES];
    archived_name(versions, current->id, name);
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    const struct gfs_call call = versions_call(versions->request);
    enum gfs_err err = gfs_link_at(fs_of(versions), current->attr.inode, "", versions->archive,
                                   name, &attr, &call);
    if (err != GFS_OK) {
        bool is_gone = err == GFS_ERR_STALE_HANDLE || err == GFS_ERR_NOT_FOUND;
        return err == GFS_ERR_EXISTS ? GFS_OK : is_gone ? GFS_ERR_PRECONDITION : err;
    }
    const struct gfs_inode_attr *before = &current->attr;
    if (attr.size_bytes == before->size_bytes && attr.mtime_s == before->mtime_s &&
        attr.mtime_ns == before->mtime_ns) {
        current->attr.change = attr.change;
        return GFS_OK;
    }
    /* It was written by other means meanwhile, which makes it another version. */
    struct version link = {.exists = true, .id = current->id, .attr = attr};
    err = versions_unlink(versions, &link);
    return err == GFS_OK ? GFS_ERR_PRECONDITION : err;
}

enum gfs_err versions_preserve(const struct versions *versions, struct version *inout_current)
{
    enum bucket_versioning versioning = versions->bucket->versioning;
    bool is_kept = versioning == BUCKET_VERSIONED ||
                   (versioning == BUCKET_SUSPENDED && !version_id_is_null(inout_current->id));
    return inout_current->exists && is_kept ? link_into_archive(versions, inout_current) : GFS_OK;
}

enum gfs_err versions_unlink(const struct versions *versions, const struct version *version)
{
    struct gfs_call call = version->is_current
                               ? versions_change_call(versions->request, versions->bucket)
                               : versions_call(versions->request);
    call.if_inode = version->attr.inode;
    if (version->is_current) {
        call.if_change = version->attr.change;
        return as_race(
            gfs_remove_at(fs_of(versions), versions->bucket->inode, versions->key, 0, &call));
    }
    char name[COMPOUND_KEY_BYTES];
    archived_name(versions, version->id, name);
    uint32_t flags = version_id_is_marker(version->id) ? GFS_REMOVE_NOW : 0;
    return as_race(gfs_remove_at(fs_of(versions), versions->archive, name, flags, &call));
}

enum gfs_err versions_promote(const struct versions *versions, const struct version *version,
                              const struct version *current)
{
    assert(version->exists && !version->is_current && !version_id_is_marker(version->id));
    char name[COMPOUND_KEY_BYTES];
    archived_name(versions, version->id, name);
    struct gfs_call call = versions_call(versions->request);
    call.if_inode = current->exists ? current->attr.inode : 0;
    call.if_change = current->exists ? current->attr.change : 0;
    return as_race(gfs_rename_at(fs_of(versions), versions->archive, name, versions->bucket->inode,
                                 versions->key, current->exists ? 0 : GFS_RENAME_NO_REPLACE,
                                 &call));
}

enum gfs_err versions_add_marker(const struct versions *versions, struct version_id id)
{
    char name[COMPOUND_KEY_BYTES];
    archived_name(versions, id, name);
    const struct gfs_call call = versions_call(versions->request);
    enum gfs_err err = gfs_mknod_at(fs_of(versions), versions->archive, name,
                                    S_IFREG | versions->bucket->file_mode, 0, NULL, &call);
    return err == GFS_ERR_EXISTS ? GFS_OK : err; /* the null marker of a concurrent request */
}

/* If this fails, the next attempt is refused again. */
static void reload_versioning(struct versions *versions)
{
    struct request *request = versions->request;
    const struct bucket *now = NULL;
    struct versions reloaded;
    bucket_forget(versions->bucket->name);
    if (bucket_find(request, versions->bucket->name, &now) == S3_OK &&
        now->inode == versions->bucket->inode && now->versioning != versions->bucket->versioning &&
        versions_init(&reloaded, request, now, versions->key, true) == S3_OK) {
        versions->bucket = now;
        versions->archive = reloaded.archive;
    }
}

bool versions_retry(struct versions *versions)
{
    if (++versions->races > RACES_MAX) {
        return false;
    }
    usleep((useconds_t)(random_number() % MIN(versions->races * 500U, PAUSE_MAX_US)));
    if (versions->bucket->versioning != BUCKET_VERSIONED) {
        reload_versioning(versions);
    }
    return true;
}

/* ---- ending a change ---- */

/*
 * The plain name and the archive change in separate steps, so two requests can each act on what the
 * other is about to change. Every request therefore looks at both once more after its own change,
 * and the later one puts the newest version in place. Neither repair is made without a reason,
 * because a file that was removed or written by other means must stay so.
 */
static enum gfs_err settle(struct versions *versions, bool may_demote, uint64_t promotes_upto)
{
    for (;;) {
        struct version current;
        struct version other;
        enum gfs_err err = versions_newest(versions, &current, &other);
        if (err != GFS_OK || !other.exists) {
            return err;
        }
        if (current.exists && may_demote && version_id_compare(other.id, current.id) > 0) {
            err = link_into_archive(versions, &current);
            err = err == GFS_OK ? versions_unlink(versions, &current) : err;
        } else if (!current.exists && !version_id_is_marker(other.id) &&
                   other.id.stamp < promotes_upto) {
            err = versions_promote(versions, &other, &current);
        } else {
            return GFS_OK;
        }
        if (err != GFS_OK && err != GFS_ERR_PRECONDITION) {
            return err;
        }
        may_demote = true;
        promotes_upto = UINT64_MAX;
        if (!versions_retry(versions)) {
            return GFS_ERR_PRECONDITION;
        }
    }
}

static enum gfs_err remove_older_nulls(struct versions *versions, struct version_id id)
{
    for (;;) {
        struct search search = {.upto = &id, .only_null = true};
        struct version older;
        enum gfs_err err = search_archive(versions, &search, &older);
        if (err != GFS_OK || !older.exists) {
            return err;
        }
        err = versions_unlink(versions, &older);
        if (err != GFS_OK && err != GFS_ERR_PRECONDITION) {
            return err;
        }
        id = older.id;
    }
}

enum gfs_err versions_added(struct versions *versions, struct version_id id)
{
    if (versions->archive == 0) {
        return GFS_OK;
    }
    enum gfs_err err = settle(versions, true, 0);
    return err == GFS_OK && version_id_is_null(id) ? remove_older_nulls(versions, id) : err;
}

enum gfs_err versions_removed(struct versions *versions, struct version_id id, bool was_current)
{
    return versions->archive != 0
               ? settle(versions, was_current, was_current ? UINT64_MAX : id.stamp)
               : GFS_OK;
}

enum s3_err versions_result(const struct versions *versions, enum gfs_err err)
{
    if (err == GFS_ERR_PRECONDITION) {
        return request_fail(versions->request, S3_ERR_SLOW_DOWN,
                            "The object changes too often. Try again later.");
    }
    if (err == GFS_ERR_CROSS_QUOTA) {
        return request_fail(versions->request, S3_ERR_INVALID_BUCKET_STATE,
                            "Versions cannot be kept below a directory with a quota of its own. "
                            "Set the quota on the bucket.");
    }
    return request_gfs(versions->request, err, S3_ERR_NO_SUCH_BUCKET);
}
