#include "tree.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/process/process.h"
#include "common/seal/seal.h"
#include "gfs_object.h"
#include "reserved.h"

#define PAGE_NAMES 256U

static bool begins_with(ProtobufCBinaryData name, const char *prefix)
{
    return name.len >= strlen(prefix) && memcmp(name.data, prefix, strlen(prefix)) == 0;
}

/* ---- where objects are ---- */

static bool is_served(const struct tree *tree, const char *path)
{
    for (size_t i = 0; i < tree->served_count; i++) {
        if (paths_inside(path, tree->served[i]) != NULL) {
            return true;
        }
    }
    return false;
}

static bool is_snapshot(const struct tree *tree)
{
    return tree->snapshot != 0 || tree->live_path != NULL;
}

static void add_served(struct tree *tree, const char *path)
{
    if (!is_served(tree, path)) {
        MEMORY_APPEND(tree->served, tree->served_count, ctl_escape(path, false));
    }
}

/* A read-only snapshot has that directory under another path. */
static void add_gateway_root(struct tree *tree, const char *root)
{
    const char *rest = tree->live_path != NULL ? paths_inside(root, tree->live_path) : NULL;
    char *inside = rest != NULL ? ctl_join(tree->path, rest) : NULL;
    if (inside != NULL) {
        paths_squeeze(inside);
    }
    add_served(tree, inside != NULL ? inside : root);
    free(inside);
}

static bool add_key_directory(void *tree, const struct gfs_s3_key *key)
{
    add_gateway_root(tree, key->directory);
    return true;
}

static bool holds_objects(struct tree *tree, const char *path, const Gfs__ArchiveEntry *dir)
{
    for (size_t i = 0; i < dir->attrs->n_xattrs; i++) {
        if (begins_with(dir->attrs->xattrs[i]->name, ARCHIVE_S3_XATTRS)) {
            add_served(tree, path);
        }
    }
    return is_served(tree, path) && strstr(path, "/" GFS_OBJECT_PRIVATE_DIR "/") == NULL;
}

/* ---- a cluster ---- */

/* Older releases stored the target as the link's contents. False: the run is over. */
static bool read_target(const struct tree *tree, const char *dir, Gfs__ArchiveEntry *link)
{
    struct data data = DATA_CLOSED;
    char *path = entry_path(dir, link);
    link->target = (ProtobufCBinaryData){link->size, ctl_alloc(link->size + 1)};
    link->unreadable = !tree_open_file(tree, path, link, &data) ||
                       !data_read(&data, 0, link->target.data, link->size);
    link->target.len = link->unreadable ? 0 : link->size;
    data_close(&data);
    free(path);
    return !ctl_is_over(tree->ctl);
}

static bool complete_entry(const struct tree *tree, const char *dir, Gfs__ArchiveEntry *entry)
{
    const Gfs__ArchiveAttrs *attrs = entry->attrs;
    uint8_t id[ENTRY_ID_BYTES];
    char *text =
        ctl_format("%s %" PRIu64 " %" PRIu64 " %" PRId64 " %u %u", tree->cluster, entry->origin,
                   entry->size, attrs->mtime_ms, attrs->mtime_extra_ns, attrs->mtime_sets);
    entry_make_id(text, id);
    free(text);
    entry->content_id = entry_bytes(id, sizeof id);
    entry_sort_xattrs(entry);
    bool lacks_target =
        S_ISLNK(attrs->mode) && entry->target.len == 0 && entry->size <= GFS_PATH_MAX_BYTES;
    return !is_snapshot(tree) || !lacks_target || read_target(tree, dir, entry);
}

static Gfs__ArchiveListing *check_page(struct tree *tree, const char *path,
                                       const Gfs__ArchiveListRequest *msg,
                                       Gfs__ArchiveListing *page)
{
    bool is_done = page->cluster_id.len == GFS_UUID_BYTES &&
                   (page->n_entries > 0 || (!msg->itself && (page->after.len > 0 || !page->more)));
    if (is_done) {
        uuid_format(page->cluster_id.data, tree->cluster);
    }
    for (size_t i = 0; is_done && i < page->n_entries; i++) {
        is_done = page->entries[i]->attrs != NULL &&
                  (msg->itself || entry_is_name(page->entries[i]->name)) &&
                  complete_entry(tree, path, page->entries[i]);
    }
    if (!is_done) {
        (void)ctl_fail(tree->ctl, "%s: cannot be listed", path);
        entry_free(page);
    }
    return is_done ? page : NULL;
}

