/* Tokens, and the credentials that come from them. */
#include <assert.h>
#include <string.h>

#include "ca_impl.h"
#include "common/enrolment/enrolment.h"

#define VALID_MAX_S (AUTH_AUTHORITY_DAYS * 86400ULL)
#define NEW_TOKEN   "; get a new one with gfsctl token create"

static const char *role_of(const Gfs__CaSubject *subject)
{
    return auth_role_name((enum auth_role)subject->role);
}

/* A daemon is named HOST or SERVICE@HOST, and a machine's own administrator admin@HOST. */
static const char *machine_of(const Gfs__CaSubject *subject)
{
    bool is_of_machine =
        subject->role != AUTH_ROLE_USER || strncmp(subject->name, "admin@", strlen("admin@")) == 0;
    const char *at = is_of_machine ? strrchr(subject->name, '@') : NULL;
    return at != NULL ? at + 1 : subject->name;
}

static bool is_same_daemon(const Gfs__CaSubject *a, const Gfs__CaSubject *b)
{
    return a->role != AUTH_ROLE_USER && a->role == b->role && strcmp(a->name, b->name) == 0;
}

static const Gfs__CaCredential *find_key(const struct ca *ca, const uint8_t *key_hash)
{
    const struct ca_table *table = &ca->tables[CA_CREDENTIALS];
    for (size_t i = 0; i < table->count; i++) {
        const Gfs__CaCredential *credential = table->list[i];
        if (credential->key_hash.len > 0 &&
            memcmp(credential->key_hash.data, key_hash, AUTH_SHA256_BYTES) == 0) {
            return credential;
        }
    }
    return NULL;
}

static enum gfs_err refuse_revoked(const struct ca_step *step, const Gfs__CaCredential *credential)
{
    const Gfs__CaSubject *subject = credential->subject;
    bool is_missed = subject->role != AUTH_ROLE_USER && step->misses_disks != NULL &&
                     step->misses_disks(step->arg, machine_of(subject));
    return ca_refuse(step, GFS_ERR_ACCESS,
                     "the credential of %s %s" AUTH_REVOKED "; join or log in with a new token%s",
                     role_of(subject), subject->name, is_missed ? AUTH_HOLDS_REPLICAS : "");
}

static enum gfs_err grant(const struct ca_step *step, Gfs__CaCredential record,
                          const Gfs__CaCredential **ret_granted)
{
    uint8_t key_hash[AUTH_SHA256_BYTES];
    assert(record.revoked_s == 0 && record.key_hash.len == sizeof(key_hash));
    memcpy(key_hash, record.key_hash.data, sizeof(key_hash));
    /* An earlier certificate may outlive this one, and its revocation must last as long. */
    int64_t until_s = step->now_s + (int64_t)ca_state(step->ca)->lifetime_s;
    record.until_s = until_s > record.until_s ? until_s : record.until_s;
    enum gfs_err err = ca_put(step, CA_CREDENTIALS, &record);
    if (err == GFS_OK) {
        *ret_granted = find_key(step->ca, key_hash);
    }
    return err;
}

/* ---- tokens ---- */

void ca_token_id(const uint8_t *secret_hash, char ret_id[AUTH_TOKEN_ID_CHARS + 1])
{
    hex_encode(secret_hash, AUTH_TOKEN_ID_CHARS / 2, ret_id);
}

static const Gfs__CaToken *find_token(const struct ca *ca, const uint8_t *secret_hash)
{
    char id[AUTH_TOKEN_ID_CHARS + 1];
    ca_token_id(secret_hash, id);
    const Gfs__CaToken *token = ca_find(ca, CA_TOKENS, id);
    if (token == NULL || memcmp(token->secret_hash.data, secret_hash, AUTH_SHA256_BYTES) != 0) {
        return NULL;
    }
    return token;
}

