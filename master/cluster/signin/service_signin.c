/* The leader fetches each provider's keys on a thread, and stores them with the provider. */
#include "service_signin.h"

#include <pthread.h>

#include "common/fetch/fetch.h"
#include "common/pack/pack.h"
#include "common/process/process.h"
#include "master/cluster/format/format_module.h"
#include "master/cluster/pairs/pairs.h"
#include "service_calls.h"

#define REFRESH_MS   600000U
#define RETRY_MS     60000U
#define PAUSE_MS     5000U /* between fetches that tokens cause */
#define TOKENS_PER_S 500U
#define FOR_SECRET   "gfs client secret"
/* A salt, the secret padded with NULs, and a tag. */
#define ENCRYPTED_BYTES (GFS_UUID_BYTES + ACCOUNT_SECRET_MAX_BYTES + AUTH_TAG_BYTES)

struct key_fetch {
    Gfs__Account *provider; /* a copy; NULL: the slot is free */
    bool is_running;
    bool refuses_secret; /* as the provider's latest answer has said */
    uint64_t ended_ms;
    char problem[FETCH_ERROR_BYTES];
    pthread_t thread;
    atomic_bool cancels, is_done;
    /* The thread's, until it is done. */
    Gfs__OidcDiscovery *found;
    char error[FETCH_ERROR_BYTES];
};

struct service_signin {
    struct key_fetch fetches[ACCOUNT_PROVIDERS_MAX];
    struct provider_call calls[PROVIDER_CALLS_MAX];
    struct per_second tokens;
};

/* ---- the providers' keys ---- */

static void *run_fetch(void *arg)
{
    struct key_fetch *fetch = arg;
    fetch->found = oidc_discover(account_issuer(fetch->provider), fetch->provider->provider,
                                 &fetch->cancels, fetch->error);
    fetch->is_done = true;
    return NULL;
}

static void start_fetch(struct key_fetch *fetch)
{
    fetch->is_done = false;
    fetch->is_running = thread_start_masked(run_fetch, fetch, &fetch->thread) == 0;
}

/* With a NULL id, a free slot. */
static struct key_fetch *find_fetch(const struct service *service, const char *id)
{
    struct key_fetch *fetches = module_signin(service)->fetches;
    for (struct key_fetch *fetch = fetches; fetch < fetches + ACCOUNT_PROVIDERS_MAX; fetch++) {
        if (fetch->provider == NULL ? id == NULL
                                    : id != NULL && strcmp(fetch->provider->id, id) == 0) {
            return fetch;
        }
    }
    return NULL;
}

static void free_slot(struct key_fetch *fetch)
{
    if (fetch->is_running) {
        pthread_join(fetch->thread, NULL);
    }
    gfs__oidc_discovery__free_unpacked(fetch->found, NULL);
    gfs__account__free_unpacked(fetch->provider, NULL);
    memset(fetch, 0, sizeof(*fetch));
}

static bool is_same(const Gfs__OidcDiscovery *a, const Gfs__OidcDiscovery *b)
{
    return strcmp(a->keys, b->keys) == 0 && strcmp(a->token_url, b->token_url) == 0 &&
           strcmp(a->device_url, b->device_url) == 0 && strcmp(a->logout_url, b->logout_url) == 0 &&
           a->takes_secret_in_form == b->takes_secret_in_form &&
           strcmp(a->authorization_url, b->authorization_url) == 0;
}

