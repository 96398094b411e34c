#include "image_record.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/pack/pack.h"
#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"

#define SHOWN_KEY_BYTES 24U

static void *image_alloc(void *arg, size_t bytes)
{
    struct image *image = arg;
    size_t at = (image->arena_used + 15) & ~(size_t)15;
    if (bytes > IMAGE_ARENA_BYTES || at > IMAGE_ARENA_BYTES - bytes) {
        return NULL;
    }
    image->arena_used = at + bytes;
    return image->arena + at;
}

static void image_free(void *arg, void *memory)
{
}

void image_init(struct image *image, struct namespace *ns, struct opwindow *window, int64_t now_ms,
                char *detail)
{
    *image = (struct image){.ns = ns, .window = window, .now_ms = now_ms, .detail = detail};
    image->allocator = (ProtobufCAllocator){image_alloc, image_free, image};
}

enum gfs_err image_damage(struct image *image, const struct image_record *record,
                          const char *format, ...)
{
    size_t used = 0;
    if (record != NULL) {
        char key[2 * SHOWN_KEY_BYTES + 1];
        hex_encode(record->key, min_u64(record->key_bytes, SHOWN_KEY_BYTES), key);
        used = (size_t)snprintf(image->detail, IMAGE_DETAIL_BYTES, "key %s: ", key);
    }
    va_list args;
    va_start(args, format);
    vsnprintf(image->detail + used, IMAGE_DETAIL_BYTES - used, format, args);
    va_end(args);
    return GFS_ERR_CORRUPT;
}

/* NULL: does not parse. Valid until the next call. */
void *image_unpack(struct image *image, const ProtobufCMessageDescriptor *type,
                   const struct image_record *record)
{
    image->arena_used = type->sizeof_message;
    if (unpack_numbers(type, &image->allocator, record->value, record->value_bytes, image->arena)) {
        return image->arena;
    }
    image->arena_used = 0;
    return protobuf_c_message_unpack(type, &image->allocator, record->value_bytes, record->value);
}

enum gfs_err image_super(struct image *image, const struct image_record *record)
{
    const Gfs__SuperRecord *super = image_unpack(image, &gfs__super_record__descriptor, record);
    if (super == NULL || record->key_bytes != 1 || super->cluster_id.len != GFS_UUID_BYTES) {
        return image_damage(image, record, "bad super record");
    }
    if (super->format < RECORD_FORMAT_BASE || super->format > RECORD_FORMAT) {
        image_damage(image, record, "format %u, this program knows %u", super->format,
                     RECORD_FORMAT);
        return GFS_ERR_BAD_FORMAT;
    }
    if (super->next_inode <= NS_ROOT_INODE || super->next_inode > NS_ID_MAX ||
        super->next_handle == 0) {
        return image_damage(image, record, "bad id ranges");
    }
    record_load_super(image->ns, super);
    return GFS_OK;
}

enum gfs_err image_origin(struct image *image, const struct image_record *record)
{
    const Gfs__OriginRecord *stored = image_unpack(image, &gfs__origin_record__descriptor, record);
    if (stored == NULL || record->key_bytes != 1 || stored->kind > NS_ORIGIN_CHUNKSERVERS) {
        return image_damage(image, record, "bad origin record");
    }
    record_load_origin(image->ns, stored);
    return GFS_OK;
}

static bool image_inode_sane(const struct image *image, uint64_t id, const Gfs__InodeRecord *stored)
{
    if (id == 0 || id >= ns_inode_next(image->ns) ||
        (stored->goal == 0 && (stored->type != INODE_DIR || id == NS_ROOT_INODE)) ||
        stored->goal > GFS_GOAL_MAX || !attrs_record_is_sane(stored) ||
        stored->anonymous + stored->trash + stored->orphan > 1 || stored->saved_ref > NS_ID_MAX ||
        (stored->saved_top && (!stored->saved || stored->type != INODE_DIR)) ||
        stored->since_ms > NS_TIME_MAX_MS || stored->forgotten_ms > NS_TIME_MAX_MS) {
        return false;
    }
    if (stored->type == INODE_DIR) {
        return stored->length == 0 && stored->first_handle == 0 && !stored->anonymous &&
               !stored->cutting && !stored->orphan;
    }
    uint32_t size = stored->chunk_size;
    return stored->type == INODE_FILE && size >= GFS_CHUNK_SIZE_MIN_BYTES &&
           size <= GFS_CHUNK_SIZE_MAX_BYTES && (size & (size - 1)) == 0 &&
           stored->length <= (uint64_t)NS_FILE_CHUNKS_MAX * size;
}

