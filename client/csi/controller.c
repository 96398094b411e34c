/*
 * The Controller service. Layer 7.
 *
 * A volume or snapshot is prepared below ROOT/incomplete and then renamed, so one that has its name
 * is complete. Its attribute ORIGIN records the request, by which a repetition is recognized:
 * "DIGEST SOURCE_PATH" for a volume, "SECONDS VOLUME_ID" for a snapshot.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>

#include "client/lib/admin/admin.h"
#include "handlers.h"
#include "parameters.h"
#include "volume.h"

#define ORIGIN               "trusted.csi.origin"
#define CAPACITY             "trusted.csi.capacity" /* of a snapshot's volume */
#define UNLIMITED_STEP_BYTES (INT64_C(1) << 30)
#define QUOTA                "quota_bytes"
#define TOKEN_PREFIX         "after:"
#define PAGE_ENTRIES         10000

struct size {
    int64_t quota_bytes; /* 0: none */
    int64_t used_bytes;
};

static bool get_size(struct csi_call *call, const char *path, struct size *ret_size)
{
    struct gfs_policy *policy;
    if (!call_check(call, gfs_policy_get(call->fs, path, &policy))) {
        return false;
    }
    *ret_size = (struct size){.used_bytes = (int64_t)policy->used_bytes};
    for (size_t i = 0; i < policy->quota_count; i++) {
        const struct gfs_policy_quota *quota = &policy->quotas[i];
        if (strcmp(quota->key, QUOTA) == 0 && strcmp(quota->from, path) == 0) {
            ret_size->quota_bytes = (int64_t)quota->limit;
        }
    }
    gfs_free(policy);
    return true;
}

/* "": it has none, as if the driver did not make that directory. */
static char *get_text(struct csi_call *call, const char *path, const char *name)
{
    char *value = NULL;
    size_t bytes;
    enum gfs_err err = gfs_getxattr_at(call->fs, 0, path, name, &value, &bytes, NULL);
    if (err != GFS_ERR_NO_ATTR && !call_check(call, err)) {
        return NULL;
    }
    char *text = call_format(call, "%s", value != NULL ? value : "");
    gfs_free(value);
    return text;
}

/* ---- creating and deleting directories ---- */

struct plan {
    const char *kind;
    const char *id;
    const char *source; /* the directory to copy; "": none */
    const char *origin;
    int64_t quota_bytes;
    struct parameters parameters;
};

/* A policy's goal applies only to new files, and a copy has files already. */
static enum gfs_err apply_goal(struct gfs *fs, const struct parameters *wanted, const char *path)
{
    for (size_t i = 0; i < wanted->policy_count; i++) {
        if (strcmp(wanted->policy[i].key, "goal") == 0) {
            uint64_t changed;
            return gfs_set_goal(fs, path, (uint32_t)wanted->policy[i].value, true, &changed);
        }
    }
    return GFS_OK;
}

/* Shared chunks stay where they are, so a copy cannot be encrypted unless its source is. */
static bool check_encryption(struct csi_call *call, const struct plan *plan)
{
    bool is_lacking = false;
    for (size_t i = 0; i < plan->parameters.policy_count; i++) {
        const struct gfs_policy_change *wanted = &plan->parameters.policy[i];
        is_lacking |= strcmp(wanted->key, "label") == 0 && wanted->word != NULL &&
                      strcmp(wanted->word, LABEL_ENCRYPTED_WORD) == 0;
    }
    struct gfs_policy *policy;
    if (!is_lacking || plan->source[0] == '\0') {
        return true;
    }
    if (!call_check(call, gfs_policy_get(call->fs, plan->source, &policy))) {
        return false;
    }
    is_lacking = !policy_encrypts(policy);
    gfs_free(policy);
    return !is_lacking ||
           call_fail(call, GRPC_INVALID_ARGUMENT,
                     "the class requires encryption and %s does not, so a clone would share its "
                     "unencrypted data; copy the files into a new volume",
                     plan->source);
}

static bool note_capacity(struct csi_call *call, const char *volume, const char *snapshot)
{
    struct size size;
    if (!get_size(call, volume, &size)) {
        return false;
    }
    const char *text = call_format(call, "%lld", (long long)size.quota_bytes);
    return call_check(call, gfs_setxattr_at(call->fs, 0, snapshot, CAPACITY, text, strlen(text), 0,
                                            NULL));
}

