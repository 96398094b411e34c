#include "audit.h"

#include <stdatomic.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "audit_line.h"
#include "audit_rules.h"
#include "audit_writer.h"
#include "common/base/base.h"

struct audit {
    struct rpc_audit requests;
    atomic_int mode; /* enum audit_mode */
    bool hides_paths;
    struct audit_writer *writer;
    struct per_second strangers;
};

static bool is_denial(enum gfs_err err)
{
    return err == GFS_ERR_PERM || err == GFS_ERR_ACCESS || err == GFS_ERR_TOKEN ||
           err == GFS_ERR_CREDENTIAL || err == GFS_ERR_RETAINED;
}

/* A request sent to the wrong master changed nothing, and is sent again to the leader. */
static bool is_wanted(const struct rpc_audit_one *one, enum audit_mode mode)
{
    if (mode == AUDIT_OFF)
        return false;
    return is_denial(one->err) || (mode == AUDIT_ALL && one->err != GFS_ERR_NOT_LEADER &&
                                   (one->request->signs_in != NULL ||
                                    audit_is_change(one->request->type, one->request->msg)));
}

static struct audit *audit_of(struct rpc_audit *requests)
{
    return container_of(requests, struct audit, requests);
}

static void on_answered(struct rpc_audit *requests, const struct rpc_audit_one *one)
{
    struct audit *audit = audit_of(requests);
    struct audit_line line;

    if (!is_wanted(one, atomic_load_explicit(&audit->mode, memory_order_relaxed)))
        return;
    audit_line_of(one, audit->hides_paths, &line);
    audit_writer_push(audit->writer, &line);
}

static bool is_left_out(struct audit *audit, const char *who)
{
    uint32_t left_out; /* unused: the writer counts dropped lines */

    if (who[0] || per_second_take(&audit->strangers, loop_now_ms() / 1000, AUDIT_STRANGERS_PER_S,
                                  &left_out)) {
        return false;
    }
    audit_writer_leave_out(audit->writer);
    return true;
}

static void on_denied(struct rpc_audit *requests, const struct rpc_denied *denied)
{
    struct audit *audit = audit_of(requests);
    struct audit_line line;

    if (atomic_load(&audit->mode) == AUDIT_OFF || is_left_out(audit, denied->who))
        return;
    audit_line_denied(denied, &line);
    audit_writer_push(audit->writer, &line);
}

enum gfs_err audit_new(const struct audit_options *options, struct audit **ret_audit)
{
    struct audit *audit = calloc(1, sizeof(*audit));
    enum gfs_err err;

    if (!audit)
        return GFS_ERR_NO_MEMORY;
    audit->requests = (struct rpc_audit){on_answered, on_denied};
    audit->hides_paths = options->hides_paths;
    atomic_init(&audit->mode, options->mode);
    err = audit_writer_new(options->dir, options->file_bytes, options->files, &audit->writer);
    if (err) {
        free(audit);
        return err;
    }
    *ret_audit = audit;
    return GFS_OK;
}

void audit_free(struct audit *audit)
{
    if (!audit)
        return;
    audit_writer_free(audit->writer);
    free(audit);
}

void audit_set_mode(struct audit *audit, enum audit_mode mode)
{
    if (audit)
        atomic_store(&audit->mode, mode);
}

struct rpc_audit *audit_requests(struct audit *audit)
{
    return audit ? &audit->requests : NULL;
}

void audit_credential(struct audit *audit, const char *file, enum gfs_err err, const char *why)
{
    struct audit_line line;

    if (!audit || atomic_load(&audit->mode) < (err ? AUDIT_DENIED : AUDIT_ALL))
        return;
    audit_line_credential(file, err, why, &line);
    audit_writer_push(audit->writer, &line);
}

void audit_record(struct audit *audit, const struct audit_entry *entry)
{
    int mode = audit ? atomic_load(&audit->mode) : AUDIT_OFF;
    bool is_success = strcmp(entry->result, "OK") == 0;
    struct audit_line line;

    if ((entry->is_denial ? mode != AUDIT_OFF : mode == AUDIT_ALL && entry->is_change) &&
        (is_success || !is_left_out(audit, entry->who))) {
        audit_line_entry(entry, &line);
        audit_writer_push(audit->writer, &line);
    }
}

void audit_flush(struct audit *audit)
{
    if (audit)
        (void)audit_writer_flush(audit->writer);
}
