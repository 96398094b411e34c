/*
 * kv_totals: what LevelDB says of the databases that are open, summed up for monitoring. A
 * database's writer polls it now and then, so no other thread touches it and reading the sums is
 * cheap. Floor 4.
 */
#include "kv_totals.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#define MB 1048576.0 /* LevelDB's */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct kv_totals totals;

/* Lines of "leveldb.stats": level, files, MB, seconds of merging, MB read by it, MB written. */
void kv_totals_parse(const char *stats, struct kv_totals *ret_of)
{
    *ret_of = (struct kv_totals){0};
    for (const char *line = stats; line; line = strchr(line, '\n')) {
        double level, files, size, seconds, read, written;

        line += *line == '\n';
        if (sscanf(line, "%lf %lf %lf %lf %lf %lf", &level, &files, &size, &seconds, &read,
                   &written) != 6)
            continue;
        ret_of->tables += files;
        ret_of->table_bytes += size * MB;
        ret_of->merge_seconds += seconds;
        ret_of->merge_written_bytes += written * MB;
    }
}

void kv_totals_change(const struct kv_totals *before, const struct kv_totals *now)
{
    pthread_mutex_lock(&lock);
    totals.tables += now->tables - before->tables;
    totals.table_bytes += now->table_bytes - before->table_bytes;
    totals.memory_bytes += now->memory_bytes - before->memory_bytes;
    totals.merge_seconds += now->merge_seconds - before->merge_seconds;
    totals.merge_written_bytes += now->merge_written_bytes - before->merge_written_bytes;
    pthread_mutex_unlock(&lock);
}

void kv_totals_get(struct kv_totals *ret_totals)
{
    pthread_mutex_lock(&lock);
    *ret_totals = totals;
    pthread_mutex_unlock(&lock);
}
