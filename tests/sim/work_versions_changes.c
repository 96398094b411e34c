/* What the clients of the scene with versions do. Each seed has some of the kinds of changes. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "work_versions.h"

#define CHUNK          ((uint64_t)GFS_CHUNK_SIZE_MIN_BYTES)
#define BODY_MAX_WORDS 64U
#define LOCK_S         86400
#define RECORD_BYTES   128U
#define PAUSE_MAX_US   (300 * SIM_MS)

const char *const work_versions_keys[VERSIONS_KEYS] = {"a", "b", "d/a", "d/b", "e/a"};

/* A key, and its file's path. */
struct target {
    const char *key;
    char path[2 * WORK_PATH_BYTES];
};

bool work_versions_ok(enum gfs_err err, const char *what)
{
    switch (err) {
    case GFS_ERR_NOT_FOUND:
    case GFS_ERR_EXISTS:
    case GFS_ERR_NOT_EMPTY:
    case GFS_ERR_STALE_HANDLE:
    case GFS_ERR_PRECONDITION:
    case GFS_ERR_RETAINED:
    case GFS_ERR_PERM: /* the file has become an earlier version */
        sim_trace("versions: %s: %s (%s)", what, gfs_err_name(err), gfs_last_error());
        return false;
    default:
        return work_sessions_ok(err, what);
    }
}

static struct target target_of(const char *key)
{
    struct target target = {.key = key};
    snprintf(target.path, sizeof(target.path), VERSIONS_BUCKET "/%s", key);
    return target;
}

static struct target draw_target(void)
{
    return target_of(work_versions_keys[work_draw(VERSIONS_KEYS)]);
}

static size_t draw_body(uint64_t ret_body[BODY_MAX_WORDS])
{
    size_t words = 1 + work_draw(BODY_MAX_WORDS);
    uint64_t value = work_value();
    for (size_t i = 0; i < words; i++) {
        ret_body[i] = value;
    }
    return words * sizeof(value);
}

static struct gfs_file *open_file(struct gfs *fs, uint64_t base, const char *path, int flags,
                                  uint32_t call_flags)
{
    const struct gfs_new_file new_file = {.struct_size = sizeof(new_file),
                                          .mode = 0644,
                                          .goal = sim->work->goal,
                                          .chunk_size_bytes = CHUNK,
                                          .parents = (flags & GFS_OPEN_ATOMIC) != 0};
    const struct gfs_call call = {.struct_size = sizeof(call), .flags = call_flags};
    struct gfs_file *file = NULL;
    enum gfs_err err = gfs_open_at(fs, base, path, flags, &new_file, &file, NULL, &call);
    return work_versions_ok(err, "open") ? file : NULL;
}

/* A record with a new ETag, for a file with this size and mtime. */
static size_t pack_record(const struct gfs_inode_attr *attr, uint64_t serial,
                          uint8_t ret_record[RECORD_BYTES])
{
    char etag[OBJECT_ETAG_BYTES];
    Gfs__S3ObjectRecord record = GFS__S3_OBJECT_RECORD__INIT;
    snprintf(etag, sizeof(etag), "%032" PRIx64, work_value());
    record.etag = etag;
    record.size = attr->size_bytes;
    record.mtime_ns = (uint64_t)attr->mtime_s * 1000000000U + attr->mtime_ns;
    record.version_serial = serial;
    return gfs__s3_object_record__pack(&record, ret_record);
}

static struct gfs_inode_attr attr_with_new_mtime(uint64_t size_bytes)
{
    return (struct gfs_inode_attr){.struct_size = sizeof(struct gfs_inode_attr),
                                   .size_bytes = size_bytes,
                                   .mtime_s = (int64_t)work_value()};
}

/* ---- as a gateway ---- */

static bool upload(struct versions_client *client, const struct target *target)
{
    uint64_t body[BODY_MAX_WORDS];
    uint8_t record[RECORD_BYTES];
    const struct gfs_inode_attr attr = attr_with_new_mtime(draw_body(body));
    const struct gfs_xattr xattr = {sizeof(xattr), OBJECT_RECORD_XATTR, record,
                                    pack_record(&attr, 0, record)};
    const struct gfs_publish_options options = {.struct_size = sizeof(options),
                                                .attr = &attr,
                                                .which = GFS_SET_MTIME,
                                                .xattrs = &xattr,
                                                .xattr_count = 1};
    struct gfs_file *file =
        open_file(client->fs, versions_scene.bucket, target->key,
                  GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_ATOMIC, GFS_CALL_OBJECT_KEY);
    if (file == NULL || !work_versions_ok(gfs_write(file, body, attr.size_bytes), "write")) {
        gfs_abandon(file);
        return false;
    }
    uint64_t begun_us = sim->now_us;
    struct gfs_version version = {.struct_size = sizeof(version)};
    if (!work_sessions_ok(gfs_version_publish(file, &options, &version, NULL), "publish")) {
        return false;
    }
    work_versions_added(target->key, version, body, attr.size_bytes, begun_us);
    return true;
}

