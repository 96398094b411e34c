#include "entry.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/pack/pack.h"

ProtobufCBinaryData entry_pack(const void *msg)
{
    uint8_t *packed = ctl_alloc(protobuf_c_message_get_packed_size(msg) + 1);
    return (ProtobufCBinaryData){protobuf_c_message_pack(msg, packed), packed};
}

void *entry_clone(const void *msg)
{
    void *clone = pack_copy(msg);
    memory_check(clone != NULL);
    return clone;
}

void entry_free(void *msg)
{
    protobuf_c_message_free_unpacked(msg, NULL);
}

bool entry_equal(const void *a, const void *b)
{
    const ProtobufCBinaryData first = entry_pack(a), second = entry_pack(b);
    bool are_equal = entry_compare_bytes(first, second) == 0;
    free(first.data);
    free(second.data);
    return are_equal;
}

ProtobufCBinaryData entry_bytes(const void *data, size_t len_bytes)
{
    uint8_t *copy = ctl_alloc(len_bytes + 1);
    if (len_bytes > 0) {
        memcpy(copy, data, len_bytes);
    }
    copy[len_bytes] = '\0';
    return (ProtobufCBinaryData){len_bytes, copy};
}

int entry_compare_bytes(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    int order = a.len > 0 && b.len > 0 ? memcmp(a.data, b.data, MIN(a.len, b.len)) : 0;
    return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

void entry_make_id(const char *text, uint8_t ret_id[ENTRY_ID_BYTES])
{
    uint8_t digest[AUTH_SHA256_BYTES];
    memory_check(auth_sha256(text, strlen(text), digest));
    memcpy(ret_id, digest, ENTRY_ID_BYTES);
}

void entry_id_text(const uint8_t id[ENTRY_ID_BYTES], char ret_text[ENTRY_ID_TEXT_BYTES])
{
    hex_encode(id, ENTRY_ID_BYTES, ret_text);
}

char *entry_id_name(const char *prefix, const char *text)
{
    uint8_t id[ENTRY_ID_BYTES];
    char digits[ENTRY_ID_TEXT_BYTES];
    entry_make_id(text, id);
    entry_id_text(id, digits);
    return ctl_format("%s%s", prefix, digits);
}

bool entry_looks_same(const Gfs__ArchiveEntry *a, const Gfs__ArchiveEntry *b)
{
    const Gfs__ArchiveAttrs *x = a->attrs, *y = b->attrs;
    return ((x->mode ^ y->mode) & S_IFMT) == 0 &&
           (!entry_is_file(a) ||
            (a->size == b->size && x->mtime_ms == y->mtime_ms &&
             x->mtime_extra_ns == y->mtime_extra_ns && x->mtime_sets == y->mtime_sets));
}

bool entry_is_name(ProtobufCBinaryData name)
{
    return name.len > 0 && memchr(name.data, '/', name.len) == NULL &&
           memchr(name.data, '\0', name.len) == NULL &&
           (name.len > 2 || memcmp(name.data, "..", name.len) != 0);
}

char *entry_text(ProtobufCBinaryData bytes)
{
    return (char *)entry_bytes(bytes.data, bytes.len).data;
}

char *entry_path(const char *dir, const Gfs__ArchiveEntry *entry)
{
    char *name = entry_text(entry->name);
    char *path = ctl_join(dir, name);
    free(name);
    return path;
}

static int compare_text(const char *text, ProtobufCBinaryData bytes)
{
    return entry_compare_bytes((ProtobufCBinaryData){strlen(text), (uint8_t *)text}, bytes);
}

static int compare_name(const void *name, const void *element)
{
    return compare_text(name, (*(Gfs__ArchiveEntry *const *)element)->name);
}

Gfs__ArchiveEntry *entry_find(const Gfs__ArchiveListing *listing, const char *name)
{
    if (listing == NULL || listing->n_entries == 0) {
        return NULL;
    }
    Gfs__ArchiveEntry **found = bsearch(name, listing->entries, listing->n_entries,
                                        sizeof(Gfs__ArchiveEntry *), compare_name);
    return found != NULL ? *found : NULL;
}

/* ---- extended attributes ---- */

ProtobufCBinaryData entry_xattr(const Gfs__ArchiveEntry *entry, const char *name)
{
    for (size_t i = 0; i < entry->attrs->n_xattrs; i++) {
        if (compare_text(name, entry->attrs->xattrs[i]->name) == 0) {
            return entry->attrs->xattrs[i]->value;
        }
    }
    return (ProtobufCBinaryData){0};
}

static int compare_xattrs(const void *a, const void *b)
{
    return entry_compare_bytes((*(Gfs__Xattr *const *)a)->name, (*(Gfs__Xattr *const *)b)->name);
}

void entry_sort_xattrs(Gfs__ArchiveEntry *entry)
{
    if (entry->attrs->n_xattrs > 1) {
        qsort(entry->attrs->xattrs, entry->attrs->n_xattrs, sizeof(Gfs__Xattr *), compare_xattrs);
    }
}

void entry_set_xattr(Gfs__ArchiveEntry *entry, const char *name, const void *value,
                     size_t len_bytes)
{
    Gfs__ArchiveAttrs *attrs = entry->attrs;
    Gfs__Xattr **list = ctl_alloc((attrs->n_xattrs + 1) * sizeof(Gfs__Xattr *));
    size_t count = 0;
    for (size_t i = 0; i < attrs->n_xattrs; i++) {
        if (compare_text(name, attrs->xattrs[i]->name) != 0) {
            list[count++] = attrs->xattrs[i];
        } else {
            entry_free(attrs->xattrs[i]);
        }
    }
    if (value != NULL) {
        Gfs__Xattr xattr = GFS__XATTR__INIT;
        xattr.name = (ProtobufCBinaryData){strlen(name), (uint8_t *)name};
        xattr.value = (ProtobufCBinaryData){len_bytes, (uint8_t *)value};
        list[count++] = entry_clone(&xattr);
    }
    free(attrs->xattrs);
    attrs->xattrs = list;
    attrs->n_xattrs = count;
    entry_sort_xattrs(entry);
}

struct version_id entry_fix_identity(Gfs__ArchiveEntry *entry)
{
    const Gfs__ArchiveAttrs *attrs = entry->attrs;
    int64_t rest_ms = (attrs->mtime_ms % 1000 + 1000) % 1000;
    const struct object_file file = {
        .inode = entry->origin,
        .size_bytes = entry->size,
        .mtime_s = (attrs->mtime_ms - rest_ms) / 1000,
        .mtime_ns = (uint32_t)rest_ms * 1000000 + attrs->mtime_extra_ns,
        .mtime_sets = attrs->mtime_sets,
    };
    const ProtobufCBinaryData stored = entry_xattr(entry, OBJECT_RECORD_XATTR);
    Gfs__S3ObjectRecord *former =
        stored.len > 0 ? gfs__s3_object_record__unpack(NULL, stored.len, stored.data) : NULL;
    const struct object_identity identity = object_identify(former, &file);
    if (!identity.is_recorded && !identity.is_being_replaced) {
        Gfs__S3ObjectRecord record =
            former != NULL ? *former : (Gfs__S3ObjectRecord)GFS__S3_OBJECT_RECORD__INIT;
        object_record_fix(&record, &file, &identity);
        const ProtobufCBinaryData packed = entry_pack(&record);
        entry_set_xattr(entry, OBJECT_RECORD_XATTR, packed.data, packed.len);
        free(packed.data);
    }
    entry_free(former);
    return identity.id;
}
