/* cs_words: builds the messages for any master, leader or shadow. Control thread. */
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

#include "common/base/base.h"
#include "common/process/process.h"
#include "control_inner.h"

static void state_fill(const struct chunkserver *cs, Gfs__ChunkState *ret_state,
                       const struct store_chunk *chunk)
{
    gfs__chunk_state__init(ret_state);
    ret_state->handle = chunk->handle;
    ret_state->version = chunk->version;
    ret_state->length = chunk->length_bytes;
    ret_state->corrupt = chunk->corrupt;
    ret_state->incoming = chunk->incoming;
    ret_state->family = chunk->family != chunk->handle ? chunk->family : 0;
    ret_state->unsettled = mutation_is_stuck(cs->mutations, chunk->handle, loop_now_ms());
}

/* This server's capacity, excluding space taken by other files on the file system. */
static uint64_t capacity_bytes(const struct store_stat *stat)
{
    return stat->used_bytes + stat->free_bytes;
}

uint64_t cs_data_device(const struct chunkserver *cs)
{
    struct stat info;

    return stat(cs->dir->path, &info) == 0 ? info.st_dev : 0;
}

void cs_register_fill(struct chunkserver *cs, uint64_t key_ids[TOKEN_RING_KEYS],
                      Gfs__RegisterRequest *msg)
{
    struct store_stat stat;

    msg->server_id.data = cs->dir->server_id;
    msg->server_id.len = GFS_UUID_BYTES;
    if (!uuid_is_zero(cs->dir->cluster_id)) {
        msg->cluster_id.data = cs->dir->cluster_id;
        msg->cluster_id.len = GFS_UUID_BYTES;
    }
    msg->term = cs->dir->term;
    msg->mark = (Gfs__HistoryMark *)cs_mark_get(cs);
    msg->addr = cs->masters.own_addr;
    msg->rack = (char *)cs->options->rack;
    msg->machine = (char *)cs->options->host;
    msg->dir = (char *)cs->options->data;
    msg->rejoin = cs->options->rejoin;
    msg->labels = cs->labels;
    msg->key_box = cs_keys_box(cs);
    msg->key_ids = key_ids;
    msg->n_key_ids = token_ring_ids(cs->tokens, loop_now_ms(), key_ids);
    msg->version = (char *)version_number();
    msg->binds_producers = true;
    msg->data_log = (char *)store_data_log(cs->store);
    store_stat(cs->store, &stat);
    msg->capacity_bytes = capacity_bytes(&stat);
    msg->used_bytes = stat.used_bytes;
    msg->chunk_count = stat.chunk_count;
    msg->read_only = stat.read_only;
    msg->free_min_bytes = cs->options->free_min;
    msg->device = cs->master.device;
}

void cs_heartbeat_fill(struct chunkserver *cs, struct delta *delta, struct cs_changes *changes,
                       Gfs__HeartbeatRequest *msg)
{
    size_t count = delta_take(delta, changes->marked, CS_HEARTBEAT_CHANGES_MAX);
    struct credential_state credential = credential_state(cs->options->auth, cs->options->insecure);
    struct store_stat stat;

    msg->key_box = cs_keys_box(cs);
    msg->key_ids = changes->key_ids;
    msg->n_key_ids = token_ring_ids(cs->tokens, loop_now_ms(), changes->key_ids);
    msg->changed = changes->changed;
    msg->gone = changes->gone;
    for (size_t i = 0; i < count; i++) {
        struct store_chunk chunk;

        if (store_chunk_get(cs->store, changes->marked[i], &chunk) == GFS_OK) {
            state_fill(cs, &changes->states[msg->n_changed], &chunk);
            changes->changed[msg->n_changed] = &changes->states[msg->n_changed];
            msg->n_changed++;
        } else {
            changes->gone[msg->n_gone++] = changes->marked[i];
        }
    }
    store_stat(cs->store, &stat);
    msg->capacity_bytes = capacity_bytes(&stat);
    msg->used_bytes = stat.used_bytes;
    msg->chunk_count = stat.chunk_count;
    msg->free_min_bytes = cs->options->free_min;
    msg->device = cs->master.device;
    msg->written_bytes = stat.bytes_user;
    msg->load = atomic_load(&cs->in_service);
    msg->read_only = atomic_load(&cs->read_only);
    msg->is_open = credential.is_open;
    msg->credential_until_s = credential.until_s;
    msg->credential_renews = credential.renews;
    msg->clock_s = (uint32_t)time(NULL);
    msg->hangs = atomic_load(&cs->hangs);
}

static void take_turn(struct cs_report_cursor *cursor, const Gfs__ReportTurn *turn)
{
    bool has_limit =
        turn != NULL && turn->chunks_max > 0 && turn->chunks_max < CS_REPORT_CHUNKS_MAX;

    cursor->chunks_max = has_limit ? turn->chunks_max : CS_REPORT_CHUNKS_MAX;
    cursor->next_ms = loop_now_ms() + (turn != NULL ? turn->pause_ms : 0);
}

void cs_report_begin(struct cs_report_cursor *cursor, const Gfs__ReportTurn *turn)
{
    *cursor = (struct cs_report_cursor){.is_full = true};
    take_turn(cursor, turn);
}

void cs_report_advance(const struct chunkserver *cs, struct cs_report_cursor *cursor,
                       const Gfs__ReportTurn *turn)
{
    uint64_t interval_ms = cs->options->report_interval_ms;

    take_turn(cursor, turn);
    if (turn != NULL && turn->repeat) {
        return;
    }
    if (cursor->last == UINT64_MAX) {
        cursor->from = 0;
        cursor->is_full = false;
    } else {
        bool repeats = turn != NULL && turn->first > cursor->from && turn->first <= cursor->last;

        cursor->from = repeats ? turn->first : cursor->last + 1;
        interval_ms = interval_ms * cursor->chunks_max / CS_REPORT_CHUNKS_MAX;
    }
    if (!cursor->is_full) {
        cursor->next_ms = max_u64(cursor->next_ms, loop_now_ms() + interval_ms);
    }
}

bool cs_report_init(struct chunkserver *cs, struct cs_report_cursor *cursor,
                    struct cs_report *ret_report)
{
    struct cs_report report = {
        .msg = GFS__CHUNK_REPORT_REQUEST__INIT,
        .states = malloc(cursor->chunks_max * sizeof *report.states),
        .pointers = malloc(cursor->chunks_max * sizeof(Gfs__ChunkState *)),
    };
    struct store_chunk *chunks = malloc(cursor->chunks_max * sizeof *chunks);
    size_t count;

    if (!chunks || !report.states || !report.pointers) {
        free(chunks);
        cs_report_release(&report);
        return false;
    }
    count = store_list(cs->store, cursor->from, chunks, cursor->chunks_max);
    for (size_t i = 0; i < count; i++) {
        state_fill(cs, &report.states[i], &chunks[i]);
        report.pointers[i] = &report.states[i];
    }
    report.msg.first = cursor->from;
    report.msg.last = count == cursor->chunks_max ? chunks[count - 1].handle : UINT64_MAX;
    cursor->last = report.msg.last;
    report.msg.kind = cursor->is_full ? GFS__REPORT_KIND__REPORT_KIND_FULL
                                      : GFS__REPORT_KIND__REPORT_KIND_ROLLING;
    report.msg.n_chunks = count;
    report.msg.chunks = report.pointers;
    free(chunks);
    *ret_report = report;
    return true;
}

void cs_report_release(struct cs_report *report)
{
    free(report->pointers);
    free(report->states);
}