static bool add_marker(struct versions_client *client, const struct target *target)
{
    uint64_t begun_us = sim->now_us;
    struct gfs_version version = {.struct_size = sizeof(version)};
    if (!work_sessions_ok(gfs_version_remove(client->fs, versions_scene.bucket, target->key, NULL,
                                             &version, NULL),
                          "add a delete marker")) {
        return false;
    }
    work_versions_added(target->key, version, NULL, 0, begun_us);
    return true;
}

static bool remove_version(struct versions_client *client, const struct target *target)
{
    uint64_t bucket = versions_scene.bucket;
    struct gfs_version version = {.struct_size = sizeof(version)};
    if ((work_draw(2) || !work_versions_draw(target->key, &version)) &&
        !work_versions_ok(gfs_version_stat(client->fs, bucket, target->key, NULL, &version, NULL,
                                           NULL),
                          "find a version")) {
        return false;
    }
    work_versions_removing(target->key, version);
    return work_versions_ok(gfs_version_remove(client->fs, bucket, target->key, &version, NULL,
                                               NULL),
                            "remove a version");
}

static bool lock_version(struct versions_client *client, const struct target *target)
{
    struct gfs_version version = {.struct_size = sizeof(version)};
    struct gfs_inode_attr found = {.struct_size = sizeof(found)};
    const struct gfs_inode_attr lock = {.struct_size = sizeof(lock),
                                        .legal_hold = true,
                                        .retention_mode = GFS_RETENTION_COMPLIANCE,
                                        .retain_until_ms = (time(NULL) + LOCK_S) * 1000};
    uint32_t which = work_draw(2) ? GFS_SET_RETENTION : GFS_SET_LEGAL_HOLD;
    if (!work_versions_draw(target->key, &version) || (version.serial & VERSION_ID_MARKER) != 0 ||
        !work_versions_ok(gfs_version_stat(client->fs, versions_scene.bucket, target->key, &version,
                                           NULL, &found, NULL),
                          "find a version")) {
        return false;
    }
    enum gfs_err err = gfs_setattr_at(client->fs, found.inode, "", &lock, which, NULL, NULL);
    if ((err == GFS_ERR_RANGE && versions_scene.has_wrong_clock) ||
        !work_versions_ok(err, "lock a version")) {
        return false;
    }
    work_versions_locked(client->observer, target->key, version);
    return true;
}

/* As a mount can. Only a locked version survives that. */
static bool remove_from_archive(struct versions_client *client, const struct target *target)
{
    struct gfs_version version = {.struct_size = sizeof(version)};
    char suffix[VERSION_ID_TEXT_BYTES];
    char name[COMPOUND_KEY_BYTES];
    char path[COMPOUND_KEY_BYTES + WORK_PATH_BYTES];
    if (!work_versions_draw(target->key, &version) ||
        !work_versions_is_locked(target->key, version)) {
        return false;
    }
    version_id_format_suffix((struct version_id){version.stamp, version.serial}, suffix);
    bool fits = compound_key_join(target->key, suffix, name);
    snprintf(path, sizeof(path), VERSIONS_BUCKET "/" VERSIONS_ARCHIVE "/%s", name);
    return fits && work_versions_ok(gfs_remove_at(client->fs, 0, path, 0, NULL), "remove");
}

static bool set_versioning(struct versions_client *client, const struct target *target)
{
    const char *status = work_draw(3) == 0 ? "Suspended" : "Enabled";
    return work_versions_ok(gfs_setxattr_at(client->fs, versions_scene.bucket, "",
                                            BUCKET_VERSIONING_XATTR, status, strlen(status), 0,
                                            NULL),
                            "set versioning");
}

/* ---- bytes, as a mount or gfsctl ---- */

static void close_writer(struct versions_client *client)
{
    if (client->writer == NULL) {
        return;
    }
    uint64_t inode = gfs_file_inode(client->writer);
    if (work_versions_ok(gfs_close(client->writer), "close") && !client->has_failed) {
        work_versions_written(inode);
    }
    client->writer = NULL;
    client->has_failed = false;
}

