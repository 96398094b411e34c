/* The authority itself: its import, its settings and its rotation. */
#include <assert.h>
#include <string.h>

#include "ca_impl.h"

const Gfs__CaAuthority *ca_signer(const struct ca *ca)
{
    const Gfs__CaState *state = ca_state(ca);
    size_t from_end = state->phase == GFS__CA_PHASE__CA_TRUST ? 2 : 1;
    return state->authorities[state->n_authorities - from_end];
}

size_t ca_first_trusted(const struct ca *ca)
{
    const Gfs__CaState *state = ca_state(ca);
    return state->n_authorities - (state->phase == GFS__CA_PHASE__CA_STEADY ? 1 : 2);
}

/* ---- import ---- */

static enum gfs_err import_credential(const struct ca_step *step, const Gfs__CaCredential *issued)
{
    const Gfs__CaCredential *known = ca_find(step->ca, CA_CREDENTIALS, issued->serial);
    Gfs__CaCredential record = GFS__CA_CREDENTIAL__INIT;
    if (known != NULL && (known->revoked_s != 0 || issued->revoked_s == 0)) {
        return GFS_OK;
    }
    record.serial = issued->serial;
    record.subject = issued->subject;
    record.until_s = issued->until_s;
    if (known != NULL) {
        record = *known;
    }
    record.revoked_s = issued->revoked_s;
    return ca_put(step, CA_CREDENTIALS, &record);
}

bool ca_is_in_chain(const Gfs__CaState *state, ProtobufCBinaryData certificate)
{
    for (size_t i = 0; i < state->n_authorities; i++) {
        const ProtobufCBinaryData known = state->authorities[i]->certificate;
        if (known.len == certificate.len && memcmp(known.data, certificate.data, known.len) == 0) {
            return true;
        }
    }
    return false;
}

enum gfs_err ca_import(const struct ca_step *step, const Gfs__CaAuthority *authority,
                       Gfs__CaCredential *const *issued, size_t count)
{
    Gfs__CaState state = GFS__CA_STATE__INIT;
    Gfs__CaAuthority *first = (Gfs__CaAuthority *)authority;
    if (ca_state(step->ca) != NULL) {
        state = *ca_state(step->ca);
    }
    if (!ca_is_in_chain(&state, authority->certificate)) {
        state.authorities = &first;
        state.n_authorities = 1;
        state.phase = GFS__CA_PHASE__CA_STEADY;
        state.forced = false;
    }
    size_t unknown = 0;
    for (size_t i = 0; i < count; i++) {
        unknown += ca_find(step->ca, CA_CREDENTIALS, issued[i]->serial) == NULL;
    }
    enum gfs_err err = ca_make_room(step, CA_CREDENTIALS, unknown);
    for (size_t i = 0; err == GFS_OK && i < count; i++) {
        err = import_credential(step, issued[i]);
    }
    return err == GFS_OK ? ca_publish(step, state) : err;
}

/* ---- settings ---- */

enum gfs_err ca_configure(const struct ca_step *step, uint64_t lifetime_s, const char *masters)
{
    Gfs__CaState state = *ca_state(step->ca);
    if (state.lifetime_s == lifetime_s && strcmp(state.masters, masters) == 0) {
        return GFS_OK;
    }
    state.lifetime_s = lifetime_s;
    state.masters = (char *)masters;
    return ca_publish(step, state);
}

/* The time tells a restore which of two records is the later one. */
static enum gfs_err put_name(const struct ca_step *step, Gfs__CaName name)
{
    const Gfs__CaName *known = ca_find(step->ca, CA_NAMES, name.name);
    name.changed_s = known != NULL ? known->changed_s : 0;
    bool differs = known != NULL && (known->id != name.id || known->n_gids != name.n_gids);
    for (size_t i = 0; known != NULL && !differs && i < name.n_gids; i++) {
        differs = known->gids[i] != name.gids[i];
    }
    if (differs && step->dates_names) {
        name.changed_s = step->now_s > name.changed_s ? step->now_s : name.changed_s + 1;
    }
    return ca_put(step, CA_NAMES, &name);
}

static bool is_kept(const struct ca_step *step, const Gfs__CaName *name)
{
    return step->keeps_users && name->name[0] == 'u' &&
           ca_find(step->ca, CA_NAMES, name->name) != NULL;
}

/* Each cluster has its own administrators. */
static bool gives_more(const struct ca *ca, const Gfs__CaName *name)
{
    const Gfs__CaName *known = ca_find(ca, CA_NAMES, name->name);
    const Gfs__CaName *admins = ca_find(ca, CA_NAMES, "g" AUTH_GROUP_ADMIN);
    bool gives = known->id != name->id;
    for (size_t i = 0; i < name->n_gids; i++) {
        bool is_allowed = admins != NULL && admins->id == name->gids[i];
        for (size_t j = 0; j < known->n_gids; j++) {
            is_allowed |= known->gids[j] == name->gids[i];
        }
        gives |= !is_allowed;
    }
    return gives;
}

