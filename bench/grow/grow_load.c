/*
 * Closed loops: each client has one call under way, so its latency is that of the service and not
 * of a queue in the client. "ready" and "done" on stdout each wait for a line on stdin: the caller
 * reads CPU times there, which so leave out connecting and warming up.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bench/bench_report.h"
#include "common/base/base.h"
#include "grow.h"

#define LOAD_READ_BYTES  (64u << 10)
#define LOAD_WRITE_BYTES (256u << 10)
#define LOAD_SET_FILES   16u /* "/set0" and so on, as `gfs-load fill` makes them */
#define LOAD_SET_BLOCKS  256u
#define LOAD_TIMEOUT_MS  60000u

struct load_client {
    const struct grow_options *options;
    struct gfs *fs;
    unsigned index;
    uint64_t calls;
    uint64_t random;
    struct gfs_file *files[LOAD_SET_FILES];
    char buffer[LOAD_WRITE_BYTES];
};

static enum gfs_err load_read_whole(struct load_client *self, struct gfs_file *file,
                                    uint64_t offset, size_t bytes)
{
    size_t len;
    enum gfs_err err = gfs_pread(file, offset, self->buffer, bytes, &len);
    return err == GFS_OK && len != bytes ? GFS_ERR_SHORT : err;
}

static enum gfs_err load_read(struct load_client *self)
{
    unsigned at = (self->index + self->calls) % LOAD_SET_FILES;
    uint64_t offset = bench_random(&self->random) % LOAD_SET_BLOCKS * LOAD_READ_BYTES;
    enum gfs_err err = GFS_OK;
    if (!self->files[at]) {
        char path[GROW_PATH_BYTES];
        snprintf(path, sizeof path, "/set%u", at);
        err = gfs_open(self->fs, path, GFS_OPEN_READ, NULL, &self->files[at]);
    }
    return err == GFS_OK ? load_read_whole(self, self->files[at], offset, LOAD_READ_BYTES) : err;
}

static enum gfs_err load_new_file(struct load_client *self, struct gfs_file **ret_file)
{
    const struct gfs_create_options create = {.goal = (uint32_t)self->options->goal};
    char path[GROW_PATH_BYTES];
    snprintf(path, sizeof path, "/new/%d-%u-%u", getpid(), self->index, (unsigned)self->calls);
    return gfs_open(self->fs, path, GFS_OPEN_WRITE | GFS_OPEN_CREATE, &create, ret_file);
}

static enum gfs_err load_write(struct load_client *self)
{
    enum gfs_err err = self->files[0] ? GFS_OK : load_new_file(self, &self->files[0]);
    if (err == GFS_OK)
        err = gfs_write(self->files[0], self->buffer, LOAD_WRITE_BYTES);
    return err == GFS_OK ? gfs_sync(self->files[0]) : err;
}

static enum gfs_err load_create(struct load_client *self)
{
    struct gfs_file *file;
    enum gfs_err err = load_new_file(self, &file);
    return err == GFS_OK ? gfs_close(file) : err;
}

static void load_any_path(struct load_client *self, char ret_path[GROW_PATH_BYTES])
{
    grow_path(bench_random(&self->random) % self->options->files, self->options->files, ret_path);
}

static enum gfs_err load_stat(struct load_client *self)
{
    char path[GROW_PATH_BYTES];
    struct gfs_attr attr;
    load_any_path(self, path);
    return gfs_stat(self->fs, path, &attr);
}

static enum gfs_err load_fetch(struct load_client *self)
{
    char path[GROW_PATH_BYTES];
    struct gfs_file *file;
    load_any_path(self, path);
    enum gfs_err err = gfs_open(self->fs, path, GFS_OPEN_READ, NULL, &file);
    if (err != GFS_OK)
        return err;
    err = load_read_whole(self, file, 0, GROW_FILE_BYTES);
    enum gfs_err closed = gfs_close(file);
    return err == GFS_OK ? closed : err;
}

