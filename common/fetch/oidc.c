/* Requests to an OpenID Connect provider. Layer 4. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "common/pack/pack.h"
#include "fetch.h"

#define DEVICE_GRANT "urn:ietf:params:oauth:grant-type:device_code"
#define SECONDS_MAX  1800U

struct answer {
    cJSON *json; /* NULL: it has failed */
    long status;
    bool is_transient;
    char code[40], error[FETCH_ERROR_BYTES];
};

/* "": there is no such string. The object may be NULL. */
static char *text_of(const cJSON *object, const char *name)
{
    char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, name));
    return text != NULL ? text : (char *)"";
}

static struct answer ask(const struct fetch_request *request)
{
    struct fetch fetch = {0};
    const char *why = fetch_check(request->url, request->ca, true);
    bool is_done = why == NULL && fetch_send(&fetch, request);
    cJSON *json = fetch.body != NULL ? cJSON_Parse(fetch.body) : NULL;
    struct answer answer = {.status = fetch.status};
    COPY_TEXT(answer.code, text_of(json, "error"));
    answer.is_transient = (why == NULL && fetch.status == 0) || fetch.status == 408 ||
                          fetch.status == 429 || fetch.status >= 500 ||
                          strcmp(answer.code, "temporarily_unavailable") == 0;
    if (answer.code[0] != '\0') {
        (void)snprintf(answer.error, sizeof(answer.error), "%s %.200s", answer.code,
                       text_of(json, "error_description"));
    } else if (!is_done || !cJSON_IsObject(json)) {
        (void)snprintf(answer.error, sizeof(answer.error), "%.110s: %.140s", request->url,
                       why != NULL ? why
                       : is_done   ? "the response is not a JSON object"
                                   : fetch.error);
    } else {
        answer.json = json;
    }
    cJSON_Delete(answer.json == NULL ? json : NULL);
    fetch_release(&fetch);
    return answer;
}

static void *copy_of(const ProtobufCMessage *msg)
{
    ProtobufCMessage *copy = pack_copy(msg);
    need_success(copy != NULL);
    return copy;
}

/* ---- discovery ---- */

/* A browser is sent to some of them, so no other scheme may pass. */
static char *url_of(const cJSON *document, const char *name)
{
    char *url = text_of(document, name);
    return fetch_check(url, "", true) == NULL ? url : (char *)"";
}

static Gfs__OidcDiscovery *read_discovery(const cJSON *document, const cJSON *keys)
{
    Gfs__OidcDiscovery found = GFS__OIDC_DISCOVERY__INIT;
    const cJSON *method = NULL,
                *methods = cJSON_GetObjectItem(document, "token_endpoint_auth_methods_supported");
    found.keys = cJSON_PrintUnformatted(keys);
    need_success(found.keys != NULL);
    found.authorization_url = url_of(document, "authorization_endpoint");
    found.token_url = url_of(document, "token_endpoint");
    found.device_url = url_of(document, "device_authorization_endpoint");
    found.logout_url = url_of(document, "end_session_endpoint");
    cJSON_ArrayForEach(method, methods)
    {
        found.takes_secret_in_form |=
            cJSON_IsString(method) && strcmp(method->valuestring, "client_secret_post") == 0;
    }
    Gfs__OidcDiscovery *copy = copy_of(&found.base);
    cJSON_free(found.keys);
    return copy;
}

Gfs__OidcDiscovery *oidc_discover(const char *issuer, const Gfs__OidcProvider *provider,
                                  const atomic_bool *cancels, char ret_error[FETCH_ERROR_BYTES])
{
    char *url = NULL;
    need_success(asprintf(&url, "%s%s.well-known/openid-configuration", issuer,
                          *issuer != '\0' && issuer[strlen(issuer) - 1] == '/' ? "" : "/") > 0);
    struct fetch_request request = {.url = url,
                                    .ca = provider->ca,
                                    .proxy = provider->proxy,
                                    .cancels = cancels};
    struct answer document = ask(&request), keys = document;
    keys.json = NULL;
    if (document.json != NULL && strcmp(text_of(document.json, "issuer"), issuer) != 0) {
        (void)snprintf(keys.error, sizeof(keys.error), "the provider gives its issuer as '%.200s'",
                       text_of(document.json, "issuer"));
    } else if (document.json != NULL) {
        request.url = text_of(document.json, "jwks_uri");
        keys = ask(&request);
    }
    Gfs__OidcDiscovery *found = keys.json != NULL ? read_discovery(document.json, keys.json) : NULL;
    memcpy(ret_error, keys.error, FETCH_ERROR_BYTES);
    cJSON_Delete(keys.json);
    cJSON_Delete(document.json);
    free(url);
    return found;
}

/* ---- tokens ---- */

enum secret_place { SECRET_IN_FORM, SECRET_IN_HEADER, SECRET_LEFT_OUT };

struct client {
    const char *id, *secret;
};