static bool fill(struct csi_call *call, const struct plan *plan, const char *path)
{
    struct gfs *fs = call->fs;
    struct parameters wanted = plan->parameters;
    struct size size;
    enum gfs_err err;
    if (plan->source[0] != '\0') {
        err = gfs_snapshot(fs, plan->source, path);
    } else {
        err = gfs_mkdir_at(fs, 0, path, 0777, 0, NULL, NULL);
        wanted.which |= GFS_SET_UID | GFS_SET_GID; /* root, rather than the driver's user */
    }
    if (!call_check(call, err) || !get_size(call, path, &size) ||
        (strcmp(plan->kind, SNAPSHOTS) == 0 && !note_capacity(call, plan->source, path))) {
        return false;
    }
    if (plan->quota_bytes > 0) {
        if (size.used_bytes > plan->quota_bytes) {
            return call_fail(call, GRPC_OUT_OF_RANGE, "the source needs at least %lld bytes",
                             (long long)size.used_bytes);
        }
        wanted.policy[wanted.policy_count++] =
            (struct gfs_policy_change){.key = QUOTA, .value = (uint64_t)plan->quota_bytes};
    }
    err = gfs_setxattr_at(fs, 0, path, ORIGIN, plan->origin, strlen(plan->origin), 0, NULL);
    if (err == GFS_OK && wanted.which != 0) {
        err = gfs_setattr_at(fs, 0, path, &wanted.attr, wanted.which, NULL, NULL);
    }
    if (err == GFS_OK && wanted.policy_count > 0) {
        err = gfs_policy_set(fs, path, wanted.policy, wanted.policy_count, false);
    }
    if (err == GFS_OK && plan->source[0] != '\0') {
        err = apply_goal(fs, &wanted, path);
    }
    return call_check(call, err);
}

static bool remove_tree(struct csi_call *call, const char *path, uint32_t flags)
{
    const struct gfs_call how = {.struct_size = sizeof(how), .flags = GFS_CALL_NO_SYMLINKS};
    enum gfs_err err = gfs_remove_at(call->fs, 0, path, GFS_REMOVE_TREE | flags, &how);
    return err == GFS_ERR_NOT_FOUND || call_check(call, err);
}

static bool make_directory(struct csi_call *call, const char *path, uint32_t mode)
{
    return call_check(call, gfs_mkdir(call->fs, path, mode, true));
}

static const char *attempts_path(struct csi_call *call, const char *kind, const char *id)
{
    return call_format(call, "%s/incomplete/%s-%s", call->driver->options.root, kind, id);
}

/* Each attempt has a random name, so that two controllers never finish each other's work. */
static bool create(struct csi_call *call, const struct plan *plan, const char *path)
{
    const char *root = call->driver->options.root;
    uint8_t uuid[GFS_UUID_BYTES];
    char name[37];
    uuid_make(uuid);
    uuid_format(uuid, name);
    const char *attempts = attempts_path(call, plan->kind, plan->id);
    const char *attempt = call_format(call, "%s/%s", attempts, name);
    /* Pods' users need to search the directories above a volume. */
    uint32_t mode = strcmp(plan->kind, VOLUMES) == 0 ? 0711 : 0700;
    if ((plan->source[0] != '\0' && !volume_find(call, plan->source, NULL)) ||
        !check_encryption(call, plan) || !make_directory(call, root, 0755) ||
        !make_directory(call, call_format(call, "%s/%s", root, plan->kind), mode) ||
        !remove_tree(call, attempts, GFS_REMOVE_NOW) || !make_directory(call, attempts, 0700)) {
        return false;
    }
    bool is_made =
        fill(call, plan, attempt) && call_check(call, gfs_rename_new(call->fs, attempt, path));
    if (is_made) {
        log_event(LOG_INFO, "csi_created", "path=\"%s\" source=\"%s\"", path, plan->source);
    } else if (call->status == GRPC_NOT_FOUND) {
        call->status = GRPC_ABORTED; /* another controller has removed this attempt */
    }
    return remove_tree(call, attempts, GFS_REMOVE_NOW) && is_made;
}

/* Creates the directory unless it exists, and returns its path. */
static const char *ensure(struct csi_call *call, const struct plan *plan)
{
    const char *path = volume_path(call, plan->kind, plan->id);
    if (!call_lock(call, path) || !call_connect(call)) {
        return NULL;
    }
    if (volume_find(call, path, NULL)) {
        const char *attempts = attempts_path(call, plan->kind, plan->id);
        return remove_tree(call, attempts, GFS_REMOVE_NOW) ? path : NULL;
    }
    return call->status == GRPC_NOT_FOUND && create(call, plan, path) ? path : NULL;
}

