/* gfs-grow: the parts of bench/growth and bench/scale for which Python is too slow. Each command
 * adds its results to `report`, or returns false and has said why. */
#ifndef BENCH_GROW_H
#define BENCH_GROW_H

#include "bench/bench.h"

#define GROW_PATH_BYTES 64
#define GROW_FILE_BYTES 1024u

struct grow_options {
#define OPT(name, type, default_text, min, max, unit, help) CONFIG_FIELD_##type name;
#include "grow_options.tbl"
#undef OPT
};

/* grow_fill.c: data directories, written by the daemons' own code without a cluster. File i has the
 * chunk with handle i + 1. */
uint64_t grow_dirs(uint64_t files);
void grow_path(uint64_t file, uint64_t files, char ret_path[GROW_PATH_BYTES]);
bool grow_names(const struct grow_options *options, cJSON *report);
bool grow_chunks(const struct grow_options *options, cJSON *report);

/* grow_disk.c */
bool grow_disk_fill(const struct grow_options *options, cJSON *report);
bool grow_disk_read(const struct grow_options *options, cJSON *report);

/* grow_load.c */
bool grow_load(const char *name, const struct grow_options *options, cJSON *report);

/* play_mounts.c: runs until SIGTERM, and prints a line of JSON every second. */
bool play_mounts(const struct grow_options *options);

/* play_servers.c: likewise. play_tree.c: the files whose chunks they have. */
bool play_servers(const struct grow_options *options);
bool play_tree(const struct grow_options *options);

#endif
