#include "drill_load.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "client/gfsctl/core/core.h"

#define DRILL_LOAD_PAUSE_MS 10

void drill_load_path(int i, char ret_path[32])
{
    snprintf(ret_path, 32, "/drill/file%d", i);
}

/* What generation n of file i holds. */
static void load_fill(uint8_t *data, int i, uint32_t generation)
{
    uint64_t x = (uint64_t)i << 32 | generation;
    for (size_t at = 0; at < DRILL_LOAD_FILE_BYTES; at += sizeof x) {
        x = x * 6364136223846793005u + 1442695040888963407u;
        memcpy(data + at, &x, sizeof x);
    }
}

static void count_add(struct drill_load *load, struct drill_load_count *count, enum gfs_err err,
                      uint64_t took_ms)
{
    pthread_mutex_lock(&load->lock);
    count->done++;
    if (err != GFS_OK && count->failed++ == 0)
        snprintf(count->error, sizeof count->error, "%s", gfs_last_error());
    if (took_ms > count->longest_ms)
        count->longest_ms = took_ms;
    pthread_mutex_unlock(&load->lock);
}

static enum gfs_err load_store(struct drill_load *load, const char *path, const uint8_t *data)
{
    struct gfs_file *file;
    const struct gfs_create_options opts = {.goal = DRILL_LOAD_GOAL, .chunk_size_bytes = 1u << 20};
    enum gfs_err err =
        gfs_open(load->fs, path, GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_ATOMIC, &opts, &file);
    if (err != GFS_OK)
        return err;
    err = gfs_write(file, data, DRILL_LOAD_FILE_BYTES);
    if (err == GFS_OK)
        return gfs_close(file);
    gfs_abandon(file);
    return err;
}

static enum gfs_err load_write_one(struct drill_load *load, int i, uint8_t *data)
{
    char path[32];
    pthread_mutex_lock(&load->lock);
    uint32_t generation = ++load->files[i].tried;
    pthread_mutex_unlock(&load->lock);
    drill_load_path(i, path);
    load_fill(data, i, generation);
    uint64_t began_ms = progress_now_ms();
    enum gfs_err err = load_store(load, path, data);
    count_add(load, &load->writes, err, progress_now_ms() - began_ms);
    pthread_mutex_lock(&load->lock);
    if (err == GFS_OK)
        load->files[i].acknowledged = generation;
    pthread_mutex_unlock(&load->lock);
    return err;
}

static enum gfs_err load_fetch(struct drill_load *load, int i, uint8_t *data, size_t *ret_bytes)
{
    char path[32];
    struct gfs_file *file;
    drill_load_path(i, path);
    enum gfs_err err = gfs_open(load->fs, path, GFS_OPEN_READ, NULL, &file);
    if (err != GFS_OK)
        return err;
    err = gfs_pread(file, 0, data, DRILL_LOAD_FILE_BYTES, ret_bytes);
    gfs_abandon(file);
    return err;
}

/* A read must return the generation acknowledged before it, or a later one tried by its end. */
static void load_read_one(struct drill_load *load, int i, uint8_t *data, uint8_t *wanted)
{
    size_t bytes = 0;
    pthread_mutex_lock(&load->lock);
    uint32_t first = load->files[i].acknowledged;
    pthread_mutex_unlock(&load->lock);
    if (first == 0)
        return;
    uint64_t began_ms = progress_now_ms();
    enum gfs_err err = load_fetch(load, i, data, &bytes);
    if (err == GFS_ERR_STALE_HANDLE) /* replaced between the open and the read: that is right */
        return;
    count_add(load, &load->reads, err, progress_now_ms() - began_ms);
    if (err != GFS_OK)
        return;
    pthread_mutex_lock(&load->lock);
    uint32_t last = load->files[i].tried;
    pthread_mutex_unlock(&load->lock);
    bool right = false;
    for (uint32_t n = first; n <= last && !right; n++) {
        load_fill(wanted, i, n);
        right = bytes == DRILL_LOAD_FILE_BYTES && memcmp(data, wanted, bytes) == 0;
    }
    pthread_mutex_lock(&load->lock);
    load->reads.wrong += !right;
    pthread_mutex_unlock(&load->lock);
}

static bool load_goes_on(struct drill_load *load)
{
    struct timespec pause = {.tv_nsec = DRILL_LOAD_PAUSE_MS * 1000000L};
    nanosleep(&pause, NULL);
    return !load->stop && !interrupt_pending();
}

static void *load_writer(void *arg)
{
    struct drill_load *load = arg;
    uint8_t *data = ctl_alloc(DRILL_LOAD_FILE_BYTES);
    for (int i = DRILL_LOAD_STILL; load_goes_on(load);) {
        enum gfs_err err = load_write_one(load, i, data);
        (void)err; /* counted */
        i = i + 1 < DRILL_LOAD_FILES ? i + 1 : DRILL_LOAD_STILL;
    }
    free(data);
    return NULL;
}

