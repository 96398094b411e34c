/* id_token: verifies an ID token of OpenID Connect, with libjose. Layer 5, pure. */
#ifndef MASTER_ID_TOKEN_H
#define MASTER_ID_TOKEN_H

#include <jansson.h>

#include "master/objects/accounts/account_table.h"

#define ID_TOKEN_KEYS_MAX_BYTES (64U << 10)
#define ID_TOKEN_CLOCK_SKEW_S   60

struct id_token {
    json_t *claims;
    const Gfs__Account *provider; /* NULL: unknown */
    const char *subject;          /* NULL unless the signature is right */
    int64_t stated_ms;            /* of its issue, by the provider's clock */
    int64_t issued_s;             /* not in the future */
    bool may_have_new_key;        /* it was refused, but the provider may have changed its keys */
};

/* Returns why it is refused, or NULL. Release the token in either case. */
const char *id_token_verify(const struct accounts *accounts, const char *text, int64_t now_s,
                            struct id_token *ret_token);
void id_token_release(struct id_token *token);
/* A name such as a.b may also lead into an object. NULL: there is none. */
json_t *id_token_claim(const struct id_token *token, const char *name);
/* What is wrong with a JWK set; NULL: nothing. */
const char *id_token_check_keys(const char *text);

#endif
