/* After a restore: what the metadata copies say about the time since the backup. They come in any
 * order, and some are outdated, so a record is only ever added, used up, revoked, or replaced by
 * one with a later time. */
#include "ca_impl.h"

static enum gfs_err add(const struct ca_step *step, enum ca_kind kind, const void *record)
{
    enum gfs_err err = ca_make_room(step, kind, ca_find(step->ca, kind, ca_id(record)) == NULL);
    return err == GFS_OK ? ca_put(step, kind, record) : err;
}

static enum gfs_err adopt_token(const struct ca_step *step, const Gfs__CaToken *later)
{
    const Gfs__CaToken *known = ca_find(step->ca, CA_TOKENS, later->id);
    if (known == NULL || known->revoked) {
        return GFS_OK;
    }
    bool was_used = later->uses_max != 0 && later->uses > known->uses;
    return later->revoked || was_used ? ca_put(step, CA_TOKENS, later) : GFS_OK;
}

/* A recovery revokes all other masters, so such a record may be about this very master. A daemon
 * that the backup lacks joins again, and may have done so already. */
static enum gfs_err adopt_credential(const struct ca_step *step, const Gfs__CaCredential *later)
{
    const Gfs__CaCredential *known = ca_find(step->ca, CA_CREDENTIALS, later->serial);
    if (later->subject->role == AUTH_ROLE_MASTER || (known != NULL && known->revoked_s != 0)) {
        return GFS_OK;
    }
    if (later->revoked_s == 0) {
        bool is_new_user = known == NULL && later->subject->role == AUTH_ROLE_USER;
        return is_new_user ? add(step, CA_CREDENTIALS, later) : GFS_OK;
    }
    enum gfs_err err = add(step, CA_CREDENTIALS, later);
    return err == GFS_OK ? ca_publish(step, *ca_state(step->ca)) : err;
}

/* Credentials with its id are in use, so no new user or group may get that. A user's later groups
 * may have a Deny. */
static enum gfs_err adopt_name(const struct ca_step *step, const Gfs__CaName *later)
{
    const Gfs__CaName *known = ca_find(step->ca, CA_NAMES, later->name);
    if (known != NULL && known->changed_s >= later->changed_s) {
        return GFS_OK;
    }
    Gfs__CaState state = *ca_state(step->ca);
    state.names_version++;
    enum gfs_err err = add(step, CA_NAMES, later);
    return err == GFS_OK ? ca_put(step, CA_STATE, &state) : err;
}

/* The backup lacks a newer authority, or its import has cut the chain by which idle credentials
 * catch up. */
static enum gfs_err adopt_chain(const struct ca_step *step, const Gfs__CaState *later)
{
    Gfs__CaState state = *ca_state(step->ca);
    if (later->phase != GFS__CA_PHASE__CA_STEADY || later->n_authorities <= state.n_authorities ||
        !ca_is_in_chain(later, state.authorities[state.n_authorities - 1]->certificate)) {
        return GFS_OK;
    }
    state.phase = GFS__CA_PHASE__CA_STEADY;
    state.authorities = later->authorities;
    state.n_authorities = later->n_authorities;
    return ca_publish(step, state);
}

enum gfs_err ca_adopt(const struct ca_step *step, enum ca_kind kind, const void *later)
{
    switch (kind) {
    case CA_STATE:
        return adopt_chain(step, later);
    case CA_TOKENS:
        return adopt_token(step, later);
    case CA_CREDENTIALS:
        return adopt_credential(step, later);
    default:
        return adopt_name(step, later);
    }
}
