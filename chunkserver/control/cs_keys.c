/* cs_keys: token keys received from masters. Control thread. */
#include <string.h>

#include "common/process/process.h"
#include "common/seal/seal.h"
#include "control_inner.h"

ProtobufCBinaryData cs_keys_box(const struct chunkserver *cs)
{
    if (!cs->key_box)
        return (ProtobufCBinaryData){0};
    return (ProtobufCBinaryData){SEAL_ADDRESS_BYTES, (uint8_t *)seal_box_address(cs->key_box)};
}

static enum gfs_err take_secret(struct chunkserver *cs, const Gfs__TokenKey *told)
{
    struct token_key key = {.id = told->id, .left_ms = told->left_ms};
    enum gfs_err err = GFS_OK;

    if (cs->key_box && told->parcel.len == SEAL_PARCEL_BYTES)
        err = seal_box_unpack(cs->key_box, told->parcel.data, key.secret);
    else if (told->secret.len == TOKEN_KEY_BYTES)
        memcpy(key.secret, told->secret.data, TOKEN_KEY_BYTES);
    else
        err = GFS_ERR_INVAL;
    if (err == GFS_OK)
        err = token_ring_put(cs->tokens, &key, loop_now_ms());
    explicit_bzero(&key, sizeof(key));
    return err;
}

void cs_keys_take(struct chunkserver *cs, Gfs__TokenKey *const *keys, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        enum gfs_err err = GFS_OK;

        if (keys[i]->parcel.len > 0 || keys[i]->secret.len > 0)
            err = take_secret(cs, keys[i]);
        else
            token_ring_keep(cs->tokens, keys[i]->id, loop_now_ms() + keys[i]->left_ms);
        if (err != GFS_OK)
            log_event(LOG_WARN, "token_key", "error=%s hint=\"the master will send it again\"",
                      gfs_err_name(err));
    }
}
