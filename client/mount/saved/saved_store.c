/*
 * The file is a row of blocks. The first has the header, and each other one has slots of one size.
 * Free lists are not trusted across a crash: saved_open makes them anew.
 */
#include "saved_store.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>
#include <utlist.h>

#define BLOCK_SHIFT    16U
#define BLOCK_BYTES    ((size_t)1 << BLOCK_SHIFT)
#define BLOCKS         16384U
#define SLOT_SHIFT_MIN 5U
#define NO_SLOT        UINT32_MAX

struct header {
    uint32_t version;
    uint32_t is_incomplete;
    _Atomic uint8_t slot_shifts[BLOCKS]; /* 0: the block is unused */
    char masters[SAVED_MASTERS_BYTES];
};

struct slot {
    _Atomic uint32_t type; /* 0: free */
    uint32_t next_free;
    uint64_t record[];
};

struct block {
    uint32_t used;
    uint32_t fresh; /* the slots from here on are free, and in no list */
    uint32_t first_free;
    struct block *prev, *next;
};

struct store {
    struct saved saved; /* first */
    int fd;
    struct header *header; /* the start of the mapping */
    pthread_mutex_t lock;
    size_t block_count;                     /* in the file */
    struct block *partial[BLOCK_SHIFT + 1]; /* blocks with free slots, by shift; [0]: unused ones */
    struct block blocks[BLOCKS];
};

static_assert(sizeof(struct slot) + SAVED_RECORD_MAX_BYTES == BLOCK_BYTES, "a record fits a block");

static size_t index_of(const struct store *store, const struct block *block)
{
    return (size_t)(block - store->blocks);
}

static struct slot *slot_at(const struct store *store, size_t offset)
{
    return (struct slot *)((char *)store->header + offset);
}

static size_t offset_of(const struct store *store, const void *record)
{
    return (size_t)((const char *)record - (const char *)store->header) - sizeof(struct slot);
}

static bool is_full(const struct block *block, unsigned shift)
{
    return block->used == BLOCK_BYTES >> shift;
}

/* Beyond the limit, the kernel would send SIGXFSZ. */
static bool grow(struct store *store)
{
    struct rlimit limit;
    size_t bytes = (store->block_count + 1) * BLOCK_BYTES;
    if (store->block_count == BLOCKS || getrlimit(RLIMIT_FSIZE, &limit) != 0 ||
        bytes > limit.rlim_cur || ftruncate(store->fd, (off_t)bytes) != 0) {
        return false;
    }
    store->block_count++;
    return true;
}

static void load_block(struct store *store, size_t index)
{
    struct block *block = &store->blocks[index];
    unsigned shift = store->header->slot_shifts[index];
    block->first_free = NO_SLOT;
    for (; shift != 0 && block->fresh < BLOCK_BYTES >> shift; block->fresh++) {
        struct slot *slot = slot_at(store, index * BLOCK_BYTES + ((size_t)block->fresh << shift));
        if (slot->type != 0) {
            block->used++;
        } else {
            slot->next_free = block->first_free;
            block->first_free = block->fresh;
        }
    }
    if (!is_full(block, shift)) {
        DL_APPEND(store->partial[shift], block);
    }
}

static struct block *find_block(struct store *store, unsigned shift)
{
    if (store->partial[shift] != NULL) {
        return store->partial[shift];
    }
    struct block *block = store->partial[0];
    if (block != NULL) {
        DL_DELETE(store->partial[0], block);
    } else if (grow(store)) {
        block = &store->blocks[store->block_count - 1];
    } else {
        return NULL;
    }
    *block = (struct block){.first_free = NO_SLOT};
    store->header->slot_shifts[index_of(store, block)] = (uint8_t)shift;
    DL_APPEND(store->partial[shift], block);
    return block;
}

static struct slot *take_slot(struct store *store, unsigned shift)
{
    struct block *block = find_block(store, shift);
    if (block == NULL) {
        store->header->is_incomplete = true;
        return NULL;
    }
    bool is_fresh = block->first_free == NO_SLOT;
    size_t number = is_fresh ? block->fresh++ : block->first_free;
    struct slot *slot = slot_at(store, index_of(store, block) * BLOCK_BYTES + (number << shift));
    assert(slot->type == 0);
    if (!is_fresh) {
        block->first_free = slot->next_free;
    }
    block->used++;
    if (is_full(block, shift)) {
        DL_DELETE(store->partial[shift], block);
    }
    return slot;
}

static void *add_record(struct saved *saved, enum saved_type type, const void *head,
                        size_t head_bytes, const void *tail, size_t tail_bytes)
{
    struct store *store = (struct store *)saved;
    assert(head_bytes + tail_bytes <= SAVED_RECORD_MAX_BYTES);
    unsigned shift = SLOT_SHIFT_MIN;
    while (((size_t)1 << shift) < sizeof(struct slot) + head_bytes + tail_bytes) {
        shift++;
    }
    pthread_mutex_lock(&store->lock);
    struct slot *slot = take_slot(store, shift);
    if (slot != NULL) {
        memcpy(slot->record, head, head_bytes);
        if (tail_bytes > 0) {
            memcpy((char *)slot->record + head_bytes, tail, tail_bytes);
        }
        atomic_store_explicit(&slot->type, type, memory_order_release);
    }
    pthread_mutex_unlock(&store->lock);
    return slot != NULL ? slot->record : NULL;
}

