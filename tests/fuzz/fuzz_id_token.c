/* ID tokens and JWK sets. The input is tried as each of those, and as the claims of a signed token.
 */
#include <assert.h>
#include <jose/jose.h>
#include <string.h>

#include "master/cluster/signin/signin.h"

#define NOW_S 1800000000

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes);

static json_t *key;
static char *keys;

static const Gfs__AccessKeyRecord *no_key(const void *arg, size_t index)
{
    return NULL;
}

static void add_provider(const struct signin_step *step, bool claims_uid)
{
    Gfs__CaAuthority authority = GFS__CA_AUTHORITY__INIT;
    Gfs__AccountChangeRequest msg = GFS__ACCOUNT_CHANGE_REQUEST__INIT;
    Gfs__OidcProvider provider = GFS__OIDC_PROVIDER__INIT;
    Gfs__OidcDiscovery discovery = GFS__OIDC_DISCOVERY__INIT;
    msg.name = msg.value = (char *)"corp";
    msg.provider = &provider;
    discovery.keys = keys;
    provider.discovery = &discovery;
    provider.client_ids = &msg.name;
    provider.n_client_ids = 1;
    provider.session_s = 3600;
    provider.directory = (char *)"/";
    provider.name_claim = (char *)"name";
    provider.uid_claim = (char *)(claims_uid ? "uid" : "");
    provider.groups_claim = provider.policy_claim = (char *)"a.b";
    need_success(ca_import(&step->ca, &authority, NULL, 0) == GFS_OK);
    for (int i = 0; i < 2; i++) {
        msg.action = (char *)(i == 0 ? "oidc-add" : "group-add");
        need_success(signin_change(step, &msg) == GFS_OK);
    }
}

static void sign_in(const struct signin_step *step, const char *text, bool is_signed)
{
    struct id_token token;
    const Gfs__Account *person = NULL;
    if (id_token_verify(step->accounts, text, NOW_S, &token) == NULL &&
        signin_person(step, &token, &person) == GFS_OK) {
        assert(is_signed && person->number >= 1000 && !signin_is_reserved(person->id + 1));
    }
    id_token_release(&token);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes)
{
    if (key == NULL) {
        key = json_pack("{ss}", "alg", "ES256");
        need_success(jose_jwk_gen(NULL, key));
        json_auto_t *set = json_pack("{s[o]}", "keys", json_deep_copy(key));
        need_success(jose_jwk_pub(NULL, set));
        keys = json_dumps(set, 0);
    }
    struct accounts accounts = {0};
    struct ca ca = {0};
    struct changes changes = {0};
    char detail[AUTH_DETAIL_BYTES], *text = strndup((const char *)data, len_bytes), *token = NULL;
    const struct signin_step step = {
        .accounts = &accounts,
        .ca = {.ca = &ca, .now_s = NOW_S, .changes = &changes, .detail = detail},
        .key_at = no_key};
    json_auto_t *jws = json_pack("{so}", "payload", jose_b64_enc(data, len_bytes));
    const char *head = "", *payload = "", *signature = "";
    need_success(text != NULL && jose_jws_sig(NULL, jws, NULL, key) &&
                 json_unpack(jws, "{ssssss}", "protected", &head, "payload", &payload, "signature",
                             &signature) == 0 &&
                 asprintf(&token, "%s.%s.%s", head, payload, signature) > 0);
    accounts_start(&accounts);
    add_provider(&step, len_bytes % 2 == 0);
    (void)id_token_check_keys(text);
    sign_in(&step, text, false);
    sign_in(&step, token, true);
    accounts_release(&accounts);
    ca_release(&ca);
    changes_release(&changes);
    free(token);
    free(text);
    return 0;
}
