/* Records from a backup, from chunkservers or from another cluster. Layer 5. */
#include <string.h>

#include "signin.h"

static bool conflicts(const struct signin_step *step, const Gfs__Account *other,
                      const Gfs__Account *known)
{
    enum account_kind kind = (enum account_kind)other->id[0];
    const Gfs__Account *namesake = accounts_by_alias(step->accounts, kind, other->alias);
    if ((namesake != NULL && namesake != known) ||
        (known != NULL && known->claims != NULL && other->claims != NULL &&
         strcmp(known->alias, other->alias) != 0)) {
        return true;
    }
    if (kind != ACCOUNT_USER && kind != ACCOUNT_GROUP) {
        return false;
    }
    const Gfs__Account *holder = accounts_by_number(step->accounts, kind, other->number);
    const Gfs__CaName *name = ca_find(step->ca.ca, CA_NAMES, other->id);
    struct auth_ids ids = {.uid = name != NULL ? name->id : 0};
    bool is_named =
        name != NULL || (kind == ACCOUNT_USER && signin_find_user(step, other->id + 1, &ids));
    return (holder != NULL && holder != known) ||
           (is_named ? ids.uid != other->number
                     : signin_is_taken(step, other->number, kind == ACCOUNT_USER));
}

enum gfs_err signin_merge(const struct signin_step *step, const Gfs__Account *other)
{
    const Gfs__Account *known = accounts_stored(step->accounts, other->id);
    Gfs__Account merged = *other;
    uint8_t salt[GFS_UUID_BYTES];
    memcpy(salt, step->random, sizeof(salt));
    merged.salt = (ProtobufCBinaryData){other->claims != NULL ? sizeof(salt) : 0, salt};
    if (!account_is_whole(&merged) || conflicts(step, other, known)) {
        return GFS_ERR_EXISTS;
    }
    if (known == NULL || (known->claims == NULL && other->claims != NULL &&
                          other->changed_ms >= known->changed_ms)) {
        return signin_put(step, &merged);
    }
    bool is_newer = other->changed_ms > known->changed_ms;
    bool has_newer_claims = known->claims != NULL && other->claims != NULL &&
                            other->claims->issued_s > known->claims->issued_s;
    merged = is_newer ? merged : *known;
    if (merged.claims != NULL) {
        merged.claims = has_newer_claims ? other->claims : known->claims;
    }
    merged.salt = known->is_disabled ? merged.salt : known->salt;
    return is_newer || has_newer_claims ? signin_put(step, &merged) : GFS_OK;
}