static struct answer ask_as(const Gfs__OidcProvider *provider, const Gfs__OidcGrantRequest *grant,
                            struct client client, enum secret_place place,
                            const atomic_bool *cancels)
{
    bool begins = grant->challenge[0] != '\0', is_poll = grant->device_code[0] != '\0';
    const char *secret = place == SECRET_IN_FORM ? "client_secret" : NULL; /* NULL ends a form */
#define FORM(...)                                                        \
    (const char *[])                                                     \
    {                                                                    \
        __VA_ARGS__, "client_id", client.id, secret, client.secret, NULL \
    }
    const struct fetch_request request = {
        .url = begins ? provider->discovery->device_url : provider->discovery->token_url,
        .ca = provider->ca,
        .proxy = provider->proxy,
        .user = place == SECRET_IN_HEADER ? client.id : NULL,
        .password = client.secret,
        .cancels = cancels,
        .form = begins ? FORM("scope", provider->scopes, "code_challenge", grant->challenge,
                              "code_challenge_method", "S256")
                : is_poll
                    ? FORM("grant_type", DEVICE_GRANT, "device_code", grant->device_code,
                           "code_verifier", grant->verifier)
                    : FORM("grant_type", "authorization_code", "code", grant->code, "redirect_uri",
                           grant->redirect_uri, "code_verifier", grant->verifier)};
    return ask(&request);
}

static bool refuses_client(const struct answer *answer)
{
    return strcmp(answer->code, "invalid_client") == 0 ||
           strcmp(answer->code, "unauthorized_client") == 0 ||
           (answer->code[0] == '\0' && answer->status == 401);
}

/* Discovery does not say which method this client is registered for. Entra ID refuses any secret in
 * the device flow. Dex reads it there only from the form, so the form comes first. */
static struct answer ask_with_secret(const Gfs__OidcProvider *provider,
                                     const Gfs__OidcGrantRequest *grant, struct client client,
                                     const atomic_bool *cancels)
{
    bool is_form_first = provider->discovery->takes_secret_in_form;
    const enum secret_place places[] = {is_form_first ? SECRET_IN_FORM : SECRET_IN_HEADER,
                                        is_form_first ? SECRET_IN_HEADER : SECRET_IN_FORM,
                                        SECRET_LEFT_OUT};
    struct answer answer = ask_as(provider, grant, client, places[0], cancels);
    for (size_t i = 1; i < (grant->code[0] != '\0' ? 2 : 3) && refuses_client(&answer); i++) {
        const struct answer next = ask_as(provider, grant, client, places[i], cancels);
        answer = refuses_client(&next) ? answer : next;
    }
    if (strstr(answer.error, client.secret) != NULL) { /* anybody may read the error */
        (void)snprintf(answer.error, sizeof(answer.error), "%s (HTTP status %ld)", answer.code,
                       answer.status);
    }
    return answer;
}

/* Some providers send numbers as strings. */
static uint32_t seconds_of(const cJSON *object, const char *name, uint32_t usual)
{
    const cJSON *item = cJSON_GetObjectItem(object, name);
    double value = cJSON_IsNumber(item) ? item->valuedouble : strtod(text_of(object, name), NULL);
    return value >= 1 && value <= SECONDS_MAX ? (uint32_t)value : usual;
}

Gfs__OidcGrantReply *oidc_grant(const Gfs__OidcProvider *provider, const char *secrets,
                                const Gfs__OidcGrantRequest *request, const atomic_bool *cancels)
{
    static const char *const URLS[] = {"verification_uri_complete", "verification_uri",
                                       "verification_url" /* Google's */};
    char lines[ACCOUNT_SECRET_MAX_BYTES + 1], *rest = NULL;
    COPY_TEXT(lines, secrets);
    struct client client = {provider->client_ids[0], strtok_r(lines, "\r\n", &rest)};
    const char *second = strtok_r(NULL, "\r\n", &rest);
    if (second != NULL && provider->n_client_ids > 1 && request->code[0] == '\0') {
        client = (struct client){provider->client_ids[1], second};
    }
    struct answer answer = client.secret != NULL
                               ? ask_with_secret(provider, request, client, cancels)
                               : ask_as(provider, request, client, SECRET_LEFT_OUT, cancels);
    Gfs__OidcGrantReply reply = GFS__OIDC_GRANT_REPLY__INIT;
    reply.error = answer.error;
    reply.error_code = answer.code;
    reply.is_transient = answer.is_transient;
    reply.id_token = text_of(answer.json, "id_token");
    reply.device_code = text_of(answer.json, "device_code");
    reply.user_code = text_of(answer.json, "user_code");
    for (size_t i = 0; i < sizeof(URLS) / sizeof(*URLS) && reply.url[0] == '\0'; i++) {
        reply.url = text_of(answer.json, URLS[i]);
    }
    reply.interval_s = seconds_of(answer.json, "interval", 5);
    reply.expires_s = seconds_of(answer.json, "expires_in", SECONDS_MAX);
    bool begins = request->challenge[0] != '\0';
    if (answer.json != NULL && *(begins ? reply.device_code : reply.id_token) == '\0') {
        reply.error = (char *)(begins ? "it has sent no device code" : "it has sent no ID token");
    }
    Gfs__OidcGrantReply *copy = copy_of(&reply.base);
    cJSON_Delete(answer.json);
    explicit_bzero(lines, sizeof(lines));
    return copy;
}