enum gfs_err ca_token_create(const struct ca_step *step, const Gfs__CaTokenRequest *request)
{
    char id[AUTH_TOKEN_ID_CHARS + 1];
    Gfs__CaToken token = GFS__CA_TOKEN__INIT;
    if (request->secret_hash.len != AUTH_SHA256_BYTES || request->valid_s == 0 ||
        request->valid_s > VALID_MAX_S) {
        return ca_refuse(step, GFS_ERR_INVAL, "a token is valid for one second to ten years");
    }
    ca_token_id(request->secret_hash.data, id);
    if (ca_find(step->ca, CA_TOKENS, id) != NULL) {
        return find_token(step->ca, request->secret_hash.data) != NULL ? GFS_OK : GFS_ERR_EXISTS;
    }
    token.id = id;
    token.secret_hash = request->secret_hash;
    token.subject = request->subject;
    token.until_s = step->now_s + (int64_t)request->valid_s;
    token.uses_max = request->uses_max;
    token.masters_max = request->masters_max;
    token.replaces = request->replaces;
    enum gfs_err err = ca_make_room(step, CA_TOKENS, 1);
    return err == GFS_OK ? ca_put(step, CA_TOKENS, &token) : err;
}

enum gfs_err ca_token_revoke(const struct ca_step *step, const char *id)
{
    const Gfs__CaToken *found = ca_find(step->ca, CA_TOKENS, id);
    if (found == NULL) {
        return ca_refuse(step, GFS_ERR_INVAL, "there is no such token; see gfsctl token ls");
    }
    Gfs__CaToken token = *found;
    token.revoked = true;
    return ca_put(step, CA_TOKENS, &token);
}

/* ---- enrolment ---- */

struct enrol_plan {
    const Gfs__CaToken *token; /* NULL: unknown */
    bool needs_token;          /* else it repeats an earlier enrolment */
    bool has_paid;             /* the machine has used this token before */
    size_t added;
    Gfs__CaCredential records[AUTH_ENROL_MAX]; /* without a subject: withheld */
    Gfs__CaSubject subjects[AUTH_ENROL_MAX];
};

static enum gfs_err check_token(const struct ca_step *step, const struct enrol_plan *plan)
{
    const Gfs__CaToken *token = plan->token;
    char at[AUTH_TIME_BYTES];
    if (token == NULL) {
        return ca_refuse(step, GFS_ERR_ACCESS, "the cluster does not know this token" NEW_TOKEN);
    }
    if (token->revoked) {
        return ca_refuse(step, GFS_ERR_ACCESS, "the token was revoked" NEW_TOKEN);
    }
    if (token->until_s <= step->now_s) {
        auth_format_time(token->until_s, at);
        return ca_refuse(step, GFS_ERR_ACCESS, "the token expired at %s" NEW_TOKEN, at);
    }
    if (!plan->has_paid && token->uses_max != 0 && token->uses >= token->uses_max) {
        return ca_refuse(step, GFS_ERR_ACCESS, "the token is used up" NEW_TOKEN);
    }
    return GFS_OK;
}

static bool has_enough_masters(const struct ca *ca, const Gfs__CaToken *token)
{
    const struct ca_table *table = &ca->tables[CA_CREDENTIALS];
    uint32_t masters = 0;
    if (token == NULL || token->masters_max == 0) {
        return false;
    }
    for (size_t i = 0; i < table->count; i++) {
        const Gfs__CaCredential *credential = table->list[i];
        masters += credential->subject->role == AUTH_ROLE_MASTER && credential->revoked_s == 0 &&
                   strcmp(credential->token, token->id) == 0;
    }
    return token->masters_max == JOIN_TOKEN_NO_MASTERS || masters >= token->masters_max;
}

/* What was asked for, as far as the token allows it. A daemon has no ids or groups. */
static Gfs__CaSubject subject_for(const Gfs__CaToken *token, const Gfs__CaSubject *wanted)
{
    Gfs__CaSubject subject = GFS__CA_SUBJECT__INIT;
    if (token != NULL && token->subject->role == AUTH_ROLE_USER && wanted->role == AUTH_ROLE_USER) {
        return *token->subject;
    }
    bool is_fixed = token != NULL && token->subject->caller_uids[0] != '\0';
    const Gfs__CaSubject *delegation = is_fixed ? token->subject : wanted;
    subject.role = wanted->role;
    subject.name = wanted->name;
    subject.caller_uids = delegation->caller_uids;
    subject.caller_gids = delegation->caller_gids;
    subject.keeps_root = delegation->keeps_root;
    subject.directory = delegation->directory;
    return subject;
}

