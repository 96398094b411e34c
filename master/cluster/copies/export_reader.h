/*
 * export_reader: reads the log, and records as copies to send, on its own thread. Layer 6.
 * One job at a time. A record is read after its stamp is taken, so it is at least that new.
 */
#ifndef MASTER_EXPORT_READER_H
#define MASTER_EXPORT_READER_H

#include "common/loop/loop.h"
#include "export_log.h"
#include "export_ring.h"
#include "rebuild.pb-c.h"

struct auth;
struct export_reader;

/* Limits for one TELL to one server; a scan reads more when many servers share it. */
#define EXPORT_SCAN_MAX   1000U
#define EXPORT_SCAN_BYTES (384U << 10U)

enum export_job_kind {
    EXPORT_JOB_LOG,
    EXPORT_JOB_KEYS, /* for one server */
    EXPORT_JOB_SCAN,
};

struct export_job {
    enum export_job_kind kind;
    struct loop_task done; /* posted to the loop */
    void *arg;
    uint64_t stamp;
    enum gfs_err err;
    struct export_entries entries; /* LOG */

    /* KEYS */
    uint16_t slot;
    struct export_key *keys; /* the job's */
    size_t key_count;
    const struct export_ring *ring; /* NULL: the server owns all of them */
    size_t tombstones;

    struct export_plan *plan; /* SCAN; the job's */
    /* SCAN: it begins after this key, and leaves its last one here. KEYS: the records up to here
     * have moved. */
    struct export_key cursor;
    bool has_more;

    /* The result: copies for each server, and then removals for each. Group g is grouped[first[g]]
     * up to grouped[first[g + 1]]. */
    size_t records; /* read; of the first keys only, if they are more than EXPORT_SCAN_BYTES */
    size_t server_count;
    Gfs__Fact **grouped;
    uint32_t *first;

    /* the reader's */
    Gfs__Fact *copies;
    struct export_share *shares;
    size_t copy_count, share_count, share_max;
};

/* auth: used to seal the copies; may be NULL. */
enum gfs_err export_reader_new(struct loop *loop, struct kv *kv, struct auth *auth,
                               struct export_reader **ret_reader) GFS_MUST_CHECK;
/* Joins the thread. A job already given is finished and posted; no new one starts. */
void export_reader_free(struct export_reader *reader);
void export_reader_give(struct export_reader *reader, struct export_job *job);
/* Differs between the secrets that seal the copies. 0: there is none. */
uint64_t export_reader_seal_id(const struct export_reader *reader);
void export_job_free(struct export_job *job);

#endif