static void *load_reader(void *arg)
{
    struct drill_load *load = arg;
    uint8_t *data = ctl_alloc(DRILL_LOAD_FILE_BYTES), *wanted = ctl_alloc(DRILL_LOAD_FILE_BYTES);
    for (int i = 0; load_goes_on(load); i = (i + 7) % DRILL_LOAD_FILES)
        load_read_one(load, i, data, wanted);
    free(data);
    free(wanted);
    return NULL;
}

enum ctl_exit drill_load_start(struct drill_load *load, struct drill_cluster *cluster)
{
    *load = (struct drill_load){.fs = cluster->fs};
    pthread_mutex_init(&load->lock, NULL);
    enum gfs_err err = gfs_mkdir(load->fs, "/drill", 0, true);
    uint8_t *data = ctl_alloc(DRILL_LOAD_FILE_BYTES);
    for (int i = 0; i < DRILL_LOAD_FILES && err == GFS_OK && !interrupt_pending(); i++)
        err = load_write_one(load, i, data);
    free(data);
    if (err != GFS_OK)
        return ctl_fail_gfs(cluster->ctl, err, NULL);
    if (pthread_create(&load->writer, NULL, load_writer, load) != 0)
        return ctl_fail(cluster->ctl, "no thread can be made");
    if (pthread_create(&load->reader, NULL, load_reader, load) != 0) {
        load->stop = true;
        pthread_join(load->writer, NULL);
        return ctl_fail(cluster->ctl, "no thread can be made");
    }
    load->running = true;
    return CTL_OK;
}

void drill_load_more(struct drill_load *load, uint64_t count, struct drill_load_goal *ret_goal)
{
    pthread_mutex_lock(&load->lock);
    *ret_goal = (struct drill_load_goal){load, load->writes.done + count, load->reads.done + count};
    pthread_mutex_unlock(&load->lock);
}

bool drill_load_reached(struct drill_cluster *cluster, void *arg)
{
    const struct drill_load_goal *goal = arg;
    pthread_mutex_lock(&goal->load->lock);
    bool reached = goal->load->writes.done >= goal->writes && goal->load->reads.done >= goal->reads;
    pthread_mutex_unlock(&goal->load->lock);
    return reached;
}

void drill_load_stop(struct drill_load *load)
{
    if (!load->running)
        return;
    load->stop = true;
    pthread_join(load->writer, NULL);
    pthread_join(load->reader, NULL);
    load->running = false;
}

static void count_expect(const struct drill_load_count *count, const char *what,
                         struct drill_report *report)
{
    drill_expect(report, count->failed == 0,
                 "%s went on: %" PRIu64 " done, %" PRIu64 " failed, the longest took %.1f s%s%s",
                 what, count->done, count->failed, (double)count->longest_ms / 1000,
                 count->failed ? ": " : "", count->error);
}

void drill_load_finish(struct drill_load *load, struct drill_report *report)
{
    drill_load_stop(load);
    if (interrupt_pending())
        return;
    count_expect(&load->writes, "writes", report);
    count_expect(&load->reads, "reads", report);
    drill_load_check(load, report);
}

void drill_load_check(struct drill_load *load, struct drill_report *report)
{
    load->reads = (struct drill_load_count){.wrong = load->reads.wrong};
    uint8_t *data = ctl_alloc(DRILL_LOAD_FILE_BYTES), *wanted = ctl_alloc(DRILL_LOAD_FILE_BYTES);
    for (int i = 0; i < DRILL_LOAD_FILES && !interrupt_pending(); i++)
        load_read_one(load, i, data, wanted);
    free(data);
    free(wanted);
    uint64_t right = load->reads.done - load->reads.failed;
    drill_expect(report, right == DRILL_LOAD_FILES && load->reads.wrong == 0,
                 "everything that was acknowledged is there: %" PRIu64 " of %d files read, %" PRIu64
                 " reads of wrong bytes%s%s",
                 right, DRILL_LOAD_FILES, load->reads.wrong, load->reads.failed ? ": " : "",
                 load->reads.error);
}

uint64_t drill_load_longest_ms(struct drill_load *load)
{
    pthread_mutex_lock(&load->lock);
    uint64_t reads_ms = load->reads.longest_ms, writes_ms = load->writes.longest_ms;
    pthread_mutex_unlock(&load->lock);
    return reads_ms > writes_ms ? reads_ms : writes_ms;
}

void drill_load_content(const struct drill_load *load, int i, uint8_t *ret_data)
{
    load_fill(ret_data, i, load->files[i].acknowledged);
}