static Gfs__ArchiveListing *fetch_page(struct tree *tree, const char *path,
                                       Gfs__ArchiveListRequest *msg)
{
    Gfs__ArchiveListing *page = NULL;
    msg->snapshot = tree->snapshot;
    msg->with_hashes = tree->has_hashes;
    msg->is_backup = tree->is_backup;
    return data_check(tree->ctl, archive_call_list(tree->ctl->fs, path, msg, &page))
               ? check_page(tree, path, msg, page)
               : NULL;
}

Gfs__ArchiveEntry *tree_find(struct tree *tree, uint64_t inode, char **ret_path)
{
    Gfs__ArchiveListRequest msg = GFS__ARCHIVE_LIST_REQUEST__INIT;
    Gfs__ArchiveListing *page = NULL;
    msg.inode = inode;
    msg.itself = msg.with_hashes = true;
    enum gfs_err err = archive_call_list(tree->ctl->fs, tree->path, &msg, &page);
    if (err == GFS_ERR_STALE_HANDLE) {
        return NULL;
    }
    if (!data_check(tree->ctl, err) || check_page(tree, tree->path, &msg, page) == NULL) {
        ctl_give_up(tree->ctl);
        return NULL;
    }
    Gfs__ArchiveEntry *entry = page->entries[--page->n_entries];
    *ret_path = ctl_escape(page->path, false);
    entry_free(page);
    return entry;
}

uint64_t tree_inode_beside(uint64_t other, uint64_t live)
{
    return other >> GFS_SNAPSHOTS_SHIFT << GFS_SNAPSHOTS_SHIFT | live;
}

bool tree_add_changes(struct tree *tree, uint64_t dir, uint64_t until_inode,
                      struct tree_names *inout_names)
{
    Gfs__ArchiveListRequest msg = GFS__ARCHIVE_LIST_REQUEST__INIT;
    msg.inode = dir;
    msg.changed = true;
    msg.until_inode = until_inode;
    for (bool more = true; more;) {
        Gfs__ArchiveListing *page = NULL;
        if (!data_check(tree->ctl, archive_call_list(tree->ctl->fs, tree->path, &msg, &page))) {
            return false;
        }
        for (size_t i = 0; i < page->n_names; i++) {
            msg.after = entry_bytes(page->names[i].data, page->names[i].len);
            MEMORY_APPEND(inout_names->list, inout_names->count, msg.after);
        }
        more = page->more && page->n_names > 0;
        entry_free(page);
    }
    return true;
}

Gfs__ArchiveEntry *tree_describe(struct tree *tree, const char *path, uint64_t inode)
{
    Gfs__ArchiveListRequest msg = GFS__ARCHIVE_LIST_REQUEST__INIT;
    msg.inode = inode;
    msg.itself = true;
    Gfs__ArchiveListing *page = fetch_page(tree, path, &msg);
    Gfs__ArchiveEntry *entry = page != NULL ? page->entries[--page->n_entries] : NULL;
    entry_free(page);
    return entry;
}

char *tree_get_xattr(const struct tree *tree, const char *path, const char *name)
{
    char *value = NULL;
    enum gfs_err err = gfs_getxattr_at(tree->ctl->fs, 0, path, name, &value, &(size_t){0}, NULL);
    char *text = err == GFS_OK ? ctl_format("%s", value) : NULL;
    gfs_free(value);
    return text;
}

char *tree_find_xattr(const struct tree *tree, const char *name)
{
    char *path = ctl_join(tree->path, ""), *text = NULL;
    for (char *slash; text == NULL && (slash = strrchr(path, '/')) != NULL;) {
        *slash = '\0';
        text = tree_get_xattr(tree, *path ? path : "/", name);
    }
    free(path);
    return text;
}

static bool is_staging(const Gfs__ArchiveEntry *entry)
{
    size_t at = strlen(TREE_STAGING_PREFIX);
    if (!entry_is_dir(entry) || entry->name.len != at + ENTRY_ID_TEXT_BYTES - 1 ||
        !begins_with(entry->name, TREE_STAGING_PREFIX)) {
        return false;
    }
    while (at < entry->name.len && isxdigit(entry->name.data[at])) {
        at++;
    }
    return at == entry->name.len;
}

