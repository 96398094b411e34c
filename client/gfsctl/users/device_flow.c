#include "device_flow.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/fetch/fetch.h"
#include "common/loop/loop.h"
#include "common/pack/pack.h"
#include "common/process/process.h"
#include "s3_key_files.h"

#define SLOW_DOWN_S   5U
#define BACKOFF_MAX_S 30U
#define BEGIN_TRIES   4U

struct flow {
    const struct enrolment *enrolment;
    Gfs__OidcProvider provider;
    Gfs__OidcGrantRequest request;
    char verifier[4 * GFS_UUID_BYTES], challenge[2 * AUTH_SHA256_BYTES];
};

/* Only the master has the client secret, and this machine may not reach the cluster's proxy. */
static Gfs__OidcGrantReply *ask(struct flow *flow)
{
    if (!flow->provider.has_secret && flow->provider.proxy[0] == '\0') {
        return oidc_grant(&flow->provider, "", &flow->request, NULL);
    }
    Gfs__OidcLoginRequest msg = GFS__OIDC_LOGIN_REQUEST__INIT;
    Gfs__OidcGrantReply failure = GFS__OIDC_GRANT_REPLY__INIT;
    Gfs__CaGrant *answer = NULL;
    char detail[AUTH_DETAIL_BYTES] = "the master's release cannot ask it";
    msg.grant = &flow->request;
    enum gfs_err err = enrolment_sign_in(flow->enrolment, msg, &answer, detail);
    failure.error = detail;
    failure.is_transient = gfs_err_class(err) == GFS_ERR_CLASS_RETRY;
    ProtobufCMessage *reply =
        pack_copy(err == GFS_OK && answer->grant != NULL ? &answer->grant->base : &failure.base);
    need_success(reply != NULL);
    gfs__ca_grant__free_unpacked(answer, NULL);
    return (Gfs__OidcGrantReply *)reply;
}

/* With PKCE (RFC 7636), which a provider that does not know it ignores. */
static Gfs__OidcGrantReply *begin(struct flow *flow)
{
    uint8_t random[2 * GFS_UUID_BYTES], digest[AUTH_SHA256_BYTES];
    uuid_make(random);
    uuid_make(random + GFS_UUID_BYTES);
    join_token_base64url(random, sizeof(random), flow->verifier);
    need_success(auth_sha256(flow->verifier, strlen(flow->verifier), digest));
    join_token_base64url(digest, sizeof(digest), flow->challenge);
    flow->request.challenge = flow->challenge;
    Gfs__OidcGrantReply *code = ask(flow);
    for (unsigned tries = 1; code->is_transient && tries < BEGIN_TRIES; tries++) {
        gfs__oidc_grant_reply__free_unpacked(code, NULL);
        sleep(tries);
        code = ask(flow);
    }
    return code;
}

/* NULL: the code has expired. */
static Gfs__OidcGrantReply *await_token(struct flow *flow, const Gfs__OidcGrantReply *code)
{
    uint64_t until_ms = loop_now_ms() + code->expires_s * 1000ULL;
    unsigned interval_s = code->interval_s, backoff_s = 0;
    flow->request.challenge = (char *)"";
    flow->request.verifier = flow->verifier;
    flow->request.device_code = code->device_code;
    (void)fprintf(stderr, "To sign in, open %s and confirm the code %s\n", OUT_SAFE(code->url),
                  OUT_SAFE(code->user_code));
    while (loop_now_ms() < until_ms) {
        sleep(interval_s + backoff_s);
        Gfs__OidcGrantReply *reply = ask(flow);
        if (strcmp(reply->error_code, "slow_down") == 0) {
            interval_s += SLOW_DOWN_S;
        } else if (strcmp(reply->error_code, "authorization_pending") == 0) {
            backoff_s = 0;
        } else if (!reply->is_transient) {
            return reply;
        } else {
            if (backoff_s == 0) {
                (void)fprintf(stderr, "gfsctl: %s; trying again\n", OUT_SAFE(reply->error));
            }
            backoff_s = (unsigned)min_u64(2 * backoff_s + 1, BACKOFF_MAX_S);
        }
        gfs__oidc_grant_reply__free_unpacked(reply, NULL);
    }
    return NULL;
}

static char *ask_provider(const struct ctl *ctl, const struct enrolment *enrolment,
                          const Gfs__Account *account)
{
    struct flow flow = {.enrolment = enrolment,
                        .provider = *account->provider,
                        .request = GFS__OIDC_GRANT_REQUEST__INIT};
    flow.request.provider = account->id + 1;
    if (strcmp(flow.provider.proxy, ACCOUNT_NO_PROXY) == 0) { /* this machine may need its own */
        flow.provider.proxy = (char *)"";
    }
    Gfs__OidcGrantReply *code = begin(&flow),
                        *last = code->error[0] == '\0' ? await_token(&flow, code) : code;
    char *token = last != NULL && last->error[0] == '\0' ? ctl_format("%s", last->id_token) : NULL;
    if (token == NULL) {
        (void)ctl_fail(ctl, "%s: %s", account->id + 1,
                       last != NULL ? last->error
                                    : "the code was not confirmed in time; log in again");
    }
    gfs__oidc_grant_reply__free_unpacked(last != code ? last : NULL, NULL);
    gfs__oidc_grant_reply__free_unpacked(code, NULL);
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
    const Gfs__OidcLoginRequest msg = GFS__OIDC_LOGIN_REQUEST__INIT;
    Gfs__CaGrant *offer = NULL;
    if (ctl_has(ctl, CTL_OPTION_ID_TOKEN)) {
        token = s3_key_read_option(ctl, CTL_OPTION_ID_TOKEN, "--id-token");
    } else if (enrolment_sign_in(enrolment, msg, &offer, detail) == GFS_OK) {
        const Gfs__Account *provider = choose(ctl, offer);
        token = provider != NULL ? ask_provider(ctl, enrolment, provider) : NULL;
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