/* Goes on with the file that is open, whatever has become of its name. */
static bool open_writer(struct versions_client *client, const struct target *target)
{
    if (client->writer != NULL) {
        return true;
    }
    client->writer =
        open_file(client->fs, 0, target->path, GFS_OPEN_READ | GFS_OPEN_WRITE | GFS_OPEN_CREATE,
                  work_draw(3) == 0 ? GFS_CALL_NO_SESSION : 0);
    if (client->writer != NULL) {
        sim_trace("versions: inode %" PRIu64 " is open", gfs_file_inode(client->writer));
        work_versions_writing(gfs_file_inode(client->writer));
    }
    return client->writer != NULL;
}

static bool end_write(struct versions_client *client, enum gfs_err err, const char *what)
{
    bool is_done = work_versions_ok(err, what);
    client->has_failed |= !is_done;
    if (!is_done || work_draw(3) > 0) {
        close_writer(client);
    }
    return is_done;
}

static bool write_in_place(struct versions_client *client, const struct target *target)
{
    uint64_t body[BODY_MAX_WORDS];
    if (!open_writer(client, target)) {
        return false;
    }
    uint64_t offset = work_draw(40) == 0 ? CHUNK - 8 : 8 * work_draw(BODY_MAX_WORDS / 2);
    enum gfs_err err = gfs_pwrite(client->writer, offset, body, draw_body(body));
    if (err == GFS_OK && work_draw(2)) {
        err = gfs_sync(client->writer);
    }
    return end_write(client, err, "write");
}

static bool append_records(struct versions_client *client, const struct target *target)
{
    uint64_t body[BODY_MAX_WORDS];
    if (!open_writer(client, target)) {
        return false;
    }
    enum gfs_err err = GFS_OK;
    for (uint64_t left = 1 + work_draw(4); err == GFS_OK && left > 0; left--) {
        err = gfs_append(client->writer, body, draw_body(body), NULL);
    }
    return end_write(client, err, "append");
}

/* As `cp -a` does, which gives the file a valid record while it has a lease. */
static bool copy_with_record(struct versions_client *client, const struct target *target)
{
    uint64_t body[BODY_MAX_WORDS];
    uint8_t record[RECORD_BYTES];
    const struct gfs_inode_attr attr = attr_with_new_mtime(draw_body(body));
    if (!open_writer(client, target)) {
        return false;
    }
    uint64_t inode = gfs_file_inode(client->writer);
    enum gfs_err err = gfs_ftruncate(client->writer, 0);
    if (err == GFS_OK) {
        err = gfs_pwrite(client->writer, 0, body, attr.size_bytes);
    }
    if (err == GFS_OK) {
        err = gfs_sync(client->writer);
    }
    if (err == GFS_OK) {
        err = gfs_setxattr_at(client->fs, inode, "", OBJECT_RECORD_XATTR, record,
                              pack_record(&attr, object_serial(work_value()), record), 0, NULL);
    }
    if (err == GFS_OK) {
        err = gfs_setattr_at(client->fs, inode, "", &attr, GFS_SET_MTIME, NULL, NULL);
    }
    return end_write(client, err, "copy");
}

/* The version that it makes has another id while the last chunk is being copied. */
static bool truncate_file(struct versions_client *client, const struct target *target)
{
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    if (!work_versions_ok(gfs_stat_at(client->fs, 0, target->path, &attr, NULL), "stat")) {
        return false;
    }
    attr.size_bytes = 1 + work_draw(8 * BODY_MAX_WORDS);
    work_versions_writing(attr.inode);
    if (!work_versions_ok(gfs_setattr_at(client->fs, attr.inode, "", &attr, GFS_SET_SIZE, NULL,
                                         NULL),
                          "truncate")) {
        return false;
    }
    work_versions_written(attr.inode);
    return true;
}

static bool set_mtime(struct versions_client *client, const struct target *target)
{
    const struct gfs_inode_attr attr = attr_with_new_mtime(0);
    uint32_t which = work_draw(2) ? GFS_SET_MTIME : GFS_SET_MTIME_NOW;
    return work_versions_ok(gfs_setattr_at(client->fs, 0, target->path, &attr, which, NULL, NULL),
                            "set the mtime");
}