/* After a failure the stored keys stay in use. */
static void finish_fetch(struct service *service, struct key_fetch *fetch, Gfs__Account account)
{
    pthread_join(fetch->thread, NULL);
    fetch->is_running = false;
    fetch->ended_ms = loop_now_ms();
    const char *why = fetch->found != NULL ? id_token_check_keys(fetch->found->keys) : fetch->error;
    if (why != NULL && fetch->problem[0] == '\0') {
        service_event(service, EVENT_PROVIDER_FAILED, "name=%s", account.id + 1);
    }
    (void)snprintf(fetch->problem, sizeof(fetch->problem), "%s", why != NULL ? why : "");
    Gfs__OidcProvider provider = *account.provider;
    if (fetch->found != NULL && why == NULL && !is_same(provider.discovery, fetch->found)) {
        provider.discovery = fetch->found;
        account.provider = &provider;
        if (accounts_put(module_accounts(service), &account, service_changes(service)) == GFS_OK) {
            service_save(service);
        }
    }
    gfs__oidc_discovery__free_unpacked(fetch->found, NULL);
    fetch->found = NULL;
}

static void follow(struct service *service, struct key_fetch *fetch)
{
    const Gfs__Account *present = accounts_stored(module_accounts(service), fetch->provider->id);
    fetch->cancels = present->changed_ms != fetch->provider->changed_ms;
    if (fetch->is_running && !fetch->is_done) {
        return;
    }
    if (fetch->cancels) {
        free_slot(fetch);
    } else if (fetch->is_running) {
        finish_fetch(service, fetch, *present);
    } else if (loop_now_ms() >=
               fetch->ended_ms + (fetch->problem[0] != '\0' ? RETRY_MS : REFRESH_MS)) {
        start_fetch(fetch);
    }
}

static void maintain(struct service *service)
{
    const struct accounts *accounts = module_accounts(service);
    struct key_fetch *fetches = module_signin(service)->fetches, *fetch;
    service_calls_expire(module_signin(service)->calls, false);
    for (fetch = fetches; fetch < fetches + ACCOUNT_PROVIDERS_MAX; fetch++) {
        if (fetch->provider != NULL && !journal_full(service_journal(service))) {
            follow(service, fetch);
        }
    }
    for (const Gfs__Account *one = accounts_after(accounts, ACCOUNT_ID(ACCOUNT_PROVIDER, ""));
         one != NULL; one = accounts_after(accounts, one->id)) {
        if (!one->provider->has_fixed_keys && find_fetch(service, one->id) == NULL &&
            (fetch = find_fetch(service, NULL)) != NULL &&
            (fetch->provider = (void *)pack_copy(&one->base)) != NULL) {
            start_fetch(fetch);
        }
    }
}

/* False: the keys are fresh. */
static bool refresh_keys(struct service *service, const Gfs__Account *provider)
{
    struct key_fetch *fetch = find_fetch(service, provider->id);
    if (fetch != NULL && !fetch->is_running && loop_now_ms() >= fetch->ended_ms + PAUSE_MS) {
        start_fetch(fetch);
    }
    return fetch != NULL ? fetch->is_running : !provider->provider->has_fixed_keys;
}

static void stop(struct service *service)
{
    for (size_t i = 0; i < ACCOUNT_PROVIDERS_MAX; i++) {
        module_signin(service)->fetches[i].cancels = true;
    }
    for (size_t i = 0; i < PROVIDER_CALLS_MAX; i++) {
        module_signin(service)->calls[i].cancels = true;
    }
}

static void release(struct service *service)
{
    for (size_t i = 0; i < ACCOUNT_PROVIDERS_MAX; i++) {
        free_slot(&module_signin(service)->fetches[i]);
    }
    service_calls_expire(module_signin(service)->calls, true);
}

const struct master_module signin_module = {
    .state_bytes = sizeof(struct service_signin),
    .maintain = maintain,
    .stop = stop,
    .release = release,
};

/* ---- the client secret ---- */

