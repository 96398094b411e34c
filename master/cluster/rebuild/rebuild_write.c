#include "rebuild_write.h"

#include <stdlib.h>
#include <string.h>

#include "common/kv/kv.h"
#include "master/cluster/backup/backup_module.h"
#include "rebuild_writer.h"

#define STAMP_EPOCH_SHIFT 40
#define SEGMENT_CHUNKS    64u

_Static_assert(REBUILD_LINKS_MAX == NS_LINKS_MAX, "a load refuses a file with more names");

/* ---- second: what becomes of it ------------------------------------------------------------ */

/* Writes the inode from its fact, clearing `anonymous` and `trash` if a newer name overrides
 * them. */
static enum gfs_err write_inode(struct rebuild_writer *writer, const struct rebuild_fact *fact)
{
    const struct rebuild_inode *inode =
        fact->key_bytes == RECORD_NAME_KEY_BYTES
            ? rebuild_tree_find(writer->tree, be64_get(fact->key + 1))
            : NULL;
    Gfs__InodeRecord *record = gfs__inode_record__unpack(NULL, fact->value_bytes, fact->value);
    enum gfs_err err = GFS_OK;
    if (inode != NULL && record != NULL && !inode->made && rebuild_inode_is_sane(fact, record)) {
        record->anonymous = record->anonymous && inode->hidden;
        record->trash = record->trash && inode->hidden;
        record->orphan = record->orphan && inode->hidden;
        record->saved = inode->saved;
        record->length = inode->length_bytes;
        err = rebuild_put_message(writer, fact->key, fact->key_bytes, &record->base);
    }
    gfs__inode_record__free_unpacked(record, NULL);
    return err;
}

static enum gfs_err write_segment(struct rebuild_writer *writer, const struct rebuild_fact *fact)
{
    Gfs__ChunkSegmentRecord *record =
        gfs__chunk_segment_record__unpack(NULL, fact->value_bytes, fact->value);
    bool fits = rebuild_file_of(writer, fact) != NULL && record != NULL &&
                record->n_handles <= SEGMENT_CHUNKS && record->n_handles > 0;
    gfs__chunk_segment_record__free_unpacked(record, NULL);
    return fits ? rebuild_put(writer, fact->key, fact->key_bytes, fact->value, fact->value_bytes)
                : GFS_OK;
}

/* Drops a trash record whose inode is no longer in the trash: it can be found by name. */
static enum gfs_err write_past(struct rebuild_writer *writer, const struct rebuild_fact *fact)
{
    Gfs__PastRecord *record = gfs__past_record__unpack(NULL, fact->value_bytes, fact->value);
    bool counts = record != NULL &&
                  (!record->holds || rebuild_tree_keeps(writer->tree, record->inode, fact->number));
    gfs__past_record__free_unpacked(record, NULL);
    return counts ? rebuild_put(writer, fact->key, fact->key_bytes, fact->value, fact->value_bytes)
                  : GFS_OK;
}

static bool is_other(uint8_t kind)
{
    switch (kind) {
    case RECORD_KIND_SUPER:
    case RECORD_KIND_ORIGIN:
    case RECORD_KIND_CHUNK:
    case RECORD_KIND_INODE:
    case RECORD_KIND_NAME:
    case RECORD_KIND_SEGMENT:
    case RECORD_KIND_PAST:
    case RECORD_KIND_RARE:
        return false;
    default:
        return !record_kind_has(kind, RECORD_NOT_COPIED);
    }
}

/* Keeps the policy of any directory that exists, also one that the rebuild created. */
static bool policy_fits(const struct rebuild_writer *writer, const struct rebuild_fact *fact)
{
    const struct rebuild_inode *dir = fact->key_bytes == RECORD_NAME_KEY_BYTES
                                          ? rebuild_tree_find(writer->tree, be64_get(fact->key + 1))
                                          : NULL;
    Gfs__PolicyRecord *record = gfs__policy_record__unpack(NULL, fact->value_bytes, fact->value);
    bool fits = dir != NULL && dir->is_dir && record != NULL && record->n_keys > 0 &&
                record->n_keys == record->n_values;
    gfs__policy_record__free_unpacked(record, NULL);
    return fits;
}

static bool policy_raises_format(const struct rebuild_fact *fact)
{
    Gfs__PolicyRecord *record = gfs__policy_record__unpack(NULL, fact->value_bytes, fact->value);
    bool needs = false;
    for (size_t i = 0; record != NULL && i < record->n_keys; i++) {
        enum policy_key key;
        needs = needs || (policy_find_key(record->keys[i], &key) && policy_needs_format_3(key));
    }
    gfs__policy_record__free_unpacked(record, NULL);
    return needs;
}

