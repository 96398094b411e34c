/* TELL and FACTS: from request to answer, on storage threads. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/process/process.h"
#include "facts.h"
#include "facts_db.h"

/* Two facts jobs never run at once. */
struct cs_facts {
    pthread_mutex_t lock;
    struct facts_db *db; /* opened by the first job; under lock */
};

struct facts_job {
    struct storepool_job job;
    struct chunkserver *cs;
    struct rpc_request *request;
    enum gfs_err (*run)(struct facts_job *job, struct facts_db *db);
};

static enum gfs_err open_db(struct chunkserver *cs)
{
    char path[sizeof cs->dir->path + 8];
    enum gfs_err err;

    if (cs->facts->db)
        return GFS_OK;
    snprintf(path, sizeof path, "%s/facts", cs->dir->path);
    err = facts_db_open(path, &cs->facts->db);
    if (err != GFS_OK)
        log_event(LOG_WARN, "facts_failed", "dir=\"%s\" error=%s", path, gfs_err_name(err));
    return err;
}

static void facts_run(struct storepool_job *base)
{
    struct facts_job *job = (struct facts_job *)base;
    struct cs_facts *facts = job->cs->facts;
    enum gfs_err err;

    pthread_mutex_lock(&facts->lock);
    err = open_db(job->cs);
    if (err == GFS_OK)
        err = facts_db_mend(facts->db);
    if (err == GFS_OK)
        err = job->run(job, facts->db);
    pthread_mutex_unlock(&facts->lock);
    if (err != GFS_OK)
        cs_reply_error(job->cs, job->request, err, NULL);
    free(job);
}

static void facts_dropped(struct storepool_job *base)
{
    struct facts_job *job = (struct facts_job *)base;

    cs_reply_error(job->cs, job->request, GFS_ERR_IO, "the disk does not answer");
    free(job);
}

static enum gfs_err tell_run(struct facts_job *job, struct facts_db *db)
{
    const Gfs__TellRequest *msg = (const Gfs__TellRequest *)job->request->msg;
    Gfs__TellReply reply = GFS__TELL_REPLY__INIT;
    struct facts_key at = {.len_bytes = msg->at.len};
    enum gfs_err err;

    if (msg->at.len > sizeof at.data)
        return GFS_ERR_INVAL;
    if (msg->at.len > 0)
        memcpy(at.data, msg->at.data, msg->at.len);
    const struct facts_progress progress = facts_db_progress(db);
    if (progress.serial < msg->min_serial ||
        (msg->max_position != 0 && progress.position > msg->max_position)) {
        cs_reply(job->cs, job->request, &reply.base, NULL);
        return GFS_OK;
    }
    err = facts_db_apply(db, msg);
    if (err == GFS_OK && msg->ends_pass && msg->drops)
        err = facts_db_drop(db, msg->pass, &at);
    if (err == GFS_OK && msg->ends_pass && at.len_bytes == 0)
        err = facts_db_end_pass(db, msg->pass);
    if (err != GFS_OK)
        return err;
    reply.pass = facts_db_pass(db);
    reply.serial = facts_db_progress(db).serial;
    reply.at.data = at.data;
    reply.at.len = at.len_bytes;
    cs_reply(job->cs, job->request, &reply.base, NULL);
    return GFS_OK;
}

static enum gfs_err hand_out_run(struct facts_job *job, struct facts_db *db)
{
    const Gfs__FactsRequest *msg = (const Gfs__FactsRequest *)job->request->msg;
    Gfs__FactsReply reply = GFS__FACTS_REPLY__INIT;
    struct facts_page page;
    enum gfs_err err = facts_db_page(db, msg->after.data, msg->after.len, &page);

    if (err != GFS_OK)
        return err;
    reply.facts = page.facts;
    reply.n_facts = page.count;
    reply.more = page.more;
    reply.pass = facts_db_pass(db);
    cs_reply(job->cs, job->request, &reply.base, NULL);
    facts_page_release(&page);
    return GFS_OK;
}

static void submit(struct chunkserver *cs, struct rpc_request *take_request,
                   enum gfs_err (*run)(struct facts_job *job, struct facts_db *db))
{
    struct facts_job *job = calloc(1, sizeof *job);
    enum gfs_err err = job ? GFS_OK : GFS_ERR_NO_MEMORY;

    if (job) {
        job->job.fn = facts_run;
        job->job.dropped = facts_dropped;
        job->job.background = true;
        job->cs = cs;
        job->request = take_request;
        job->run = run;
        err = storepool_submit(cs->pool, &job->job);
    }
    if (err != GFS_OK) {
        free(job);
        cs_reply_error(cs, take_request, err, NULL);
    }
}

static void tell_serve(struct chunkserver *cs, struct rpc_request *take_request)
{
    submit(cs, take_request, tell_run);
}

static void facts_serve(struct chunkserver *cs, struct rpc_request *take_request)
{
    submit(cs, take_request, hand_out_run);
}

static enum gfs_err facts_init(struct chunkserver *cs)
{
    cs->facts = calloc(1, sizeof *cs->facts);
    if (!cs->facts)
        return GFS_ERR_NO_MEMORY;
    pthread_mutex_init(&cs->facts->lock, NULL);
    return GFS_OK;
}

static void facts_drop(struct chunkserver *cs)
{
    if (!cs->facts)
        return;
    facts_db_close(cs->facts->db);
    pthread_mutex_destroy(&cs->facts->lock);
    free(cs->facts);
}

static const struct cs_handler handlers[] = {
    {.type = GFS_MSG_TELL, .serve = tell_serve},
    {.type = GFS_MSG_FACTS, .serve = facts_serve},
};

const struct cs_part facts_part = {CS_HANDLERS(handlers), .init = facts_init, .drop = facts_drop};
