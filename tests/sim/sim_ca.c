/*
 * sim_ca: replaces common/auth/auth_ca.c, whose signatures are random. An authority's certificate
 * is its generation in one byte, and whatever it signs is that byte. A key is its proof's
 * certificate.
 */
#include "ca.pb-c.h"
#include "common/auth/auth.h"

static ProtobufCBinaryData one_byte(int value)
{
    ProtobufCBinaryData bytes = {1, need_memory(1)};
    bytes.data[0] = (uint8_t)value;
    return bytes;
}

enum gfs_err auth_ca_import(struct auth *auth, ProtobufCBinaryData certificate,
                            ProtobufCBinaryData key, ProtobufCBinaryData *ret_encrypted,
                            char *ret_detail)
{
    *ret_encrypted = one_byte(certificate.data[0]);
    return GFS_OK;
}

int64_t auth_ca_until_s(const Gfs__CaAuthority *authority)
{
    return INT64_MAX;
}

bool auth_ca_make_successor(struct auth *auth, const Gfs__CaAuthority *authority,
                            Gfs__CaAuthority *ret_next)
{
    ret_next->certificate = one_byte(authority->certificate.data[0] + 1);
    ret_next->encrypted_key = one_byte(ret_next->certificate.data[0]);
    return true;
}

bool auth_ca_examine(const Gfs__CaAuthority *authority, const Gfs__CaProof *proof,
                     const char *sender, uint8_t *ret_key_hash, struct auth_issued *ret_issued)
{
    return auth_sha256(proof->certificate.data, proof->certificate.len, ret_key_hash);
}

ProtobufCBinaryData auth_ca_sign(struct auth *auth, const Gfs__CaAuthority *authority,
                                 const struct auth_issued *issued, const Gfs__CaProof *proof)
{
    return one_byte(authority->encrypted_key.data[0]);
}

ProtobufCBinaryData auth_ca_revocations(struct auth *auth, const Gfs__CaAuthority *authority,
                                        Gfs__CaCredential *const *list, size_t count)
{
    return one_byte(authority->encrypted_key.data[0]);
}