static enum gfs_err write_policy(struct rebuild_writer *writer, const struct rebuild_fact *fact)
{
    if (!policy_fits(writer, fact)) {
        writer->out->policies_dropped++;
        return GFS_OK;
    }
    if (writer->format < RECORD_FORMAT_CODING && policy_raises_format(fact)) {
        writer->format = RECORD_FORMAT_CODING;
    }
    writer->out->policies++;
    writer->out->other_facts++;
    return rebuild_put(writer, fact->key, fact->key_bytes, fact->value, fact->value_bytes);
}

static enum gfs_err write_other(struct rebuild_writer *writer, const struct rebuild_fact *fact)
{
    writer->out->other_facts++;
    return rebuild_put(writer, fact->key, fact->key_bytes, fact->value, fact->value_bytes);
}

static enum gfs_err write_name(struct rebuild_writer *writer, const struct rebuild_fact *fact)
{
    static const char lost_found[] = REBUILD_LOST_FOUND;
    size_t name_bytes = fact->key_bytes - RECORD_NAME_KEY_BYTES;
    uint64_t order = 0;
    uint64_t child = rebuild_child_of(fact, &order);
    if (!rebuild_tree_keeps(writer->tree, child, fact->number)) {
        return GFS_OK;
    }
    if (be64_get(fact->key + 1) == REBUILD_ROOT && name_bytes == strlen(lost_found) &&
        memcmp(fact->key + RECORD_NAME_KEY_BYTES, lost_found, name_bytes) == 0) {
        writer->lost_found = child;
    }
    if (order == 0 && rebuild_tree_find(writer->tree, child)->linked) {
        Gfs__EntryRecord first = GFS__ENTRY_RECORD__INIT;
        first.inode = child;
        first.order = 1;
        return rebuild_put_message(writer, fact->key, fact->key_bytes, &first.base);
    }
    return rebuild_put(writer, fact->key, fact->key_bytes, fact->value, fact->value_bytes);
}

static enum gfs_err write_fact(void *arg, const struct rebuild_fact *fact)
{
    struct rebuild_writer *writer = arg;
    if (rebuild_is_obsolete(writer, fact)) {
        return GFS_OK;
    }
    switch (fact->key[0]) {
    case RECORD_KIND_INODE:
        return write_inode(writer, fact);
    case RECORD_KIND_SEGMENT:
        return write_segment(writer, fact);
    case RECORD_KIND_PAST:
        return write_past(writer, fact);
    case RECORD_KIND_RARE:
        return rebuild_write_rare(writer, fact);
    case RECORD_KIND_POLICY:
        return write_policy(writer, fact);
    case RECORD_KIND_NAME:
        return write_name(writer, fact);
    default:
        return is_other(fact->key[0]) ? write_other(writer, fact) : GFS_OK;
    }
}

static enum gfs_err delete_other(void *arg, const struct rebuild_fact *fact)
{
    struct rebuild_writer *writer = arg;
    if (is_other(fact->key[0])) {
        kv_batch_delete(writer->batch, fact->key, fact->key_bytes);
    }
    return GFS_OK;
}

static enum gfs_err write_chunk(struct rebuild_writer *writer, const struct rebuild_chunk *chunk)
{
    const struct striping *striping = &chunk->layout.striping;
    uint8_t key[RECORD_NAME_KEY_BYTES];
    Gfs__ChunkRecord record = GFS__CHUNK_RECORD__INIT;
    record_set_key(key, RECORD_KIND_CHUNK, chunk->handle);
    record.version = chunk->version;
    record.length = chunk->length_bytes;
    record.goal = chunk->goal > 0 ? chunk->goal : writer->input->goal;
    record.refcount = chunk->references;
    record.truncating = chunk->truncating;
    record.encrypted = chunk->encrypted;
    record.cuts = chunk->cuts;
    record.uncommitted_end = chunk->uncommitted_end;
    record.family = chunk->family;
    record.is_part = chunk->is_part;
    record.first_part = chunk->layout.first_part;
    record.code = code_number(striping->code);
    record.parts_length = striping->length_bytes;
    record.coded_bytes = striping->coded_bytes;
    record.filled = (uint64_t)striping->filled;
    record.filled_high = segments_high(striping->filled);
    record.hole_blocks = chunk->layout.hole_blocks;
    record.has_overlay = striping->has_overlay;
    record.codings = chunk->codings;
    if (writer->format < RECORD_FORMAT_CODING && (record.is_part || record.codings > 0)) {
        writer->format = RECORD_FORMAT_CODING;
    }
    return rebuild_put_message(writer, key, sizeof(key), &record.base);
}

static enum gfs_err write_chunks(struct rebuild_writer *writer)
{
    const struct rebuild_chunk *chunk = NULL;
    enum gfs_err err = GFS_OK;
    while (err == GFS_OK && (chunk = rebuild_chunks_next(writer->input->chunks, chunk)) != NULL) {
        rebuild_see_handle(writer, chunk->handle);
        rebuild_see_epoch(writer, chunk->best_version >> LEASE_EPOCH_SHIFT);
        if (chunk->references == 0) {
            continue;
        }
        err = write_chunk(writer, chunk);
        if (chunk->is_lost) {
            rebuild_list_add(&writer->out->lost, chunk->handle);
        }
    }
    return err;
}