enum gfs_err service_signin_encrypt(struct op *op, const char *secret,
                                    struct signin_step *inout_step)
{
    uint8_t key[AUTH_HMAC_BYTES], padded[ACCOUNT_SECRET_MAX_BYTES] = {0}, record[ENCRYPTED_BYTES];
    if (*secret == '\0') {
        return GFS_OK;
    }
    if (strlen(secret) > sizeof(padded)) {
        return op_refuse(op, GFS_ERR_INVAL, "a client secret has at most %zu bytes",
                         sizeof(padded));
    }
    uuid_make(record);
    memcpy(padded, secret, strnlen(secret, sizeof(padded)));
    enum gfs_err err = key_secret_derive(op, FOR_SECRET, record, key);
    if (err == GFS_OK && auth_encrypt(key, padded, sizeof(padded), record + GFS_UUID_BYTES)) {
        inout_step->encrypted_secret = op_copy(op, record, sizeof(record));
    }
    explicit_bzero(key, sizeof(key));
    explicit_bzero(padded, sizeof(padded));
    return err == GFS_OK && inout_step->encrypted_secret.data == NULL ? GFS_ERR_NO_MEMORY : err;
}

/* "" for a public client. False: the record comes from another cluster. */
static bool decrypt(struct op *op, const Gfs__OidcProvider *provider,
                    char ret_secret[ACCOUNT_SECRET_MAX_BYTES + 1])
{
    const ProtobufCBinaryData record = provider->encrypted_secret;
    uint8_t key[AUTH_HMAC_BYTES];
    ret_secret[0] = ret_secret[ACCOUNT_SECRET_MAX_BYTES] = '\0';
    bool is_done =
        !provider->has_secret || (record.len == ENCRYPTED_BYTES &&
                                  key_secret_derive(op, FOR_SECRET, record.data, key) == GFS_OK &&
                                  auth_decrypt(key, record.data + GFS_UUID_BYTES,
                                               ACCOUNT_SECRET_MAX_BYTES, (uint8_t *)ret_secret));
    explicit_bzero(key, sizeof(key));
    return is_done;
}

/* "": there is none. */
static const char *problem_of(struct op *op, const Gfs__Account *provider)
{
    char secret[ACCOUNT_SECRET_MAX_BYTES + 1];
    const struct key_fetch *fetch = find_fetch(op->service, provider->id);
    bool has_secret = decrypt(op, provider->provider, secret);
    explicit_bzero(secret, sizeof(secret));
    if (!has_secret || (fetch != NULL && fetch->refuses_secret)) {
        return "the client secret is missing or wrong; run gfsctl oidc add with "
               "--client-secret-file";
    }
    return fetch != NULL ? fetch->problem : "";
}

size_t service_signin_failing(struct op *op, char ***ret_names)
{
    const struct accounts *accounts = module_accounts(op->service);
    size_t count = 0;
    *ret_names = op_alloc(op, ACCOUNT_PROVIDERS_MAX, sizeof(char *));
    for (const Gfs__Account *one = accounts_after(accounts, ACCOUNT_ID(ACCOUNT_PROVIDER, ""));
         *ret_names != NULL && one != NULL && count < ACCOUNT_PROVIDERS_MAX;
         one = accounts_after(accounts, one->id)) {
        if (*problem_of(op, one) != '\0') {
            (*ret_names)[count++] = op_copy_text(op, one->id + 1);
        }
    }
    return count;
}

/* ---- requests to providers ---- */

enum gfs_err service_signin_grant(struct op *op, const Gfs__OidcGrantRequest *grant,
                                  Gfs__OidcGrantReply **ret_reply)
{
    char secret[ACCOUNT_SECRET_MAX_BYTES + 1];
    const Gfs__Account *account =
        accounts_by_name(module_accounts(op->service), ACCOUNT_PROVIDER, grant->provider);
    if (account == NULL || (grant->challenge[0] == '\0' && grant->verifier[0] == '\0')) {
        return op_refuse(op, GFS_ERR_INVAL, "a sign-in needs a provider of this cluster, and PKCE");
    }
    enum gfs_err err =
        decrypt(op, account->provider, secret)
            ? service_calls_ask(op, module_signin(op->service)->calls, account->provider, secret,
                                &grant->base, ret_reply)
            : op_refuse(op, GFS_ERR_INVAL, "%s: %s", account->id + 1, problem_of(op, account));
    explicit_bzero(secret, sizeof(secret));
    struct key_fetch *fetch = find_fetch(op->service, account->id);
    if (err == GFS_OK && (*ret_reply)->is_transient) {
        (void)refresh_keys(op->service, account); /* which reports an outage */
    } else if (err == GFS_OK && fetch != NULL && account->provider->has_secret) {
        fetch->refuses_secret = strcmp((*ret_reply)->error_code, "invalid_client") == 0;
    }
    return err;
}

