/*
 * tell_reader: reads database records on its own thread, as facts to send to chunkservers. Floor 6.
 * One job at a time. A fact is read after its stamp is taken, so it is at least that new.
 */
#ifndef MASTER_TELL_READER_H
#define MASTER_TELL_READER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/loop/loop.h"
#include "gfs_err.h"
#include "rebuild.pb-c.h"
#include "telling.h"

struct kv;
struct service_tell;
struct tell_reader;

/* Limits for one TELL to one server; a scan reads more when many servers share it. */
#define TELL_SCAN_MAX   1000u
#define TELL_SCAN_BYTES (384u << 10)

struct tell_job {
    /* set by the caller before tell_reader_give */
    struct loop_task done;  /* posted to the loop */
    struct tell_ring *ring; /* scan all keys after `after` for these servers; NULL: `names` */
    struct tell_name after;
    struct service_tell *service_tell; /* the caller's, as is slot */
    uint16_t slot;
    struct tell_name *names;
    size_t name_count;
    uint64_t stamp;
    /* the outcome */
    enum gfs_err err;
    Gfs__Fact *facts;  /* keys and values are the job's */
    size_t fact_count; /* of the first names only, if they are more than TELL_SCAN_BYTES */
    /* scan: a slot's facts are shares[first[slot]] up to shares[first[slot + 1]] */
    Gfs__Fact **shares;
    uint32_t *first;
    struct tell_name last; /* scan: the key of the last fact, as the database has it */
    bool more;             /* more records follow the last fact */
};

/* auth: used to seal facts; may be NULL. */
enum gfs_err tell_reader_new(struct loop *loop, struct kv *kv, struct auth *auth,
                             struct tell_reader **ret_reader) GFS_MUST_CHECK;
/* Joins the thread. A job already given is finished and posted; no new one starts. */
void tell_reader_free(struct tell_reader *reader);
void tell_reader_give(struct tell_reader *reader, struct tell_job *job);
void tell_job_free(struct tell_job *job);

#endif
