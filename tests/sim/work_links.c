/*
 * Hard links and unlinked files in the scene with sessions. A client gives a new file up to three
 * names and removes some or all, while it has the file open. After an error it leaves the file as
 * it is; the end counts the names that are there.
 */
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "master/fs/inodes/namespace.h"
#include "work_sessions.h"

#define FILES_MAX 256U
#define NAMES     3U
#define CHUNK     ((uint64_t)GFS_CHUNK_SIZE_MIN_BYTES)
#define FREED_US  (30 * SIM_S)

struct linked_file {
    uint64_t inode; /* 0: not known */
    bool may_be_in_trash;
};

static struct linked_file files[FILES_MAX];
static uint32_t file_count;

static const char *name_of(const struct linked_file *file, uint32_t name,
                           char ret_path[WORK_PATH_BYTES])
{
    snprintf(ret_path, WORK_PATH_BYTES, SESSIONS_DIR "/%u-%u", (uint32_t)(file - files), name);
    return ret_path;
}

static bool has_links(const struct session_client *client, struct gfs_file *open, uint32_t count)
{
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    const struct gfs_call call = {.struct_size = sizeof(call), .file = open};
    if (!work_sessions_ok(gfs_stat_at(client->fs, gfs_file_inode(open), "", &attr, &call),
                          "stat of an open file")) {
        return false;
    }
    if (attr.nlink != count) {
        sim_fail("inode %" PRIu64 " has %u names and a link count of %u", attr.inode, count,
                 attr.nlink);
    }
    return true;
}

/* Writes and reads the value with this index. */
static bool is_usable(struct gfs_file *open, uint64_t index)
{
    uint64_t value = gfs_file_inode(open) + index;
    uint64_t values[2] = {0};
    size_t len_bytes = 0;
    if (!work_sessions_ok(gfs_pwrite(open, index * sizeof(value), &value, sizeof(value)),
                          "write to an open file") ||
        !work_sessions_ok(gfs_sync(open), "sync of an open file") ||
        !work_sessions_ok(gfs_pread(open, 0, values, sizeof(values), &len_bytes),
                          "read of an open file")) {
        return false;
    }
    if (values[0] != gfs_file_inode(open) || values[index] != value) {
        sim_fail("inode %" PRIu64 " is open, and has lost its data", gfs_file_inode(open));
    }
    return true;
}

static bool reads_as(struct gfs_file *open, uint64_t offset, uint64_t wanted)
{
    uint64_t value = 0;
    size_t len_bytes = 0;
    if (!work_sessions_ok(gfs_pread(open, offset, &value, sizeof(value), &len_bytes), "read")) {
        return false;
    }
    if (len_bytes != sizeof(value) || value != wanted) {
        sim_fail("inode %" PRIu64 " has %" PRIu64 " around a punched hole, not %" PRIu64,
                 gfs_file_inode(open), value, wanted);
    }
    return true;
}

/* Frees the second chunk, and writes it again. */
static bool punches_hole(struct gfs_file *open)
{
    uint64_t value = work_value();
    return work_sessions_ok(gfs_pwrite(open, CHUNK + 8, &value, sizeof(value)), "write") &&
           work_sessions_ok(gfs_punch_hole(open, CHUNK, CHUNK), "punch") &&
           reads_as(open, CHUNK + 8, 0) &&
           work_sessions_ok(gfs_pwrite(open, CHUNK + 16, &value, sizeof(value)), "write") &&
           work_sessions_ok(gfs_sync(open), "sync") && reads_as(open, CHUNK + 8, 0) &&
           reads_as(open, CHUNK + 16, value);
}

static void use_file(const struct session_client *client, struct linked_file *file,
                     struct gfs_file *open)
{
    char from[WORK_PATH_BYTES], to[WORK_PATH_BYTES];
    uint32_t names = 1 + (uint32_t)work_draw(NAMES);
    if (!is_usable(open, 0) || (work_draw(3) == 0 && !punches_hole(open))) {
        return;
    }
    for (uint32_t i = 1; i < names; i++) {
        enum gfs_err err = gfs_link_at(client->fs, 0, name_of(file, i - 1, from), 0,
                                       name_of(file, i, to), NULL, NULL);
        if (!work_sessions_ok(err, "link") || !has_links(client, open, i + 1)) {
            return;
        }
    }
    uint32_t removals = work_draw(3) > 0 ? names : (uint32_t)work_draw(names);
    uint32_t first = (uint32_t)work_draw(names);
    file->may_be_in_trash = work_draw(4) == 0;
    for (uint32_t i = 0; i < removals; i++) {
        enum gfs_err err = gfs_remove_at(client->fs, 0, name_of(file, (first + i) % names, from),
                                         file->may_be_in_trash ? 0 : GFS_REMOVE_NOW, NULL);
        if (!work_sessions_ok(err, "unlink") || !has_links(client, open, names - i - 1)) {
            return;
        }
    }
    sim_sleep_us(work_draw(4 * SIM_S));
    if (has_links(client, open, names - removals)) {
        (void)is_usable(open, 1);
    }
}

void work_links_run(const struct session_client *client)
{
    const struct gfs_new_file new_file = {.struct_size = sizeof(new_file),
                                          .mode = 0644,
                                          .goal = sim->work->goal,
                                          .chunk_size_bytes = CHUNK};
    const int flags = GFS_OPEN_READ | GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_EXCLUSIVE;
    while (work_sessions_last() && file_count < FILES_MAX) {
        char path[WORK_PATH_BYTES];
        struct linked_file *file = &files[file_count++];
        struct gfs_file *open = NULL;
        if (work_sessions_ok(gfs_open_at(client->fs, 0, name_of(file, 0, path), flags, &new_file,
                                         &open, NULL, NULL),
                             "create")) {
            file->inode = gfs_file_inode(open);
            use_file(client, file, open);
            (void)work_sessions_ok(gfs_close(open), "close");
        }
    }
}

static uint32_t count_names(struct gfs *fs, const struct linked_file *file)
{
    uint32_t names = 0;
    uint32_t nlink = 0;
    for (uint32_t i = 0; i < NAMES; i++) {
        char path[WORK_PATH_BYTES];
        struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
        enum gfs_err err = GFS_OK;
        do {
            err = gfs_stat_at(fs, 0, name_of(file, i, path), &attr, NULL);
        } while (err != GFS_ERR_NOT_FOUND && !work_sessions_ok(err, "the last stat"));
        names += err == GFS_OK;
        nlink = err == GFS_OK ? attr.nlink : nlink;
    }
    if (names != nlink) {
        sim_fail("inode %" PRIu64 " has %u names and a link count of %u at the end", file->inode,
                 names, nlink);
    }
    return names;
}

static bool is_freed(const struct linked_file *file)
{
    const struct namespace *ns = sim_namespace_of(sim_master());
    struct inode *inode = NULL;
    return ns != NULL && (ns_inode(ns, file->inode, &inode) != GFS_OK ||
                          (file->may_be_in_trash && ns_is_kept(ns, inode)));
}

void work_links_check_end(struct gfs *fs)
{
    uint64_t until_us = sim->now_us + FREED_US;
    for (const struct linked_file *file = files; file < files + file_count; file++) {
        if (count_names(fs, file) > 0 || file->inode == 0) {
            continue;
        }
        while (!is_freed(file)) {
            if (sim->now_us > until_us) {
                sim_fail("inode %" PRIu64 " has no name, is not open, and is never freed",
                         file->inode);
            }
            sim_sleep_us(100 * SIM_MS);
        }
    }
}