static const struct load_kind {
    const char *name;
    enum gfs_err (*call)(struct load_client *self);
    uint32_t bytes;
    uint32_t warm_calls; /* of each client: its files, connections and databases are open then */
} load_kinds[] = {
    {"read", load_read, LOAD_READ_BYTES, 2 * LOAD_SET_FILES},
    {"write", load_write, LOAD_WRITE_BYTES, 1},
    {"create", load_create, 0, 1},
    {"stat", load_stat, 0, 1},
    {"fetch", load_fetch, GROW_FILE_BYTES, 500},
};

struct load {
    const struct load_kind *kind;
    struct load_client *clients;
    double until_s; /* 0 while warming up */
};

static void load_run(struct bench_client *client)
{
    const struct load *load = client->arg;
    struct load_client *self = &load->clients[client->index];
    double now_s = bench_now_s();
    while (client->ops == 0 || now_s < load->until_s || self->calls < load->kind->warm_calls) {
        double began_s = now_s;
        if (load->kind->call(self) != GFS_OK) {
            bench_client_fail(client, load->kind->name);
            return;
        }
        now_s = bench_now_s();
        bench_samples_add(&client->samples, now_s - began_s);
        self->calls++;
        client->ops++;
    }
}

static void load_close(struct bench_client *client)
{
    const struct load *load = client->arg;
    struct gfs_file **files = load->clients[client->index].files;
    for (unsigned i = 0; i < LOAD_SET_FILES; i++)
        if (files[i] && gfs_close(files[i]) != GFS_OK)
            bench_client_fail(client, "close");
}

static bool load_pause(const char *word)
{
    char line[16];
    puts(word);
    fflush(stdout);
    return fgets(line, sizeof line, stdin) || bench_fail("no line on stdin after \"%s\"", word);
}

static bool load_measure(struct load *load, struct bench_clients *clients, uint64_t run_ms,
                         cJSON *report)
{
    struct bench_samples samples = {0};
    double seconds;
    if (!bench_clients_run(clients, load_run, load, NULL, NULL, &seconds) || !load_pause("ready"))
        return false;
    /* Among hundreds of threads the one that starts them may see the clock late. */
    double began_s = bench_now_s();
    load->until_s = began_s + (double)run_ms / 1000;
    if (!bench_clients_run(clients, load_run, load, NULL, NULL, &seconds))
        return false;
    bench_report_number(report, "seconds", bench_now_s() - began_s);
    if (!load_pause("done"))
        return false;
    bench_report_number(report, "calls", (double)bench_clients_ops(clients));
    bench_report_number(report, "call_bytes", load->kind->bytes);
    bench_clients_samples(clients, &samples);
    bench_report_latency(report, &samples);
    bench_samples_release(&samples);
    return true;
}

bool grow_load(const char *name, const struct grow_options *options, cJSON *report)
{
    const struct bench bench = {.options.timeout_ms = LOAD_TIMEOUT_MS};
    struct load load = {0};
    struct bench_clients clients;
    double seconds;
    for (size_t i = 0; i < sizeof load_kinds / sizeof *load_kinds; i++)
        if (!strcmp(load_kinds[i].name, name))
            load.kind = &load_kinds[i];
    if (!load.kind)
        return bench_fail("unknown command \"%s\"; see gfs-grow --help", name);
    if (!bench_clients_open(&clients, &bench, options->master, (unsigned)options->clients))
        return false;
    load.clients = need_memory(clients.count * sizeof *load.clients);
    for (unsigned i = 0; i < clients.count; i++) {
        struct load_client *self = &load.clients[i];
        *self = (struct load_client){.options = options, .fs = clients.items[i].fs, .index = i};
        bench_fill(&self->random, sizeof self->random, (uint64_t)getpid() << 16 | i);
        bench_fill(self->buffer, sizeof self->buffer, i + 1);
    }
    bool ok = load_measure(&load, &clients, options->run_ms, report);
    ok = bench_clients_run(&clients, load_close, &load, NULL, NULL, &seconds) && ok;
    bench_clients_close(&clients);
    free(load.clients);
    return ok;
}
