/*
 * drill_load: what users do meanwhile. One thread stores small files, replacing all but the first
 * DRILL_LOAD_STILL of them round and round, one reads files that were stored, and compares every
 * byte. What was acknowledged is remembered, so that in the end all of it can be asked for.
 */
#ifndef GFSCTL_DRILL_LOAD_H
#define GFSCTL_DRILL_LOAD_H

#include <pthread.h>

#include "drill_cluster.h"
#include "drill_report.h"

#define DRILL_LOAD_GOAL       3U
#define DRILL_LOAD_FILES      60
#define DRILL_LOAD_STILL      20 /* stay as they were first stored */
#define DRILL_LOAD_FILE_BYTES (96u << 10)

struct drill_load_count {
    uint64_t done;
    uint64_t failed;
    uint64_t wrong; /* other bytes than were stored */
    uint64_t longest_ms;
    char error[256]; /* the first */
};

struct drill_load {
    struct gfs *fs;
    pthread_t writer, reader;
    bool running;
    atomic_bool stop;

    pthread_mutex_t lock; /* of the rest */
    struct {
        uint32_t acknowledged; /* the generation that is stored for sure; 0: none */
        uint32_t tried;        /* the latest that may be stored */
    } files[DRILL_LOAD_FILES];
    struct drill_load_count writes, reads;
};

/* Stores every file once, then goes on in the background. */
enum ctl_exit drill_load_start(struct drill_load *load, struct drill_cluster *cluster);
/* Target counts of writes and reads, for drill_wait. */
struct drill_load_goal {
    struct drill_load *load;
    uint64_t writes, reads;
};
void drill_load_more(struct drill_load *load, uint64_t count, struct drill_load_goal *ret_goal);
bool drill_load_reached(struct drill_cluster *cluster, void *arg); /* struct drill_load_goal * */
/* Stops, and states the expectations: nothing failed, no byte was wrong, all that was acknowledged
 * is there. */
void drill_load_finish(struct drill_load *load, struct drill_report *report);
/* Checks that all acknowledged data is there. The load must be stopped. */
void drill_load_check(struct drill_load *load, struct drill_report *report);
uint64_t drill_load_longest_ms(struct drill_load *load); /* of any operation so far */
/* The content of file i, DRILL_LOAD_FILE_BYTES long. The load must be stopped. */
void drill_load_content(const struct drill_load *load, int i, uint8_t *ret_data);
/* Stops the load without checking anything. Harmless if it is not running. */
void drill_load_stop(struct drill_load *load);
/* The path of file i. */
void drill_load_path(int i, char ret_path[32]);

#endif