static enum gfs_err plan_one(const struct ca_step *step, struct enrol_plan *plan, size_t index,
                             struct ca_applicant *applicant)
{
    Gfs__CaCredential *record = &plan->records[index];
    const Gfs__CaCredential *known = find_key(step->ca, applicant->key_hash);
    applicant->granted = NULL;
    applicant->is_new = known == NULL || ca_has_lapsed(step, known);
    if (known != NULL && plan->token != NULL && strcmp(known->token, plan->token->id) == 0) {
        plan->has_paid = true;
    } else if (plan->token != NULL && plan->token->replaces) {
        applicant->is_new = true; /* a recovery spares the masters that have used its token */
    }
    if (known == NULL) {
        known = ca_find(step->ca, CA_CREDENTIALS, applicant->serial);
        if (known != NULL && (known->key_hash.len > 0 || !applicant->is_certified)) {
            return ca_refuse(step, GFS_ERR_ACCESS, "the serial number belongs to another key");
        }
    }
    gfs__ca_credential__init(record);
    if (known != NULL && known->revoked_s != 0) {
        return refuse_revoked(step, known);
    }
    if (applicant->is_new && applicant->subject->role == AUTH_ROLE_MASTER &&
        !applicant->is_certified && has_enough_masters(step->ca, plan->token)) {
        applicant->is_new = false;
        return GFS_OK;
    }
    if (known != NULL) {
        *record = *known;
    } else {
        plan->subjects[index] = applicant->is_certified
                                    ? *applicant->subject
                                    : subject_for(plan->token, applicant->subject);
        record->serial = applicant->serial;
        record->subject = &plan->subjects[index];
        record->version = applicant->is_certified ? 0 : ca_state(step->ca)->version;
        plan->added++;
    }
    record->key_hash = (ProtobufCBinaryData){AUTH_SHA256_BYTES, applicant->key_hash};
    record->replaced = false;
    plan->needs_token = plan->needs_token || applicant->is_new;
    return GFS_OK;
}

static enum gfs_err check_new(const struct ca_step *step, const Gfs__CaToken *token,
                              const Gfs__CaCredential *record, bool is_certified)
{
    const struct ca_table *table = &step->ca->tables[CA_CREDENTIALS];
    const Gfs__CaSubject *subject = record->subject;
    assert(subject != NULL);
    bool is_user = subject->role == AUTH_ROLE_USER;
    if (subject->role != token->subject->role &&
        (token->subject->role != AUTH_ROLE_MASTER || is_user)) {
        return ca_refuse(step, GFS_ERR_ACCESS, "the token is for a %s, not for a %s",
                         role_of(token->subject), role_of(subject));
    }
    const char *name = machine_of_argument(token->subject->name);
    if (!is_user && name != NULL && strcmp(name, machine_of(subject)) != 0) {
        return ca_refuse(step, GFS_ERR_ACCESS, "the token is for the disks of %s; pass --name %s",
                         name, name);
    }
    if (is_user && (is_certified || ca_find(step->ca, CA_CREDENTIALS, record->serial) != NULL)) {
        return ca_refuse(step, GFS_ERR_ACCESS,
                         "a user logs in with a new key; delete the old file");
    }
    for (size_t i = 0; i < table->count && !token->replaces; i++) {
        const Gfs__CaCredential *other = table->list[i];
        bool is_own = strcmp(other->serial, record->serial) == 0 || other->replaced ||
                      (is_certified && other->key_hash.len == 0);
        if (!is_own && other->revoked_s == 0 && is_same_daemon(other->subject, subject)) {
            return ca_refuse(step, GFS_ERR_EXISTS,
                             "another machine is %s %s; use another --name, or if that machine is "
                             "gone, run gfsctl ca revoke " MACHINE_PREFIX "%s",
                             role_of(subject), subject->name, machine_of(subject));
        }
    }
    return GFS_OK;
}

/* Only gateways come several to a machine, and a user comes alone. */
static bool fit_together(const Gfs__CaCredential *a, const Gfs__CaCredential *b)
{
    if (a->subject == NULL || b->subject == NULL) {
        return true;
    }
    return a->subject->role != AUTH_ROLE_USER && b->subject->role != AUTH_ROLE_USER &&
           !is_same_daemon(a->subject, b->subject) && strcmp(a->serial, b->serial) != 0 &&
           (a->subject->role != b->subject->role || a->subject->role == AUTH_ROLE_GATEWAY) &&
           strcmp(machine_of(a->subject), machine_of(b->subject)) == 0 &&
           memcmp(a->key_hash.data, b->key_hash.data, AUTH_SHA256_BYTES) != 0;
}