static enum gfs_err write_super(struct rebuild_writer *writer)
{
    uint8_t key = RECORD_KIND_SUPER;
    Gfs__SuperRecord record = GFS__SUPER_RECORD__INIT;
    record.cluster_id.data = (uint8_t *)(uintptr_t)writer->input->cluster_id;
    record.cluster_id.len = GFS_UUID_BYTES;
    record.format = writer->format != 0 ? writer->format : RECORD_FORMAT_LINKS;
    record.allowed_format = writer->allowed_format;
    record.next_inode = writer->next_inode;
    record.next_handle = writer->next_handle;
    return rebuild_put_message(writer, &key, 1, &record.base);
}

static void list_doubtful(struct rebuild_writer *writer)
{
    struct rebuild_inode *inode = NULL;
    while ((inode = rebuild_tree_next(writer->tree, inode)) != NULL) {
        if (inode->doubtful && !inode->hidden && !inode->held) {
            rebuild_list_add(&writer->out->doubtful, inode->id);
        }
    }
}

/* A file reaches to the end of its chunks. */
static void lengthen_files(struct rebuild_writer *writer)
{
    const struct rebuild_chunk *chunk = NULL;
    while ((chunk = rebuild_chunks_next(writer->input->chunks, chunk)) != NULL) {
        struct rebuild_inode *file = chunk->references == 1 && chunk->told && !chunk->is_part
                                         ? rebuild_tree_find(writer->tree, chunk->place_inode)
                                         : NULL;
        if (file != NULL && file->length_bytes < chunk->begins_at + chunk->length_bytes) {
            file->length_bytes = chunk->begins_at + chunk->length_bytes;
            rebuild_list_add(&writer->out->longer, file->id);
        }
    }
}

/* ---- the whole ----------------------------------------------------------------------------- */

static enum gfs_err write_all(struct rebuild_writer *writer)
{
    enum gfs_err err = rebuild_facts_each(writer->input->facts, rebuild_scan, writer);
    if (err == GFS_OK) {
        err = rebuild_tree_resolve(writer->tree);
    }
    if (err != GFS_OK) {
        return err;
    }
    list_doubtful(writer);
    rebuild_chunks_resolve(writer->input->chunks);
    lengthen_files(writer);
    rebuild_tree_stat(writer->tree, &writer->out->tree);
    rebuild_chunks_stat(writer->input->chunks, &writer->out->chunks);
    err = rebuild_facts_each(writer->input->facts, write_fact, writer);
    if (err == GFS_OK) {
        err = write_chunks(writer);
    }
    if (err == GFS_OK) {
        err = rebuild_write_nameless(writer);
    }
    if (err == GFS_OK) {
        err = write_super(writer);
    }
    return err == GFS_OK ? rebuild_flush(writer) : err;
}

/* Records that are only copied may refer to lost ones: better to drop them all than to fail the
 * load. */
static enum gfs_err check(struct rebuild_writer *writer, struct fresh_meta *fresh)
{
    enum gfs_err err = fresh_meta_check(fresh);
    if (err != GFS_ERR_CORRUPT || writer->out->other_facts == 0) {
        return err;
    }
    writer->out->others_dropped = true;
    err = rebuild_facts_each(writer->input->facts, delete_other, writer);
    if (err == GFS_OK) {
        err = rebuild_flush(writer);
    }
    return err == GFS_OK ? fresh_meta_check(fresh) : err;
}

enum gfs_err rebuild_write(const struct rebuild_input *input, struct fresh_meta *fresh,
                           struct rebuild_outcome *ret_outcome, uint32_t *ret_epoch)
{
    struct rebuild_writer writer = {
        .input = input,
        .kv = fresh->kv,
        .batch = kv_batch_new(),
        .behind = calloc(input->server_count + 1, sizeof(bool)),
        .out = ret_outcome,
        .next_inode = REBUILD_ROOT + 1,
        .next_handle = 1,
        .epoch = (uint32_t)(rebuild_facts_highest_stamp(input->facts) >> STAMP_EPOCH_SHIFT),
    };
    memset(ret_outcome, 0, sizeof(*ret_outcome));
    enum gfs_err err = writer.batch != NULL && writer.behind != NULL
                           ? rebuild_tree_new(&writer.tree)
                           : GFS_ERR_NO_MEMORY;
    if (err == GFS_OK) {
        err = write_all(&writer);
    }
    if (err == GFS_OK) {
        err = check(&writer, fresh);
        *ret_epoch = writer.epoch;
    }
    rebuild_tree_free(writer.tree);
    kv_batch_free(writer.batch);
    rare_join_release(&writer.rare);
    free(writer.behind);
    return err;
}
