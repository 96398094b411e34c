/* entry: a file or directory with all its attributes. Every part is on the heap, as if unpacked. */
#ifndef GFSCTL_ARCHIVE_ENTRY_H
#define GFSCTL_ARCHIVE_ENTRY_H

#include "client/gfsctl/tree/tree.h"
#include "client/lib/archive/archive_calls.h"
#include "common/objects/objects.h"

#define ENTRY_ID_BYTES      16U
#define ENTRY_ID_TEXT_BYTES (2 * ENTRY_ID_BYTES + 1)

/* These work on any message. All functions here end the program when memory is out. */
ProtobufCBinaryData entry_pack(const void *msg);
void *entry_clone(const void *msg);
void entry_free(void *msg);
bool entry_equal(const void *a, const void *b);

ProtobufCBinaryData entry_bytes(const void *data, size_t len_bytes);
int entry_compare_bytes(ProtobufCBinaryData a, ProtobufCBinaryData b);
/* The start of the text's SHA-256. */
void entry_make_id(const char *text, uint8_t ret_id[ENTRY_ID_BYTES]);
void entry_id_text(const uint8_t id[ENTRY_ID_BYTES], char ret_text[ENTRY_ID_TEXT_BYTES]);
/* The prefix, and then the id of the text in hexadecimal; on the heap. */
char *entry_id_name(const char *prefix, const char *text);

/* False for NULL. */
static inline bool entry_is_dir(const Gfs__ArchiveEntry *entry)
{
    return entry != NULL && S_ISDIR(entry->attrs->mode);
}

static inline bool entry_is_file(const Gfs__ArchiveEntry *entry)
{
    return entry != NULL && S_ISREG(entry->attrs->mode);
}

/* Whether they have one type, and if they are files, one size and time. */
bool entry_looks_same(const Gfs__ArchiveEntry *a, const Gfs__ArchiveEntry *b);

/* On the heap. */
char *entry_text(ProtobufCBinaryData bytes);
char *entry_path(const char *dir, const Gfs__ArchiveEntry *entry);
/* NULL: there is none, or no listing. */
Gfs__ArchiveEntry *entry_find(const Gfs__ArchiveListing *listing, const char *name);

/* Empty if it has none. */
ProtobufCBinaryData entry_xattr(const Gfs__ArchiveEntry *entry, const char *name);
/* A NULL value removes it. */
void entry_set_xattr(Gfs__ArchiveEntry *entry, const char *name, const void *value,
                     size_t len_bytes);
void entry_sort_xattrs(Gfs__ArchiveEntry *entry);
/* An ETag and a version id that derive from the inode's number are written into its record.
 * Returns the id. */
struct version_id entry_fix_identity(Gfs__ArchiveEntry *entry);
/* Another cluster or an archive must not lead a copy out of its directory. */
bool entry_is_name(ProtobufCBinaryData name);

#endif
