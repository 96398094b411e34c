#include "id_token.h"

#include <jose/jose.h>
#include <string.h>

#define NESTING_MAX       16U
#define KEYS_MAX          32U
#define SUBJECT_MAX_BYTES 255U
#define CLOCK_SKEW_S      60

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

const char *id_token_check_keys(const char *text)
{
    json_auto_t *set = strlen(text) <= ID_TOKEN_KEYS_MAX_BYTES ? parse(text, strlen(text)) : NULL;
    const json_t *keys = json_object_get(set, "keys");
    bool has_usable = false;
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const json_t *key = json_array_get(keys, i);
        if (*text_of(key, "d") != '\0' || *text_of(key, "k") != '\0') {
            return "the JWK set has a secret key";
        }
        has_usable |=
            strcmp(text_of(key, "kty"), "RSA") == 0 || strcmp(text_of(key, "kty"), "EC") == 0;
    }
    return has_usable && json_array_size(keys) <= KEYS_MAX
               ? NULL
               : "the keys are not a JWK set of at most 64 KiB, with 1 to 32 RSA or EC keys";
}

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
    jose_cfg_auto_t *quiet = jose_cfg();
    need_success(quiet != NULL);
    jose_cfg_set_err_func(quiet, ignore_error, NULL);
    const json_t *keys = json_object_get(set, "keys");
    const char *why = "its key is not one of the provider's";
    for (size_t i = 0; why != NULL && i < json_array_size(keys); i++) {
        const json_t *key = json_array_get(keys, i);
        if (strcmp(text_of(key, "kty"), type) == 0 && agrees(key, header, "kid") &&
            agrees(key, header, "alg")) {
            why = jose_jws_ver(quiet, jws, NULL, key, false) ? NULL : "its signature is wrong";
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
        return "its audience is another client";
    }
    return party != NULL && !is_client(provider, party) ? "it was issued to another client" : NULL;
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
        return "it has expired";
    }
    if (issued_s > now_s + CLOCK_SKEW_S || json_number_value(start) > now_s + CLOCK_SKEW_S) {
        return "it is not valid yet; check the clocks";
    }
    if (issued_s <= now_s - token->provider->provider->session_s) {
        return "it is older than a sign-in lasts";
    }
    token->issued_s = (int64_t)(issued_s < now_s ? issued_s : now_s);
    return NULL;
}

static const char *check_claims(struct id_token *token, int64_t now_s)
{
    token->subject = text_of(token->claims, "sub");
    if (*token->subject == '\0' || strlen(token->subject) > SUBJECT_MAX_BYTES) {
        return "its subject is missing, or longer than 255 bytes";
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
    ret_token->provider =
        accounts_by_alias(accounts, ACCOUNT_PROVIDER, text_of(ret_token->claims, "iss"));
    if (ret_token->provider == NULL) {
        return "its issuer is not a provider of this cluster";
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
