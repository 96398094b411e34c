#include "tell_seal.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#define SEALED_KIND       0xffu /* of no record */
#define KEY_EXTRA_BYTES   (1u + SEAL_HIDDEN_BYTES)
#define VALUE_EXTRA_BYTES (1u + SEAL_EXTRA_BYTES)

static const struct seal_place key_place = {"gfs fact", 8};

/* What a value is bound to. A hidden key begins with its tag, which stands for all of it. */
struct binding {
    uint64_t stamp;
    uint8_t tag[SEAL_HIDDEN_BYTES];
};

static struct seal_place bind_to(const Gfs__Fact *sealed, struct binding *room)
{
    room->stamp = htole64(sealed->stamp);
    memcpy(room->tag, sealed->key.data + 1, sizeof(room->tag));
    return (struct seal_place){room, sizeof(*room)};
}

enum gfs_err tell_seal_new(struct auth *auth, struct seal **ret_seal)
{
    uint8_t key[AUTH_MASTERS_KEY_BYTES];
    if (auth == NULL || !auth_masters_key(auth, key)) {
        *ret_seal = NULL;
        return GFS_OK;
    }
    enum gfs_err err = seal_new(key, ret_seal);
    explicit_bzero(key, sizeof(key));
    return err;
}

enum gfs_err tell_seal_close(struct seal *seal, const Gfs__Fact *fact, Gfs__Fact *ret_fact)
{
    Gfs__Fact made = GFS__FACT__INIT;
    made.stamp = fact->stamp;
    made.key.len = fact->key.len + KEY_EXTRA_BYTES;
    made.value.len = fact->value.len + VALUE_EXTRA_BYTES;
    made.key.data = malloc(made.key.len + made.value.len + 1 + fact->value.len);
    if (made.key.data == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    made.key.data[0] = SEALED_KIND;
    made.value.data = made.key.data + made.key.len;
    uint8_t *plain = made.value.data + made.value.len;
    plain[0] = fact->gone != 0;
    if (fact->value.len > 0) {
        memcpy(plain + 1, fact->value.data, fact->value.len);
    }
    enum gfs_err err =
        seal_hide(seal, &key_place, fact->key.data, fact->key.len, made.key.data + 1);
    if (err == GFS_OK) {
        struct binding binding;
        const struct seal_place place = bind_to(&made, &binding);
        err = seal_close(seal, &place, plain, 1 + fact->value.len, made.value.data);
    }
    if (err != GFS_OK) {
        free(made.key.data);
        return err;
    }
    *ret_fact = made;
    return GFS_OK;
}

bool tell_seal_is_on(const Gfs__Fact *fact)
{
    return fact->key.len > KEY_EXTRA_BYTES && fact->key.data[0] == SEALED_KIND &&
           fact->value.len >= VALUE_EXTRA_BYTES;
}

enum gfs_err tell_seal_open(struct seal *seal, const Gfs__Fact *fact, Gfs__Fact *ret_fact)
{
    if (!tell_seal_is_on(fact)) {
        return GFS_ERR_CORRUPT;
    }
    Gfs__Fact made = GFS__FACT__INIT;
    made.stamp = fact->stamp;
    made.key.len = fact->key.len - KEY_EXTRA_BYTES;
    made.value.len = fact->value.len - VALUE_EXTRA_BYTES;
    made.key.data = malloc(made.key.len + 1 + made.value.len);
    if (made.key.data == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    uint8_t *plain = made.key.data + made.key.len;
    struct binding binding;
    const struct seal_place place = bind_to(fact, &binding);
    enum gfs_err err =
        seal_show(seal, &key_place, fact->key.data + 1, fact->key.len - 1, made.key.data);
    if (err == GFS_OK) {
        err = seal_open(seal, &place, fact->value.data, fact->value.len, plain);
    }
    if (err != GFS_OK) {
        free(made.key.data);
        return err;
    }
    made.gone = plain[0];
    made.value.data = plain + 1;
    *ret_fact = made;
    return GFS_OK;
}