static enum gfs_err make_plan(const struct ca_step *step, struct enrol_plan *plan,
                              struct ca_applicant *applicants, size_t count)
{
    enum gfs_err err = GFS_OK;
    bool grants_any = false;
    for (size_t i = 0; err == GFS_OK && i < count; i++) {
        err = plan_one(step, plan, i, &applicants[i]);
        grants_any = grants_any || plan->records[i].subject != NULL;
        for (size_t j = 0; err == GFS_OK && j < i; j++) {
            if (!fit_together(&plan->records[i], &plan->records[j])) {
                err =
                    ca_refuse(step, GFS_ERR_INVAL, "the credentials are not those of one machine");
            }
        }
    }
    if (err == GFS_OK && !grants_any) {
        err = ca_refuse(step, GFS_ERR_ACCESS, "the token makes no more masters" NEW_TOKEN);
    }
    if (err == GFS_OK && plan->needs_token) {
        err = check_token(step, plan);
    }
    for (size_t i = 0; err == GFS_OK && i < count; i++) {
        if (applicants[i].is_new) {
            err = check_new(step, plan->token, &plan->records[i], applicants[i].is_certified);
        }
    }
    return err;
}

/* Its earlier credentials, from renewals by hand, must not hold up a rotation. */
static enum gfs_err mark_replaced(const struct ca_step *step, const Gfs__CaSubject *subject)
{
    const struct ca_table *table = &step->ca->tables[CA_CREDENTIALS];
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < table->count; i++) {
        Gfs__CaCredential other = *(Gfs__CaCredential *)table->list[i];
        if (other.key_hash.len == 0 && !other.replaced && is_same_daemon(other.subject, subject)) {
            other.replaced = true;
            err = ca_put(step, CA_CREDENTIALS, &other);
        }
    }
    return err;
}

static enum gfs_err revoke_each(const struct ca_step *step,
                                bool (*matches)(const Gfs__CaCredential *one, const void *arg),
                                const void *arg)
{
    const struct ca_table *table = &step->ca->tables[CA_CREDENTIALS];
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < table->count; i++) {
        Gfs__CaCredential one = *(Gfs__CaCredential *)table->list[i];
        if (one.revoked_s == 0 && matches(&one, arg)) {
            one.revoked_s = step->now_s;
            err = ca_put(step, CA_CREDENTIALS, &one);
            err = err == GFS_OK ? ca_publish(step, *ca_state(step->ca)) : err;
        }
    }
    return err;
}

static bool is_superseded(const Gfs__CaCredential *one, const void *arg)
{
    const Gfs__CaCredential *newer = arg;
    return is_same_daemon(one->subject, newer->subject) && strcmp(one->serial, newer->serial) != 0;
}

static bool belongs_to(const Gfs__CaSubject *subject, const char *machine)
{
    bool is_person = subject->role == AUTH_ROLE_USER && machine_of(subject) == subject->name;
    return !is_person && strcmp(machine_of(subject), machine) == 0;
}

/* Those of a machine that has lost its state, also of roles that it no longer has. A master is left
 * to is_superseded, because the leader may have the same name by mistake. */
static bool is_lost(const Gfs__CaCredential *one, const void *machine)
{
    return one->subject->role != AUTH_ROLE_MASTER && belongs_to(one->subject, machine);
}

/* Whether it presents no credential that it had before. A recovery signs its own master's. */
static bool has_lost_state(const struct ca *ca, const struct ca_applicant *applicants, size_t count)
{
    for (const struct ca_applicant *one = applicants; one < applicants + count; one++) {
        if (find_key(ca, one->key_hash) != NULL ||
            (one->is_certified && one->subject->role != AUTH_ROLE_MASTER)) {
            return false;
        }
    }
    return true;
}

