/*
 * fetch: HTTP requests to identity providers and webhooks, with libcurl. Public header of
 * common/fetch. Layer 4. Calls block, and follow no redirects.
 *
 * libcurl is loaded at its first use: its thirty libraries would slow every
 * start of gfsctl.
 */
#ifndef COMMON_FETCH_H
#define COMMON_FETCH_H

#include <cjson/cJSON.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/objects/objects.h"

#define FETCH_TIMEOUT_MS     10000U
#define FETCH_BODY_MAX_BYTES (128U << 10)
#define FETCH_ERROR_BYTES    256U

struct fetch_request {
    const char *url;
    const char *ca;              /* PEM; "": those of the system */
    const char *authorization;   /* the header's value; may be NULL */
    const char *user, *password; /* instead, as an OAuth client sends them; may be NULL */
    const char *proxy; /* a URL, or ACCOUNT_NO_PROXY; NULL or "": that of the environment */
    /* With one of these it is a POST. */
    const char *json;
    const char *const *form;    /* names and values, up to a NULL */
    const atomic_bool *cancels; /* may be NULL */
    bool ignores_body;          /* the status counts even if the body is slow or broken */
};

/* Zero it. It keeps its connection, and belongs to one thread at a time. */
struct fetch {
    void *handle;
    /* Of the last request. */
    long status; /* 0: there was no response */
    bool has_connected, has_timed_out;
    char *body; /* with a NUL; cut at FETCH_BODY_MAX_BYTES; NULL: empty */
    size_t len_bytes;
    char error[FETCH_ERROR_BYTES];
};

/* What is wrong with these settings; NULL: nothing. needs_tls: http is only for loopback. */
const char *fetch_check(const char *url, const char *ca, bool needs_tls);
/* False unless the status is 2xx. */
bool fetch_send(struct fetch *fetch, const struct fetch_request *request);
/* Ends its connection; the next request makes another. */
void fetch_close(struct fetch *fetch);
void fetch_release(struct fetch *fetch);

/* ---- oidc.c ---- */

/* The caller frees the results of these two. `cancels` may be NULL. NULL: see ret_error. */
Gfs__OidcDiscovery *oidc_discover(const char *issuer, const Gfs__OidcProvider *provider,
                                  const atomic_bool *cancels, char ret_error[FETCH_ERROR_BYTES]);
/* secrets: "", or a line for the first client, and maybe one for the second, which then serves the
 * device flow. The reply has no access token and no refresh token. */
Gfs__OidcGrantReply *oidc_grant(const Gfs__OidcProvider *provider, const char *secrets,
                                const Gfs__OidcGrantRequest *request, const atomic_bool *cancels);

#endif
