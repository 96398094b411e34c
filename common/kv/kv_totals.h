/* kv_totals: what LevelDB says of its databases, summed up for monitoring. Floor 4. */
#ifndef COMMON_KV_TOTALS_H
#define COMMON_KV_TOTALS_H

/* Sums over the process's open databases, some seconds old; a database's figures are refreshed only
 * when it is written to. Never blocks for long. */
struct kv_totals {
    double tables;
    double table_bytes;
    double memory_bytes;        /* write buffers, and blocks kept of tables */
    double merge_seconds;       /* since the process began */
    double merge_written_bytes; /* likewise */
};
void kv_totals_get(struct kv_totals *ret_totals);

/* ---- for kv.c ---- */
void kv_totals_parse(const char *stats, struct kv_totals *ret_of);
/* Replaces one database's share of the sums: `before` by `now`. */
void kv_totals_change(const struct kv_totals *before, const struct kv_totals *now);

#endif
