#include "id_token.h"

#include <jose/jose.h>
#include <string.h>

#define NESTING_MAX       16U
#define KEYS_MAX          32U
#define SUBJECT_MAX_BYTES 255U
#define CLOCK_SKEW_S      ID_TOKEN_CLOCK_SKEW_S
#define GOOGLE            "accounts.google.com"
#define USABLE_KEY        "an RSA key of at least 2,048 bits or an EC key, meant for signatures"

static const char *text_of(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text != NULL ? text : "";
}

/* NULL unless it is a JSON object of limited depth, without repeated names. */
static json_t *parse(const char *text, size_t len_bytes)
{
    size_t depth = 0;
    bool is_quoted = false;
    for (size_t i = 0; i < len_bytes && depth <= NESTING_MAX; i++) {
        is_quoted ^= text[i] == '"';
        depth += !is_quoted && (text[i] == '{' || text[i] == '[');
        depth -= !is_quoted && (text[i] == '}' || text[i] == ']');
        i += text[i] == '\\';
    }
    json_auto_t *value =
        depth == 0 ? json_loadb(text, len_bytes, JSON_REJECT_DUPLICATES, NULL) : NULL;
    return json_is_object(value) ? json_incref(value) : NULL;
}

static json_t *decode(const char *part)
{
    char text[ACCOUNT_TOKEN_MAX_BYTES];
    size_t len_bytes = jose_b64_dec_buf(part, strlen(part), text, sizeof(text));
    return len_bytes <= sizeof(text) ? parse(text, len_bytes) : NULL;
}

/* ---- the signature ---- */

/* NULL: the algorithm is not one with a public key. */
static const char *key_type_of(const char *algorithm)
{
    static const char *const NAMES[] = {"RS256", "RS384", "RS512", "PS256", "PS384",
                                        "PS512", "ES256", "ES384", "ES512"};
    for (size_t i = 0; i < sizeof(NAMES) / sizeof(*NAMES); i++) {
        if (strcmp(algorithm, NAMES[i]) == 0) {
            return algorithm[0] == 'E' ? "EC" : "RSA";
        }
    }
    return NULL;
}

static bool agrees(const json_t *key, const json_t *header, const char *name)
{
    const char *has = text_of(key, name), *wanted = text_of(header, name);
    return *has == '\0' || *wanted == '\0' || strcmp(has, wanted) == 0;
}

static void ignore_error(void *arg, const char *file, int line, uint64_t err, const char *format,
                         va_list args)
{
}

static jose_cfg_t *new_quiet_config(void)
{
    jose_cfg_t *config = jose_cfg();
    need_success(config != NULL);
    jose_cfg_set_err_func(config, ignore_error, NULL);
    return config;
}

/* libjose takes neither null members nor padded base64, and providers publish both. */
static json_t *new_clean_key(json_t *published)
{
    json_t *key = json_object(), *value = NULL;
    const char *name = NULL;
    need_success(key != NULL);
    json_object_foreach(published, name, value)
    {
        bool is_number = strlen(name) == 1 && strchr("nexy", *name) != NULL;
        if (is_number && json_is_string(value)) {
            const char *digits = json_string_value(value);
            char *text = strndup(digits, strcspn(digits, "="));
            need_success(text != NULL);
            for (char *at = text; (at = strpbrk(at, "+/")) != NULL;) {
                *at = *at == '+' ? '-' : '_';
            }
            need_success(json_object_set_new(key, name, json_string(text)) == 0);
            free(text);
        } else if (!json_is_null(value) &&
                   !(json_is_string(value) && json_string_length(value) == 0)) {
            need_success(json_object_set(key, name, value) == 0);
        }
    }
    return key;
}

