/* ARCHIVE_LIST: a page of a directory with all attributes, of a snapshot or the live tree. */
#include <sys/param.h>

#include "archive.pb-c.h"
#include "master/chunks/coding/coding_module.h"
#include "master/chunks/placement/placement_module.h"
#include "master/chunks/repair/repair_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/service/core.h"
#include "master/fs/attributes/attributes.h"
#include "master/fs/retention/retention_module.h"
#include "master/fs/snapshots/snapshots.h"
#include "master/objects/versions/versions_module.h"

#define PAGE_BYTES  (GFS_MESSAGE_MAX_BYTES / 2)
#define PAGE_CHUNKS 20000U /* whose replicas are counted */

static void fill_xattrs(struct op *op, const struct inode *inode, Gfs__ArchiveAttrs *attrs)
{
    const struct ns_user root = {0};
    struct ns_bytes names[NS_XATTR_NAMES_MAX];
    size_t count = ns_xattr_names(op->ns, &root, inode, names);
    attrs->xattrs = (Gfs__Xattr **)op_alloc(op, count, sizeof(Gfs__Xattr *));
    for (size_t i = 0; attrs->xattrs != NULL && i < count; i++) {
        uint8_t buffer[NS_RARE_BUFFER_BYTES];
        struct ns_bytes value;
        Gfs__Xattr *xattr = op_make_message(op, &gfs__xattr__descriptor);
        if (xattr && ns_xattr_get(op->ns, &root, inode, names[i], buffer, &value) == GFS_OK) {
            xattr->name = op_copy(op, names[i].data, names[i].len_bytes);
            xattr->value = op_copy(op, value.data, value.len_bytes);
            attrs->xattrs[attrs->n_xattrs++] = xattr;
        }
    }
}

static void fill_policy(struct op *op, const struct ns_original *original, Gfs__ArchiveEntry *entry)
{
    entry->policy = (Gfs__PolicyChange **)op_alloc(op, POLICY_KEYS, sizeof(Gfs__PolicyChange *));
    for (uint32_t key = 0; entry->policy != NULL && key < POLICY_KEYS; key++) {
        bool is_set = (original->policy_set >> key & 1U) != 0;
        Gfs__PolicyChange *change =
            is_set ? op_make_message(op, &gfs__policy_change__descriptor) : NULL;
        if (change == NULL) {
            continue;
        }
        change->key = policy_number(key);
        change->value = original->policy_values[key];
        if (key == POLICY_LABEL) {
            change->word = (char *)op_copy(op, original->label, sizeof(original->label)).data;
        }
        entry->policy[entry->n_policy++] = change;
    }
}

/* A code from above the archived tree is not archived, so the goal must make up for it. */
static uint32_t archived_goal(const struct op *op, const struct ns_snapshot *snapshot,
                              const struct inode *inode)
{
    struct safety_policy policy = {.goal = ns_goal_of(op->ns, inode)};
    struct policy_value code;
    struct inode *top = NULL;
    const Gfs__ArchiveListRequest *msg = (const void *)op->request->msg;
    bool is_standby = auth_pair_of(rpc_conn_subject(op->request->conn)) != 0; /* gets no code */
    if ((is_standby || msg->is_backup) && ns_file_format(inode) == NS_FORMAT_REGULAR &&
        ns_policy(op->ns, inode, POLICY_CODE, &code) &&
        (is_standby || code.from == NULL || !ns_is_view(code.from))) {
        policy.code = ns_placement(op->ns, inode).code;
        return MAX(policy.goal, service_plan(op->service, &policy).copies);
    }
    if (snapshot == NULL || !ns_says_code(op->ns) || ns_file_format(inode) != NS_FORMAT_REGULAR ||
        ns_policy(op->ns, inode, POLICY_CODE, &code) ||
        ns_inode(op->ns, snapshot->walk.top, &top) != GFS_OK) {
        return policy.goal;
    }
    policy.code = ns_placement(op->ns, top).code;
    return service_plan(op->service, &policy).copies;
}

/* A file that is older than the label has no mark. The label may be above the archived tree. */
static bool is_below_encrypted(const struct op *op, const struct ns_snapshot *snapshot,
                               const struct inode *inode)
{
    struct inode *top = NULL;
    if ((snapshot == NULL && !ns_is_view(inode)) || ns_file_format(inode) != NS_FORMAT_REGULAR) {
        return false;
    }
    uint64_t label = ns_label(op->ns, inode);
    if (label == 0 && snapshot != NULL && ns_inode(op->ns, snapshot->walk.top, &top) == GFS_OK) {
        label = ns_label(op->ns, top);
    }
    return label == LABEL_ENCRYPTED;
}