/* Appends the entries with these names, or without any all. */
static bool list_cluster(struct tree *tree, const char *path, const Gfs__ArchiveEntry *dir,
                         struct tree_names names, Gfs__ArchiveListing *all)
{
    Gfs__ArchiveListRequest msg = GFS__ARCHIVE_LIST_REQUEST__INIT;
    bool has_objects = path != NULL && is_snapshot(tree) && holds_objects(tree, path, dir);
    path = path != NULL ? path : tree->path;
    msg.names = names.list;
    msg.n_names = names.count;
    msg.inode = dir->inode;
    for (bool more = true; more;) {
        Gfs__ArchiveListing *page = fetch_page(tree, path, &msg);
        free(msg.after.data);
        if (page == NULL) {
            return false;
        }
        more = page->more;
        if (more) {
            const ProtobufCBinaryData last =
                page->n_entries > 0 ? page->entries[page->n_entries - 1]->name : page->after;
            msg.after = entry_bytes(last.data, last.len);
        }
        for (size_t i = 0; i < page->n_entries; i++) {
            Gfs__ArchiveEntry *entry = page->entries[i];
            if (dir->origin == TREE_ROOT_INODE && is_staging(entry)) {
                continue;
            }
            if (has_objects && entry_is_file(entry)) {
                entry_fix_identity(entry);
            }
            MEMORY_APPEND(all->entries, all->n_entries, entry);
            page->entries[i] = NULL;
        }
        entry_free(page);
    }
    return true;
}

static bool is_directory(const struct tree *tree)
{
    return entry_is_dir(tree->top) ||
           ctl_fail(tree->ctl, "%s: not a directory", tree->path) == CTL_OK;
}

bool tree_open_snapshot(struct tree *tree)
{
    struct gfs *fs = tree->ctl->fs;
    if (!data_check(tree->ctl, archive_call_snapshot(fs, tree->path, &tree->snapshot)) ||
        !data_check(tree->ctl, gfs_s3_keys(fs, NULL, NULL, add_key_directory, tree))) {
        return false;
    }
    add_served(tree, TREE_BUCKETS_DIR);
    tree->top = tree_describe(tree, tree->path, 0);
    return tree->top != NULL && is_directory(tree);
}

bool tree_confirm(const struct tree *tree)
{
    Gfs__ArchiveListRequest msg = GFS__ARCHIVE_LIST_REQUEST__INIT;
    Gfs__ArchiveListing *page = NULL;
    msg.snapshot = tree->snapshot;
    msg.itself = true;
    bool exists = tree->snapshot == 0 ||
                  data_check(tree->ctl, archive_call_list(tree->ctl->fs, tree->path, &msg, &page));
    entry_free(page);
    return exists;
}

bool tree_open_live(struct tree *tree)
{
    struct gfs_attr attr = {.inode = TREE_ROOT_INODE}; /* which at least names the cluster */
    enum gfs_err err = gfs_stat(tree->ctl->fs, tree->path, &attr);
    if (err != GFS_ERR_NOT_FOUND && !data_check(tree->ctl, err)) {
        return false;
    }
    entry_free(tree->top);
    tree->top = tree_describe(tree, tree->path, attr.inode);
    if (tree->top == NULL || !is_directory(tree)) {
        return false;
    }
    if (err == GFS_ERR_NOT_FOUND) {
        entry_free(tree->top);
        tree->top = NULL;
    }
    return true;
}

bool tree_open_view(struct tree *tree, uint64_t top, const Gfs__AccessKeysReply *keys)
{
    tree->live_path = tree->path;
    add_served(tree, TREE_BUCKETS_DIR);
    if (keys == NULL &&
        !data_check(tree->ctl, gfs_s3_keys(tree->ctl->fs, NULL, NULL, add_key_directory, tree))) {
        return false;
    }
    for (size_t i = 0; keys != NULL && i < keys->n_keys; i++) {
        char *root = ctl_join(tree->path, keys->keys[i]->directory);
        paths_squeeze(root);
        add_served(tree, root);
        free(root);
    }
    tree->top = tree_describe(tree, tree->path, top);
    return tree->top != NULL && is_directory(tree);
}

/* ---- a local archive ---- */

char *tree_resolve(const char *path)
{
    char *resolved = realpath(*path != '\0' ? path : ".", NULL);
    const char *name = ctl_basename(path);
    if (resolved != NULL || errno != ENOENT || *name == '\0') {
        return resolved;
    }
    char *parent = ctl_format("%.*s", (int)(name - path), path);
    char *stripped = ctl_strip(parent);
    char *above = tree_resolve(stripped);
    resolved = above != NULL ? ctl_join(above, name) : NULL;
    free(above);
    free(stripped);
    free(parent);
    return resolved;
}