static bool move_to_trash(struct csi_call *call, const char *kind)
{
    const Csi__Id *request = call->request;
    const char *path = volume_path(call, kind, request->id);
    if (path == NULL) {
        return call->status == GRPC_NOT_FOUND;
    }
    if (!volume_is_id(request->id)) {
        return call_fail(call, GRPC_INVALID_ARGUMENT,
                         "%s is a static volume, which the driver never deletes", path);
    }
    if (!call_lock(call, path) || !call_connect(call) ||
        !remove_tree(call, attempts_path(call, kind, request->id), GFS_REMOVE_NOW) ||
        !remove_tree(call, path, 0)) {
        return false;
    }
    log_event(LOG_INFO, "csi_deleted", "path=\"%s\"", path);
    return true;
}

/* ---- volumes ---- */

static bool check_capabilities(struct csi_call *call, Csi__Capability *const *capabilities,
                               size_t count, enum grpc_status unsupported)
{
    for (size_t i = 0; i < count; i++) {
        if (!volume_check_capability(call, capabilities[i], unsupported)) {
            return false;
        }
    }
    return count > 0 || call_fail(call, GRPC_INVALID_ARGUMENT, "volume_capabilities is missing");
}

static bool is_in_range(const Csi__Range *range, int64_t quota_bytes)
{
    int64_t bytes = quota_bytes > 0 ? quota_bytes : INT64_MAX;
    return range == NULL || (bytes >= range->required_bytes &&
                             (range->limit_bytes == 0 || bytes <= range->limit_bytes));
}

static bool choose_quota(struct csi_call *call, const Csi__Range *range, int64_t *ret_bytes)
{
    if (range == NULL) {
        *ret_bytes = 0;
        return true;
    }
    if (range->required_bytes < 0 || range->limit_bytes < 0) {
        return call_fail(call, GRPC_INVALID_ARGUMENT, "the capacity is negative");
    }
    int64_t bytes = range->required_bytes > 0 ? range->required_bytes : range->limit_bytes;
    if (!is_in_range(range, bytes) || (uint64_t)bytes > GFS_QUOTA_MAX) {
        return call_fail(call, GRPC_OUT_OF_RANGE, "the capacity exceeds limit_bytes or 4 EiB");
    }
    *ret_bytes = bytes;
    return true;
}

static const char *source_path(struct csi_call *call, const Csi__Source *source)
{
    if (source == NULL) {
        return "";
    }
    if ((source->snapshot == NULL) == (source->volume == NULL)) {
        call_fail(call, GRPC_INVALID_ARGUMENT, "the source must be a snapshot or a volume");
        return NULL;
    }
    return source->snapshot != NULL ? volume_path(call, SNAPSHOTS, source->snapshot->id)
                                    : volume_path(call, VOLUMES, source->volume->id);
}

static Csi__Volume *describe_volume(struct csi_call *call, const char *id)
{
    struct size size;
    if (!get_size(call, volume_path(call, VOLUMES, id), &size)) {
        return NULL;
    }
    Csi__Volume *volume = call_new(call, &csi__volume__descriptor);
    volume->id = call_format(call, "%s", id);
    volume->capacity_bytes = size.quota_bytes;
    return volume;
}

bool controller_create_volume(struct csi_call *call)
{
    const Csi__CreateVolume *request = call->request;
    Csi__VolumeEntry *reply = call->reply;
    struct plan plan = {.kind = VOLUMES,
                        .id = volume_id_of(call, request->name),
                        .source = source_path(call, request->source)};
    if (plan.id == NULL || plan.source == NULL ||
        !check_capabilities(call, request->capabilities, request->n_capabilities,
                            GRPC_INVALID_ARGUMENT) ||
        !choose_quota(call, request->range, &plan.quota_bytes) ||
        !parameters_parse(call, request->parameters, request->n_parameters, &plan.parameters)) {
        return false;
    }
    if (request->n_mutable_parameters > 0) {
        return call_fail(call, GRPC_INVALID_ARGUMENT, "mutable parameters are not supported");
    }
    plan.origin = call_format(call, "%s %s", plan.parameters.digest, plan.source);
    const char *path = ensure(call, &plan);
    const char *origin = path != NULL ? get_text(call, path, ORIGIN) : NULL;
    if (origin == NULL || (reply->volume = describe_volume(call, plan.id)) == NULL) {
        return false;
    }
    if (strcmp(origin, plan.origin) != 0 ||
        !is_in_range(request->range, reply->volume->capacity_bytes)) {
        return call_fail(call, GRPC_ALREADY_EXISTS,
                         "%s exists with another size, source or parameters", path);
    }
    reply->volume->source = request->source;
    return true;
}