static void fill_entry(struct op *op, const struct ns_snapshot *snapshot, const struct inode *inode,
                       Gfs__ArchiveEntry *entry)
{
    const Gfs__RareRecord *rare = ns_rare(op->ns, inode);
    Gfs__ArchiveAttrs *attrs = entry->attrs;
    struct inode_attr attr;
    struct ns_original original;
    ns_attr(op->ns, inode, &attr);
    ns_original(op->ns, snapshot, inode, &original);
    entry->inode = attr.inode;
    entry->origin = original.inode;
    entry->ctime_ms = original.ctime_ms;
    entry->size = attr.length_bytes;
    entry->goal = archived_goal(op, snapshot, inode);
    entry->goal_is_set = attr.goal_is_set && attr.type != INODE_DIR;
    entry->chunk_size = attr.chunk_size_bytes;
    entry->encrypted = attr.encrypted || is_below_encrypted(op, snapshot, inode);
    entry->has_links = original.has_links;
    entry->is_unchanged = original.is_unchanged;
    entry->rdev = rare->rdev;
    if (rare->target.len > 0) {
        entry->target = op_copy(op, rare->target.data, rare->target.len);
    }
    attrs->mode = attr.format | attr.mode;
    attrs->uid = attr.uid;
    attrs->gid = attr.gid;
    attrs->mtime_ms = attr.mtime_ms;
    attrs->mtime_extra_ns = attr.mtime_extra_ns;
    attrs->atime_ms = attr.atime_ms;
    attrs->atime_extra_ns = attr.atime_extra_ns;
    attrs->mtime_sets = original.marks.mtime_sets;
    attrs->implied = original.marks.is_implied;
    attrs->retention_due = original.marks.is_retention_due;
    attrs->retention =
        original.has_retention ? retention_make_archived(op, &original.retention) : NULL;
    fill_xattrs(op, inode, attrs);
    if (original.policy_set != 0) {
        fill_policy(op, &original, entry);
    }
}

/* Each name of a file is another object. Without `dir`, any of them will do. */
static void fill_key(struct op *op, struct inode *dir, const struct ns_entry *listed,
                     Gfs__ArchiveEntry *entry)
{
    const struct ns_resolved at = {.dir = dir, .name = listed->name, .inode = listed->inode};
    struct ns_object object;
    struct ns_version version;
    bool is_version = dir != NULL
                          ? ns_version_at(op->ns, &at, &object, &version)
                          : ns_next_version(op->ns, at.inode, &(uint32_t){0}, &object, &version);
    if (is_version && version.is_current) {
        entry->bucket = inode_id(object.bucket);
        entry->key = op_copy_text(op, object.key);
    }
}

/* A chunk that a snapshot holds never changes, so equal hashes mean equal bytes. Returns the chunks
 * looked at. */
static uint32_t fill_hash(const struct op *op, const struct inode *file, Gfs__ArchiveEntry *entry)
{
    struct inode_attr attr;
    ns_attr(op->ns, file, &attr);
    if (attr.chunk_count > PAGE_CHUNKS) {
        return 0;
    }
    uint64_t hash = attr.length_bytes;
    for (uint32_t index = 0; index < attr.chunk_count; index++) {
        const struct chunk *chunk = ns_chunk_at(op->ns, file, index);
        hash = index_mix(hash + 1);
        if (chunk != NULL) {
            hash = index_mix(hash ^ chunk->handle) ^ chunk->length_bytes;
        }
    }
    entry->chunks_hash = index_mix(hash) | 1;
    return attr.chunk_count;
}

static enum gfs_err reply_with(struct op *op, const struct ns_snapshot *snapshot,
                               struct inode *asked, const struct ns_view_page *page)
{
    const Gfs__ArchiveListRequest *msg = (const void *)op->request->msg;
    const struct ns_entry *entries = page->entries;
    size_t count = page->count;
    Gfs__ArchiveListing *reply = op->reply;
    reply->cluster_id = op_copy(op, service_parts(op->service)->cluster_id, GFS_UUID_BYTES);
    reply->entries = (Gfs__ArchiveEntry **)op_alloc(op, count, sizeof(Gfs__ArchiveEntry *));
    size_t bytes = 0, chunks = 0;
    for (size_t i = 0; i < count && bytes < PAGE_BYTES && chunks < PAGE_CHUNKS; i++) {
        Gfs__ArchiveEntry *entry = op_make_message(op, &gfs__archive_entry__descriptor);
        Gfs__ArchiveAttrs *attrs = op_make_message(op, &gfs__archive_attrs__descriptor);
        if (reply->entries == NULL || entry == NULL || attrs == NULL) {
            return GFS_ERR_NO_MEMORY;
        }
        entry->attrs = attrs;
        entry->name = op_copy(op, entries[i].name.data, entries[i].name.len_bytes);
        fill_entry(op, snapshot, entries[i].inode, entry);
        bool is_live = snapshot == NULL && !ns_is_view(entries[i].inode);
        entry->is_protected = is_live && ns_retention_check(op->ns, entries[i].inode,
                                                            service_wall_ms(), false) != GFS_OK;
        bool is_file = ns_file_format(entries[i].inode) == NS_FORMAT_REGULAR;
        if (is_file && is_live && service_is_retained(op->ns, entries[i].inode)) {
            fill_key(op, msg->itself ? NULL : asked, &entries[i], entry);
        }
        entry->unreadable =
            is_file && service_is_unreadable(op->service, entries[i].inode, &chunks);
        if (is_file && msg->with_hashes) {
            chunks += fill_hash(op, entries[i].inode, entry);
            if (attrs->retention != NULL) {
                attrs->retention->in_grace = ns_retention_in_grace(op->ns, entries[i].inode);
            }
        }
        if (entry->unreadable && service_is_starting(op->service)) {
            return GFS_ERR_STARTING;
        }
        bytes += gfs__archive_entry__get_packed_size(entry);
        reply->entries[reply->n_entries++] = entry;
    }
    reply->more = page->more || reply->n_entries < count;
    if (msg->itself && snapshot == NULL && !ns_is_view(entries->inode) &&
        ns_is_below(op->ns, entries->inode, NS_ROOT_INODE)) {
        char path[GFS_PATH_MAX_BYTES + 1] = "";
        bool fits = ns_path(op->ns, entries->inode, path, GFS_PATH_MAX_BYTES) < sizeof(path);
        reply->path = op_copy_text(op, fits ? path : "");
    }
    if (count == 0) {
        reply->after = op_copy(op, page->last.data, page->last.len_bytes);
    }
    return op->err;
}

