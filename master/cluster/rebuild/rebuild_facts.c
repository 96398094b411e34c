#include "rebuild_facts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/kv/kv.h"
#include "gfs_facts.h"

#define FACTS_NAME      "facts.part"
#define VALUE_MAX_BYTES (64u << 10)
#define WRITE_BUFFER    (16u << 20)

struct rebuild_facts {
    struct kv *kv;
    char path[4200];
    uint64_t highest_stamp;
};

enum gfs_err rebuild_facts_new(const char *data_dir, struct rebuild_facts **ret_facts)
{
    struct rebuild_facts *facts = calloc(1, sizeof(*facts));
    if (facts == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    struct kv_options options = {.create = true,
                                 .write_buffer_bytes = WRITE_BUFFER,
                                 .clear = gfs_fact_clear};
    snprintf(facts->path, sizeof(facts->path), "%.4000s/" FACTS_NAME, data_dir);
    enum gfs_err err = access(facts->path, F_OK) == 0 ? kv_destroy(facts->path, NULL) : GFS_OK;
    if (err == GFS_OK) {
        err = kv_open(facts->path, &options, &facts->kv, NULL);
    }
    if (err != GFS_OK) {
        free(facts);
        return err;
    }
    *ret_facts = facts;
    return GFS_OK;
}

void rebuild_facts_free(struct rebuild_facts *facts)
{
    if (facts == NULL) {
        return;
    }
    kv_close(facts->kv);
    enum gfs_err err = kv_destroy(facts->path, NULL);
    (void)err; /* the next rebuild does it, and nobody else looks at it */
    rmdir(facts->path);
    free(facts);
}

struct head {
    uint64_t stamp;
    uint8_t gone;
    uint8_t teller_count;
    uint16_t tellers[EXPORT_COPIES];
};

/* Those with the newest copy come first, and take the places of the others. */
static void add_teller(struct head *head, uint16_t teller, bool has_newest)
{
    bool has_room = head->teller_count < EXPORT_COPIES;
    if (has_newest) {
        memmove(head->tellers + 1, head->tellers, sizeof(head->tellers) - sizeof(teller));
        head->tellers[0] = teller;
    } else if (has_room) {
        head->tellers[head->teller_count] = teller;
    }
    head->teller_count += has_room;
}

/* Keeps the newer of the fact and what is known, and its server in any case. `value` is a buffer.
 */
static enum gfs_err merge(struct rebuild_facts *facts, const Gfs__Fact *fact, uint16_t teller,
                          struct kv_batch *batch, uint8_t *value)
{
    struct kv_value known = {0};
    enum gfs_err err = kv_get(facts->kv, fact->key.data, fact->key.len, &known);
    if (err != GFS_OK && err != GFS_ERR_NOT_FOUND) {
        return err;
    }
    struct head head = {0};
    size_t value_bytes = known.len_bytes;
    if (value_bytes >= sizeof(head) && value_bytes <= sizeof(head) + VALUE_MAX_BYTES) {
        memcpy(&head, known.data, sizeof(head));
        memcpy(value, known.data, value_bytes);
    }
    kv_value_release(&known);
    bool is_newest = fact->stamp >= head.stamp;
    if (is_newest) {
        head.stamp = fact->stamp;
        head.gone = fact->gone;
        value_bytes = sizeof(head) + fact->value.len;
    }
    if (is_newest && fact->value.len > 0) {
        memcpy(value + sizeof(head), fact->value.data, fact->value.len);
    }
    add_teller(&head, teller, is_newest);
    memcpy(value, &head, sizeof(head));
    kv_batch_put(batch, fact->key.data, fact->key.len, value, value_bytes);
    return GFS_OK;
}

enum gfs_err rebuild_facts_add(struct rebuild_facts *facts, uint16_t teller, Gfs__Fact *const *list,
                               size_t count)
{
    uint8_t *value = malloc(sizeof(struct head) + VALUE_MAX_BYTES);
    struct kv_batch *batch = kv_batch_new();
    enum gfs_err err = value != NULL && batch != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    for (size_t i = 0; err == GFS_OK && i < count; i++) {
        if (list[i]->key.len == 0 || list[i]->value.len > VALUE_MAX_BYTES) {
            continue;
        }
        err = merge(facts, list[i], teller, batch, value);
        if (list[i]->stamp > facts->highest_stamp) {
            facts->highest_stamp = list[i]->stamp;
        }
    }
    if (err == GFS_OK) {
        err = kv_write(facts->kv, batch, false);
    }
    kv_batch_free(batch);
    free(value);
    return err;
}

enum gfs_err rebuild_facts_add_proven(struct rebuild_facts *facts, struct seal *seal,
                                      uint16_t teller, const Gfs__FactsReply *told,
                                      size_t *ret_count)
{
    Gfs__Fact *opened = calloc(told->n_facts + 1, sizeof(*opened));
    Gfs__Fact **list = calloc(told->n_facts + 1, sizeof(Gfs__Fact *));
    enum gfs_err err = opened != NULL && list != NULL ? GFS_OK : GFS_ERR_NO_MEMORY;
    size_t count = 0;
    for (size_t i = 0; err == GFS_OK && i < told->n_facts; i++) {
        if (seal == NULL) {
            list[count] = told->facts[i];
            count += !tell_seal_is_on(told->facts[i]);
            continue;
        }
        list[count] = &opened[count];
        err = tell_seal_open(seal, told->facts[i], &opened[count]);
        count += err == GFS_OK;
        err = err == GFS_ERR_CORRUPT ? GFS_OK : err;
    }
    if (err == GFS_OK) {
        err = rebuild_facts_add(facts, teller, list, count);
    }
    if (err == GFS_OK) {
        *ret_count = count;
    }
    for (size_t i = 0; i < count; i++) {
        free(opened[i].key.data);
    }
    free(opened);
    free(list);
    return err;
}

uint64_t rebuild_facts_highest_stamp(const struct rebuild_facts *facts)
{
    return facts->highest_stamp;
}

enum gfs_err rebuild_facts_each(struct rebuild_facts *facts, rebuild_fact_fn *fn, void *arg)
{
    struct kv_iter *iter = kv_iter_new(facts->kv);
    if (iter == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    enum gfs_err err = GFS_OK;
    uint64_t number = 0;
    kv_iter_seek_first(iter);
    for (; err == GFS_OK && kv_iter_valid(iter); kv_iter_next(iter), number++) {
        size_t value_bytes;
        const uint8_t *value = kv_iter_value(iter, &value_bytes);
        struct head head;
        if (value_bytes < sizeof(head)) {
            continue;
        }
        memcpy(&head, value, sizeof(head));
        if (head.gone) {
            continue;
        }
        struct rebuild_fact fact = {
            .value = value + sizeof(head),
            .value_bytes = value_bytes - sizeof(head),
            .stamp = head.stamp,
            .teller_count = head.teller_count,
            .number = number,
        };
        memcpy(fact.tellers, head.tellers, sizeof(fact.tellers));
        fact.key = kv_iter_key(iter, &fact.key_bytes);
        err = fn(arg, &fact);
    }
    if (err == GFS_OK) {
        err = kv_iter_err(iter);
    }
    kv_iter_free(iter);
    return err;
}
