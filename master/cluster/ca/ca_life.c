/* The authority's state in the leader. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "master/cluster/servers/servers_module.h"
#include "master/objects/keys/keys.h"
#include "service_ca_impl.h"

#define ROTATE_BEFORE_S (365 * INT64_C(86400))
#define EXPIRY_CHECK_MS 60000U
#define NAME_CACHE_MS   1000U

static bool misses_disks(const void *service, const char *machine)
{
    const struct registry *registry = service_registry(service);
    for (size_t i = 0; i < registry->count; i++) {
        const struct registry_server *server = registry->servers[i];
        bool is_empty = (server->duty == REGISTRY_DRAINING && server->drain.drained) ||
                        (server->met && server->load.chunk_count == 0);
        if (!server->up && !server->forgotten && !is_empty && strcmp(server->host, machine) == 0) {
            return true;
        }
    }
    return false;
}

struct ca_step service_ca_step(struct service *service, char *ret_detail)
{
    return (struct ca_step){
        .ca = &module_ca(service)->issuer.ca,
        .now_s = service_own_wall_ms() / 1000,
        .uptime_ms = loop_now_ms(),
        .grace_s = (int64_t)service_options(service)->credential_grace_s,
        .changes = service_changes(service),
        .detail = ret_detail,
        .misses_disks = misses_disks,
        .arg = service,
    };
}

/* A group keeps an id taken. A user of the key's name would let a gateway define names. */
static enum gfs_err reserve_id(const struct ca_step *step, uint32_t id)
{
    const struct ca_table *names = &step->ca->tables[CA_NAMES];
    bool is_free = ca_state(step->ca) != NULL && id >= AUTH_FREE_ID_FIRST;
    for (size_t i = 0; is_free && i < names->count; i++) {
        is_free = ((const Gfs__CaName *)names->list[i])->id != id;
    }
    if (!is_free) {
        return GFS_OK;
    }
    char text[sizeof("gs3-4294967295")];
    Gfs__CaName name = GFS__CA_NAME__INIT, *list = &name;
    Gfs__CaSetNamesRequest request = GFS__CA_SET_NAMES_REQUEST__INIT;
    snprintf(text, sizeof(text), "gs3-%u", id);
    name.name = text;
    name.id = id;
    request.names = &list;
    request.n_names = 1;
    request.names_version = ca_state(step->ca)->names_version;
    return ca_set_names(step, &request);
}

/* A key can be removed even if the table of names is full. */
static enum gfs_err reserve_ids(struct op *op, const Gfs__AccessKeyRecord *record)
{
    char detail[AUTH_DETAIL_BYTES];
    const struct ca_step step = service_ca_step(op->service, detail);
    enum gfs_err err = reserve_id(&step, record->uid);
    for (size_t i = 0; err == GFS_OK && i < record->n_gids; i++) {
        err = reserve_id(&step, record->gids[i]);
    }
    return err == GFS_ERR_TOO_LARGE ? GFS_OK : err;
}

static const Gfs__CaName *find_name(const struct service *service, const char *user)
{
    return ca_find(&module_ca(service)->issuer.ca, CA_NAMES, ACCOUNT_ID(ACCOUNT_USER, user));
}

uint64_t service_ca_names_version(const struct service *service)
{
    const Gfs__CaState *state = ca_state(&module_ca(service)->issuer.ca);
    return state != NULL ? state->names_version : 0;
}

const char *service_ca_user_name(struct service *service, uint32_t uid)
{
    const struct ca_table *names = &module_ca(service)->issuer.ca.tables[CA_NAMES];
    const Gfs__Account *account = accounts_by_number(module_accounts(service), ACCOUNT_USER, uid);
    struct ca_cached_name *cached = &module_ca(service)->cached_names[uid % CA_CACHED_NAMES];
    if (account != NULL || uid == 0) {
        return uid == 0 ? "root" : account->id + 1;
    }
    if (cached->uid != uid || cached->until_ms <= loop_now_ms()) {
        *cached = (struct ca_cached_name){.uid = uid, .until_ms = loop_now_ms() + NAME_CACHE_MS};
        (void)snprintf(cached->name, sizeof(cached->name), "%u", uid);
        for (size_t i = 0; i < names->count; i++) {
            const Gfs__CaName *name = names->list[i];
            if (name->id == uid && name->name[0] == ACCOUNT_USER) {
                COPY_TEXT(cached->name, name->name + 1);
                break;
            }
        }
    }
    return cached->name;
}

static enum gfs_err service_ca_init(struct service *service)
{
    module_keys(service)->find_name = find_name;
    module_keys(service)->reserve_ids = reserve_ids;
    struct issuer *issuer = &module_ca(service)->issuer;
    issuer->auth = service_options(service)->auth;
    issuer->ca.quiet_since_ms = loop_now_ms();
    return GFS_OK;
}

static enum gfs_err load(struct service *service, const struct change *record)
{
    return ca_load(&module_ca(service)->issuer.ca, record);
}

static void service_ca_free(struct service *service)
{
    issuer_release(&module_ca(service)->issuer);
}

enum gfs_err service_ca_begin_import(struct op *op, struct issuer_call *ret_call)
{
    *ret_call = (struct issuer_call){.issuer = &module_ca(op->service)->issuer,
                                     .step = service_ca_step(op->service, op->detail),
                                     .request = op->request,
                                     .allocator = &op->arena.allocator};
    if (rpc_conn_subject(op->request->conn) == NULL) {
        return op_refuse(op, GFS_ERR_UNSUPPORTED,
                         "this needs credentials; see gfsctl help security");
    }
    return GFS_OK;
}

