#include "manifest.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/base.h"
#include "common/seal/seal.h"
#include "gfs_limits.h"

#define MAGIC           "gfs archive 1\n"
#define MAGIC_ENCRYPTED "gfs archive 2\n"
#define MAGIC_BYTES     (sizeof(MAGIC) - 1)
#define NEW_SUFFIX      ".new"
#define COPY_SUFFIX     ".copy"

static const char *magic_of(const struct manifest *manifest)
{
    return manifest->seal != NULL ? MAGIC_ENCRYPTED : MAGIC;
}

static bool fail(const struct manifest *manifest)
{
    (void)ctl_fail(manifest->ctl, "%s: %s", manifest->path, strerror(errno));
    return false;
}

static void *refuse(const struct manifest *manifest, void *take_msg)
{
    (void)ctl_fail(manifest->ctl,
                   "%s: is damaged, or from a newer release; restore from another copy, and back "
                   "up into a new directory",
                   manifest->path);
    entry_free(take_msg);
    return NULL;
}

static bool read_at(const struct manifest *manifest, uint64_t offset, void *data, size_t len_bytes)
{
    return fseeko(manifest->file, (off_t)offset, SEEK_SET) == 0 &&
           fread(data, 1, len_bytes, manifest->file) == len_bytes;
}

/* NULL: it is damaged. */
static void *unpack(const struct manifest *manifest, uint64_t offset,
                    const ProtobufCMessageDescriptor *descriptor, const uint8_t *stored,
                    size_t len_bytes)
{
    if (manifest->seal == NULL) {
        return protobuf_c_message_unpack(descriptor, NULL, len_bytes, stored);
    }
    const uint64_t place[] = {htole64(offset), 0}; /* longer than that of a block of data */
    uint8_t *plain = ctl_alloc(len_bytes + 1);
    void *msg = NULL;
    if (seal_open(manifest->seal, &(struct seal_place){place, sizeof place}, stored, len_bytes,
                  plain) == GFS_OK) {
        msg = protobuf_c_message_unpack(descriptor, NULL, len_bytes - SEAL_EXTRA_BYTES, plain);
    }
    free(plain);
    return msg;
}

static ProtobufCBinaryData pack(const struct manifest *manifest, uint64_t offset, const void *msg)
{
    const ProtobufCBinaryData plain = entry_pack(msg);
    if (manifest->seal == NULL) {
        return plain;
    }
    const uint64_t place[] = {htole64(offset), 0};
    uint8_t *sealed = ctl_alloc(plain.len + SEAL_EXTRA_BYTES);
    memory_check(seal_close(manifest->seal, &(struct seal_place){place, sizeof place}, plain.data,
                            plain.len, sealed) == GFS_OK);
    free(plain.data);
    return (ProtobufCBinaryData){plain.len + SEAL_EXTRA_BYTES, sealed};
}

static void *read_message(const struct manifest *manifest, uint64_t offset,
                          const ProtobufCMessageDescriptor *descriptor)
{
    uint64_t header[2];
    if (!read_at(manifest, offset, header, sizeof header) ||
        le64toh(header[0]) > manifest->size_bytes) {
        return NULL;
    }
    size_t len_bytes = le64toh(header[0]);
    uint8_t *packed = ctl_alloc(len_bytes + 1);
    void *msg = NULL;
    if (read_at(manifest, offset + sizeof header, packed, len_bytes) &&
        crc32c(0, packed, len_bytes) == ~le64toh(header[1])) {
        msg = unpack(manifest, offset, descriptor, packed, len_bytes);
    }
    free(packed);
    return msg;
}

/* NULL: it is damaged. */
static Gfs__ArchiveHead *read_head(struct manifest *manifest)
{
    struct stat st;
    char magic[MAGIC_BYTES];
    uint64_t offset = 0;
    Gfs__ArchiveHead *head = NULL;
    manifest->size_bytes = fstat(fileno(manifest->file), &st) == 0 ? (uint64_t)st.st_size : 0;
    if (read_at(manifest, 0, magic, sizeof magic) &&
        memcmp(magic, magic_of(manifest), sizeof magic) == 0 &&
        read_at(manifest, manifest->size_bytes - sizeof offset, &offset, sizeof offset)) {
        head = read_message(manifest, le64toh(offset), &gfs__archive_head__descriptor);
    }
    if (head != NULL && !(head->top && head->top->attrs && entry_is_dir(head->top))) {
        entry_free(head);
        return NULL;
    }
    return head;
}

