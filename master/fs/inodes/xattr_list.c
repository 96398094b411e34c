#include "xattr_list.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define HEAD_BYTES 4U

bool xattr_list_next(ProtobufCBinaryData list, size_t *inout_at, struct xattr_entry *ret_entry)
{
    if (list.len - *inout_at < HEAD_BYTES) {
        return false;
    }
    const uint8_t *head = list.data + *inout_at;
    size_t name_bytes = head[0];
    size_t value_bytes = (size_t)head[1] << 16 | (size_t)head[2] << 8 | head[3];
    if (name_bytes == 0 || value_bytes > NS_XATTR_VALUE_MAX_BYTES ||
        name_bytes + value_bytes > list.len - *inout_at - HEAD_BYTES) {
        return false;
    }
    ret_entry->name = (struct ns_bytes){head + HEAD_BYTES, name_bytes};
    ret_entry->value = (struct ns_bytes){head + HEAD_BYTES + name_bytes, value_bytes};
    *inout_at += HEAD_BYTES + name_bytes + value_bytes;
    return true;
}

static bool fits(size_t count, size_t list_bytes)
{
    return count <= NS_XATTRS_MAX && list_bytes - count * HEAD_BYTES <= NS_XATTRS_MAX_BYTES;
}

bool xattr_list_is_valid(ProtobufCBinaryData list)
{
    struct xattr_entry entry;
    size_t at = 0;
    size_t count = 0;
    while (xattr_list_next(list, &at, &entry)) {
        count++;
    }
    return at == list.len && fits(count, list.len);
}

static bool has_name(const struct xattr_entry *entry, struct ns_bytes name)
{
    return entry->name.len_bytes == name.len_bytes &&
           memcmp(entry->name.data, name.data, name.len_bytes) == 0;
}

bool xattr_list_find(ProtobufCBinaryData list, struct ns_bytes name, struct ns_bytes *ret_value)
{
    struct xattr_entry entry;
    for (size_t at = 0; xattr_list_next(list, &at, &entry);) {
        if (has_name(&entry, name)) {
            *ret_value = entry.value;
            return true;
        }
    }
    return false;
}

static void append(ProtobufCBinaryData *list, struct ns_bytes name, struct ns_bytes value)
{
    uint8_t *head = list->data + list->len;
    head[0] = (uint8_t)name.len_bytes;
    head[1] = (uint8_t)(value.len_bytes >> 16);
    head[2] = (uint8_t)(value.len_bytes >> 8);
    head[3] = (uint8_t)value.len_bytes;
    memcpy(head + HEAD_BYTES, name.data, name.len_bytes);
    if (value.len_bytes > 0) {
        memcpy(head + HEAD_BYTES + name.len_bytes, value.data, value.len_bytes);
    }
    list->len += HEAD_BYTES + name.len_bytes + value.len_bytes;
}

enum gfs_err xattr_list_edit(ProtobufCBinaryData list, struct ns_bytes name,
                             const struct ns_bytes *value, ProtobufCBinaryData *ret_list)
{
    size_t value_bytes = value != NULL ? value->len_bytes : 0;
    assert(name.len_bytes > 0 && name.len_bytes <= NS_XATTR_NAME_MAX_BYTES);
    assert(value_bytes <= NS_XATTR_VALUE_MAX_BYTES);
    ProtobufCBinaryData edited = {0, malloc(list.len + HEAD_BYTES + name.len_bytes + value_bytes)};
    if (edited.data == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    struct xattr_entry entry;
    size_t count = 0;
    for (size_t at = 0; xattr_list_next(list, &at, &entry);) {
        if (!has_name(&entry, name)) {
            append(&edited, entry.name, entry.value);
            count++;
        }
    }
    if (value != NULL) {
        append(&edited, name, *value);
        count++;
    }
    if (!fits(count, edited.len)) {
        free(edited.data);
        return GFS_ERR_ATTRS_FULL;
    }
    *ret_list = edited;
    return GFS_OK;
}