static enum gfs_err reply_with_changes(struct op *op, const struct request *request,
                                       const struct inode *dir)
{
    const Gfs__ArchiveListRequest *msg = request->msg;
    const struct path_name after = {msg->after.data, (uint32_t)msg->after.len};
    struct ns_view_page page;
    enum gfs_err err =
        ns_view_changes(request->ns, dir, ns_view_number(msg->until_inode), after, &page);
    Gfs__ArchiveListing *reply = op->reply;
    ProtobufCBinaryData *names = op_alloc(op, NS_VIEW_PAGE, sizeof(*names));
    if (err != GFS_OK || names == NULL) {
        return err != GFS_OK ? err : GFS_ERR_NO_MEMORY;
    }
    for (size_t i = 0; i < page.count; i++) {
        reply->after = names[i] =
            op_copy(op, page.entries[i].name.data, page.entries[i].name.len_bytes);
    }
    reply->names = names;
    reply->n_names = page.count;
    reply->more = page.more;
    return op->err;
}

static enum gfs_err list(const struct request *request, const struct inode *dir,
                         struct ns_view_page *ret_page)
{
    const Gfs__ArchiveListRequest *msg = request->msg;
    const struct path_name after = {msg->after.data, (uint32_t)msg->after.len};
    if (msg->n_names == 0) {
        return ns_view_list(request->ns, dir, after, NS_VIEW_PAGE, ret_page);
    }
    enum gfs_err err = msg->n_names <= NS_VIEW_PAGE ? GFS_OK : GFS_ERR_RANGE;
    ret_page->count = 0;
    for (size_t i = 0; err == GFS_OK && i < msg->n_names; i++) {
        const struct path_name name = {msg->names[i].data, (uint32_t)msg->names[i].len};
        if (after.len_bytes == 0 || name.len_bytes == 0 || path_name_compare(&name, &after) > 0) {
            err = ns_view_add_entry(request->ns, dir, name, ret_page);
        }
    }
    return err;
}

static void parse(struct request *request)
{
    request->file.id = ((const Gfs__ArchiveListRequest *)request->msg)->inode;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__ArchiveListRequest *msg = request->msg;
    const struct ns_snapshot *snapshot = service_snapshot_of(op->service, msg->snapshot);
    struct inode *inode = NULL;
    enum gfs_err err = request_is_privileged(request) ? GFS_OK : GFS_ERR_ACCESS;
    if (err != GFS_OK) {
        return err;
    }
    if (msg->snapshot != 0 && snapshot == NULL) {
        return op_refuse(op, GFS_ERR_SESSION_EXPIRED,
                         "its snapshot ended with the session, or when the master restarted");
    }
    if (snapshot != NULL) {
        inode = ns_snapshot_inode(op->ns, snapshot, msg->inode != 0 ? msg->inode : snapshot->copy);
    } else {
        err = ns_inode_live(op->ns, msg->inode, &inode);
    }
    if (err != GFS_OK || inode == NULL) {
        return GFS_ERR_STALE_HANDLE;
    }
    if (msg->changed) {
        return reply_with_changes(op, request, inode);
    }
    struct ns_view_page page = {.entries = {{.name = {(const uint8_t *)"", 0}, .inode = inode}},
                                .count = 1};
    if (!msg->itself) {
        err = list(request, inode, &page);
    }
    return err == GFS_OK ? reply_with(op, snapshot, inode, &page) : err;
}

const struct request_type request_archive_list = {
    .flags = REQUEST_STATUS | REQUEST_SHOWS_LENGTHS | REQUEST_READS_SNAPSHOTS,
    .parse = parse,
    .apply = apply,
};