const Gfs__InodeRecord *image_read_inode(struct image *image, const struct image_record *record)
{
    const Gfs__InodeRecord *stored = image_unpack(image, &gfs__inode_record__descriptor, record);
    if (stored == NULL || record->key_bytes != RECORD_NAME_KEY_BYTES) {
        image_damage(image, record, "bad inode record");
        return NULL;
    }
    if (!image_inode_sane(image, be64_get(record->key + 1), stored)) {
        image_damage(image, record, "inode with impossible values");
        return NULL;
    }
    return stored;
}

enum gfs_err image_fill_inode(struct image *image, struct inode *inode,
                              const Gfs__InodeRecord *stored)
{
    struct namespace *ns = image->ns;
    uint16_t owner = 0;
    struct acl acl;
    enum gfs_err err =
        stored->n_acl > 0 ? acl_take(stored->acl, stored->n_acl, inode->is_dir, &acl) : GFS_OK;
    if (err == GFS_OK) {
        err =
            ns_intern_owner(ns, stored->uid, stored->gid, stored->n_acl > 0 ? &acl : NULL, &owner);
    }
    if (err == GFS_OK && stored->cutting && !inode->cutting) {
        err = ns_cutting_reserve(ns);
    }
    if (err != GFS_OK) {
        return err;
    }
    inode->goal = stored->goal;
    inode->goal_is_set = stored->goal_is_set;
    goal_set_due(ns, inode, stored->goal_due && inode->is_dir);
    inode->encrypted = stored->encrypted;
    inode->unclosed = stored->retention_due;
    retention_set_due(ns, inode, stored->retention_due);
    inode->tmpfile = stored->orphan && stored->tmpfile && !stored->orphan_in_trash;
    ns_set_owner(ns, inode, owner);
    attrs_from_record(inode, stored);
    if (stored->saved) {
        inode_set_saved(ns, inode, stored->saved_ref);
        snapshot_state(ns)->top =
            stored->saved_top ? inode_ref(ns, inode) : snapshot_state(ns)->top;
    } else if (!inode->has_links) {
        ns_set_since(ns, inode, (int64_t)stored->since_ms);
    }
    if (inode->is_dir) {
        dir_more_at(ns, inode)->forgotten_ms = (int64_t)stored->forgotten_ms;
    } else {
        inode->chunk_shift = (uint32_t)__builtin_ctz(stored->chunk_size);
        ns_set_length(ns, inode, stored->length);
    }
    if (stored->cutting && !inode->cutting) {
        ns_cutting_add(ns, inode);
    }
    if (stored->anonymous && !inode->anonymous) {
        ns_begin_anonymous(ns, inode, image->now_ms);
    } else if (stored->trash && !inode->trash) {
        ns_begin_freeing(ns, inode);
    }
    return GFS_OK;
}

const Gfs__ChunkSegmentRecord *image_read_segment(struct image *image,
                                                  const struct image_record *record,
                                                  struct inode **ret_file, uint32_t *ret_segment)
{
    const Gfs__ChunkSegmentRecord *stored =
        image_unpack(image, &gfs__chunk_segment_record__descriptor, record);
    if (stored == NULL || record->key_bytes != RECORD_SEGMENT_KEY_BYTES || stored->n_handles == 0 ||
        stored->n_handles > NS_SEGMENT) {
        image_damage(image, record, "bad segment record");
        return NULL;
    }
    struct inode *file = inode_find(image->ns, be64_get(record->key + 1));
    uint32_t segment = be32_get(record->key + RECORD_NAME_KEY_BYTES);
    if (file == NULL || file->is_dir || segment >= NS_FILE_CHUNKS_MAX / NS_SEGMENT ||
        (segment == 0 && stored->handles[0] != 0)) {
        image_damage(image, record, "segment of no file, or at an impossible place");
        return NULL;
    }
    *ret_file = file;
    *ret_segment = segment;
    return stored;
}