/* An open file keeps what the client has cached for its inode. */
static bool open_reader(struct versions_client *client, const struct target *target)
{
    gfs_abandon(client->reader);
    client->reader = open_file(client->fs, 0, target->path, GFS_OPEN_READ, 0);
    return client->reader != NULL;
}

/* The second edit finds the lease of the first. */
static bool edit_twice(struct versions_client *client, const struct target *target)
{
    bool is_done = open_reader(client, target);
    for (uint32_t i = 0; is_done && i < 2; i++) {
        close_writer(client);
        is_done = write_in_place(client, target);
        close_writer(client);
        work_versions_look(client->observer, target->key, NULL);
    }
    return is_done;
}

/* The file goes on being written after an upload has replaced it. */
static bool write_after_upload(struct versions_client *client, const struct target *target)
{
    struct gfs_version copied = {.struct_size = sizeof(copied)};
    close_writer(client);
    if (!copy_with_record(client, target) || client->writer == NULL ||
        !work_versions_ok(gfs_version_stat(client->observer, versions_scene.bucket, target->key,
                                           NULL, &copied, NULL, NULL),
                          "find a version") ||
        !upload(client, target)) {
        return false;
    }
    work_versions_look(client->observer, target->key, &copied);
    return write_in_place(client, target);
}

/* ---- names ---- */

static bool replace_file(struct versions_client *client, const struct target *target)
{
    uint64_t body[BODY_MAX_WORDS];
    struct gfs_file *file = open_file(client->fs, 0, target->path,
                                      GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_ATOMIC, 0);
    if (file == NULL || !work_versions_ok(gfs_write(file, body, draw_body(body)), "write")) {
        gfs_abandon(file);
        return false;
    }
    return work_versions_ok(gfs_close(file), "replace");
}

static bool remove_file(struct versions_client *client, const struct target *target)
{
    uint32_t flags = work_draw(2) ? GFS_REMOVE_NOW : 0;
    return work_versions_ok(gfs_remove_at(client->fs, 0, target->path, flags, NULL), "remove");
}

static const char *draw_tree(void)
{
    static const char *const trees[] = {VERSIONS_BUCKET "/d", VERSIONS_BUCKET "/e",
                                        VERSIONS_OUTSIDE "/d"};
    return trees[work_draw(sizeof(trees) / sizeof(trees[0]))];
}

static bool remove_tree(struct versions_client *client, const struct target *target)
{
    return work_versions_ok(gfs_remove_at(client->fs, 0, draw_tree(), GFS_REMOVE_TREE, NULL),
                            "remove a tree");
}

static uint32_t draw_rename_flags(void)
{
    return work_draw(4) == 0 ? GFS_RENAME_EXCHANGE : 0;
}

static bool rename_tree(struct versions_client *client, const struct target *target)
{
    const char *from = draw_tree();
    const char *to = draw_tree();
    return work_versions_ok(gfs_rename_at(client->fs, 0, from, 0, to, draw_rename_flags(), NULL),
                            "rename a tree");
}

/* One time in four it is outside the bucket. */
static const char *or_outside(const struct target *target)
{
    return work_draw(4) == 0 ? VERSIONS_OUTSIDE "/file" : target->path;
}

static bool rename_file(struct versions_client *client, const struct target *target)
{
    const struct target other = draw_target();
    const char *from = or_outside(&other);
    const char *to = or_outside(target);
    return work_versions_ok(gfs_rename_at(client->fs, 0, from, 0, to, draw_rename_flags(), NULL),
                            "rename");
}

static bool link_file(struct versions_client *client, const struct target *target)
{
    const struct target other = draw_target();
    const char *from = or_outside(&other);
    return work_versions_ok(gfs_link_at(client->fs, 0, from, 0, or_outside(target), NULL, NULL),
                            "link");
}

static bool undelete(struct versions_client *client, const struct target *target)
{
    bool is_tree = work_draw(4) == 0;
    return work_versions_ok(gfs_undelete(client->fs, is_tree ? draw_tree() : target->path, NULL,
                                         is_tree),
                            "undelete");
}

static bool take_snapshot(struct versions_client *client, const struct target *target)
{
    work_versions_snapshot(client->fs);
    return true;
}

/* ---- a key of the client's own, whose versions it can count ---- */

static uint64_t masters_state(void)
{
    uint64_t state = 0;
    for (uint32_t i = 0; i < sim->master_count; i++) {
        state += (uint64_t)sim_master_at(i)->incarnation + sim_master_at(i)->term;
    }
    for (uint32_t i = 0; i < sim->server_count; i++) {
        state += sim_server(i)->term;
    }
    return state * SIM_MASTERS_MAX + sim_master()->number;
}