enum gfs_err ca_enrol(const struct ca_step *step, const uint8_t *secret_hash,
                      struct ca_applicant *applicants, size_t count)
{
    assert(count > 0 && count <= AUTH_ENROL_MAX);
    struct enrol_plan plan = {.token = find_token(step->ca, secret_hash)};
    uint32_t changes_before = step->changes->count;
    enum gfs_err err = make_plan(step, &plan, applicants, count);
    if (err == GFS_OK) {
        err = ca_make_room(step, CA_CREDENTIALS, plan.added > 0 ? count : 0);
    }
    if (err == GFS_OK && step->changes->count != changes_before) { /* it may use a dropped record */
        plan = (struct enrol_plan){.token = plan.token};
        err = make_plan(step, &plan, applicants, count);
    }
    if (err == GFS_OK && plan.needs_token && plan.token->replaces &&
        has_lost_state(step->ca, applicants, count)) {
        err = revoke_each(step, is_lost, machine_of(applicants[0].subject));
    }
    for (size_t i = 0; err == GFS_OK && i < count; i++) {
        if (applicants[i].is_new) {
            plan.records[i].token = plan.token->id;
        }
        if (plan.records[i].subject != NULL) {
            err = grant(step, plan.records[i], &applicants[i].granted);
        }
        if (err == GFS_OK && applicants[i].is_new) {
            err = plan.token->replaces ? revoke_each(step, is_superseded, applicants[i].granted)
                                       : mark_replaced(step, applicants[i].granted->subject);
        }
    }
    if (err != GFS_OK || !plan.needs_token || plan.has_paid) {
        return err;
    }
    Gfs__CaToken token = *plan.token;
    token.uses++;
    assert(token.uses_max == 0 || token.uses <= token.uses_max);
    return ca_put(step, CA_TOKENS, &token);
}

static bool has_kept_state(const struct ca *ca, const struct ca_table *later, const char *machine)
{
    for (size_t i = 0; i < later->count; i++) {
        const Gfs__CaCredential *one = later->list[i];
        if (belongs_to(one->subject, machine) && ca_find(ca, CA_CREDENTIALS, one->serial) != NULL) {
            return true;
        }
    }
    return false;
}

enum gfs_err ca_merge(const struct ca_step *step, const struct ca *later)
{
    const struct ca_table *tokens = &later->tables[CA_TOKENS];
    const struct ca_table *credentials = &later->tables[CA_CREDENTIALS];
    enum gfs_err err = ca_import(step, ca_signer(later), NULL, 0);
    for (size_t i = 0; err == GFS_OK && i < tokens->count; i++) {
        err = ca_put(step, CA_TOKENS, tokens->list[i]);
    }
    for (size_t i = 0; err == GFS_OK && i < credentials->count; i++) {
        const Gfs__CaCredential *credential = credentials->list[i];
        const Gfs__CaCredential *known = ca_find(step->ca, CA_CREDENTIALS, credential->serial);
        if (known != NULL && known->revoked_s != 0) {
            continue;
        }
        const char *machine = machine_of(credential->subject);
        err = has_kept_state(step->ca, credentials, machine) ? GFS_OK
                                                             : revoke_each(step, is_lost, machine);
        err = err == GFS_OK ? ca_put(step, CA_CREDENTIALS, credential) : err;
        if (err == GFS_OK && credential->revoked_s == 0) {
            err = revoke_each(step, is_superseded, credential);
        }
    }
    if (err != GFS_OK) {
        return err;
    }
    /* The files that `later` has written lack the revocations, so they must be outdated. */
    Gfs__CaState state = *ca_state(step->ca);
    if (state.version < ca_state(later)->version) {
        state.version = ca_state(later)->version;
    }
    return ca_publish(step, state);
}

/* ---- renewal and revocation ---- */

enum gfs_err ca_renew(const struct ca_step *step, const uint8_t *key_hash, uint64_t version,
                      bool extends, const Gfs__CaCredential **ret_granted)
{
    const Gfs__CaCredential *known = find_key(step->ca, key_hash);
    uint64_t current = ca_state(step->ca)->version;
    if (known != NULL && known->revoked_s != 0) {
        return refuse_revoked(step, known);
    }
    if (known == NULL || ca_has_lapsed(step, known)) {
        return ca_refuse(step, GFS_ERR_ACCESS, "%s; join or log in again with a new token",
                         known == NULL ? "the cluster has no record of the credential"
                                       : "the credential expired too long ago");
    }
    Gfs__CaCredential record = *known;
    if (version > record.version && version <= current) {
        uint64_t phase_version = ca_state(step->ca)->phase_version;
        if (record.version < phase_version) {
            step->ca->quiet_since_ms = step->uptime_ms;
        }
        record.version = version;
    }
    if (extends || version != current) {
        return grant(step, record, ret_granted);
    }
    *ret_granted = NULL;
    return record.version != known->version ? ca_put(step, CA_CREDENTIALS, &record) : GFS_OK;
}