enum gfs_err service_signin_discover(struct op *op, const Gfs__OidcDiscoverRequest *msg,
                                     Gfs__OidcDiscovery **ret_reply)
{
    struct signin_step step;
    enum gfs_err err = msg->provider != NULL ? service_signin_begin(op, &step) : GFS_ERR_INVAL;
    return err == GFS_OK ? service_calls_ask(op, module_signin(op->service)->calls, msg->provider,
                                             "", &msg->base, ret_reply)
                         : err;
}

/* ---- decisions ---- */

static const Gfs__AccessKeyRecord *key_at(const void *arg, size_t index)
{
    const struct service_access_keys *keys = arg;
    return index < keys->count ? keys->list[index].record : NULL;
}

static bool follows(const void *service, uint64_t pair)
{
    return service_count_standbys(service, pair) > 0;
}

struct signin_step service_signin_step(struct service *service, char *ret_detail)
{
    struct signin_step step = {.accounts = module_accounts(service),
                               .ca = service_ca_step(service, ret_detail),
                               .now_ms = service_wall_ms(),
                               .key_at = key_at,
                               .arg = module_keys(service)};
    step.is_standby = service_is_whole_standby(service);
    step.follows = follows;
    step.cluster = service;
    char unused[RPC_DETAIL_MAX_BYTES];
    step.has_format_5 = service_upgrade_check(service, RECORD_FORMAT_5, "", unused) == GFS_OK;
    uuid_make(step.random);
    return step;
}

enum gfs_err service_signin_begin(struct op *op, struct signin_step *ret_step)
{
    *ret_step = service_signin_step(op->service, op->detail);
    return rpc_conn_subject(op->request->conn) != NULL && ca_state(ret_step->ca.ca) != NULL
               ? GFS_OK
               : op_refuse(op, GFS_ERR_UNSUPPORTED,
                           "users, groups and sign-in need a cluster whose masters hold the CA, as "
                           "after gfsctl init");
}

enum gfs_err service_signin_person(struct op *op, const char *text, const Gfs__Account **ret_person,
                                   int64_t *ret_until_s)
{
    struct signin_step step;
    struct id_token token;
    enum gfs_err err = service_signin_begin(op, &step);
    if (err != GFS_OK || !per_second_take(&module_signin(op->service)->tokens, loop_now_ms() / 1000,
                                          TOKENS_PER_S, &(uint32_t){0})) {
        return err != GFS_OK ? err : GFS_ERR_BUSY;
    }
    const char *why = id_token_verify(step.accounts, text, step.ca.now_s, &token);
    if (why == NULL) {
        *ret_until_s = token.issued_s + token.provider->provider->session_s;
        err = signin_person(&step, &token, ret_person);
    } else if (token.may_have_new_key && refresh_keys(op->service, token.provider)) {
        err = op_refuse(op, GFS_ERR_BUSY, "the provider's keys are being fetched");
    } else {
        const struct key_fetch *fetch =
            token.may_have_new_key ? find_fetch(op->service, token.provider->id) : NULL;
        err = signin_refuse(&step, &token,
                            fetch != NULL && fetch->problem[0] != '\0'
                                ? "its key is not known, or its signature is wrong, and the master "
                                  "cannot fetch the provider's keys; see gfsctl oidc ls"
                                : why);
    }
    const Gfs__Account *person = signin_find_person(&step, &token);
    op->request->signs_in = person != NULL ? op_copy_text(op, person->id + 1) : NULL;
    id_token_release(&token);
    return err;
}

