/* rebuild_facts: the newest fact for each key, in a temporary database next to the one being built.
 * Floor 6. Private to master/cluster/rebuild; blocks. */
#ifndef MASTER_REBUILD_FACTS_H
#define MASTER_REBUILD_FACTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "master/cluster/copies/copies.h"
#include "rebuild.pb-c.h"

struct rebuild_facts;

/* Starts empty; removes any leftover database. */
enum gfs_err rebuild_facts_new(const char *data_dir,
                               struct rebuild_facts **ret_facts) GFS_MUST_CHECK;
/* Removes it from the disk. NULL is fine. */
void rebuild_facts_free(struct rebuild_facts *facts);
/* Adds a server's facts; `teller` is the caller's number for the server. */
enum gfs_err rebuild_facts_add(struct rebuild_facts *facts, uint16_t teller, Gfs__Fact *const *list,
                               size_t count) GFS_MUST_CHECK;
/* Likewise, but only those that open under the seal or, if that is NULL, have none. */
enum gfs_err rebuild_facts_add_proven(struct rebuild_facts *facts, struct seal *seal,
                                      uint16_t teller, const Gfs__FactsReply *told,
                                      size_t *ret_count) GFS_MUST_CHECK;
uint64_t rebuild_facts_highest_stamp(const struct rebuild_facts *facts);

struct rebuild_fact {
    const uint8_t *key;
    size_t key_bytes;
    const uint8_t *value;
    size_t value_bytes;
    uint64_t stamp;
    uint16_t tellers[EXPORT_COPIES]; /* servers with a copy of this key, of any age */
    uint8_t teller_count;
    uint64_t number; /* in the order of keys, the same each time */
};
/* Calls it with all facts of keys that are there, in order of keys, until it fails. */
typedef enum gfs_err rebuild_fact_fn(void *arg, const struct rebuild_fact *fact);
enum gfs_err rebuild_facts_each(struct rebuild_facts *facts, rebuild_fact_fn *fn,
                                void *arg) GFS_MUST_CHECK;

#endif