/* A load meets the names of a directory in order, unless they are encrypted. */
static void image_enter(struct image *image, const struct path_name *name, struct dentry *dentry)
{
    bool is_last = image->is_load && image->dir->count == 0;
    if (image->last != NULL) {
        struct path_name last = dentry_name(image->ns, image->last);
        is_last = path_name_compare(name, &last) > 0;
    }
    if (is_last) {
        entries_append(image->ns, image->dir, name, dentry);
        image->last = dentry;
    } else {
        entries_insert(image->ns, image->dir, name, dentry);
    }
}

/* Finds a disconnected entry for a name, or a record of the trash, with this order (0: the inode's
 * only one). CORRUPT, without a detail: the inode cannot have it. */
static enum gfs_err image_entry(struct namespace *ns, struct inode *inode, uint64_t order,
                                struct dentry **ret_dentry)
{
    if (inode == NULL || inode->anonymous || inode->trash || inode->id == NS_ROOT_INODE) {
        return GFS_ERR_CORRUPT;
    }
    struct dentry *only = inode_dentry(ns, inode);
    if (order == 0 && only->parent == 0 && !only->kept) {
        *ret_dentry = only;
        return GFS_OK;
    }
    if (order == 0 || inode->is_dir || inode->orphan ||
        (order != LINK_ORDER_KEPT && link_order_is_taken(ns, inode, order))) {
        return GFS_ERR_CORRUPT;
    }
    struct link *room = NULL;
    enum gfs_err err = link_reserve(ns, inode, &room);
    if (err == GFS_OK) {
        *ret_dentry = link_add(ns, inode, order, room);
    }
    return err == GFS_ERR_TOO_MANY_LINKS ? GFS_ERR_CORRUPT : err;
}

enum gfs_err image_name(struct image *image, const struct image_record *record)
{
    struct namespace *ns = image->ns;
    const Gfs__EntryRecord *stored = image_unpack(image, &gfs__entry_record__descriptor, record);
    if (stored == NULL || record->key_bytes <= RECORD_NAME_KEY_BYTES ||
        record->key_bytes > RECORD_NAME_KEY_BYTES + GFS_NAME_MAX_BYTES ||
        stored->order > INT64_MAX || stored->since_ms > NS_TIME_MAX_MS) {
        return image_damage(image, record, "bad entry record");
    }
    struct path_name name = {record->key + RECORD_NAME_KEY_BYTES,
                             (uint32_t)(record->key_bytes - RECORD_NAME_KEY_BYTES)};
    uint64_t parent = be64_get(record->key + 1);
    if (image->dir == NULL || image->dir->id != parent) {
        image->dir = inode_find(ns, parent);
        image->last = NULL;
    }
    if (image->dir == NULL || !image->dir->is_dir || !path_name_is_valid(&name)) {
        return image_damage(image, record, "entry in no directory, or with a bad name");
    }
    struct inode *inode = inode_find(ns, stored->inode);
    struct dentry *dentry = NULL;
    enum gfs_err err = entries_reserve(ns, name.len_bytes, 1);
    if (err == GFS_OK) {
        err = inode != NULL && inode->orphan ? GFS_ERR_CORRUPT
                                             : image_entry(ns, inode, stored->order, &dentry);
    }
    if (err == GFS_ERR_CORRUPT) {
        return image_damage(image, record, "entry of inode %llu, which is %s",
                            (unsigned long long)stored->inode,
                            inode == NULL ? "missing" : "not one to have this name");
    }
    if (err != GFS_OK) {
        return err;
    }
    if (inode->is_dir && ns_is_below(ns, image->dir, inode->id)) {
        return image_damage(image, record, "a directory inside itself");
    }
    if (stored->order != 0) {
        dentry_set_since(dentry, (int64_t)stored->since_ms);
    }
    image_enter(image, &name, dentry);
    image->stat.entries++;
    return GFS_OK;
}

