#include "service_pairs.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/pack/pack.h"
#include "master/chunks/repair/repair_module.h"
#include "master/fs/snapshots/snapshots.h"
#include "master/objects/keys/keys.h"

#define CLAIM_MIN_MS         3000U
#define CLAIM_MAX_MS         10000U
#define NAME_BYTES           48U
#define SALT_BYTES           GFS_UUID_BYTES
#define CREDENTIAL_MAX_BYTES (256U << 10)
#define FOR_CREDENTIAL       "gfs peer credential"

struct pair *service_pairs_find(const struct service *service, uint64_t id)
{
    struct service_pairs *pairs = module_pairs(service);
    for (size_t i = 0; i < pairs->count; i++) {
        if (pairs->list[i].record->state->id == id) {
            return &pairs->list[i];
        }
    }
    return NULL;
}

struct pair *service_pairs_find_peer(const struct service *service, const struct rpc_request *rpc)
{
    uint64_t id = auth_pair_of(rpc_conn_subject(rpc->conn));
    return id != 0 ? service_pairs_find(service, id) : NULL;
}

bool service_pairs_is_served(const struct service *service, const struct pair *pair)
{
    uint64_t claim_ms = 2 * service_options(service)->replication_interval_ms;
    return pair->record->state->writer != 0 &&
           loop_now_ms() - pair->claimed_ms < MAX(CLAIM_MIN_MS, MIN(claim_ms, CLAIM_MAX_MS));
}

/* ---- snapshots ---- */

static struct path_name name_of(uint64_t snapshot, char buffer[NAME_BYTES])
{
    int bytes = snprintf(buffer, NAME_BYTES, GFS_PAIR_SNAPSHOT_PREFIX "%016" PRIx64, snapshot);
    return (struct path_name){(const uint8_t *)buffer, (uint32_t)bytes};
}

uint64_t service_pairs_view(const struct namespace *ns, uint64_t dir, uint64_t snapshot)
{
    return snapshot != 0 ? ns_view_by_name(ns, dir, name_of(snapshot, (char[NAME_BYTES]){""})) : 0;
}

uint64_t service_pairs_new_snapshot(const struct service *service, const struct pair_draft *draft)
{
    const struct pair *pair = service_pairs_find(service, draft->state.id);
    const uint64_t held[] = {draft->state.common, draft->state.next, draft->state.own};
    for (size_t i = 0; i < sizeof(held) / sizeof(*held); i++) {
        if (held[i] != 0 && (pair == NULL || !pair_holds(pair->record->state, held[i]))) {
            return held[i];
        }
    }
    return 0;
}

static enum gfs_err take_snapshots(struct op *op, const struct pair_draft *draft)
{
    uint64_t snapshot = service_pairs_new_snapshot(op->service, draft);
    enum gfs_err err = GFS_OK;
    if (draft->keep != NULL) {
        const struct path_name name = {(const uint8_t *)draft->keep, (uint32_t)strlen(draft->keep)};
        err = service_histories_take(op, draft->dir, name);
    }
    if (snapshot != 0 && err == GFS_OK) {
        err = service_histories_take(op, draft->dir, name_of(snapshot, (char[NAME_BYTES]){""}));
    }
    return err;
}

/* One that cannot be removed now goes with the next change. */
static void remove_snapshots(struct op *op, const struct pair_draft *draft)
{
    const Gfs__SnapshotRecord *records[GFS_SNAPSHOTS_MAX];
    uint64_t unused[GFS_SNAPSHOTS_MAX];
    size_t unused_count = 0, count = ns_snapshots_of(op->ns, draft->dir, records);
    char text[NAME_BYTES];
    for (size_t i = 0; i < count; i++) {
        const struct path_name name = {records[i]->name.data, (uint32_t)records[i]->name.len};
        if (history_is_of_pair(name)) {
            (void)snprintf(text, sizeof(text), "%.*s", (int)name.len_bytes, name.data);
            uint64_t snapshot = strtoull(text + strlen(GFS_PAIR_SNAPSHOT_PREFIX), NULL, 16);
            unused[unused_count] = snapshot;
            unused_count += draft->is_removed || !pair_holds(&draft->state, snapshot);
        }
    }
    struct inode *dir = NULL;
    enum gfs_err err = ns_inode(op->ns, draft->dir, &dir);
    for (size_t i = 0; err == GFS_OK && i < unused_count; i++) {
        err = service_histories_remove(op->service, dir, name_of(unused[i], text));
    }
}