enum gfs_err service_ca_begin(struct op *op, struct issuer_call *ret_call)
{
    enum gfs_err err = service_ca_begin_import(op, ret_call);
    if (err == GFS_OK && ca_state(ret_call->step.ca) == NULL) {
        return op_refuse(op, GFS_ERR_UNSUPPORTED,
                         "the masters do not hold the CA; run gfsctl ca import DIR");
    }
    return err;
}

enum gfs_err service_ca_configure(struct service *service, const struct ca_step *step)
{
    char masters[AUTH_MASTERS_BYTES];
    auth_get_group(service_options(service)->auth, masters);
    return ca_configure(step, service_options(service)->credential_lifetime_s, masters);
}

enum gfs_err service_ca_rotate(struct service *service, const struct ca_step *step, bool force)
{
    Gfs__CaAuthority next = GFS__CA_AUTHORITY__INIT;
    bool begins = ca_state(step->ca)->phase == GFS__CA_PHASE__CA_STEADY;
    enum gfs_err err = GFS_ERR_INVAL;
    if (begins &&
        !auth_ca_make_successor(service_options(service)->auth, ca_signer(step->ca), &next)) {
        snprintf(step->detail, AUTH_DETAIL_BYTES, "the leader cannot decrypt the CA's key");
    } else {
        err = ca_rotate(step, &next, force);
    }
    if (err == GFS_OK && begins) {
        service_event(service, EVENT_CA_ROTATION, "phase=trust");
    }
    free(next.certificate.data);
    free(next.endorsement.data);
    free(next.encrypted_key.data);
    return err;
}

/* The copies have no S3 keys, so a user who is left without a credential loses those too. */
static enum gfs_err note_adopted(struct service *service, enum ca_kind kind, const void *record)
{
    const Gfs__CaToken *token = record;
    const Gfs__CaCredential *credential = record;
    if (kind == CA_TOKENS && token->revoked) {
        service_event(service, EVENT_TOKEN_REVOKED, "token=%s by=restore", token->id);
    }
    if (kind != CA_CREDENTIALS || credential->revoked_s == 0) {
        return GFS_OK;
    }
    const char *name = credential->subject->name;
    service_event(service, EVENT_CREDENTIAL_REVOKED, "name=%s by=restore", name);
    if (credential->subject->role != AUTH_ROLE_USER ||
        ca_has_valid(&module_ca(service)->issuer.ca, name)) {
        return GFS_OK;
    }
    return key_table_revoke(service, name, credential->revoked_s * 1000 + 999);
}

enum gfs_err service_ca_adopt(struct service *service, const struct change *record)
{
    char detail[AUTH_DETAIL_BYTES];
    const struct ca_step step = service_ca_step(service, detail);
    struct ca later = {0};
    enum gfs_err err = GFS_OK;
    assert(changes_empty(step.changes));
    if (ca_state(step.ca) != NULL && ca_load(&later, record) == GFS_OK) {
        enum ca_kind kind = CA_STATE;
        while (later.tables[kind].count == 0) {
            kind++;
        }
        err = ca_adopt(&step, kind, later.tables[kind].list[0]);
        if (err == GFS_OK && !changes_empty(step.changes)) {
            err = note_adopted(service, kind, later.tables[kind].list[0]);
        }
    }
    ca_release(&later);
    service_save_if_changed(service);
    return err == GFS_ERR_TOO_LARGE ? GFS_OK : err; /* a full table must not keep chunks unfound */
}

static enum gfs_err rotate_if_due(struct service *service, const struct ca_step *step)
{
    if (step->uptime_ms < module_ca(service)->next_expiry_check_ms ||
        service_options(service)->auth == NULL ||
        ca_state(step->ca)->phase != GFS__CA_PHASE__CA_STEADY) {
        return GFS_OK;
    }
    module_ca(service)->next_expiry_check_ms = step->uptime_ms + EXPIRY_CHECK_MS;
    bool is_due = auth_ca_until_s(ca_signer(step->ca)) - ROTATE_BEFORE_S <= step->now_s;
    return is_due ? service_ca_rotate(service, step, false) : GFS_OK;
}

/* Begins and advances a rotation, and follows the lifetime option and the members of the group. */
static void service_ca_tick(struct service *service)
{
    char detail[AUTH_DETAIL_BYTES];
    struct auth *auth = service_options(service)->auth;
    if (ca_state(&module_ca(service)->issuer.ca) == NULL ||
        journal_full(service_journal(service))) {
        return;
    }
    const struct ca_step step = service_ca_step(service, detail);
    Gfs__CaPhase phase = ca_state(step.ca)->phase;
    bool has_advanced = service_ca_configure(service, &step) == GFS_OK &&
                        ca_advance(&step) == GFS_OK && ca_state(step.ca)->phase != phase;
    (void)rotate_if_due(service, &step); /* after a failure it tries again */
    service_save_if_changed(service);
    if (has_advanced) {
        service_event(service, EVENT_CA_ROTATION, "phase=%s",
                      phase == GFS__CA_PHASE__CA_TRUST ? "reissue" : "done");
    }
    /* The leader renews its own credential, and its connections then spread the version. */
    if (auth != NULL && module_ca(service)->noted_version != ca_state(step.ca)->version) {
        module_ca(service)->noted_version = ca_state(step.ca)->version;
        auth_hints(auth)->version = module_ca(service)->noted_version;
    }
}

const struct master_module ca_module = {
    .state_bytes = sizeof(struct service_ca),
    .init = service_ca_init,
    .load = load,
    .maintain = service_ca_tick,
    .release = service_ca_free,
};
