/* data: the bytes of a file, local or in a cluster. All functions print their failures. */
#ifndef GFSCTL_ARCHIVE_DATA_H
#define GFSCTL_ARCHIVE_DATA_H

#include "entry.h"

#define DATA_PIECE_BYTES (2U << 20)

struct seal;

struct data {
    const struct ctl *ctl;
    char *path;
    struct gfs_file *file; /* NULL: it is local */
    int fd;
    struct seal *seal; /* of an encrypted archive, borrowed; NULL: none */
    bool is_clean;     /* no killed writer can have left bytes outside the extents */
    /* When it was opened. */
    uint64_t size_bytes;
    uint64_t *extents; /* the start and end of each range that may hold data */
    size_t bound_count;
};

#define DATA_CLOSED ((struct data){.fd = -1})

/* Call data_close after a failure too. A local file has one extent. */
bool data_open_local(struct data *data, const struct ctl *ctl, struct seal *seal, const char *path,
                     int flags);
/* The size of the local file that holds so many bytes. */
uint64_t data_stored_bytes(const struct seal *seal, uint64_t size_bytes);
bool data_take_file(struct data *data, const struct ctl *ctl, const char *path,
                    struct gfs_file *take_file, uint64_t size_bytes);
void data_set_extents(struct data *data, const uint64_t *extents, size_t bound_count);
void data_close(struct data *data);

/* The first range with data that ends after `offset`, from there on. Its length is 0 if none. */
struct gfs_extent data_next_extent(const struct data *data, uint64_t offset);
bool data_read(const struct data *data, uint64_t offset, void *ret_bytes, size_t len_bytes);
/* Of the extents, on the heap. */
bool data_fingerprint(const struct data *data, ProtobufCBinaryData *ret_fingerprint);

/* Local writes then fail with ENOSPC once less is free. Call it before a run. */
void data_keep_free(uint64_t bytes);
/* Whether that much is free on the file system of `fd`. */
bool data_has_space(int fd);

/* A local failure of these gives the whole run up, unless the file is too large. A write begins a
 * block, and stays in it. */
bool data_write(const struct data *data, uint64_t offset, const void *bytes, size_t len_bytes);
bool data_resize(struct data *data, uint64_t size_bytes);
/* Makes the range a hole. Where a local file cannot have one, it is cut off there. */
bool data_clear(struct data *data, uint64_t offset, uint64_t end);
bool data_sync(const struct data *data);
/* Reports errno. Always false. */
bool data_give_up(const struct ctl *ctl, const char *path);
/* Reports an error of libgfs. True: there is none. */
bool data_check(const struct ctl *ctl, enum gfs_err err);

#endif
