#include "device_flow.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/fetch/fetch.h"
#include "common/objects/objects.h"
#include "s3_key_files.h"

#define INTERVAL_S 5U
#define WAIT_MAX_S 1800U

static unsigned seconds_of(const cJSON *reply, const char *name, unsigned usual)
{
    double value = cJSON_GetNumberValue(cJSON_GetObjectItem(reply, name));
    return value >= 1 && value <= WAIT_MAX_S ? (unsigned)value : usual;
}

static cJSON *await_tokens(const Gfs__OidcProvider *provider, const cJSON *code,
                           char ret_error[FETCH_ERROR_BYTES])
{
    const struct fetch_request request = {
        .url = provider->discovery->token_url,
        .ca = provider->ca,
        .form = (const char *[]){"grant_type", "urn:ietf:params:oauth:grant-type:device_code",
                                 "device_code", oidc_text(code, "device_code"), "client_id",
                                 provider->client_ids[0], NULL}};
    const char *url = oidc_text(code, "verification_uri_complete");
    (void)fprintf(stderr, "To sign in, open %s and confirm the code %s\n",
                  OUT_SAFE(*url != '\0' ? url : oidc_text(code, "verification_uri")),
                  OUT_SAFE(oidc_text(code, "user_code")));
    unsigned interval_s = seconds_of(code, "interval", INTERVAL_S);
    for (unsigned waited_s = 0; waited_s < seconds_of(code, "expires_in", WAIT_MAX_S);
         waited_s += interval_s) {
        sleep(interval_s);
        cJSON *tokens = oidc_ask(&request, ret_error);
        if (tokens == NULL && strstr(ret_error, "slow_down") == ret_error) {
            interval_s += INTERVAL_S;
        } else if (tokens != NULL || strstr(ret_error, "authorization_pending") != ret_error) {
            return tokens;
        }
    }
    (void)snprintf(ret_error, FETCH_ERROR_BYTES, "the code was not confirmed in time");
    return NULL;
}

static char *ask_provider(const struct ctl *ctl, const Gfs__Account *account)
{
    const Gfs__OidcProvider *provider = account->provider;
    const struct fetch_request request = {.url = provider->discovery->device_url,
                                          .ca = provider->ca,
                                          .form =
                                              (const char *[]){"client_id", provider->client_ids[0],
                                                               "scope", provider->scopes, NULL}};
    char error[FETCH_ERROR_BYTES], *token = NULL;
    cJSON *code = oidc_ask(&request, error),
          *tokens = code != NULL ? await_tokens(provider, code, error) : NULL;
    if (*oidc_text(tokens, "id_token") != '\0') {
        token = ctl_format("%s", oidc_text(tokens, "id_token"));
    } else {
        (void)ctl_fail(ctl, "%s: %s", account->id + 1,
                       tokens != NULL ? "it has sent no ID token" : error);
    }
    cJSON_Delete(tokens);
    cJSON_Delete(code);
    return token;
}

static const Gfs__Account *choose(const struct ctl *ctl, const Gfs__CaGrant *offer)
{
    const char *wanted = ctl->values[CTL_OPTION_PROVIDER];
    const Gfs__Account *chosen = NULL;
    for (size_t i = 0; i < offer->n_providers; i++) {
        const Gfs__Account *one = offer->providers[i];
        if (one->provider->discovery->device_url[0] == '\0' ||
            (wanted != NULL && strcmp(wanted, one->id + 1) != 0)) {
            continue;
        }
        if (chosen != NULL) {
            (void)ctl_fail(ctl, "choose a provider with --provider, such as %s or %s",
                           chosen->id + 1, one->id + 1);
            return NULL;
        }
        chosen = one;
    }
    if (chosen == NULL) {
        (void)ctl_fail(ctl,
                       "the cluster has no %sprovider with the device flow; see gfsctl oidc ls, or "
                       "give --id-token FILE",
                       wanted != NULL ? "such " : "");
    }
    return chosen;
}

char *device_flow_token(const struct ctl *ctl, const struct enrolment *enrolment)
{
    char detail[AUTH_DETAIL_BYTES], *token = NULL;
    Gfs__CaGrant *offer = NULL;
    if (ctl_has(ctl, CTL_OPTION_ID_TOKEN)) {
        token = s3_key_read_option(ctl, CTL_OPTION_ID_TOKEN, "--id-token");
    } else if (enrolment_sign_in(enrolment, "", &offer, detail) == GFS_OK) {
        const Gfs__Account *provider = choose(ctl, offer);
        token = provider != NULL ? ask_provider(ctl, provider) : NULL;
        gfs__ca_grant__free_unpacked(offer, NULL);
    } else {
        (void)ctl_fail(ctl, "%s", detail);
    }
    if (token != NULL && (*token == '\0' || strlen(token) > ACCOUNT_TOKEN_MAX_BYTES)) {
        (void)ctl_fail(ctl, "the ID token is empty, or larger than 12 KiB");
        free(token);
        return NULL;
    }
    return token;
}