/* Asks libjose to begin a verification, so that no second set of rules can differ from its own. */
static bool is_usable(const json_t *key)
{
    const char *algorithm = text_of(key, "alg"), *curve = text_of(key, "crv");
    if (*algorithm == '\0') {
        algorithm = strcmp(text_of(key, "kty"), "EC") != 0 ? "RS256"
                    : strcmp(curve, "P-384") == 0          ? "ES384"
                    : strcmp(curve, "P-521") == 0          ? "ES512"
                                                           : "ES256";
    }
    const char *type = key_type_of(algorithm);
    if (type == NULL || strcmp(type, text_of(key, "kty")) != 0) {
        return false;
    }
    jose_cfg_auto_t *quiet = new_quiet_config();
    json_auto_t *jws = json_pack("{s{ss}ss}", "header", "alg", algorithm, "signature", "");
    jose_io_auto_t *verifier = jose_jws_ver_io(quiet, jws, jws, key, false);
    return verifier != NULL;
}

const char *id_token_check_keys(const char *text)
{
    json_auto_t *set = strlen(text) <= ID_TOKEN_KEYS_MAX_BYTES ? parse(text, strlen(text)) : NULL;
    const json_t *keys = json_object_get(set, "keys");
    bool has_usable = false;
    if (json_array_size(keys) == 0 || json_array_size(keys) > KEYS_MAX) {
        return "the keys are not a JWK set of at most 64 KiB, with 1 to 32 RSA or EC keys";
    }
    for (size_t i = 0; i < json_array_size(keys); i++) {
        json_auto_t *key = new_clean_key(json_array_get(keys, i));
        if (*text_of(key, "d") != '\0' || *text_of(key, "k") != '\0') {
            return "the JWK set has a secret key";
        }
        has_usable = has_usable || is_usable(key);
    }
    return has_usable ? NULL : "the JWK set needs " USABLE_KEY;
}

/* Keys and URLs in the header are never used. */
static const char *check_signature(struct id_token *token, const json_t *header, const json_t *jws)
{
    const char *type = key_type_of(text_of(header, "alg")),
               *text = token->provider->provider->discovery->keys;
    if (type == NULL) {
        return "its algorithm is not one of RS, PS or ES";
    }
    if (json_object_get(header, "crit") != NULL) {
        return "its header has a critical extension";
    }
    json_auto_t *set = parse(text, strlen(text));
    jose_cfg_auto_t *quiet = new_quiet_config();
    const json_t *keys = json_object_get(set, "keys");
    const char *why = "its key is not one of the provider's";
    for (size_t i = 0; why != NULL && i < json_array_size(keys); i++) {
        json_auto_t *key = new_clean_key(json_array_get(keys, i));
        if (strcmp(text_of(key, "kty"), type) == 0 && agrees(key, header, "kid") &&
            agrees(key, header, "alg")) {
            why = jose_jws_ver(quiet, jws, NULL, key, false) ? NULL
                  : is_usable(key)                           ? "its signature is wrong"
                                   : "the provider must sign it with " USABLE_KEY;
        }
    }
    token->may_have_new_key = why != NULL;
    return why;
}

/* ---- the claims ---- */

static bool is_client(const Gfs__OidcProvider *provider, const json_t *value)
{
    for (size_t i = 0; json_is_string(value) && i < provider->n_client_ids; i++) {
        if (strcmp(provider->client_ids[i], json_string_value(value)) == 0) {
            return true;
        }
    }
    return false;
}

static const char *check_audience(const Gfs__OidcProvider *provider, const json_t *claims)
{
    const json_t *audience = json_object_get(claims, "aud"),
                 *party = json_object_get(claims, "azp");
    bool is_ours = is_client(provider, audience);
    for (size_t i = 0; i < json_array_size(audience); i++) {
        is_ours |= is_client(provider, json_array_get(audience, i));
    }
    if (!is_ours) {
        return "its audience is another client; compare aud with gfsctl oidc ls";
    }
    return party != NULL && !is_client(provider, party)
               ? "it was issued to another client; compare azp with gfsctl oidc ls"
               : NULL;
}