/* ---- the credential: chunkservers and backups get the record, but not the masters' key ---- */

static enum gfs_err encrypt_credential(struct op *op, const char *text,
                                       ProtobufCBinaryData *ret_stored)
{
    size_t text_bytes = strlen(text), bytes = SALT_BYTES + text_bytes + AUTH_TAG_BYTES;
    if (text_bytes > CREDENTIAL_MAX_BYTES) {
        return op_refuse(op, GFS_ERR_TOO_LARGE, "the credential is larger than 256 KiB");
    }
    uint8_t key[AUTH_HMAC_BYTES], *stored = op_alloc(op, 1, bytes);
    if (stored == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    uuid_make(stored);
    enum gfs_err err = key_secret_derive(op, FOR_CREDENTIAL, stored, key);
    if (err == GFS_OK &&
        !auth_encrypt(key, (const uint8_t *)text, text_bytes, stored + SALT_BYTES)) {
        err = GFS_ERR_NO_MEMORY;
    }
    explicit_bzero(key, sizeof(key));
    *ret_stored = (ProtobufCBinaryData){bytes, stored};
    return err;
}

enum gfs_err service_pairs_credential(struct op *op, const struct pair *pair, char **ret_text)
{
    const ProtobufCBinaryData stored = pair->record->credential;
    if (stored.len <= SALT_BYTES + AUTH_TAG_BYTES) {
        return GFS_OK;
    }
    uint8_t key[AUTH_HMAC_BYTES], *text = op_alloc(op, 1, stored.len);
    enum gfs_err err =
        text != NULL ? key_secret_derive(op, FOR_CREDENTIAL, stored.data, key) : GFS_ERR_NO_MEMORY;
    /* Under another masters' key there is none, but the pair can still be promoted or stopped. */
    if (err == GFS_OK && auth_decrypt(key, stored.data + SALT_BYTES,
                                      stored.len - SALT_BYTES - AUTH_TAG_BYTES, text)) {
        *ret_text = (char *)text;
    }
    explicit_bzero(key, sizeof(key));
    return err;
}

/* ---- records ---- */

struct pair_draft service_pairs_draft(const struct pair *pair)
{
    struct pair_draft draft = {.state = *pair->record->state, .dir = pair->record->dir};
    draft.state.base.n_unknown_fields = 0; /* they go with the record */
    return draft;
}

struct pair_draft service_pairs_present(const struct service *service, const struct pair *pair)
{
    const struct ns_origin *origin = ns_origin(service_ns(service));
    struct pair_draft draft = service_pairs_draft(pair);
    if (origin->recovery != 0) {
        pair_note_recovery(&draft.state, origin->recovery, origin->is_unfinished,
                           service_wall_ms());
    }
    return draft;
}

static bool is_stored(const struct pair *pair, const struct pair_draft *draft)
{
    const Gfs__PairState states[] = {service_pairs_draft(pair).state, draft->state};
    uint8_t packed[2][2 * sizeof(*states)];
    size_t bytes = gfs__pair_state__pack(&states[0], packed[0]);
    return !draft->is_removed && draft->credential == NULL &&
           (!draft->peer || strncmp(draft->peer, pair->record->peer, PAIR_TEXT_BYTES - 1) == 0) &&
           gfs__pair_state__pack(&states[1], packed[1]) == bytes &&
           memcmp(packed[0], packed[1], bytes) == 0;
}

static enum gfs_err put_record(struct service *service, struct pair *pair,
                               const Gfs__PairRecord *record, bool is_removed)
{
    struct service_pairs *pairs = module_pairs(service);
    struct changes *changes = service_changes(service);
    uint8_t key[1 + sizeof(uint64_t)] = {RECORD_KIND_PAIR};
    le64_put(key + 1, record->state->id);
    size_t bytes = CHANGES_HEAD_BYTES + sizeof(key) + gfs__pair_record__get_packed_size(record);
    Gfs__PairRecord *copy =
        changes_reserve(changes, bytes) == GFS_OK ? (void *)pack_copy(&record->base) : NULL;
    if (copy == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    if (pair == NULL) {
        assert(pairs->count < PAIRS_MAX);
        pair = &pairs->list[pairs->count++];
        *pair = (struct pair){0};
    }
    gfs__pair_record__free_unpacked(pair->record, NULL);
    pair->record = copy;
    if (is_removed) {
        changes_delete(changes, key, sizeof(key));
        gfs__pair_record__free_unpacked(copy, NULL);
        *pair = pairs->list[--pairs->count];
    } else {
        record_put(changes, key, sizeof(key), &copy->base);
    }
    return GFS_OK;
}

enum gfs_err service_pairs_store(struct op *op, const struct pair_draft *draft)
{
    struct pair *pair = service_pairs_find(op->service, draft->state.id);
    if (pair != NULL && is_stored(pair, draft)) {
        return GFS_OK;
    }
    Gfs__PairState state = draft->state;
    Gfs__PairRecord record = pair != NULL ? *pair->record : (Gfs__PairRecord)GFS__PAIR_RECORD__INIT;
    char peer[PAIR_TEXT_BYTES];
    (void)snprintf(peer, sizeof(peer), "%s", draft->peer != NULL ? draft->peer : record.peer);
    record.state = &state;
    record.dir = draft->dir;
    record.peer = peer;
    enum gfs_err err = draft->credential != NULL
                           ? encrypt_credential(op, draft->credential, &record.credential)
                           : GFS_OK;
    if (err == GFS_OK) {
        err = take_snapshots(op, draft);
    }
    if (err == GFS_OK) {
        err = put_record(op->service, pair, &record, draft->is_removed);
    }
    if (err == GFS_OK) {
        remove_snapshots(op, draft);
    }
    return err;
}

/* ---- listings ---- */

static uint64_t lag_s(const struct pair *pair)
{
    int64_t lag_ms = service_wall_ms() - pair->record->state->synced_ms;
    return lag_ms > 0 ? (uint64_t)lag_ms / 1000 : 0;
}

char *service_pairs_path(struct op *op, uint64_t dir)
{
    char path[GFS_PATH_MAX_BYTES + 1];
    struct inode *inode = NULL;
    size_t bytes = ns_inode(op->ns, dir, &inode) == GFS_OK
                       ? ns_path(op->ns, inode, path, GFS_PATH_MAX_BYTES)
                       : 0;
    path[bytes <= GFS_PATH_MAX_BYTES ? bytes : 0] = '\0';
    char *copy = op_copy_text(op, path);
    return copy != NULL ? copy : (char *)"";
}

Gfs__PairState *service_pairs_state(struct op *op, const struct pair *pair)
{
    Gfs__PairState *state = op_make_message(op, &gfs__pair_state__descriptor);
    if (state != NULL) {
        *state = service_pairs_present(op->service, pair).state;
        state->writer = 0;
    }
    return state;
}

void service_pairs_describe(struct op *op, const struct pair *pair, bool hides_paths,
                            Gfs__PairInfo *ret_info)
{
    ret_info->state = service_pairs_state(op, pair);
    ret_info->lag_s = lag_s(pair);
    ret_info->is_late = ret_info->lag_s > service_options(op->service)->replication_max_lag_s;
    ret_info->is_joined = pair->record->credential.len > 0;
    ret_info->is_served = service_pairs_is_served(op->service, pair);
    ret_info->has_lost_chunks = service_replica_counts(op->service).lost > 0;
    if (service_count_standbys(op->service, 0) > 1) {
        ret_info->accounts_version = module_accounts(op->service)->change_count;
    }
    ret_info->is_peer_demoted =
        pair->peer_own != 0 && pair->peer_own != pair->record->state->common;
    if (!hides_paths) {
        bool shows_own = pair->error[0] != '\0' || !pair->record->state->is_primary;
        ret_info->path = service_pairs_path(op, pair->record->dir);
        ret_info->peer = op_copy_text(op, pair->record->peer);
        ret_info->error = op_copy_text(op, shows_own ? pair->error : pair->peer_error);
    }
}

size_t service_pairs_list(struct op *op, bool hides_paths, Gfs__PairInfo ***ret_pairs)
{
    const struct service_pairs *pairs = module_pairs(op->service);
    Gfs__PairInfo **infos =
        pairs->count > 0 ? op_make_list(op, &gfs__pair_info__descriptor, pairs->count) : NULL;
    if (infos == NULL) {
        return 0;
    }
    for (size_t i = 0; i < pairs->count; i++) {
        service_pairs_describe(op, &pairs->list[i], hides_paths, infos[i]);
    }
    *ret_pairs = infos;
    return pairs->count;
}

uint64_t service_pairs_longest_lag_s(const struct service *service)
{
    const struct service_pairs *pairs = module_pairs(service);
    uint64_t longest_s = 0;
    for (size_t i = 0; i < pairs->count; i++) {
        longest_s = MAX(longest_s, lag_s(&pairs->list[i]));
    }
    return longest_s;
}
