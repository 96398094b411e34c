/* facts_db: facts on the disk. Floor 6. Private to chunkserver/facts; blocks; one caller at a time.
 */
#ifndef CHUNKSERVER_FACTS_DB_H
#define CHUNKSERVER_FACTS_DB_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "rebuild.pb-c.h"

#define FACTS_KEY_MAX_BYTES   1024u
#define FACTS_VALUE_MAX_BYTES (64u << 10)
#define FACTS_PAGE_BYTES      (512u << 10)
#define FACTS_PAGE_COUNT      4000u

struct facts_db;

/* A damaged database is recreated empty: the master sends its facts again. */
enum gfs_err facts_db_open(const char *path, struct facts_db **ret_db) GFS_MUST_CHECK;
void facts_db_close(struct facts_db *db);
/* After a call that failed, nothing else may be called before this has succeeded: the disk may have
 * been full, and LevelDB cannot go on without being opened anew. */
enum gfs_err facts_db_mend(struct facts_db *db) GFS_MUST_CHECK;
/* The stamp under which the last pass ended, 0: none. */
uint64_t facts_db_pass(const struct facts_db *db);
/* As in TellRequest, of the last write. */
struct facts_progress {
    uint64_t serial;
    uint64_t position;
};
struct facts_progress facts_db_progress(const struct facts_db *db);
/* Stores `facts` and removes `moved`, each unless a newer one has its key; durable on return.
 * INVAL. */
enum gfs_err facts_db_apply(struct facts_db *db, const Gfs__TellRequest *msg) GFS_MUST_CHECK;
enum gfs_err facts_db_end_pass(struct facts_db *db, uint64_t pass) GFS_MUST_CHECK;
/* Removes one batch of facts with stamps older than `pass`, starting after the key *at. Sets *at to
 * where the next call resumes; empty at the end. */
struct facts_key {
    uint8_t data[FACTS_KEY_MAX_BYTES];
    size_t len_bytes;
};
enum gfs_err facts_db_drop(struct facts_db *db, uint64_t pass, struct facts_key *at) GFS_MUST_CHECK;

/* A page of the facts after a key, in one allocation with their data. */
struct facts_page {
    Gfs__Fact **facts;
    size_t count;
    bool more;
    uint8_t *memory;
};
enum gfs_err facts_db_page(struct facts_db *db, const uint8_t *after, size_t after_bytes,
                           struct facts_page *ret_page) GFS_MUST_CHECK;
void facts_page_release(struct facts_page *page);

#endif