enum gfs_err image_op(struct image *image, const struct image_record *record)
{
    const Gfs__OpRecord *stored = image_unpack(image, &gfs__op_record__descriptor, record);
    if (stored == NULL || record->key_bytes != 3 || stored->id.len != OPWINDOW_ID_BYTES ||
        stored->kind == 0 || stored->sequence == UINT64_MAX ||
        stored->sequence % OPWINDOW_SLOTS != ((uint32_t)record->key[1] << 8 | record->key[2])) {
        return image_damage(image, record, "bad operation record");
    }
    opwindow_restore(image->window, stored);
    return GFS_OK;
}

enum gfs_err image_policy(struct image *image, const struct image_record *record)
{
    const Gfs__PolicyRecord *stored = image_unpack(image, &gfs__policy_record__descriptor, record);
    if (stored == NULL || record->key_bytes != RECORD_NAME_KEY_BYTES || stored->n_keys == 0 ||
        stored->n_keys != stored->n_values) {
        return image_damage(image, record, "bad policy record");
    }
    struct inode *dir = inode_find(image->ns, be64_get(record->key + 1));
    if (dir == NULL || !dir->is_dir) {
        return image_damage(image, record, "policy of no directory");
    }
    struct policy *policy;
    enum gfs_err err = policy_make(image->ns, dir, &policy);
    for (size_t i = 0; err == GFS_OK && i < stored->n_keys; i++) {
        enum policy_key key;
        char word[LABEL_TEXT_BYTES];
        label_format_short(stored->values[i], word);
        const char *label = stored->label[0] != '\0' ? stored->label : word;
        if (!policy_find_key(stored->keys[i], &key) || key == POLICY_GOAL ||
            !policy_allows(key, stored->values[i], label)) {
            return image_damage(image, record, "policy with key %u, or its value, unknown",
                                stored->keys[i]);
        }
        policy_count_said(image->ns, policy->set, policy->set | 1u << key);
        policy->set |= 1u << key;
        policy->values[key] = stored->values[i];
        if (key == POLICY_LABEL) {
            snprintf(policy->label, sizeof(policy->label), "%s", label);
        }
    }
    return err;
}

enum gfs_err image_rare(struct image *image, const struct image_record *record)
{
    struct ns_bytes whole = {0};
    bool interrupts = rare_join_waits(&image->rare) && record->key[record->key_bytes - 1] == 0;
    enum gfs_err err =
        interrupts ? GFS_ERR_CORRUPT
                   : rare_join_add(&image->rare, (struct ns_bytes){record->key, record->key_bytes},
                                   (struct ns_bytes){record->value, record->value_bytes}, &whole);
    if (err == GFS_OK && whole.len_bytes > 0) {
        struct inode *inode = inode_find(image->ns, image->rare.inode);
        err = inode != NULL ? rare_restore(image->ns, inode, whole) : GFS_ERR_CORRUPT;
    }
    return err == GFS_ERR_CORRUPT
               ? image_damage(image, record, "attributes that are damaged, or of no inode")
               : err;
}

enum gfs_err image_finish(struct image *image, enum gfs_err err)
{
    if (err == GFS_OK && rare_join_waits(&image->rare)) {
        err = image_damage(image, NULL, "the attributes of inode %llu are incomplete",
                           (unsigned long long)image->rare.inode);
    }
    rare_join_release(&image->rare);
    return err;
}

