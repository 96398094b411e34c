/* compare: scrub --compare. Walks a tree and has the master compare several chunks at once. */
#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/lookup/lookup.h"
#include "client/gfsctl/tree/tree.h"
#include "files.h"
#include "gfs_coding.h"

#define RESULTS (GFS_COMPARE_CHANGING + 1)

static const char *const RESULT_NAMES[RESULTS] = {
    [GFS_COMPARE_EQUAL] = "equal",         [GFS_COMPARE_REPAIRED] = "repaired",
    [GFS_COMPARE_DIFFERENT] = "different", [GFS_COMPARE_INCOMPLETE] = "incomplete",
    [GFS_COMPARE_CHANGING] = "changing",
};

struct run {
    const struct ctl *ctl;
    struct jobs *jobs;
    pthread_mutex_t lock; /* for stdout and all below */
    uint64_t counts[RESULTS];
    uint64_t single; /* equal chunks that have only one replica */
    void *reasons;   /* the reasons for incomplete chunks that were shown */
    cJSON *findings;
    bool failed;
    atomic_bool given_up;
};

struct chunk_job {
    char *path;
    uint32_t index;
    uint64_t handle;
    bool is_coded;
};

/* ---- findings ---- */

static const char *reason_text(uint32_t error)
{
    switch (error) {
    case GFS_ERR_CONN:
        return "the chunkserver is down";
    case GFS_ERR_UNSUPPORTED:
        return "the chunkserver is too old; upgrade it";
    case GFS_ERR_CORRUPT:
        return "the replica is corrupt, and its repair has begun";
    default:
        return gfs_err_text((enum gfs_err)error);
    }
}

static bool note_reason(struct run *run, char *take_text)
{
    bool is_new = !seen_before(&run->reasons, take_text, strlen(take_text));
    free(take_text);
    return is_new;
}

/* A server that is down would otherwise fill the output with all of its chunks. */
static bool has_new_reason(struct run *run, const struct gfs_comparison *comparison)
{
    bool has_error = false;
    bool is_new = false;
    for (uint32_t i = 0; i < comparison->replica_count; i++) {
        if (comparison->errors[i] != GFS_OK) {
            has_error = true;
            is_new |=
                note_reason(run, ctl_format("%s %u", comparison->addrs[i], comparison->errors[i]));
        }
    }
    return has_error ? is_new : note_reason(run, ctl_format("unreported"));
}

static void add_finding(struct run *run, const struct chunk_job *job,
                        const struct gfs_comparison *comparison)
{
    cJSON *object = out_append_object(run->findings);
    out_add_text(object, "path", job->path);
    out_add_u64(object, "index", job->index);
    out_add_id(object, "handle", job->handle);
    out_add_text(object, "result", RESULT_NAMES[comparison->result]);
    cJSON *replicas = out_add_array(object, "replicas");
    for (uint32_t i = 0; i < comparison->replica_count; i++) {
        cJSON *item = out_append_object(replicas);
        out_add_text(item, "addr", comparison->addrs[i]);
        if (comparison->errors[i] != GFS_OK) {
            out_add_text(item, "error", reason_text(comparison->errors[i]));
        } else {
            out_add_text(item, "content", (char[]){(char)('A' + comparison->contents[i]), '\0'});
        }
    }
}

