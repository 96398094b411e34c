#include "tree.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

bool tally_begin(struct tally *tally, const struct ctl *ctl, const char *name, jobs_fn *fn,
                 void *arg)
{
    pthread_mutex_init(&tally->lock, NULL);
    progress_begin(&tally->progress, ctl->shows_progress, name, UINT64_MAX);
    tally->jobs = jobs_new(fn, arg);
    if (tally->jobs == NULL) {
        (void)ctl_fail(ctl, "cannot start threads: %s", strerror(errno));
    }
    return tally->jobs != NULL;
}

void tally_add_bytes(struct tally *tally, uint64_t bytes)
{
    pthread_mutex_lock(&tally->lock);
    tally->bytes += bytes;
    progress_update(&tally->progress, tally->bytes);
    pthread_mutex_unlock(&tally->lock);
}

void tally_say(const struct ctl *ctl, const char *action, const char *path)
{
    if (!ctl->json) {
        flockfile(stdout);
        printf("%s ", action);
        out_name_line(ctl, path);
        funlockfile(stdout);
    }
}

cJSON *tally_json(const struct tally *tally, const char *path, bool with_removed)
{
    cJSON *object = out_object();
    out_add_text(object, "path", path);
    out_add_u64(object, "files", tally->counts[TALLY_COPIED]);
    out_add_u64(object, "size", tally->bytes);
    out_add_u64(object, "unchanged", tally->counts[TALLY_UNCHANGED]);
    if (with_removed) {
        out_add_u64(object, "removed", tally->counts[TALLY_REMOVED]);
    }
    out_add_u64(object, "failed", tally->counts[TALLY_FAILED]);
    out_add_u64(object, "directories", tally->directories);
    return object;
}

static void print_count(uint64_t count, const char *text)
{
    if (count > 0) {
        printf("; %" PRIu64 " %s", count, text);
    }
}

void tally_print(const struct tally *tally, bool is_dry, bool with_size)
{
    printf("%s in %s %s", OUT_COUNT(tally->counts[TALLY_COPIED], "file"),
           OUT_COUNT(tally->directories, "directory"), is_dry ? "to be copied" : "copied");
    if (with_size) {
        printf(", %s", OUT_SIZE(tally->bytes));
    }
    print_count(tally->counts[TALLY_UNCHANGED], "already up to date");
    print_count(tally->counts[TALLY_REMOVED], is_dry ? "to be removed" : "removed");
    print_count(tally->counts[TALLY_FAILED], "not copied");
}
