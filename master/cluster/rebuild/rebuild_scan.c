/* What facts and reports say there is: the first of two walks over the facts. */
#include <string.h>

#include "rebuild_writer.h"

#define STAMP_EPOCH_SHIFT 40
#define SEGMENT_CHUNKS    64u

static void see_inode(struct rebuild_writer *writer, uint64_t id)
{
    writer->next_inode = id >= writer->next_inode ? id + 1 : writer->next_inode;
}

void rebuild_see_handle(struct rebuild_writer *writer, uint64_t handle)
{
    writer->next_handle = handle >= writer->next_handle ? handle + 1 : writer->next_handle;
}

void rebuild_see_epoch(struct rebuild_writer *writer, uint64_t epoch)
{
    writer->epoch = epoch > writer->epoch ? (uint32_t)epoch : writer->epoch;
}

/* The super record comes first, and its copy may be older than the first new record. */
static void see_new_record(struct rebuild_writer *writer, bool is_new)
{
    if (is_new && writer->format < RECORD_FORMAT_LINKS) {
        writer->format = RECORD_FORMAT_LINKS;
    }
}

static enum gfs_err bad_fact(struct rebuild_writer *writer)
{
    writer->out->bad_facts++;
    return GFS_OK;
}

static enum gfs_err scan_super(struct rebuild_writer *writer, const struct rebuild_fact *fact)
{
    Gfs__SuperRecord *super = gfs__super_record__unpack(NULL, fact->value_bytes, fact->value);
    if (super == NULL) {
        return bad_fact(writer);
    }
    see_inode(writer, super->next_inode);
    rebuild_see_handle(writer, super->next_handle);
    writer->format = super->format;
    writer->allowed_format = super->allowed_format;
    gfs__super_record__free_unpacked(super, NULL);
    return writer->format > RECORD_FORMAT ? GFS_ERR_BAD_FORMAT : GFS_OK;
}

static enum gfs_err scan_chunk(struct rebuild_writer *writer, const struct rebuild_fact *fact)
{
    Gfs__ChunkRecord *record = gfs__chunk_record__unpack(NULL, fact->value_bytes, fact->value);
    if (record == NULL || fact->key_bytes != RECORD_NAME_KEY_BYTES || record->goal > GFS_GOAL_MAX ||
        record->version == 0 || !record_layout_is_sane(record, UINT64_MAX)) {
        gfs__chunk_record__free_unpacked(record, NULL);
        return bad_fact(writer);
    }
    struct rebuild_chunk told = {
        .handle = be64_get(fact->key + 1),
        .version = record->version,
        .length_bytes = record->length,
        .goal = record->goal,
        .cuts = (record->cuts + (record->cut_loses ? GFS_CUTS_LOSS : 0)) & UINT16_MAX,
        .uncommitted_end = record->uncommitted_end,
        .family = record->family,
        .truncating = record->truncating,
        .encrypted = record->encrypted,
        .is_part = record->is_part,
        .layout = record->first_part != 0 ? record_layout(record) : (struct layout){0},
        .codings = record->codings,
        .writer = record->writer,
        .stamp = fact->stamp,
    };
    gfs__chunk_record__free_unpacked(record, NULL);
    rebuild_see_handle(writer, told.handle);
    rebuild_see_handle(writer, told.family);
    rebuild_see_epoch(writer, told.version >> LEASE_EPOCH_SHIFT);
    return rebuild_chunks_told(writer->input->chunks, &told);
}

static enum gfs_err place(struct rebuild_writer *writer, const struct rebuild_inode *file,
                          uint64_t index, uint64_t handle)
{
    uint64_t begins_at = index * file->chunk_size_bytes;
    struct rebuild_place place = {
        .handle = handle,
        .most_bytes = file->length_bytes > begins_at ? file->length_bytes - begins_at : 0,
        .chunk_size_bytes = file->chunk_size_bytes,
        .goal = file->goal,
        .stamp = file->stamp,
        .inode = file->id,
        .begins_at = begins_at,
    };
    rebuild_see_handle(writer, handle);
    return rebuild_chunks_place(writer->input->chunks, &place);
}

bool rebuild_inode_is_sane(const struct rebuild_fact *fact, const Gfs__InodeRecord *record)
{
    if (record == NULL || fact->key_bytes != RECORD_NAME_KEY_BYTES ||
        be64_get(fact->key + 1) == 0) {
        return false;
    }
    uint32_t size = record->chunk_size;
    return record->type == INODE_DIR ||
           (record->type == INODE_FILE && size >= GFS_CHUNK_SIZE_MIN_BYTES &&
            size <= GFS_CHUNK_SIZE_MAX_BYTES && (size & (size - 1)) == 0);
}