static void print_finding(const struct run *run, const struct chunk_job *job,
                          const struct gfs_comparison *comparison)
{
    static const char *const TEXTS[RESULTS] = {
        [GFS_COMPARE_REPAIRED] = "replicas differed; repaired from the majority",
        [GFS_COMPARE_DIFFERENT] = "replicas differ; not repaired",
        [GFS_COMPARE_INCOMPLETE] = "a replica is unavailable; more such chunks are only counted",
        [GFS_COMPARE_CHANGING] = "not compared, because it kept changing",
    };
    out_name(run->ctl, job->path);
    printf(": chunk %u (%016" PRIx64 "): %s\n", job->index, job->handle,
           comparison->result == GFS_COMPARE_CHANGING && job->is_coded
               ? "it was changed since it was coded; its overlay is not compared"
               : TEXTS[comparison->result]);
    bool has_error = false;
    for (uint32_t i = 0; i < comparison->replica_count; i++) {
        if (comparison->errors[i] != GFS_OK) {
            has_error = true;
            printf("  %s  not compared: %s\n", OUT_SAFE(comparison->addrs[i]),
                   reason_text(comparison->errors[i]));
        } else if (comparison->result != GFS_COMPARE_CHANGING) {
            printf("  %s  content %c\n", OUT_SAFE(comparison->addrs[i]),
                   (char)('A' + comparison->contents[i]));
        }
    }
    if (comparison->result == GFS_COMPARE_INCOMPLETE && !has_error && job->is_coded) {
        puts("  it is coded, and one of its parts or replicas is unavailable; see gfsctl stat");
    } else if (comparison->result == GFS_COMPARE_INCOMPLETE && !has_error) {
        puts(comparison->replica_count == 0
                 ? "  no chunkserver has reported a current replica"
                 : "  a chunkserver that may hold another replica has not reported since the "
                   "master started; see gfsctl servers");
    }
    (void)fflush(stdout);
}

static void record(struct run *run, const struct chunk_job *job,
                   const struct gfs_comparison *comparison)
{
    run->counts[comparison->result]++;
    if (comparison->result == GFS_COMPARE_EQUAL) {
        run->single += comparison->replica_count == 1;
        return;
    }
    if (comparison->result == GFS_COMPARE_INCOMPLETE && !has_new_reason(run, comparison)) {
        return;
    }
    if (run->ctl->json) {
        add_finding(run, job, comparison);
    } else {
        print_finding(run, job, comparison);
    }
}

/* ---- the walk ---- */

static bool is_over(const struct run *run)
{
    return atomic_load(&run->given_up) || ctl_is_over(run->ctl);
}

/* Files and directories that were removed meanwhile are no failure. */
static void note_failure(struct run *run, enum gfs_err err, bool ends_run)
{
    if (err == GFS_ERR_NOT_FOUND || err == GFS_ERR_STALE_HANDLE) {
        return;
    }
    pthread_mutex_lock(&run->lock);
    if (!is_over(run)) {
        ctl_fail_gfs(run->ctl, err, err == GFS_ERR_UNSUPPORTED ? "upgrade the masters" : NULL);
    }
    run->failed = true;
    if (ends_run || gfs_err_class(err) == GFS_ERR_CLASS_RETRY) {
        atomic_store(&run->given_up, true);
    }
    pthread_mutex_unlock(&run->lock);
}

static void compare_chunk(void *arg, unsigned worker, void *take_job)
{
    struct run *run = arg;
    struct chunk_job *job = take_job;
    if (!is_over(run)) {
        struct gfs_comparison comparison;
        enum gfs_err err =
            gfs_compare_chunk(run->ctl->fs, job->handle, &comparison, sizeof comparison);
        if (err == GFS_OK) {
            pthread_mutex_lock(&run->lock);
            record(run, job, &comparison);
            pthread_mutex_unlock(&run->lock);
        } else {
            note_failure(run, err, true);
        }
    }
    free(job->path);
    free(job);
}