enum gfs_err ca_set_names(const struct ca_step *step, const Gfs__CaSetNamesRequest *request)
{
    Gfs__CaState state = *ca_state(step->ca);
    size_t unknown = 0;
    if (request->names_version != state.names_version++) {
        return ca_refuse(step, GFS_ERR_PRECONDITION, "the names have changed meanwhile");
    }
    for (size_t i = 0; i < request->n_names; i++) {
        const Gfs__CaName *name = request->names[i];
        if ((name->name[0] != 'u' && name->name[0] != 'g') || !auth_name_is_valid(name->name + 1) ||
            name->n_gids > AUTH_GIDS_MAX || name->base.n_unknown_fields > 0) {
            return ca_refuse(step, GFS_ERR_INVAL, "a user or group has an invalid name");
        }
        if (is_kept(step, name) && gives_more(step->ca, name)) {
            return ca_refuse(step, GFS_ERR_STANDBY,
                             "a standby of / gives a user no other uid and no further group; run "
                             "this in the primary's cluster");
        }
        unknown += ca_find(step->ca, CA_NAMES, name->name) == NULL;
    }
    enum gfs_err err = ca_make_room(step, CA_NAMES, unknown);
    if (err == GFS_OK) {
        err = ca_put(step, CA_STATE, &state);
    }
    for (size_t i = 0; err == GFS_OK && i < request->n_names; i++) {
        err = is_kept(step, request->names[i]) ? GFS_OK : put_name(step, *request->names[i]);
    }
    return err;
}

/* ---- rotation ---- */

enum gfs_err ca_rotate(const struct ca_step *step, const Gfs__CaAuthority *next, bool force)
{
    Gfs__CaState state = *ca_state(step->ca);
    Gfs__CaAuthority *chain[AUTH_CHAIN_MAX];
    state.forced = state.forced || force;
    if (state.phase != GFS__CA_PHASE__CA_STEADY) {
        return ca_put(step, CA_STATE, &state);
    }
    size_t count = 0;
    for (size_t i = state.n_authorities == AUTH_CHAIN_MAX; i < state.n_authorities; i++) {
        chain[count++] = state.authorities[i];
    }
    chain[count++] = (Gfs__CaAuthority *)next;
    state.authorities = chain;
    state.n_authorities = count;
    state.phase = GFS__CA_PHASE__CA_TRUST;
    return ca_publish(step, state);
}

static bool is_in_use(const struct ca_step *step, const Gfs__CaCredential *credential)
{
    bool extends_itself =
        credential->subject->role == AUTH_ROLE_MASTER && credential->key_hash.len > 0;
    return credential->revoked_s == 0 && !credential->replaced &&
           (credential->until_s > step->now_s || extends_itself);
}

bool ca_awaits(const struct ca_step *step, const Gfs__CaCredential *credential)
{
    const Gfs__CaState *state = ca_state(step->ca);
    /* A user's file lies idle most of the time, and catches up when it is next used. */
    bool catches_up = credential->subject->role == AUTH_ROLE_USER && credential->key_hash.len > 0;
    return state->phase != GFS__CA_PHASE__CA_STEADY && is_in_use(step, credential) && !catches_up &&
           credential->version < state->phase_version;
}

/* Even by force, most masters must keep up: without a leader nobody could catch up. */
static bool is_phase_over(const struct ca_step *step)
{
    const struct ca_table *table = &step->ca->tables[CA_CREDENTIALS];
    size_t awaited = 0, masters = 0, awaited_masters = 0;
    for (size_t i = 0; i < table->count; i++) {
        const Gfs__CaCredential *credential = table->list[i];
        bool is_awaited = ca_awaits(step, credential);
        awaited += is_awaited;
        if (credential->subject->role == AUTH_ROLE_MASTER && is_in_use(step, credential)) {
            masters++;
            awaited_masters += is_awaited;
        }
    }
    return 2 * awaited_masters < masters && (awaited == 0 || ca_state(step->ca)->forced);
}

enum gfs_err ca_advance(const struct ca_step *step)
{
    Gfs__CaState state = *ca_state(step->ca);
    if (state.phase == GFS__CA_PHASE__CA_STEADY ||
        step->uptime_ms < step->ca->quiet_since_ms + CA_QUIET_MS || !is_phase_over(step)) {
        return GFS_OK;
    }
    if (state.phase == GFS__CA_PHASE__CA_TRUST) {
        state.phase = GFS__CA_PHASE__CA_REISSUE;
        return ca_publish(step, state);
    }
    assert(state.n_authorities >= 2);
    Gfs__CaAuthority *chain[AUTH_CHAIN_MAX], retired = *state.authorities[state.n_authorities - 2];
    retired.encrypted_key = (ProtobufCBinaryData){0};
    for (size_t i = 0; i < state.n_authorities; i++) {
        chain[i] = i == state.n_authorities - 2 ? &retired : state.authorities[i];
    }
    state.authorities = chain;
    state.phase = GFS__CA_PHASE__CA_STEADY;
    state.forced = false;
    return ca_publish(step, state);
}