static const char *check_times(struct id_token *token, double now_s)
{
    const json_t *issued = json_object_get(token->claims, "iat"),
                 *end = json_object_get(token->claims, "exp"),
                 *start = json_object_get(token->claims, "nbf");
    double issued_s = json_number_value(issued);
    if (!json_is_number(issued) || !json_is_number(end) ||
        (start != NULL && !json_is_number(start))) {
        return "its times are missing, or are not numbers";
    }
    if (json_number_value(end) <= now_s - CLOCK_SKEW_S) {
        return "it has expired; sign in again";
    }
    if (issued_s > now_s + CLOCK_SKEW_S || json_number_value(start) > now_s + CLOCK_SKEW_S) {
        return "it is not valid yet; check the clocks";
    }
    if (issued_s <= now_s - token->provider->provider->session_s) {
        return "it is older than a sign-in lasts; sign in again";
    }
    token->stated_ms = (int64_t)(issued_s * 1000);
    token->issued_s = (int64_t)(issued_s < now_s ? issued_s : now_s);
    return NULL;
}

static const char *check_claims(struct id_token *token, int64_t now_s)
{
    token->subject = text_of(token->claims, "sub");
    if (*token->subject == '\0' || strlen(token->subject) > SUBJECT_MAX_BYTES) {
        return "its subject is missing, or longer than 255 bytes";
    }
    if (strncmp(token->subject, ACCOUNT_AWAITED, strlen(ACCOUNT_AWAITED)) == 0) {
        return "its subject is reserved";
    }
    if (json_object_get(token->claims, "events") != NULL) {
        return "it reports an event, such as a logout";
    }
    const char *why = check_audience(token->provider->provider, token->claims);
    return why != NULL ? why : check_times(token, (double)now_s);
}

const char *id_token_verify(const struct accounts *accounts, const char *text, int64_t now_s,
                            struct id_token *ret_token)
{
    char copy[ACCOUNT_TOKEN_MAX_BYTES + 1], *rest = copy;
    *ret_token = (struct id_token){0};
    if (!COPY_TEXT(copy, text)) {
        return "it is larger than 12 KiB";
    }
    const char *head = strsep(&rest, "."), *payload = strsep(&rest, ".");
    if (rest == NULL || strchr(rest, '.') != NULL) {
        return "it is not a signed JWT";
    }
    rest[strcspn(rest, " \t\r\n")] = '\0'; /* from the end of a file */
    json_auto_t *header = decode(head);
    json_auto_t *jws =
        json_pack("{ssssss}", "protected", head, "payload", payload, "signature", rest);
    ret_token->claims = decode(payload);
    if (header == NULL || jws == NULL || ret_token->claims == NULL) {
        return "its JSON is malformed, repeats a name, or is nested too deeply";
    }
    const char *issuer = text_of(ret_token->claims, "iss");
    ret_token->provider = accounts_by_issuer(accounts, issuer);
    if (ret_token->provider == NULL && strcmp(issuer, GOOGLE) == 0) { /* it uses both forms */
        ret_token->provider = accounts_by_issuer(accounts, "https://" GOOGLE);
    }
    if (ret_token->provider == NULL) {
        return "its issuer is not a provider of this cluster; compare iss with gfsctl oidc ls";
    }
    const char *why = check_signature(ret_token, header, jws);
    return why != NULL ? why : check_claims(ret_token, now_s);
}

void id_token_release(struct id_token *token)
{
    json_decref(token->claims);
}

json_t *id_token_claim(const struct id_token *token, const char *name)
{
    const json_t *object = *name != '\0' ? token->claims : NULL;
    for (const char *dot;
         json_object_get(object, name) == NULL && (dot = strchr(name, '.')) != NULL;
         name = dot + 1) {
        object = json_object_getn(object, name, (size_t)(dot - name));
    }
    return json_object_get(object, name);
}