/* The record proves that the format was raised, even if this metadata is from before that. */
static enum gfs_err adopt(struct service *service, const struct signin_step *step,
                          const Gfs__Account *later)
{
    enum gfs_err err = service_upgrade_reserve(service, RECORD_FORMAT_4, step->ca.detail);
    if (err != GFS_OK) {
        return err;
    }
    service_format_raise(service, RECORD_FORMAT_4);
    if (later->id[0] != ACCOUNT_KEY) {
        return signin_merge(step, later, 0);
    }
    err = key_table_notes_removals(service) ? signin_merge(step, later, 0) : GFS_OK;
    const struct access_key *key = key_table_find(service, later->alias);
    bool was_removed =
        key != NULL && !later->is_removed && key->record->created_ms < later->changed_ms;
    return err == GFS_OK && was_removed
               ? key_table_remove(service, later->alias, KEY_BY_ID | KEY_AS_COPY)
               : err;
}

enum gfs_err service_signin_adopt(struct service *service, const struct change *record)
{
    char detail[RPC_DETAIL_MAX_BYTES];
    const struct signin_step step = service_signin_step(service, detail);
    Gfs__Account *later = gfs__account__unpack(NULL, record->value_bytes, record->value);
    enum gfs_err err =
        later != NULL && ca_state(step.ca.ca) != NULL ? adopt(service, &step, later) : GFS_OK;
    gfs__account__free_unpacked(later, NULL);
    service_save_if_changed(service);
    return err == GFS_ERR_NO_MEMORY || err == GFS_ERR_STARTING ? err : GFS_OK;
}

Gfs__Account *service_signin_copy(struct op *op, const Gfs__Account *account)
{
    Gfs__Account shown = *account;
    shown.salt.len = 0;
    Gfs__OidcProvider provider;
    if (account->provider != NULL) {
        provider = *account->provider;
        provider.encrypted_secret.len = 0;
        shown.provider = &provider;
    }
    return service_calls_copy(op, &shown.base);
}

/* NULL: the tokens of no provider count for the group, or those of several. */
static const Gfs__Account *sole_provider(const struct accounts *accounts, const Gfs__Account *group)
{
    const Gfs__Account *found = NULL;
    size_t count = 0;
    for (const Gfs__Account *one = accounts_after(accounts, ACCOUNT_ID(ACCOUNT_PROVIDER, ""));
         one != NULL; one = accounts_after(accounts, one->id)) {
        if (account_counts_for(group, one)) {
            found = one;
            count++;
        }
    }
    return count == 1 ? found : NULL;
}

Gfs__Account *service_signin_show(struct op *op, const Gfs__Account *account)
{
    const struct accounts *accounts = module_accounts(op->service);
    char identity[2 * ACCOUNT_ALIAS_BYTES];
    Gfs__Account shown = *account;
    const Gfs__Account *owner = NULL;
    if (account->provider != NULL) {
        shown.alias = account_issuer(account);
        shown.problem = (char *)problem_of(op, account);
    } else if (account->id[0] == ACCOUNT_GROUP) {
        shown.alias = account_claim(account);
        owner = sole_provider(accounts, account);
        if (account->names_provider && owner == NULL) {
            shown.problem = (char *)"its provider was removed";
        }
    } else if ((owner = accounts_provider_of(accounts, account)) != NULL) {
        (void)snprintf(identity, sizeof(identity), "%s%s", account_issuer(owner),
                       account->alias + strlen(owner->alias));
        shown.alias = identity;
    }
    shown.provider_name = owner != NULL ? owner->id + 1 : (char *)"";
    return service_signin_copy(op, &shown);
}
