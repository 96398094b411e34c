#include "incremental.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/admin/admin.h"
#include "common/process/process.h"
#include "gfs_limits.h"

#define ID_DIGITS 12

static void add_earlier(void *arg, const Gfs__SnapshotsOfDir *dir)
{
    struct incremental *state = arg;
    for (size_t i = 0; i < dir->n_snapshots; i++) {
        const ProtobufCBinaryData name = dir->snapshots[i]->name;
        if (name.len > strlen(state->prefix) &&
            memcmp(name.data, state->prefix, strlen(state->prefix)) == 0) {
            MEMORY_APPEND(state->earlier, state->earlier_count, entry_text(name));
        }
    }
}

/* 0: it failed. */
static uint64_t find_top(const struct tree *source, const char *name)
{
    struct gfs_attr attr = {0};
    char *inside = ctl_join(GFS_SNAPSHOTS_DIR, name), *path = ctl_join(source->path, inside);
    (void)data_check(source->ctl, gfs_stat(source->ctl->fs, path, &attr));
    free(path);
    free(inside);
    return attr.inode;
}

/* Not by the host's name, which a container changes with every run. */
static char *prefix_of(const char *archive)
{
    char *path = tree_resolve(archive), *id = entry_id_name("", path != NULL ? path : archive);
    char *prefix = ctl_format("archive-%.*s-", ID_DIGITS, id);
    free(id);
    free(path);
    return prefix;
}

bool incremental_begin(struct incremental *state, struct tree *source, const char *archive)
{
    const struct ctl *ctl = source->ctl;
    uint8_t random[ENTRY_ID_BYTES];
    char digits[ENTRY_ID_TEXT_BYTES];
    uuid_make(random);
    entry_id_text(random, digits);
    state->prefix = prefix_of(archive);
    char *name = ctl_format("%s%.*s", state->prefix, ID_DIGITS, digits);
    if (!data_check(ctl, snapshots_call_list(ctl->fs, source->path, false, add_earlier, state)) ||
        !data_check(ctl, snapshots_call_create(ctl->fs, source->path, name))) {
        free(name);
        return false;
    }
    state->name = name;
    source->is_backup = true;
    uint64_t top = find_top(source, name);
    return top != 0 && tree_open_view(source, top, NULL);
}

/* Superseded listings stay in the manifest, until they are half of it. */
uint64_t incremental_base(const struct incremental *state, const struct tree *source,
                          const struct tree *archive)
{
    const Gfs__ArchiveHead *head = archive->head;
    bool is_usable = head != NULL && state->earlier_count == 1 &&
                     strcmp(head->snapshot, state->earlier[0]) == 0 &&
                     archive->manifest.copy != NULL &&
                     archive->manifest.size_bytes / 2 < head->compact_bytes + GFS_BLOCK_SIZE_BYTES;
    return is_usable ? find_top(source, head->snapshot) : 0;
}

static void remove_snapshot(const struct tree *source, const char *name)
{
    enum gfs_err err = snapshots_call_remove(source->ctl->fs, source->path, name);
    if (err != GFS_OK && err != GFS_ERR_NOT_FOUND) {
        (void)ctl_fail(source->ctl, "warning: %s", gfs_last_error());
    }
}

void incremental_end(struct incremental *state, const struct tree *source, bool has_begun)
{
    for (size_t i = 0; i < state->earlier_count; i++) {
        if (has_begun) {
            remove_snapshot(source, state->earlier[i]);
        }
        free(state->earlier[i]);
    }
    if (!has_begun && state->name != NULL) {
        remove_snapshot(source, state->name);
    }
    free(state->earlier);
    free(state->name);
    free(state->prefix);
}