bool controller_delete_volume(struct csi_call *call)
{
    return move_to_trash(call, VOLUMES);
}

bool controller_expand(struct csi_call *call)
{
    const Csi__Expand *request = call->request;
    Csi__ExpandReply *reply = call->reply;
    int64_t bytes = 0;
    if (!choose_quota(call, request->range, &bytes) ||
        (request->capability != NULL &&
         !volume_check_capability(call, request->capability, GRPC_INVALID_ARGUMENT))) {
        return false;
    }
    if (bytes == 0) {
        return call_fail(call, GRPC_INVALID_ARGUMENT, "capacity_range is missing");
    }
    struct size size;
    const char *path = volume_path(call, VOLUMES, request->id);
    if (path == NULL || !call_lock(call, path) || !volume_find(call, path, NULL) ||
        !get_size(call, path, &size)) {
        return false;
    }
    reply->capacity_bytes = MAX(bytes, size.quota_bytes);
    if (!is_in_range(request->range, reply->capacity_bytes)) {
        return call_fail(call, GRPC_OUT_OF_RANGE, "a volume cannot shrink");
    }
    if (size.quota_bytes == 0 || size.quota_bytes >= bytes) {
        return true;
    }
    const struct gfs_policy_change change = {.key = QUOTA, .value = (uint64_t)bytes};
    return call_check(call, gfs_policy_set(call->fs, path, &change, 1, true));
}

bool controller_validate(struct csi_call *call)
{
    const Csi__Validate *request = call->request;
    Csi__ValidateReply *reply = call->reply;
    if (check_capabilities(call, request->capabilities, request->n_capabilities, GRPC_OK)) {
        reply->confirmed = call_new(call, &csi__confirmed__descriptor);
        reply->confirmed->capabilities = request->capabilities;
        reply->confirmed->n_capabilities = request->n_capabilities;
    } else if (call->status != GRPC_OK) {
        return false;
    }
    reply->message = call_format(call, "%s", call->message);
    const char *path = volume_path(call, VOLUMES, request->id);
    return path != NULL && volume_find(call, path, NULL);
}

/* ---- snapshots ---- */

static Csi__Snapshot *describe_snapshot(struct csi_call *call, const char *id)
{
    const char *path = volume_path(call, SNAPSHOTS, id);
    char *origin = get_text(call, path, ORIGIN);
    const char *capacity = origin != NULL ? get_text(call, path, CAPACITY) : NULL;
    struct size size;
    if (capacity == NULL || !get_size(call, path, &size)) {
        return NULL;
    }
    Csi__Snapshot *snapshot = call_new(call, &csi__snapshot__descriptor);
    snapshot->id = call_format(call, "%s", id);
    /* Claims are restored at this size, so it must leave them space. */
    snapshot->size_bytes = strtoll(capacity, NULL, 10);
    if (snapshot->size_bytes == 0) {
        snapshot->size_bytes =
            roundup(size.used_bytes + size.used_bytes / 4 + 1, UNLIMITED_STEP_BYTES);
    }
    snapshot->size_bytes = MAX(snapshot->size_bytes, size.used_bytes);
    snapshot->created = call_new(call, &csi__time__descriptor);
    snapshot->created->seconds = strtoll(origin, &origin, 10);
    snapshot->volume_id = origin + strspn(origin, " ");
    snapshot->ready = true;
    return snapshot;
}

bool controller_create_snapshot(struct csi_call *call)
{
    const Csi__CreateSnapshot *request = call->request;
    Csi__SnapshotEntry *reply = call->reply;
    for (size_t i = 0; i < request->n_parameters; i++) {
        if (!parameters_is_reserved(request->parameters[i]->key)) {
            return call_fail(call, GRPC_INVALID_ARGUMENT, "snapshots take no parameters");
        }
    }
    const struct plan plan = {
        .kind = SNAPSHOTS,
        .id = volume_id_of(call, request->name),
        .source = volume_path(call, VOLUMES, request->volume_id),
        .origin = call_format(call, "%lld %s", (long long)time(NULL), request->volume_id),
    };
    if (plan.id == NULL || plan.source == NULL || ensure(call, &plan) == NULL ||
        (reply->snapshot = describe_snapshot(call, plan.id)) == NULL) {
        return false;
    }
    return strcmp(reply->snapshot->volume_id, request->volume_id) == 0 ||
           call_fail(call, GRPC_ALREADY_EXISTS, "%s is a snapshot of another volume", plan.id);
}