static void warn_of_damage(const struct manifest *manifest)
{
    (void)ctl_fail(manifest->ctl, "warning: %s is damaged, so its copy is used; check the disk",
                   manifest->path);
}

bool manifest_exists(const char *dir)
{
    char *path = ctl_join(dir, MANIFEST_NAME COPY_SUFFIX);
    bool exists = access(path, F_OK) == 0;
    path[strlen(path) - strlen(COPY_SUFFIX)] = '\0';
    exists = exists || access(path, F_OK) == 0;
    free(path);
    return exists;
}

Gfs__ArchiveHead *manifest_open(struct manifest *manifest, const struct ctl *ctl, struct seal *seal,
                                const char *dir)
{
    *manifest = (struct manifest){.ctl = ctl, .seal = seal, .path = ctl_join(dir, MANIFEST_NAME)};
    struct manifest copy = *manifest;
    manifest->file = fopen(manifest->path, "re");
    if (manifest->file == NULL && (errno != ENOENT || !manifest_exists(dir))) {
        (void)fail(manifest);
        return NULL;
    }
    char *copy_path = ctl_format("%s" COPY_SUFFIX, manifest->path);
    copy.file = fopen(copy_path, "re");
    free(copy_path);
    Gfs__ArchiveHead *head = manifest->file != NULL ? read_head(manifest) : NULL;
    Gfs__ArchiveHead *copied = copy.file != NULL ? read_head(&copy) : NULL;
    if (head == NULL && copied != NULL) {
        warn_of_damage(manifest);
        if (manifest->file != NULL) {
            (void)fclose(manifest->file);
        }
        *manifest = copy;
        return copied;
    }
    /* An older release leaves the copy of an earlier run behind. */
    if (head != NULL && copied != NULL && copied->time_ms == head->time_ms &&
        copy.size_bytes == manifest->size_bytes) {
        manifest->copy = copy.file;
    } else if (copy.file != NULL) {
        (void)fclose(copy.file);
    }
    entry_free(copied);
    return head != NULL ? head : refuse(manifest, NULL);
}

static bool is_valid_file(const Gfs__ArchiveEntry *file)
{
    for (size_t i = 0; i < file->n_extents; i++) {
        if (file->extents[i] > (i + 1 < file->n_extents ? file->extents[i + 1] : file->size)) {
            return false;
        }
    }
    return file->n_extents % 2 == 0 && file->chunk_size >= GFS_CHUNK_SIZE_MIN_BYTES &&
           file->chunk_size <= GFS_CHUNK_SIZE_MAX_BYTES;
}

Gfs__ArchiveListing *manifest_list(const struct manifest *manifest, const Gfs__ArchiveEntry *dir)
{
    Gfs__ArchiveListing *listing =
        read_message(manifest, dir->inode, &gfs__archive_listing__descriptor);
    if (listing == NULL && manifest->copy != NULL) {
        struct manifest copy = *manifest;
        copy.file = manifest->copy;
        listing = read_message(&copy, dir->inode, &gfs__archive_listing__descriptor);
        if (listing != NULL) {
            warn_of_damage(manifest);
        }
    }
    bool is_valid = listing != NULL;
    for (size_t i = 0; is_valid && i < listing->n_entries; i++) {
        const Gfs__ArchiveEntry *entry = listing->entries[i];
        is_valid = entry->attrs != NULL && entry_is_name(entry->name) &&
                   entry->name.len <= GFS_NAME_MAX_BYTES &&
                   entry->content_id.len == ENTRY_ID_BYTES &&
                   (!entry_is_dir(entry) || entry->inode < dir->inode) &&
                   (!entry_is_file(entry) || is_valid_file(entry));
    }
    return is_valid ? listing : refuse(manifest, listing);
}

