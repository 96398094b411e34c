/* The console's own actions: for signing in, and for users, groups and named policies. Layer 7. */
#include <string.h>

#include "action.h"
#include "client/lib/admin/admin.h"
#include "common/fetch/fetch.h"

#define EXCHANGES_MAX 16U /* at once, since anybody can cause them */

/* ---- signing in ---- */

static enum s3_err fetch_providers(struct request *request, Gfs__SignInReply **ret_reply)
{
    const Gfs__SignInRequest msg = GFS__SIGN_IN_REQUEST__INIT;
    return action_result(request, action_ask(request, GFS_MSG_SIGN_IN, &msg.base, ret_reply));
}

enum s3_err action_list_providers(struct request *request, const struct fields *parameters,
                                  FILE *out)
{
    Gfs__SignInReply *reply = NULL;
    enum s3_err err = fetch_providers(request, &reply);
    for (size_t i = 0; reply != NULL && i < reply->n_providers; i++) {
        const Gfs__OidcProvider *provider = reply->providers[i]->provider;
        if (provider->discovery->authorization_url[0] != '\0') {
            xml_open(out, "member");
            xml_text(out, "Name", reply->providers[i]->id + 1);
            xml_text(out, "Issuer", reply->providers[i]->alias);
            xml_text(out, "ClientId", provider->client_ids[0]);
            xml_text(out, "Scopes", provider->scopes);
            xml_text(out, "Url", provider->discovery->authorization_url);
            xml_text(out, "LogoutUrl", provider->discovery->logout_url);
            xml_close(out, "member");
        }
    }
    return err;
}

/* The master has the client secret, and is known to reach the provider. Only a provider that
 * release 0.5.0 has added is called from here, since the master may be that old too. */
static enum s3_err exchange(struct request *request, const Gfs__Account *account,
                            const struct fields *parameters, FILE *out)
{
    Gfs__OidcGrantRequest grant = GFS__OIDC_GRANT_REQUEST__INIT;
    Gfs__SignInRequest msg = GFS__SIGN_IN_REQUEST__INIT;
    Gfs__SignInReply local = GFS__SIGN_IN_REPLY__INIT, *reply = &local;
    grant.provider = account->id + 1;
    grant.code = (char *)fields_get_or(parameters, "Code", "");
    grant.verifier = (char *)fields_get_or(parameters, "CodeVerifier", "");
    grant.redirect_uri = (char *)fields_get_or(parameters, "RedirectUri", "");
    msg.grant = &grant;
    enum gfs_err err = GFS_OK;
    if (account->provider->has_secret || account->provider->proxy[0] != '\0') {
        err = action_ask(request, GFS_MSG_SIGN_IN, &msg.base, &reply);
    } else {
        local.grant = oidc_grant(account->provider, "", &grant, &request->gateway->is_stopping);
        request_take_message(request, &local.grant->base);
    }
    if (err != GFS_OK || reply->grant == NULL) {
        return err != GFS_OK ? action_result(request, err) : S3_ERR_SLOW_DOWN;
    }
    xml_text(out, "IdToken", reply->grant->id_token);
    return reply->grant->error[0] == '\0' ? S3_OK
                                          : request_fail(request, S3_ERR_IDP_COMMUNICATION_ERROR,
                                                         "The provider: %s", reply->grant->error);
}

/* The page may call no other origin, and many providers would not let it. */
enum s3_err action_exchange_code(struct request *request, const struct fields *parameters,
                                 FILE *out)
{
    static atomic_uint running;
    Gfs__SignInReply *reply = NULL;
    enum s3_err err = fetch_providers(request, &reply);
    for (size_t i = 0; reply != NULL && i < reply->n_providers; i++) {
        if (strcmp(reply->providers[i]->id + 1, fields_get_or(parameters, "Provider", "")) == 0) {
            err = running++ < EXCHANGES_MAX
                      ? exchange(request, reply->providers[i], parameters, out)
                      : S3_ERR_SLOW_DOWN;
            running--;
            return err;
        }
    }
    return err != S3_OK
               ? err
               : request_fail(request, S3_ERR_VALIDATION_ERROR, "There is no such provider.");
}

/* ---- administration ---- */

static void write_each(FILE *out, const char *element, char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        xml_text(out, element, names[i]);
    }
}

enum s3_err action_list_accounts(struct request *request, const struct fields *parameters,
                                 FILE *out)
{
    const char *kind = fields_get_or(parameters, "Kind", "user");
    if (strcmp(kind, "user") != 0 && strcmp(kind, "group") != 0 && strcmp(kind, "policy") != 0) {
        return request_fail(request, S3_ERR_VALIDATION_ERROR, "Kind is user, group or policy.");
    }
    Gfs__AccountsRequest msg = GFS__ACCOUNTS_REQUEST__INIT;
    Gfs__Accounts *page = NULL;
    msg.after = request_printf(request, "%c%s", kind[0], fields_get_or(parameters, "Marker", ""));
    msg.admin_key = (char *)request->principal.access_key;
    enum gfs_err err = action_ask(request, GFS_MSG_ACCOUNTS, &msg.base, &page);
    if (err != GFS_OK) {
        return action_result(request, err);
    }
    for (size_t i = 0; i < page->n_accounts; i++) {
        const Gfs__Account *one = page->accounts[i];
        xml_open(out, "member");
        xml_text(out, "Name", one->id + 1);
        xml_number(out, "Id", one->number);
        xml_text(out, "Identity",
                 one->claims != NULL
                     ? request_printf(request, "%.*s", (int)strcspn(one->alias, " "), one->alias)
                     : one->alias);
        xml_text(out, "DisplayName", one->claims != NULL ? one->claims->name : NULL);
        xml_bool(out, "Disabled", one->is_disabled);
        xml_text(out, "PolicyDocument", one->document);
        write_each(out, "Group", one->groups, one->n_groups);
        write_each(out, "AttachedPolicy", one->policies, one->n_policies);
        write_each(out, "Policy", one->all_policies, one->n_all_policies);
        xml_close(out, "member");
    }
    xml_text(out, "Marker", page->next[0] != '\0' ? page->next + 1 : NULL);
    return S3_OK;
}

enum s3_err action_change_account(struct request *request, const struct fields *parameters,
                                  FILE *out)
{
    Gfs__AccountChangeRequest msg = GFS__ACCOUNT_CHANGE_REQUEST__INIT;
    msg.action = (char *)fields_get_or(parameters, "Change", "");
    msg.name = (char *)fields_get_or(parameters, "Name", "");
    msg.value = (char *)fields_get_or(parameters, "Value", "");
    msg.admin_key = (char *)request->principal.access_key;
    enum s3_err err = action_policy(request, parameters, "PolicyDocument", GFS_S3_POLICY_MAX_BYTES,
                                    &msg.document);
    return err == S3_OK ? action_result(request, account_change(request->gateway->fs, msg)) : err;
}