static void visit_file(struct run *run, const char *path)
{
    struct gfs_layout *layouts = NULL;
    size_t count = 0;
    enum gfs_err err = gfs_layouts(run->ctl->fs, path, &layouts, sizeof *layouts, &count);
    if (err != GFS_OK) {
        note_failure(run, err, false);
        return;
    }
    for (size_t i = 0; i < count && !is_over(run); i++) {
        const struct gfs_chunk_info *chunk = &layouts[i].chunk;
        if (chunk->handle != 0 && chunk->length_bytes > 0) {
            struct chunk_job *job = ctl_alloc(sizeof *job);
            *job = (struct chunk_job){ctl_escape(path, false), chunk->index, chunk->handle,
                                      layouts[i].part_count > 0};
            jobs_add(run->jobs, job);
        }
    }
    gfs_free(layouts);
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the longest path */
static void visit(struct run *run, const char *path, const struct gfs_attr *attr)
{
    if (attr->type != GFS_TYPE_DIR) {
        if (out_type_letter(attr) == 'f' && attr->size_bytes > 0) {
            visit_file(run, path);
        }
        return;
    }
    struct entries entries = entries_open(run->ctl->fs, path);
    while (!is_over(run) && entries_next(&entries)) {
        visit(run, entries.path, &entries.entry.attr);
    }
    enum gfs_err err = entries_close(&entries);
    if (err != GFS_OK) {
        note_failure(run, err, false);
    }
}

/* ---- the summary ---- */

static void print_summary(const struct run *run, const char *path)
{
    uint64_t chunks = 0;
    for (int result = GFS_COMPARE_EQUAL; result < RESULTS; result++) {
        chunks += run->counts[result];
    }
    if (run->ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "path", path);
        out_add_u64(object, "chunks", chunks);
        for (int result = GFS_COMPARE_EQUAL; result < RESULTS; result++) {
            out_add_u64(object, RESULT_NAMES[result], run->counts[result]);
        }
        out_add_u64(object, "single", run->single);
        out_add(object, "findings", run->findings);
        out_json(object);
        return;
    }
    out_name(run->ctl, path);
    printf(": %s, %" PRIu64 " equal", OUT_COUNT(chunks, "chunk"), run->counts[GFS_COMPARE_EQUAL]);
    if (run->single > 0) {
        printf(" (%" PRIu64 " with only one replica)", run->single);
    }
    printf(", %" PRIu64 " repaired, %" PRIu64 " different, %" PRIu64 " not fully compared\n",
           run->counts[GFS_COMPARE_REPAIRED], run->counts[GFS_COMPARE_DIFFERENT],
           run->counts[GFS_COMPARE_INCOMPLETE] + run->counts[GFS_COMPARE_CHANGING]);
}

static enum ctl_exit advise(const struct run *run, const char *path)
{
    uint64_t unfinished = run->counts[GFS_COMPARE_INCOMPLETE] + run->counts[GFS_COMPARE_CHANGING];
    if (run->counts[GFS_COMPARE_DIFFERENT] > 0) {
        return ctl_fail(run->ctl,
                        "%s: replicas differ in %s; if a chunkserver was unavailable, repeat the "
                        "command when it is back; without a majority (copies made by repair do not "
                        "count), replace the file from a "
                        "backup, or read each version with GFS_NEAR=ADDR:PORT gfsctl get",
                        path, OUT_COUNT(run->counts[GFS_COMPARE_DIFFERENT], "chunk"));
    }
    if (unfinished > 0) {
        return ctl_fail(run->ctl,
                        "%s: %s not fully compared; repeat the command when all chunkservers are "
                        "up and upgraded, and the files are at rest; see gfsctl servers",
                        path, OUT_COUNT(unfinished, "chunk"));
    }
    return run->failed ? CTL_FAILED : CTL_OK;
}

enum ctl_exit compare_run(struct ctl *ctl)
{
    const char *path = ctl->arg_count > 0 ? ctl->args[0] : "/";
    struct run run = {.ctl = ctl, .lock = PTHREAD_MUTEX_INITIALIZER};
    struct gfs_attr attr;
    char *real = links_follow(ctl, path);
    if (!real) {
        return CTL_FAILED;
    }
    enum gfs_err err = gfs_stat(ctl->fs, real, &attr);
    run.jobs = err == GFS_OK ? jobs_new(compare_chunk, &run) : NULL;
    if (!run.jobs) {
        enum ctl_exit result = err != GFS_OK
                                   ? ctl_fail_gfs(ctl, err, NULL)
                                   : ctl_fail(ctl, "cannot start threads: %s", strerror(errno));
        free(real);
        return result;
    }
    run.findings = ctl->json ? out_array() : NULL;
    visit(&run, real, &attr);
    jobs_end(run.jobs);
    free(real);
    tdestroy(run.reasons, free);
    if (is_over(&run)) {
        cJSON_Delete(run.findings);
        return CTL_FAILED;
    }
    if (!ctl->json && attr.type == GFS_TYPE_DIR) {
        puts("the trash is skipped: compare a file after gfsctl undelete");
    }
    print_summary(&run, path);
    (void)fflush(stdout);
    return advise(&run, path);
}