static bool is_meant(const Gfs__CaCredential *credential, const char *name)
{
    const char *machine = machine_of_argument(name);
    return credential->revoked_s == 0 &&
           ((machine != NULL && belongs_to(credential->subject, machine)) ||
            strcmp(credential->serial, name) == 0 || strcmp(credential->subject->name, name) == 0 ||
            strcmp(machine_of(credential->subject), name) == 0);
}

bool ca_has_valid(const struct ca *ca, const char *name)
{
    const struct ca_table *table = &ca->tables[CA_CREDENTIALS];
    for (size_t i = 0; i < table->count; i++) {
        if (is_meant(table->list[i], name)) {
            return true;
        }
    }
    return false;
}

bool ca_accepts_master(const struct ca *ca, const char *master, const char *revoked)
{
    const struct ca_table *table = &ca->tables[CA_CREDENTIALS];
    bool is_recorded = false;
    for (size_t i = 0; i < table->count; i++) {
        const Gfs__CaCredential *one = table->list[i];
        if (one->subject->role != AUTH_ROLE_MASTER || strcmp(one->subject->name, master) != 0) {
            continue;
        }
        if (one->revoked_s == 0 && !is_meant(one, revoked)) {
            return true;
        }
        is_recorded = true;
    }
    return !is_recorded;
}

enum gfs_err ca_add_key_user(const struct ca_step *step, const char *name, const char *serial)
{
    if (ca_has_valid(step->ca, name)) {
        return GFS_OK;
    }
    Gfs__CaSubject subject = GFS__CA_SUBJECT__INIT;
    Gfs__CaCredential record = GFS__CA_CREDENTIAL__INIT;
    subject.role = AUTH_ROLE_USER;
    subject.name = (char *)name;
    record.subject = &subject;
    record.serial = (char *)serial;
    record.until_s = step->now_s;
    enum gfs_err err = ca_make_room(step, CA_CREDENTIALS, 1);
    return err == GFS_OK ? ca_put(step, CA_CREDENTIALS, &record) : err;
}

enum gfs_err ca_revoke(const struct ca_step *step, const char *name, const char *leader)
{
    const struct ca_table *table = &step->ca->tables[CA_CREDENTIALS];
    const struct ca_table *tokens = &step->ca->tables[CA_TOKENS];
    uint32_t changes_before = step->changes->count;
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; i < table->count; i++) {
        const Gfs__CaCredential *credential = table->list[i];
        if (is_meant(credential, name) && credential->subject->role == AUTH_ROLE_MASTER &&
            !credential->replaced && strcmp(credential->subject->name, leader) == 0) {
            return ca_refuse(step, GFS_ERR_INVAL,
                             "%s is the leading master; first run gfsctl masters remove", leader);
        }
    }
    for (size_t i = 0; err == GFS_OK && i < tokens->count; i++) {
        const Gfs__CaToken *token = tokens->list[i];
        if (!token->revoked && token->subject->role == AUTH_ROLE_USER &&
            strcmp(token->subject->name, name) == 0) {
            err = ca_token_revoke(step, token->id);
        }
    }
    for (size_t i = 0; err == GFS_OK && i < table->count; i++) {
        Gfs__CaCredential credential = *(Gfs__CaCredential *)table->list[i];
        if (is_meant(&credential, name)) {
            credential.revoked_s = step->now_s;
            err = ca_put(step, CA_CREDENTIALS, &credential);
        }
    }
    if (err == GFS_OK && step->changes->count == changes_before) {
        return ca_refuse(step, GFS_ERR_INVAL,
                         "no valid credential has that name; see gfsctl ca ls");
    }
    return err == GFS_OK ? ca_publish(step, *ca_state(step->ca)) : err;
}