bool tree_find_store(struct tree *tree)
{
    char *path = tree_resolve(tree->path);
    for (const char *end = path != NULL ? strchr(path, '\0') : NULL;
         end != NULL && tree->store == NULL; end = memrchr(path, '/', (size_t)(end - path))) {
        char *store = ctl_format("%.*s/" ARCHIVE_DIR, (int)(end - path), path);
        if (manifest_exists(store) || (errno == EACCES && access(store, F_OK) == 0)) {
            tree->store = ctl_escape(store, false);
            tree->inside = ctl_escape(end, false);
        }
        free(store);
    }
    free(path);
    return tree->store != NULL;
}

static bool find_store(struct tree *tree)
{
    if (tree_find_store(tree)) {
        return true;
    }
    if (access(tree->path, X_OK) != 0) {
        return ctl_fail(tree->ctl, "%s: %s", tree->path, strerror(errno)) == CTL_OK;
    }
    return ctl_fail(tree->ctl,
                    "%s: holds no complete archive; check the order of the operands, or omit "
                    "--archive to copy plain files",
                    tree->path) == CTL_OK;
}

bool tree_lock(struct tree *tree, int operation)
{
    char *path = ctl_join(tree->store, "lock");
    tree->lock = fopen(path, operation == LOCK_EX ? "ae" : "re");
    free(path);
    if (tree->lock == NULL) {
        return operation != LOCK_EX || data_give_up(tree->ctl, tree->store);
    }
    /* A copy with hard links shares the lock file, but not the directory. NFS locks no directory,
     * and older releases only the file. */
    struct stat st;
    tree->locked_dir = opendir(tree->store);
    bool has_dir =
        tree->locked_dir != NULL && flock(dirfd(tree->locked_dir), operation | LOCK_NB) == 0;
    bool is_busy = !has_dir && errno == EWOULDBLOCK;
    if (flock(fileno(tree->lock), operation | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        is_busy = !has_dir || fstat(fileno(tree->lock), &st) != 0 || st.st_nlink == 1;
    }
    if (is_busy) {
        (void)ctl_fail(tree->ctl, "%s: another gfsctl mirror is using it", tree->path);
    }
    return !is_busy;
}

bool tree_read_head(struct tree *tree)
{
    tree->head = manifest_open(&tree->manifest, tree->ctl, tree->seal, tree->store);
    tree->top = tree->head != NULL ? entry_clone(tree->head->top) : NULL;
    return tree->top != NULL;
}

bool tree_open_local(struct tree *tree, bool (*unlock)(struct tree *tree))
{
    if (!find_store(tree) || !tree_lock(tree, LOCK_SH) || !unlock(tree) || !tree_read_head(tree)) {
        return false;
    }
    char *names = ctl_escape(tree->inside, false), *rest = NULL;
    for (const char *name = strtok_r(names, "/", &rest); name != NULL && tree->top != NULL;
         name = strtok_r(NULL, "/", &rest)) {
        Gfs__ArchiveListing *listing = manifest_list(&tree->manifest, tree->top);
        const Gfs__ArchiveEntry *found = entry_find(listing, name);
        entry_free(tree->top);
        tree->top = entry_is_dir(found) ? entry_clone(found) : NULL;
        entry_free(listing);
    }
    free(names);
    return tree->top != NULL ||
           ctl_fail(tree->ctl, "%s: not a directory of the archive; restore a single file with %s",
                    tree->path, tree->seal != NULL ? "its directory" : "gfsctl put") == CTL_OK;
}

char *tree_content_path(const struct tree *tree, const Gfs__ArchiveEntry *file)
{
    char id[ENTRY_ID_TEXT_BYTES];
    entry_id_text(file->content_id.data, id);
    return ctl_format("%s/" TREE_DATA_DIR "/%.2s/%s", tree->store, id, id);
}

static bool open_content(const struct tree *tree, const char *path, const Gfs__ArchiveEntry *file,
                         struct data *ret_data)
{
    char *content = tree_content_path(tree, file);
    ProtobufCBinaryData fingerprint = {0};
    bool is_good = data_open_local(ret_data, tree->ctl, tree->seal, content, O_RDONLY) &&
                   ret_data->size_bytes == file->size;
    data_set_extents(ret_data, file->extents, file->n_extents);
    is_good = is_good && data_fingerprint(ret_data, &fingerprint) &&
              entry_compare_bytes(fingerprint, file->fingerprint) == 0;
    if (!is_good && !ctl_is_over(tree->ctl)) {
        (void)ctl_fail(tree->ctl, "%s: not restored: it was damaged or changed in the archive",
                       path);
    }
    free(fingerprint.data);
    free(content);
    return is_good;
}

/* ---- both ---- */

Gfs__ArchiveListing *tree_list_names(struct tree *tree, const char *path,
                                     const Gfs__ArchiveEntry *dir, const struct tree_names *names)
{
    if (entry_is_dir(dir) && tree->store != NULL) {
        return manifest_list(&tree->manifest, dir);
    }
    Gfs__ArchiveListing *all = entry_clone(&(Gfs__ArchiveListing)GFS__ARCHIVE_LISTING__INIT);
    if (!entry_is_dir(dir)) {
        return all;
    }
    bool is_done = names != NULL || list_cluster(tree, path, dir, (struct tree_names){0}, all);
    for (size_t at = 0; is_done && names != NULL && at < names->count; at += PAGE_NAMES) {
        const struct tree_names some = {names->list + at, MIN(names->count - at, PAGE_NAMES)};
        is_done = list_cluster(tree, path, dir, some, all);
    }
    if (!is_done) {
        entry_free(all);
    }
    return is_done ? all : NULL;
}

Gfs__ArchiveListing *tree_list(struct tree *tree, const char *path, const Gfs__ArchiveEntry *dir)
{
    return tree_list_names(tree, path, dir, NULL);
}

bool tree_has_entries(struct tree *tree, const char *path, const Gfs__ArchiveEntry *dir)
{
    Gfs__ArchiveListing *listing = tree_list(tree, path, dir);
    bool has_some = listing == NULL || listing->n_entries > 0;
    entry_free(listing);
    return has_some;
}

static bool has_files(struct tree *tree, const char *path, const Gfs__ArchiveEntry *dir)
{
    Gfs__ArchiveListing *listing = tree_list(tree, path, dir);
    bool has_some = listing == NULL;
    for (size_t i = 0; !has_some && i < listing->n_entries; i++) {
        const Gfs__ArchiveEntry *entry = listing->entries[i];
        char *below = entry_path(path, entry);
        has_some = !entry_is_dir(entry) || has_files(tree, below, entry);
        free(below);
    }
    entry_free(listing);
    return has_some;
}

bool tree_has_files(struct tree *tree)
{
    return has_files(tree, tree->path, tree->top);
}

static bool walk(struct tree *tree, const char *path, const Gfs__ArchiveEntry *entry,
                 tree_visit_fn *visit, void *arg)
{
    visit(arg, path, entry);
    if (!entry_is_dir(entry)) {
        return true;
    }
    Gfs__ArchiveListing *listing = tree_list(tree, path, entry);
    bool is_done = listing != NULL;
    for (size_t i = 0; listing != NULL && i < listing->n_entries && !ctl_is_over(tree->ctl); i++) {
        char *below = entry_path(path, listing->entries[i]);
        is_done &= walk(tree, below, listing->entries[i], visit, arg);
        free(below);
    }
    entry_free(listing);
    return is_done && !ctl_is_over(tree->ctl);
}

bool tree_walk(struct tree *tree, tree_visit_fn *visit, void *arg)
{
    return tree->top == NULL || walk(tree, tree->path, tree->top, visit, arg);
}

bool tree_open_file(const struct tree *tree, const char *path, const Gfs__ArchiveEntry *file,
                    struct data *ret_data)
{
    struct gfs_file *opened = NULL;
    if (tree->store != NULL) {
        return open_content(tree, path, file, ret_data);
    }
    return data_check(tree->ctl, archive_call_open(tree->ctl->fs, path, file, &opened)) &&
           data_take_file(ret_data, tree->ctl, path, opened, file->size);
}

void tree_close(struct tree *tree)
{
    for (size_t i = 0; i < tree->served_count; i++) {
        free(tree->served[i]);
    }
    if (tree->lock != NULL) {
        (void)fclose(tree->lock);
    }
    if (tree->locked_dir != NULL) {
        (void)closedir(tree->locked_dir);
    }
    manifest_close(&tree->manifest);
    seal_free(tree->seal);
    entry_free(tree->head);
    entry_free(tree->top);
    free(tree->served);
    free(tree->store);
    free(tree->inside);
}
