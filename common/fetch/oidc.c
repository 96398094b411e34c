/* Requests to an OpenID Connect provider. Layer 4. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "common/pack/pack.h"
#include "fetch.h"

char *oidc_text(const cJSON *object, const char *name)
{
    char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(object, name));
    return text != NULL ? text : (char *)"";
}

cJSON *oidc_ask(const struct fetch_request *request, char ret_error[FETCH_ERROR_BYTES])
{
    struct fetch fetch = {0};
    const char *why = fetch_check(request->url, request->ca, true);
    bool is_done = why == NULL && fetch_send(&fetch, request);
    cJSON *reply = fetch.body != NULL ? cJSON_Parse(fetch.body) : NULL;
    if (*oidc_text(reply, "error") != '\0') {
        (void)snprintf(ret_error, FETCH_ERROR_BYTES, "%s %s", oidc_text(reply, "error"),
                       oidc_text(reply, "error_description"));
    } else if (!is_done || !cJSON_IsObject(reply)) {
        (void)snprintf(ret_error, FETCH_ERROR_BYTES, "%.110s: %.140s", request->url,
                       why != NULL ? why
                       : is_done   ? "the response is not a JSON object"
                                   : fetch.error);
    } else {
        fetch_release(&fetch);
        return reply;
    }
    fetch_release(&fetch);
    cJSON_Delete(reply);
    return NULL;
}

/* A browser is sent to one of them, so no other scheme may pass. */
static char *url_of(const cJSON *document, const char *name)
{
    char *url = oidc_text(document, name);
    return fetch_check(url, "", true) == NULL ? url : (char *)"";
}

Gfs__OidcDiscovery *oidc_discover(const char *issuer, const char *ca, const atomic_bool *cancels,
                                  char ret_error[FETCH_ERROR_BYTES])
{
    char *url = NULL;
    need_success(asprintf(&url, "%s%s.well-known/openid-configuration", issuer,
                          *issuer != '\0' && issuer[strlen(issuer) - 1] == '/' ? "" : "/") > 0);
    struct fetch_request request = {.url = url, .ca = ca, .cancels = cancels};
    cJSON *document = oidc_ask(&request, ret_error), *keys = NULL;
    Gfs__OidcDiscovery found = GFS__OIDC_DISCOVERY__INIT, *copy = NULL;
    if (document != NULL && strcmp(oidc_text(document, "issuer"), issuer) != 0) {
        (void)snprintf(ret_error, FETCH_ERROR_BYTES, "the provider gives its issuer as '%s'",
                       oidc_text(document, "issuer"));
    } else if (document != NULL) {
        request.url = oidc_text(document, "jwks_uri");
        keys = oidc_ask(&request, ret_error);
    }
    if (keys != NULL) {
        found.keys = cJSON_PrintUnformatted(keys);
        found.authorization_url = url_of(document, "authorization_endpoint");
        found.token_url = url_of(document, "token_endpoint");
        found.device_url = url_of(document, "device_authorization_endpoint");
        copy = found.keys != NULL ? (void *)pack_copy(&found.base) : NULL;
        need_success(copy != NULL);
        cJSON_free(found.keys);
    }
    cJSON_Delete(keys);
    cJSON_Delete(document);
    free(url);
    return copy;
}
