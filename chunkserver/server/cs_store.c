#include "cs_store.h"

#include <stdio.h>

#include "chunkserver/store/store.h"
#include "common/process/process.h"

#define CS_UNSETTLED_KEPT_MS 4000u
#define CS_QUEUE_MARGIN      (72u << 20) /* mostly for 16 repair copies of 4 MiB each */

static void describe_failure(const char *path, enum gfs_err err,
                             const struct store_missing *missing, char *ret_detail)
{
    if (missing->databases > 0)
        snprintf(ret_detail, CS_STORE_DETAIL_BYTES,
                 "%s is missing (%u in all): mount it or put it back; if it is lost for good, "
                 "create the file " STORE_ACCEPT_LOSS_NAME " in %.120s",
                 missing->name, (unsigned)missing->databases, path);
    else if (err != GFS_OK)
        snprintf(ret_detail, CS_STORE_DETAIL_BYTES, "cannot open the store in %.180s: %s", path,
                 gfs_err_text(err));
}

enum gfs_err cs_store_check(const char *dir, char *ret_detail)
{
    struct store_missing missing = {0};
    char path[4096 + 8];

    snprintf(path, sizeof path, "%s/store", dir);
    enum gfs_err err = store_check(path, &missing);
    describe_failure(path, err, &missing, ret_detail);
    return err;
}

enum gfs_err cs_store_open(const struct cs_options *options, const char *dir,
                           struct store **ret_store, char *ret_detail)
{
    const bool convert = options->convert[0] != '\0';
    struct store_missing missing = {0};
    const uint64_t bulk_max_bytes = options->data_db_max_bytes / 4;
    const struct store_options store_options = {
        /* The queue holds all that the push buffer admits, so an ordered write is never refused. */
        .queue_max_bytes = options->push_buffer_bytes + CS_QUEUE_MARGIN,
        .bulk_bytes = options->bulk_commit < bulk_max_bytes ? options->bulk_commit : bulk_max_bytes,
        .data_log = convert ? options->convert : options->data_log,
        .data_db_max_bytes = options->data_db_max_bytes,
        .data_dbs_open = options->data_dbs_open,
        .write_buffer_bytes = options->write_buffer,
        .free_min_bytes = options->free_min,
        .replay_max_bytes = options->replay_max,
        .merge_extents = convert ? 0 : options->merge_extents,
        .merge_idle_ms = options->merge_idle_ms,
        /* Longer than it takes to see that a mutation does not settle by itself. */
        .unsettled_ms = options->apply_timeout_ms + CS_UNSETTLED_EXTRA_MS + CS_UNSETTLED_KEPT_MS,
        .sync = !options->debug_no_sync,
        .convert = convert,
        .ret_missing = &missing,
    };
    char path[4096 + 8];
    enum gfs_err err;

    snprintf(path, sizeof path, "%s/store", dir);
    err = store_open(path, &store_options, ret_store);
    describe_failure(path, err, &missing, ret_detail);
    return err;
}

void cs_store_tell_damage(size_t databases, size_t chunks)
{
    log_event(LOG_ERROR, "data_damaged",
              "databases=%zu chunks=%zu hint=\"the master will re-replicate the chunks; a database "
              "that cannot be opened is kept as store/NAME.bad\"",
              databases, chunks);
}
