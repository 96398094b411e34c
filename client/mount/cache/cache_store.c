/* The space of the disk cache. Layer 6. */
#include "cache_store.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define SAMPLE_MIN     1024U
#define RESERVE_SHARE  20U                  /* of the disk's space and inodes stays free */
#define RESERVE_BYTES  (UINT64_C(10) << 30) /* but no more than this */
#define OVERHEAD_BYTES 4096U                /* of a write, for trailers and rounding */
#define SHRINK_BYTES   (64U << 20)          /* in one step */

int cache_store_open_dir(const char *path)
{
    char own[PATH_MAX];
    if (snprintf(own, sizeof(own), "%s/gfs-cache-%u/", path, geteuid()) >= (int)sizeof(own)) {
        errno = ENAMETOOLONG;
        return -1;
    }
    char *last = strrchr(own, '/');
    for (char *slash = strchr(own + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (mkdir(own, slash == last ? 0700 : 0755) != 0 && errno != EEXIST) {
            return -1;
        }
        *slash = slash == last ? '\0' : '/';
    }
    struct stat st;
    int dir = open(own, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (dir >= 0 && (fstat(dir, &st) != 0 || st.st_uid != geteuid() || (st.st_mode & 077) != 0)) {
        close(dir);
        errno = EPERM;
        return -1;
    }
    return dir;
}

/* ---- the state file ---- */

static int lock(struct cache_store *store)
{
    store->state = openat(store->dir, "state", O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (store->state < 0) {
        return errno;
    }
    if (flock(store->state, LOCK_EX) != 0) {
        int code = errno;
        close(store->state);
        return code;
    }
    if (pread(store->state, store->shard_bytes, sizeof(store->shard_bytes), 0) !=
        (ssize_t)sizeof(store->shard_bytes)) {
        memset(store->shard_bytes, 0, sizeof(store->shard_bytes));
        store->counted_shards = 0;
    }
    return 0;
}

static uint64_t used_bytes(const struct cache_store *store)
{
    uint64_t sum = 0;
    for (unsigned shard = 0; shard < BLOCK_FILE_SHARDS; shard++) {
        sum += MIN(store->shard_bytes[shard], UINT64_MAX / 2 / BLOCK_FILE_SHARDS);
    }
    return sum;
}

/* Returns `code`, or else its own failure. */
static int unlock(struct cache_store *store, int code)
{
    if (pwrite(store->state, store->shard_bytes, sizeof(store->shard_bytes), 0) < 0 && code == 0) {
        code = errno;
    }
    store->used_bytes = used_bytes(store);
    close(store->state);
    return code;
}

static off_t memo_offset(const struct cache_store *store, struct block_id id)
{
    return (off_t)(sizeof(store->shard_bytes) +
                   eviction_slot(id, store->max_bytes) * sizeof(uint64_t));
}

static uint64_t recall(const struct cache_store *store, struct block_id id)
{
    uint64_t memo;
    return pread(store->state, &memo, sizeof(memo), memo_offset(store, id)) == (ssize_t)sizeof(memo)
               ? eviction_recall(memo, id)
               : EVICTION_NEVER_SEEN;
}

static void remember(const struct cache_store *store, struct block_id id, uint64_t used_us)
{
    const uint64_t memo = eviction_memo(id, used_us);
    ssize_t written = pwrite(store->state, &memo, sizeof(memo), memo_offset(store, id));
    (void)written; /* the history only guides a guess */
}

/* ---- eviction ---- */

/* Corrects the shard's count, and appends its blocks to a sample of `count`. Returns the new count.
 */
static size_t list_shard(struct cache_store *store, unsigned shard, size_t count)
{
    char name[3];
    snprintf(name, sizeof(name), "%02x", (uint8_t)shard);
    store->shard_bytes[shard] = 0;
    int fd = openat(store->dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    if (dir == NULL) {
        if (fd >= 0) {
            close(fd);
        }
        return count;
    }
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;) {
        struct block_id id;
        struct stat st;
        if (!block_file_parse(shard, entry->d_name, &id) ||
            fstatat(fd, entry->d_name, &st, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISREG(st.st_mode)) {
            continue;
        }
        store->shard_bytes[shard] += block_file_disk_bytes(&st);
        if (count < CACHE_STORE_SAMPLE_MAX) {
            store->sample[count++] = (struct eviction_block){id, block_file_used_us(&st)};
        }
    }
    closedir(dir);
    return count;
}

static void take_sample(struct cache_store *store)
{
    size_t count = 0;
    for (unsigned i = 0; i < BLOCK_FILE_SHARDS && count < SAMPLE_MIN; i++) {
        count = list_shard(store, store->next_shard++ % BLOCK_FILE_SHARDS, count);
    }
    store->next_candidate = 0;
    store->candidate_count = eviction_rank(store->sample, count, block_file_now_us());
}

/* Removes one block in favour of one that was last seen at seen_us. ENOSPC: there is none. */
static int evict(struct cache_store *store, uint64_t seen_us)
{
    for (bool is_new_sample = false;; store->next_candidate++) {
        if (store->next_candidate == store->candidate_count && !is_new_sample) {
            take_sample(store);
            is_new_sample = true;
        }
        if (store->next_candidate == store->candidate_count) {
            return ENOSPC;
        }
        const struct eviction_block *candidate = &store->sample[store->next_candidate];
        char path[BLOCK_FILE_PATH_BYTES];
        struct stat st;
        block_file_path(candidate->id, path);
        if (fstatat(store->dir, path, &st, AT_SYMLINK_NOFOLLOW) != 0 ||
            block_file_used_us(&st) != candidate->used_us) {
            continue;
        }
        if (!eviction_may_replace(candidate, seen_us, block_file_now_us())) {
            return ENOSPC;
        }
        store->next_candidate++;
        if (unlinkat(store->dir, path, 0) != 0) {
            return errno;
        }
        uint64_t *shard_bytes = &store->shard_bytes[block_file_shard(candidate->id)];
        *shard_bytes -= MIN(*shard_bytes, block_file_disk_bytes(&st));
        store->evicted_count++;
        remember(store, candidate->id, candidate->used_us);
        return 0;
    }
}

static int shrink_to(struct cache_store *store, uint64_t target_bytes, uint64_t seen_us)
{
    int code = 0;
    while (code == 0 && used_bytes(store) > target_bytes) {
        code = evict(store, seen_us);
    }
    return used_bytes(store) > target_bytes ? code : 0;
}

static bool is_disk_full(const struct cache_store *store, uint64_t more_bytes)
{
    struct statvfs disk;
    if (fstatvfs(store->dir, &disk) != 0 || disk.f_blocks == 0) {
        return false;
    }
    uint64_t reserve_bytes = MIN(disk.f_blocks * disk.f_frsize / RESERVE_SHARE, RESERVE_BYTES);
    return disk.f_bavail * disk.f_frsize < reserve_bytes + more_bytes ||
           disk.f_favail < disk.f_files / RESERVE_SHARE;
}

static int make_space(struct cache_store *store, const struct block_range *range, bool is_forced)
{
    uint64_t need_bytes = range->offset + range->len_bytes + OVERHEAD_BYTES;
    uint64_t target_bytes = store->max_bytes - need_bytes;
    bool is_full = is_disk_full(store, need_bytes);
    if (!is_full && used_bytes(store) <= target_bytes) {
        return 0;
    }
    while (store->counted_shards < BLOCK_FILE_SHARDS) {
        list_shard(store, store->counted_shards++, CACHE_STORE_SAMPLE_MAX);
    }
    /* On a full disk the cache gives back more than it takes. A warmup would evict its own blocks.
     */
    if (is_full) {
        uint64_t now_bytes = used_bytes(store);
        if (now_bytes < need_bytes || is_forced) {
            return ENOSPC;
        }
        target_bytes = MIN(target_bytes, now_bytes - MIN(now_bytes, 2 * need_bytes));
    }
    /* Refusals are remembered for each range, or the first would make the next look recent. */
    const struct block_id part = {range->id.high + 1 + range->offset / GFS_BLOCK_SIZE_BYTES,
                                  ~range->id.low};
    uint64_t seen_us = recall(store, range->id);
    uint64_t refused_us = recall(store, part);
    int code =
        shrink_to(store, target_bytes, is_forced ? EVICTION_NEVER_SEEN : MAX(seen_us, refused_us));
    if (code == ENOSPC) {
        remember(store, part, block_file_now_us());
    }
    return code;
}

int cache_store_put(struct cache_store *store, const struct block_range *range, bool is_forced)
{
    int code = lock(store);
    if (code != 0) {
        return code;
    }
    code = make_space(store, range, is_forced);
    if (code == 0) {
        code =
            block_file_write(store->dir, range, &store->shard_bytes[block_file_shard(range->id)]);
    }
    return unlock(store, code);
}

int cache_store_maintain(struct cache_store *store)
{
    int code = lock(store);
    if (code != 0) {
        return code;
    }
    if (store->counted_shards < BLOCK_FILE_SHARDS) {
        list_shard(store, store->counted_shards++, CACHE_STORE_SAMPLE_MAX);
    } else if (used_bytes(store) > store->max_bytes) {
        uint64_t step_bytes = MIN(used_bytes(store) - store->max_bytes, SHRINK_BYTES);
        code = shrink_to(store, used_bytes(store) - step_bytes, EVICTION_NEVER_SEEN);
    }
    code = unlock(store, code);
    bool has_more =
        store->counted_shards < BLOCK_FILE_SHARDS || store->used_bytes > store->max_bytes;
    return code == 0 && has_more ? EAGAIN : code;
}
