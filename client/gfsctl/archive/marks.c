#include "marks.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* A mark is half of the content id, and half of a hash of the size, the time, and how often the
 * time was set. */
#define HALF_BYTES (ENTRY_ID_BYTES / 2)
/* The master's limits for one inode, less the mark. A file above them stays without one. */
#define OTHER_XATTRS_MAX       255U
#define OTHER_XATTRS_MAX_BYTES ((128U << 10) - sizeof(MARKS_XATTR) - ENTRY_ID_BYTES)

static bool has_room(const Gfs__ArchiveAttrs *attrs)
{
    size_t bytes = 0;
    for (size_t i = 0; i < attrs->n_xattrs; i++) {
        bytes += attrs->xattrs[i]->name.len + attrs->xattrs[i]->value.len;
    }
    return attrs->n_xattrs <= OTHER_XATTRS_MAX && bytes <= OTHER_XATTRS_MAX_BYTES;
}

static void hash_state(const Gfs__ArchiveEntry *file, uint8_t ret_hash[ENTRY_ID_BYTES])
{
    char *text = ctl_format("%" PRIu64 " %" PRId64 " %u %u", file->size, file->attrs->mtime_ms,
                            file->attrs->mtime_extra_ns, file->attrs->mtime_sets);
    entry_make_id(text, ret_hash);
    free(text);
}

void marks_prepare(const struct run *run, Gfs__ArchiveEntry *source)
{
    entry_set_xattr(source, MARKS_XATTR, NULL, 0);
    if (!run->is_restore && entry_is_file(source) && source->size > 0 && has_room(source->attrs)) {
        uint8_t mark[ENTRY_ID_BYTES];
        hash_state(source, mark);
        memcpy(mark + HALF_BYTES, source->content_id.data, HALF_BYTES);
        entry_set_xattr(source, MARKS_XATTR, mark, sizeof mark);
    }
}

void marks_set_moment(Gfs__ArchiveEntry *top, int64_t as_of_ms)
{
    char *text = ctl_format("%" PRId64, as_of_ms);
    entry_set_xattr(top, MARKS_XATTR, text, strlen(text));
    free(text);
}

/* Earlier releases have stored 1. */
static int64_t parse_moment(char *take_text)
{
    int64_t as_of_ms = take_text != NULL ? strtoll(take_text, NULL, 10) : 0;
    free(take_text);
    return as_of_ms > 1 ? as_of_ms : 0;
}

int64_t marks_moment_of(const Gfs__ArchiveEntry *dir)
{
    return parse_moment(entry_text(entry_xattr(dir, MARKS_XATTR)));
}

int64_t marks_moment(const struct tree *tree)
{
    return parse_moment(tree_find_xattr(tree, MARKS_XATTR));
}

bool marks_match(const struct run_pair *pair)
{
    const ProtobufCBinaryData wanted = entry_xattr(pair->source, MARKS_XATTR);
    return pair->source->size == 0 ||
           entry_compare_bytes(pair->source->content_id, pair->target->content_id) == 0 ||
           (wanted.len > 0 &&
            entry_compare_bytes(wanted, entry_xattr(pair->target, MARKS_XATTR)) == 0);
}

static bool is_written_here(const struct run *run, const Gfs__ArchiveEntry *file)
{
    const ProtobufCBinaryData mark = entry_xattr(file, MARKS_XATTR);
    uint8_t state[ENTRY_ID_BYTES];
    if (mark.len != sizeof state) {
        return run->has_marks && has_room(file->attrs);
    }
    hash_state(file, state);
    return memcmp(mark.data, state, HALF_BYTES) != 0;
}

static bool check(struct run *run, const char *path, const Gfs__ArchiveEntry *entry)
{
    if (entry_is_file(entry) && entry->size > 0 && is_written_here(run, entry)) {
        (void)ctl_fail(
            run->ctl,
            "%s: was written in the remote archive; unless its cluster has taken over, discard the "
            "change with --force",
            path);
        return false;
    }
    Gfs__ArchiveListing *listing = tree_list(&run->target, path, entry);
    bool is_copy = listing != NULL;
    for (size_t i = 0; is_copy && i < listing->n_entries; i++) {
        char *below = entry_path(path, listing->entries[i]);
        is_copy = check(run, below, listing->entries[i]);
        free(below);
    }
    entry_free(listing);
    return is_copy;
}

bool marks_check_target(struct run *run, const struct run_pair *pair)
{
    return !run->updates_standby || run->round != NULL || ctl_has(run->ctl, CTL_OPTION_OVERWRITE) ||
           pair->target == NULL || check(run, pair->to, pair->target);
}