static bool append(struct manifest *manifest, const void *data, size_t len_bytes)
{
    manifest->size_bytes += len_bytes;
    return (fwrite(data, 1, len_bytes, manifest->file) == len_bytes &&
            fwrite(data, 1, len_bytes, manifest->copy) == len_bytes) ||
           fail(manifest);
}

bool manifest_is_unfinished(const char *dir)
{
    char *path = ctl_join(dir, MANIFEST_NAME NEW_SUFFIX);
    bool exists = access(path, F_OK) == 0;
    free(path);
    return exists;
}

static FILE *create_anew(const char *path)
{
    (void)unlink(path); /* a copy of the archive may share it */
    return fopen(path, "w+xe");
}

bool manifest_create(struct manifest *manifest, const struct ctl *ctl, struct seal *seal,
                     const char *dir)
{
    *manifest = (struct manifest){.ctl = ctl,
                                  .seal = seal,
                                  .path = ctl_join(dir, MANIFEST_NAME NEW_SUFFIX)};
    manifest->file = create_anew(manifest->path);
    if (manifest->file != NULL) {
        char *copy_path = ctl_format("%s" COPY_SUFFIX, manifest->path);
        manifest->copy = create_anew(copy_path);
        free(copy_path);
    }
    return manifest->copy != NULL ? append(manifest, magic_of(manifest), MAGIC_BYTES)
                                  : fail(manifest);
}

/* Shares the blocks where the file system can. */
static bool copy_file(FILE *from, FILE *to, uint64_t size_bytes)
{
    bool is_done = fflush(to) == 0;
    for (off_t at = 0; is_done && (uint64_t)at < size_bytes;) {
        is_done = copy_file_range(fileno(from), &at, fileno(to), &(off_t){at},
                                  size_bytes - (uint64_t)at, 0) > 0;
    }
    return is_done && fseeko(to, 0, SEEK_END) == 0;
}

/* Each file is copied from its own predecessor, so damage to one does not spread. */
bool manifest_continue(struct manifest *manifest, const struct manifest *previous)
{
    manifest->size_bytes = previous->size_bytes;
    return (copy_file(previous->file, manifest->file, previous->size_bytes) &&
            copy_file(previous->copy, manifest->copy, previous->size_bytes)) ||
           fail(manifest);
}

bool manifest_add(struct manifest *manifest, const void *msg, uint64_t *ret_offset)
{
    const ProtobufCBinaryData packed = pack(manifest, manifest->size_bytes, msg);
    const uint64_t header[] = {htole64(packed.len), ~htole64(crc32c(0, packed.data, packed.len))};
    *ret_offset = manifest->size_bytes;
    bool is_done =
        append(manifest, header, sizeof header) && append(manifest, packed.data, packed.len);
    free(packed.data);
    return is_done;
}

bool manifest_commit(struct manifest *manifest, const Gfs__ArchiveHead *head)
{
    uint64_t offset = 0;
    if (!manifest_add(manifest, head, &offset) ||
        !append(manifest, &(uint64_t){htole64(offset)}, sizeof offset)) {
        return false;
    }
    int fd = fileno(manifest->file);
    char *path = ctl_escape(manifest->path, false);
    path[strlen(path) - strlen(NEW_SUFFIX)] = '\0';
    char *copy_from = ctl_format("%s" COPY_SUFFIX, manifest->path);
    char *copy_to = ctl_format("%s" COPY_SUFFIX, path);
    bool is_done = fflush(manifest->file) == 0 && fflush(manifest->copy) == 0 && syncfs(fd) == 0 &&
                   fsync(fd) == 0 && fsync(fileno(manifest->copy)) == 0 &&
                   rename(manifest->path, path) == 0 && rename(copy_from, copy_to) == 0 &&
                   whole_file_sync_name(path);
    free(copy_to);
    free(copy_from);
    free(path);
    return is_done || fail(manifest);
}

void manifest_close(struct manifest *manifest)
{
    if (manifest->file != NULL) {
        (void)fclose(manifest->file);
    }
    if (manifest->copy != NULL) {
        (void)fclose(manifest->copy);
    }
    free(manifest->path);
}