static bool image_past_sane(const struct image *image, uint64_t seq, const Gfs__PastRecord *stored)
{
    struct path path;
    struct path_name name = {stored->text.data, (uint32_t)stored->text.len};
    if (seq == 0 || seq == UINT64_MAX || stored->inode == 0 ||
        stored->inode >= ns_inode_next(image->ns) || stored->parent == 0 ||
        stored->parent >= ns_inode_next(image->ns) || stored->from_ms > stored->to_ms ||
        stored->to_ms > NS_TIME_MAX_MS || stored->uptime_ms > NS_TIME_MAX_MS ||
        stored->by.len > PAST_BY_MAX_BYTES) {
        return false;
    }
    if (!stored->holds) {
        return stored->text.len <= GFS_NAME_MAX_BYTES && path_name_is_valid(&name);
    }
    return path_init(&path, stored->text.data, stored->text.len) == GFS_OK && path.depth > 0 &&
           path.last.data + path.last.len_bytes == stored->text.data + stored->text.len;
}

static enum gfs_err image_history(struct image *image, const struct image_record *record)
{
    const Gfs__HistoryRecord *stored =
        image_unpack(image, &gfs__history_record__descriptor, record);
    if (stored == NULL || stored->since_ms > (uint64_t)NS_HISTORY_NONE ||
        stored->uptime_ms > NS_TIME_MAX_MS) {
        return image_damage(image, record, "bad beginning of what is remembered");
    }
    trash_state(image->ns)->history_ms = (int64_t)stored->since_ms;
    ns_uptime_restore(image->ns, (int64_t)stored->uptime_ms);
    return GFS_OK;
}

/* Keys come in the order of their numbers, and so do the records of the queue. */
enum gfs_err image_past(struct image *image, const struct image_record *record)
{
    struct namespace *ns = image->ns;
    if (record->key_bytes == RECORD_NAME_KEY_BYTES && be64_get(record->key + 1) == 0) {
        return image_history(image, record);
    }
    const Gfs__PastRecord *stored = image_unpack(image, &gfs__past_record__descriptor, record);
    uint64_t seq = record->key_bytes == RECORD_NAME_KEY_BYTES ? be64_get(record->key + 1) : 0;
    if (stored == NULL || !image_past_sane(image, seq, stored)) {
        return image_damage(image, record, "bad record of a name that was");
    }
    struct inode *inode = inode_find(ns, stored->inode);
    struct dentry *held = NULL;
    enum gfs_err err = GFS_OK;
    if (stored->holds) {
        bool is_linked = stored->linked && (inode == NULL || !inode->orphan);
        err = image_entry(ns, inode, is_linked ? LINK_ORDER_KEPT : 0, &held);
    }
    if (err == GFS_ERR_CORRUPT) {
        return image_damage(image, record, "inode %llu is in the trash, and %s",
                            (unsigned long long)stored->inode,
                            inode == NULL ? "missing" : "somewhere else");
    }
    uint8_t *text = NULL;
    if (err == GFS_OK) {
        err = past_reserve(&trash_state(ns)->past, 1);
    }
    if (err == GFS_OK) {
        text = malloc(stored->text.len + stored->by.len);
        err = text != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    }
    if (err == GFS_OK) {
        memcpy(text, stored->text.data, stored->text.len);
        if (stored->by.len > 0) {
            memcpy(text + stored->text.len, stored->by.data, stored->by.len);
        }
        ns_restore_past(ns,
                        &(struct past){
                            .seq = seq,
                            .parent = stored->parent,
                            .inode = stored->inode,
                            .from_ms = (int64_t)stored->from_ms,
                            .to_ms = (int64_t)stored->to_ms,
                            .text = text,
                            .text_bytes = (uint16_t)stored->text.len,
                            .by_bytes = (uint8_t)stored->by.len,
                            .keep_s = stored->keep_s,
                            .uptime_ms = stored->uptime_ms,
                            .holds = stored->holds,
                            .linked = stored->linked,
                            .lifetime = stored->lifetime <= PAST_LIVED_LONG ? stored->lifetime : 0,
                        },
                        held);
    }
    return err;
}