bool controller_delete_snapshot(struct csi_call *call)
{
    return move_to_trash(call, SNAPSHOTS);
}

/* ---- listings ---- */

struct page {
    void *entries[PAGE_ENTRIES];
    size_t count;
    char *token;
};

/* NOT_FOUND: the entry is left out. */
typedef void *entry_fn(struct csi_call *call, const char *id);

/* Adds entries until one does not fit, which sets the token. */
static bool add_entries(struct csi_call *call, const struct gfs_listing *listing, entry_fn *make,
                        struct page *page, const char **inout_after)
{
    const Csi__List *request = call->request;
    size_t limit =
        request->max_entries > 0 ? MIN(request->max_entries, PAGE_ENTRIES) : PAGE_ENTRIES;
    for (size_t i = 0; i < gfs_listing_count(listing); i++) {
        struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
        const char *id = gfs_listing_entry(listing, i, &attr);
        if (S_ISDIR(attr.mode) && volume_is_id(id) &&
            (request->snapshot_id[0] == '\0' || strcmp(request->snapshot_id, id) == 0)) {
            void *entry = make(call, id);
            if (entry != NULL && page->count == limit) {
                page->token = call_format(call, TOKEN_PREFIX "%s", *inout_after);
                return true;
            }
            if (entry != NULL) {
                page->entries[page->count++] = entry;
            } else if (call->status != GRPC_NOT_FOUND) {
                return false;
            }
        }
        *inout_after = call_format(call, "%s", id);
    }
    return true;
}

static struct page *list(struct csi_call *call, const char *kind, entry_fn *make)
{
    const Csi__List *request = call->request;
    const char *after = request->token;
    if (request->max_entries < 0) {
        call_fail(call, GRPC_INVALID_ARGUMENT, "max_entries is negative");
        return NULL;
    }
    if (strncmp(after, TOKEN_PREFIX, strlen(TOKEN_PREFIX)) == 0) {
        after += strlen(TOKEN_PREFIX);
    } else if (after[0] != '\0') {
        call_fail(call, GRPC_ABORTED, "invalid starting_token");
        return NULL;
    }
    if (!call_connect(call)) {
        return NULL;
    }
    const char *path = call_format(call, "%s/%s", call->driver->options.root, kind);
    struct page *page = call_alloc(call, sizeof(*page));
    for (bool has_more = true; has_more && page->token == NULL;) {
        struct gfs_listing *listing;
        if (!call_check(call, gfs_list_at(call->fs, 0, path, after, 0, &listing, NULL))) {
            return call->status == GRPC_NOT_FOUND ? page : NULL;
        }
        bool is_added = add_entries(call, listing, make, page, &after);
        has_more = gfs_listing_more(listing);
        gfs_free(listing);
        if (!is_added) {
            return NULL;
        }
    }
    return page;
}

static void *volume_entry(struct csi_call *call, const char *id)
{
    Csi__VolumeEntry *entry = call_new(call, &csi__volume_entry__descriptor);
    entry->volume = describe_volume(call, id);
    return entry->volume != NULL ? entry : NULL;
}

static void *snapshot_entry(struct csi_call *call, const char *id)
{
    const Csi__List *request = call->request;
    Csi__SnapshotEntry *entry = call_new(call, &csi__snapshot_entry__descriptor);
    entry->snapshot = describe_snapshot(call, id);
    if (entry->snapshot != NULL && request->volume_id[0] != '\0' &&
        strcmp(request->volume_id, entry->snapshot->volume_id) != 0) {
        call->status = GRPC_NOT_FOUND;
        return NULL;
    }
    return entry->snapshot != NULL ? entry : NULL;
}

bool controller_list_volumes(struct csi_call *call)
{
    Csi__Volumes *reply = call->reply;
    struct page *page = list(call, VOLUMES, volume_entry);
    if (page != NULL) {
        reply->entries = (Csi__VolumeEntry **)page->entries;
        reply->n_entries = page->count;
        reply->token = page->token;
    }
    return page != NULL;
}

bool controller_list_snapshots(struct csi_call *call)
{
    Csi__Snapshots *reply = call->reply;
    struct page *page = list(call, SNAPSHOTS, snapshot_entry);
    if (page != NULL) {
        reply->entries = (Csi__SnapshotEntry **)page->entries;
        reply->n_entries = page->count;
        reply->token = page->token;
    }
    return page != NULL;
}
