/* A cluster's records: how they are stored, loaded, restored and copied to the standby. */
#include <stdlib.h>
#include <string.h>

#include "driver.h"

#define RECORDS_MAX 4096U

struct world world;

static const Gfs__AccessKeyRecord *key_at(const void *arg, size_t index)
{
    const struct cluster *cluster = arg;
    for (size_t i = 0; i < DRIVER_WAYS_MAX; i++) {
        if (cluster->has_key[i] && index-- == 0) {
            return &world.ways[i].record;
        }
    }
    return NULL;
}

static bool follows(const void *cluster, uint64_t pair)
{
    return cluster != &world.clusters[world.primary];
}

struct signin_step cluster_step(struct cluster *cluster)
{
    struct signin_step step = {.accounts = &cluster->accounts,
                               .ca = {.ca = &cluster->ca,
                                      .now_s = world.now_s,
                                      .dates_names = true,
                                      .changes = &cluster->journal,
                                      .detail = world.detail},
                               .now_ms = world.now_s * 1000,
                               .key_at = key_at,
                               .arg = cluster,
                               .is_standby = cluster != &world.clusters[world.primary],
                               .follows = follows,
                               .cluster = cluster,
                               .has_format_5 = true};
    for (size_t i = 0; i < sizeof(step.random); i++) {
        step.random[i] = (uint8_t)rand_r(&world.seed);
    }
    return step;
}

static void forget(struct cluster *cluster)
{
    accounts_release(&cluster->accounts);
    ca_release(&cluster->ca);
    cluster->accounts = (struct accounts){0};
}

void cluster_reset_all(unsigned seed, int64_t now_s)
{
    const Gfs__CaAuthority authority = GFS__CA_AUTHORITY__INIT;
    for (size_t i = 0; i < 2; i++) {
        forget(&world.clusters[i]);
        changes_release(&world.clusters[i].journal);
    }
    world = (struct world){.seed = seed, .now_s = now_s};
    for (size_t i = 0; i < 2; i++) {
        const struct signin_step step = cluster_step(&world.clusters[i]);
        accounts_start(step.accounts);
        need_success(ca_import(&step.ca, &authority, NULL, 0) == GFS_OK);
    }
}

void cluster_remove_key(struct cluster *cluster, size_t number)
{
    cluster->has_key[number] = false;
    need_success(accounts_note_key(&cluster->accounts, world.ways[number].id, "/buckets", true,
                                   world.now_s * 1000, &cluster->journal) == GFS_OK);
}

/* ---- failover and restore ---- */

/* The last change of each key, from that offset on. Returns their number. */
static size_t list_records(const struct changes *journal, size_t at, struct change *ret_records)
{
    size_t count = 0;
    for (struct change one; changes_next(journal, &at, &one);) {
        size_t i = 0;
        while (i < count && (ret_records[i].key_bytes != one.key_bytes ||
                             memcmp(ret_records[i].key, one.key, one.key_bytes) != 0)) {
            i++;
        }
        need_success(i < RECORDS_MAX);
        ret_records[i] = one;
        count += i == count;
    }
    return count;
}

void cluster_reload(struct cluster *cluster)
{
    static struct change records[RECORDS_MAX];
    size_t count = list_records(&cluster->journal, 0, records);
    forget(cluster);
    for (const struct change *one = records; one < records + count; one++) {
        if (one->put) {
            need_success(GFS_OK == (one->key[0] == RECORD_KIND_CA
                                        ? ca_load(&cluster->ca, one)
                                        : accounts_load(&cluster->accounts, one)));
        }
    }
    accounts_start(&cluster->accounts);
}

void cluster_back_up(struct cluster *cluster)
{
    cluster->backup_bytes = cluster->journal.len_bytes;
    cluster->backup_count = cluster->journal.count;
    memcpy(cluster->backup_has_key, cluster->has_key, sizeof(cluster->has_key));
}

static bool was_removed(const struct cluster *cluster, size_t key)
{
    return accounts_by_alias(&cluster->accounts, ACCOUNT_KEY, world.ways[key].id) != NULL;
}

static void adopt(struct cluster *cluster, const struct change *record)
{
    const struct signin_step step = cluster_step(cluster);
    if (record->key[0] == RECORD_KIND_ACCOUNT) {
        Gfs__Account *later = gfs__account__unpack(NULL, record->value_bytes, record->value);
        need_success(later != NULL && signin_merge(&step, later, 0) == GFS_OK);
        gfs__account__free_unpacked(later, NULL);
        return;
    }
    struct ca later = {0};
    need_success(ca_load(&later, record) == GFS_OK);
    for (enum ca_kind kind = CA_STATE; kind < CA_KINDS; kind++) {
        if (later.tables[kind].count > 0) {
            need_success(ca_adopt(&step.ca, kind, later.tables[kind].list[0]) == GFS_OK);
        }
    }
    ca_release(&later);
}

/* The chunkservers' copies of the later records arrive in any order. */
void cluster_restore(struct cluster *cluster)
{
    static struct change records[RECORDS_MAX];
    struct changes lost = cluster->journal;
    size_t count = list_records(&lost, cluster->backup_bytes, records);
    cluster->journal = (struct changes){.data = need_memory(cluster->backup_bytes),
                                        .len_bytes = cluster->backup_bytes,
                                        .cap_bytes = cluster->backup_bytes,
                                        .count = cluster->backup_count};
    memcpy(cluster->journal.data, lost.data, cluster->backup_bytes);
    cluster_reload(cluster);
    while (count > 0) {
        struct change *one = &records[(size_t)rand_r(&world.seed) % count];
        if (one->put) {
            adopt(cluster, one);
        }
        *one = records[--count];
    }
    for (size_t i = 0; i < DRIVER_WAYS_MAX; i++) {
        cluster->has_key[i] = cluster->backup_has_key[i] && !was_removed(cluster, i);
    }
    changes_release(&lost);
}

/* ---- replication ---- */

static void copy_names(struct cluster *standby, const struct cluster *primary)
{
    const struct signin_step step = cluster_step(standby);
    const struct ca_table *names = &primary->ca.tables[CA_NAMES];
    Gfs__CaSetNamesRequest request = GFS__CA_SET_NAMES_REQUEST__INIT;
    request.names = (Gfs__CaName **)names->list;
    request.n_names = names->count;
    request.names_version = ca_state(&standby->ca)->names_version;
    need_success(ca_set_names(&step.ca, &request) == GFS_OK);
}

void cluster_follow(struct cluster *standby, struct cluster *primary)
{
    copy_names(standby, primary);
    for (const Gfs__Account *one = accounts_copied_after(&primary->accounts, ""); one != NULL;
         one = accounts_copied_after(&primary->accounts, one->id)) {
        const struct signin_step step = cluster_step(standby);
        Gfs__Account copy = *one;
        copy.salt.len = 0;
        if (!account_is_built_in(copy.id)) {
            need_success(signin_merge(&step, &copy, SIGNIN_FROM_PRIMARY) == GFS_OK);
        }
    }
    for (size_t i = 0; i < DRIVER_WAYS_MAX; i++) {
        if (primary->has_key[i]) {
            standby->has_key[i] |= !was_removed(standby, i);
        } else if (standby->has_key[i] && (!world.was_switched || was_removed(standby, i))) {
            cluster_remove_key(standby, i);
        }
    }
}