/* Returns the memory of an empty block, unless the next record of its size would need it. */
static void drop_if_empty(struct store *store, struct block *block, unsigned shift)
{
    size_t index = index_of(store, block);
    if (block->used == 0 && (block != store->partial[shift] || block->next != NULL) &&
        fallocate(store->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                  (off_t)(index * BLOCK_BYTES), BLOCK_BYTES) == 0) {
        store->header->slot_shifts[index] = 0;
        DL_DELETE(store->partial[shift], block);
        DL_PREPEND(store->partial[0], block);
    }
}

static void remove_record(struct saved *saved, void *record)
{
    struct store *store = (struct store *)saved;
    size_t offset = offset_of(store, record);
    struct slot *slot = slot_at(store, offset);
    struct block *block = &store->blocks[offset / BLOCK_BYTES];
    pthread_mutex_lock(&store->lock);
    unsigned shift = store->header->slot_shifts[offset / BLOCK_BYTES];
    assert(shift != 0 && slot->type != 0 && block->used > 0);
    slot->type = 0;
    slot->next_free = block->first_free;
    block->first_free = (uint32_t)((offset % BLOCK_BYTES) >> shift);
    bool was_full = is_full(block, shift);
    block->used--;
    if (was_full) {
        DL_APPEND(store->partial[shift], block);
    } else {
        drop_if_empty(store, block, shift);
    }
    pthread_mutex_unlock(&store->lock);
}

static void *next_record(struct saved *saved, enum saved_type type, const void *after)
{
    struct store *store = (struct store *)saved;
    struct slot *found = NULL;
    size_t offset = after != NULL ? offset_of(store, after) + 1 : BLOCK_BYTES;
    pthread_mutex_lock(&store->lock);
    while (found == NULL && offset < store->block_count * BLOCK_BYTES) {
        size_t index = offset / BLOCK_BYTES;
        unsigned shift = store->header->slot_shifts[index];
        size_t number = ((offset % BLOCK_BYTES) + ((size_t)1 << shift) - 1) >> shift;
        if (shift == 0 || number >= store->blocks[index].fresh) {
            offset = (index + 1) * BLOCK_BYTES;
            continue;
        }
        offset = index * BLOCK_BYTES + (number << shift);
        found = slot_at(store, offset)->type == type ? slot_at(store, offset) : NULL;
        offset++;
    }
    pthread_mutex_unlock(&store->lock);
    return found != NULL ? found->record : NULL;
}

bool saved_check(int fd, const char **ret_why)
{
    uint32_t fields[2] = {0};
    if (pread(fd, fields, sizeof(fields), 0) < 0) {
        *ret_why = strerror(errno);
    } else if (fields[0] > SAVED_VERSION) {
        *ret_why = "the saved state is that of a later release";
    } else if (fields[1] != 0) {
        *ret_why = "the saved state is incomplete, because it has outgrown its limit";
    } else {
        return true;
    }
    return false;
}

enum gfs_err saved_open(int fd, struct saved **ret_saved, const char **ret_why)
{
    if (!saved_check(fd, ret_why)) {
        return GFS_ERR_UNSUPPORTED;
    }
    struct store *store = calloc(1, sizeof(*store));
    void *memory = mmap(NULL, BLOCKS * BLOCK_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (store != NULL) {
        store->fd = fd;
        store->block_count = (size_t)lseek(fd, 0, SEEK_END) / BLOCK_BYTES;
    }
    if (store == NULL || memory == MAP_FAILED || (store->block_count == 0 && !grow(store))) {
        if (memory != MAP_FAILED) {
            munmap(memory, BLOCKS * BLOCK_BYTES);
        }
        free(store);
        *ret_why = "there is no memory for the saved state; see ulimit -v and -f";
        return GFS_ERR_NO_MEMORY;
    }
    madvise(memory, BLOCKS * BLOCK_BYTES, MADV_DONTDUMP);
    pthread_mutex_init(&store->lock, NULL);
    store->header = memory;
    store->header->version = SAVED_VERSION;
    for (size_t i = 1; i < store->block_count; i++) {
        load_block(store, i);
    }
    store->saved = (struct saved){.add = add_record, .remove = remove_record, .next = next_record};
    *ret_saved = &store->saved;
    return GFS_OK;
}

void saved_set_masters(int fd, const char masters[SAVED_MASTERS_BYTES])
{
    ssize_t written = pwrite(fd, masters, SAVED_MASTERS_BYTES, offsetof(struct header, masters));
    (void)written; /* a successor also has the masters of the command line */
}

void saved_get_masters(int fd, char ret_masters[SAVED_MASTERS_BYTES])
{
    ssize_t bytes = pread(fd, ret_masters, SAVED_MASTERS_BYTES, offsetof(struct header, masters));
    ret_masters[bytes == SAVED_MASTERS_BYTES ? bytes - 1 : 0] = '\0';
}

void saved_close(struct saved *saved)
{
    struct store *store = (struct store *)saved;
    if (store != NULL) {
        munmap(store->header, BLOCKS * BLOCK_BYTES);
        pthread_mutex_destroy(&store->lock);
        free(store);
    }
}