/* A fact may be obsolete if it comes only from servers that were away while the others learned of
 * deletions and then forgot them. An older copy on one of the others shows that it is not. */
static bool is_doubtful(const struct rebuild_writer *writer, const struct rebuild_fact *fact)
{
    for (uint8_t i = 0; i < fact->teller_count; i++) {
        if (fact->tellers[i] >= writer->input->server_count || !writer->behind[fact->tellers[i]]) {
            return false;
        }
    }
    return fact->teller_count > 0;
}

/* With fewer servers missing or behind than a record has owners, a live one is never doubtful.
 * Doubtful files still go to /lost+found, and keep their records. */
bool rebuild_is_obsolete(const struct rebuild_writer *writer, const struct rebuild_fact *fact)
{
    if (writer->owners - writer->current_owners >= min_u64(writer->owners, EXPORT_COPIES) ||
        !is_doubtful(writer, fact)) {
        return false;
    }
    switch (fact->key[0]) {
    case RECORD_KIND_SERVER:
    case RECORD_KIND_INODE:
    case RECORD_KIND_NAME:
        return false;
    case RECORD_KIND_SEGMENT:
    case RECORD_KIND_POLICY:
    case RECORD_KIND_RARE: {
        const struct rebuild_inode *inode =
            fact->key_bytes >= RECORD_NAME_KEY_BYTES
                ? rebuild_tree_find(writer->tree, be64_get(fact->key + 1))
                : NULL;
        return inode == NULL || !inode->doubtful;
    }
    default:
        return true;
    }
}

/* Keys of servers come before those of all else that may be doubted. */
static enum gfs_err scan_server(struct rebuild_writer *writer, const struct rebuild_fact *fact)
{
    const struct rebuild_input *input = writer->input;
    Gfs__ServerRecord *record = gfs__server_record__unpack(NULL, fact->value_bytes, fact->value);
    if (record == NULL || fact->key_bytes != 1 + GFS_UUID_BYTES) {
        gfs__server_record__free_unpacked(record, NULL);
        return GFS_OK;
    }
    writer->owners += !record->forgotten;
    for (size_t i = 0; i < input->server_count; i++) {
        if (memcmp(input->servers[i], fact->key + 1, GFS_UUID_BYTES) == 0) {
            writer->behind[i] = record->behind || record->forgotten;
            writer->out->servers_behind += writer->behind[i];
            writer->current_owners += !writer->behind[i] && !input->is_partial[i];
        }
    }
    gfs__server_record__free_unpacked(record, NULL);
    return GFS_OK;
}

static enum gfs_err scan_inode(struct rebuild_writer *writer, const struct rebuild_fact *fact)
{
    Gfs__InodeRecord *record = gfs__inode_record__unpack(NULL, fact->value_bytes, fact->value);
    if (!rebuild_inode_is_sane(fact, record)) {
        gfs__inode_record__free_unpacked(record, NULL);
        return bad_fact(writer);
    }
    struct rebuild_inode *inode;
    uint64_t id = be64_get(fact->key + 1);
    uint32_t file_format = record->mode & ~NS_MODE_MASK;
    see_new_record(writer, record->orphan || (file_format != 0 && file_format != NS_MODE_LINK));
    bool hidden = record->saved_top || record->anonymous || record->trash ||
                  (record->orphan && !record->orphan_in_trash);
    enum gfs_err err =
        rebuild_tree_add(writer->tree, id, record->type == INODE_DIR, hidden, fact->stamp, &inode);
    if (err == GFS_OK) {
        inode->length_bytes = record->length;
        inode->chunk_size_bytes = record->chunk_size;
        inode->goal = record->goal;
        inode->saved = record->saved_top;
        inode->doubtful = is_doubtful(writer, fact);
        see_inode(writer, id);
        if (record->type == INODE_FILE && record->first_handle != 0) {
            err = place(writer, inode, 0, record->first_handle);
        }
    }
    gfs__inode_record__free_unpacked(record, NULL);
    return err;
}

uint64_t rebuild_child_of(const struct rebuild_fact *fact, uint64_t *ret_order)
{
    Gfs__EntryRecord *record = gfs__entry_record__unpack(NULL, fact->value_bytes, fact->value);
    uint64_t child = record != NULL && fact->key_bytes > RECORD_NAME_KEY_BYTES &&
                             fact->key_bytes <= RECORD_NAME_KEY_BYTES + GFS_NAME_MAX_BYTES
                         ? record->inode
                         : 0;
    *ret_order = child != 0 && record->order <= INT64_MAX ? record->order : 0;
    gfs__entry_record__free_unpacked(record, NULL);
    return child;
}

