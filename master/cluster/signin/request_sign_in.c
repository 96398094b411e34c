/* SIGN_IN for gateways, and OIDC_LOGIN for gfsctl. Without a token, both list the providers, or ask
 * one for a token. OIDC_DISCOVER is for gfsctl oidc add. Layer 6. */
#include "service_signin.h"

/* Only what a client needs to get a token. */
static size_t list_providers(struct op *op, Gfs__Account ***ret_list)
{
    const struct accounts *accounts = module_accounts(op->service);
    const Gfs__Account *one = accounts_after(accounts, ACCOUNT_ID(ACCOUNT_PROVIDER, ""));
    size_t count = 0;
    *ret_list = op_alloc(op, ACCOUNT_PROVIDERS_MAX, sizeof(void *));
    for (; *ret_list != NULL && one != NULL && count < ACCOUNT_PROVIDERS_MAX;
         one = accounts_after(accounts, one->id)) {
        Gfs__Account account = *one;
        Gfs__OidcProvider provider = GFS__OIDC_PROVIDER__INIT;
        Gfs__OidcDiscovery discovery = *one->provider->discovery;
        discovery.keys = (char *)"";
        provider.discovery = &discovery;
        provider.client_ids = one->provider->client_ids;
        provider.n_client_ids = 1;
        provider.scopes = one->provider->scopes;
        provider.ca = one->provider->ca;
        provider.has_secret = one->provider->has_secret;
        provider.proxy = one->provider->proxy;
        account.provider = &provider;
        account.alias = account_issuer(one);
        (*ret_list)[count++] = service_signin_copy(op, &account);
    }
    return count;
}

static enum gfs_err apply_sign_in(struct op *op, struct request *request)
{
    const Gfs__SignInRequest *msg = request->msg;
    const Gfs__Account *person = NULL;
    Gfs__SignInReply *reply = op->reply;
    if (msg->grant != NULL) {
        return service_signin_grant(op, msg->grant, &reply->grant);
    }
    if (msg->id_token[0] == '\0') {
        reply->n_providers = list_providers(op, &reply->providers);
        return GFS_OK;
    }
    enum gfs_err err = service_signin_person(op, msg->id_token, &person, &reply->until_s);
    const struct access_key *key = err == GFS_OK ? key_accounts_of_person(op, person) : NULL;
    if (key != NULL) {
        reply->access_key = key->id;
        reply->subject = op_copy_text(op, person->alias + strcspn(person->alias, " ") + 1);
    }
    return err;
}

static void parse_sign_in(struct request *request)
{
    request->flags |=
        ((const Gfs__SignInRequest *)request->msg)->id_token[0] != '\0' ? REQUEST_CHANGES_USERS : 0;
}

const struct request_type request_sign_in = {.parse = parse_sign_in, .apply = apply_sign_in};

/* The certificate has only the primary group, and the CA keeps no record by which it could renew.
 */
static enum gfs_err apply_login(struct op *op, struct request *request)
{
    const Gfs__OidcLoginRequest *msg = request->msg;
    const Gfs__Account *person = NULL;
    struct auth_issued issued = {.subject.role = AUTH_ROLE_USER};
    struct issuer_call call;
    enum gfs_err err = service_ca_begin(op, &call);
    err = err == GFS_OK ? issuer_check_proof(&call, msg->proof) : err;
    if (err == GFS_OK && msg->grant != NULL) {
        return service_signin_grant(op, msg->grant, &((Gfs__CaGrant *)op->reply)->grant);
    }
    if (err == GFS_OK && msg->id_token[0] == '\0') {
        Gfs__CaGrant *reply = op->reply;
        reply->n_providers = list_providers(op, &reply->providers);
        return op->err;
    }
    err = err == GFS_OK ? service_signin_person(op, msg->id_token, &person, &issued.until_s) : err;
    if (err != GFS_OK) {
        return err;
    }
    COPY_TEXT(issued.subject.name, person->id + 1);
    issued.subject.ids = (struct auth_ids){.has_uid = true,
                                           .uid = person->number,
                                           .gid_count = 1,
                                           .gids = {person->gid}};
    issued.subject.sign_in = account_sign_in(person);
    err = issuer_grant_once(&call, issued, msg->proof);
    op->reply = call.reply;
    return err;
}

static void parse_login(struct request *request)
{
    request->flags |= ((const Gfs__OidcLoginRequest *)request->msg)->id_token[0] != '\0'
                          ? REQUEST_CHANGES_USERS
                          : 0;
}

const struct request_type request_oidc_login = {.parse = parse_login, .apply = apply_login};

static enum gfs_err apply_discover(struct op *op, struct request *request)
{
    Gfs__OidcDiscovery *found = NULL;
    enum gfs_err err = service_signin_discover(op, request->msg, &found);
    op->reply = err == GFS_OK ? found : op->reply;
    return err;
}

const struct request_type request_oidc_discover = {.apply = apply_discover};