/* Each change adds one version, however often it is sent. A failover between the copy and the
 * change itself may add another. */
static bool count_own(struct versions_client *client, const struct target *unused)
{
    if (versions_scene.suspends) {
        return false;
    }
    char key[WORK_PATH_BYTES];
    snprintf(key, sizeof(key), "own-%" PRIu64, work_value());
    const struct target own = target_of(key);
    bool (*const changes[])(struct versions_client *,
                            const struct target *) = {upload,
                                                      work_draw(2) ? set_mtime : truncate_file,
                                                      work_draw(2) ? add_marker : remove_file};
    uint64_t masters = masters_state();
    uint32_t before = 0;
    for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
        uint32_t count = 0;
        if (!changes[i](client, &own) || !work_versions_count(client->observer, own.key, &count)) {
            return false;
        }
        bool is_atomic = changes[i] == upload || changes[i] == add_marker;
        if (count != before + 1 && (is_atomic || masters == masters_state())) {
            sim_fail("change %zu of %s has added %d versions", i, own.key, (int)(count - before));
        }
        before = count;
    }
    return true;
}

/* On a shared key, other clients seldom leave the lease alone for long enough. */
static bool edit_own_twice(struct versions_client *client, const struct target *unused)
{
    char key[WORK_PATH_BYTES];
    snprintf(key, sizeof(key), "own-%" PRIu64, work_value());
    const struct target own = target_of(key);
    return upload(client, &own) && edit_twice(client, &own);
}

/* ---- the mix ---- */

static struct change {
    const char *name;
    bool (*run)(struct versions_client *client, const struct target *target);
    uint32_t weight;
    bool is_strict; /* see versions_scene.is_strict */
} changes[] = {
    {"upload", upload, 4, true},
    {"add a marker", add_marker, 1, true},
    {"remove a version", remove_version, 3, true},
    {"write", write_in_place, 6, true},
    {"append", append_records, 2, true},
    {"truncate", truncate_file, 2, true},
    {"open to read", open_reader, 2, true},
    {"edit twice", edit_twice, 1, true},
    {"edit its own twice", edit_own_twice, 1, true},
    {"replace", replace_file, 1, true},
    {"remove", remove_file, 2, true},
    {"remove a tree", remove_tree, 1, true},
    {"snapshot", take_snapshot, 1, true},
    {"lock", lock_version, 1, true},
    {"remove a locked version", remove_from_archive, 1, true},
    {"count", count_own, 1, true},
    {"copy", copy_with_record, 2, false},
    {"write after an upload", write_after_upload, 2, false},
    {"set the mtime", set_mtime, 2, false},
    {"rename", rename_file, 3, false},
    {"rename a tree", rename_tree, 1, false},
    {"link", link_file, 3, false},
    {"undelete", undelete, 2, false},
    {"set versioning", set_versioning, 1, false},
};
static uint32_t total_weight;

void work_versions_draw_changes(void)
{
    versions_scene.is_strict = work_draw(3) == 0;
    for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
        struct change *change = &changes[i];
        if ((versions_scene.is_strict && !change->is_strict) ||
            (change->run != upload && work_draw(3) == 0)) {
            change->weight = 0;
        }
        versions_scene.suspends |= change->run == set_versioning && change->weight > 0;
        total_weight += change->weight;
    }
}

static const struct change *draw_change(void)
{
    const struct change *change = changes;
    for (uint64_t left = work_draw(total_weight); left >= change->weight; change++) {
        left -= change->weight;
    }
    return change;
}

void work_versions_run(struct versions_client *client)
{
    while (sim->now_us < versions_scene.end_us) {
        const struct target target = draw_target();
        const struct change *change = draw_change();
        struct gfs_version earlier = {.struct_size = sizeof(earlier)};
        sim_trace("versions: %s %s begins", change->name, target.key);
        bool is_done = change->run(client, &target);
        sim_trace("versions: %s %s %s", change->name, target.key, is_done ? "is done" : "fails");
        work_versions_look(client->observer, target.key, NULL);
        if (work_versions_draw(target.key, &earlier)) {
            work_versions_look(client->observer, target.key, &earlier);
        }
        sim_sleep_us(work_draw(2) ? work_draw(PAUSE_MAX_US) : 0);
    }
    close_writer(client);
    gfs_abandon(client->reader);
}