static enum gfs_err scan_name(struct rebuild_writer *writer, const struct rebuild_fact *fact)
{
    uint64_t order = 0;
    uint64_t child = rebuild_child_of(fact, &order);
    if (child == 0) {
        return bad_fact(writer);
    }
    uint64_t parent = be64_get(fact->key + 1);
    see_inode(writer, child);
    see_inode(writer, parent);
    struct rebuild_inode *inode = rebuild_tree_find(writer->tree, child);
    if (inode != NULL && !is_doubtful(writer, fact)) {
        inode->doubtful = false;
    }
    see_new_record(writer, order != 0);
    if (order != 0) { /* a link that may have been removed does not come back */
        const struct rebuild_link link = {parent, order, fact->stamp, fact->number};
        return is_doubtful(writer, fact) ? GFS_OK : rebuild_tree_link(writer->tree, child, &link);
    }
    return rebuild_tree_name(writer->tree, parent, child, fact->stamp, fact->number);
}

/* NULL: no file that is known has it. */
const struct rebuild_inode *rebuild_file_of(const struct rebuild_writer *writer,
                                            const struct rebuild_fact *fact)
{
    const struct rebuild_inode *file =
        fact->key_bytes == RECORD_SEGMENT_KEY_BYTES
            ? rebuild_tree_find(writer->tree, be64_get(fact->key + 1))
            : NULL;
    return file != NULL && !file->is_dir ? file : NULL;
}

static enum gfs_err scan_segment(struct rebuild_writer *writer, const struct rebuild_fact *fact)
{
    const struct rebuild_inode *file = rebuild_file_of(writer, fact);
    Gfs__ChunkSegmentRecord *record =
        gfs__chunk_segment_record__unpack(NULL, fact->value_bytes, fact->value);
    enum gfs_err err = GFS_OK;
    if (file == NULL || record == NULL || record->n_handles > SEGMENT_CHUNKS) {
        err = bad_fact(writer);
    } else {
        uint64_t first = (uint64_t)be32_get(fact->key + RECORD_NAME_KEY_BYTES) * SEGMENT_CHUNKS;
        for (size_t i = 0; err == GFS_OK && i < record->n_handles; i++) {
            if (record->handles[i] != 0) {
                err = place(writer, file, first + i, record->handles[i]);
            }
        }
    }
    gfs__chunk_segment_record__free_unpacked(record, NULL);
    return err;
}

static enum gfs_err scan_past(struct rebuild_writer *writer, const struct rebuild_fact *fact)
{
    Gfs__PastRecord *record = gfs__past_record__unpack(NULL, fact->value_bytes, fact->value);
    if (record == NULL) {
        return bad_fact(writer);
    }
    enum gfs_err err = GFS_OK;
    see_inode(writer, record->inode);
    see_inode(writer, record->parent);
    see_new_record(writer, record->linked);
    if (record->holds && record->linked) {
        const struct rebuild_link link = {0, REBUILD_IN_TRASH, fact->stamp, fact->number};
        err = rebuild_tree_link(writer->tree, record->inode, &link);
    } else if (record->holds) {
        err = rebuild_tree_hold(writer->tree, record->inode, fact->stamp, fact->number);
    }
    gfs__past_record__free_unpacked(record, NULL);
    return err;
}

enum gfs_err rebuild_scan(void *arg, const struct rebuild_fact *fact)
{
    struct rebuild_writer *writer = arg;
    rebuild_see_epoch(writer, fact->stamp >> STAMP_EPOCH_SHIFT);
    see_new_record(writer, fact->key[0] == RECORD_KIND_RARE);
    switch (fact->key[0]) {
    case RECORD_KIND_SUPER:
        return scan_super(writer, fact);
    case RECORD_KIND_SERVER:
        return scan_server(writer, fact);
    case RECORD_KIND_CHUNK:
        return scan_chunk(writer, fact);
    case RECORD_KIND_INODE:
        return scan_inode(writer, fact);
    case RECORD_KIND_NAME:
        return scan_name(writer, fact);
    case RECORD_KIND_SEGMENT:
        return rebuild_is_obsolete(writer, fact) ? GFS_OK : scan_segment(writer, fact);
    case RECORD_KIND_PAST:
        return rebuild_is_obsolete(writer, fact) ? GFS_OK : scan_past(writer, fact);
    default:
        return GFS_OK;
    }
}
