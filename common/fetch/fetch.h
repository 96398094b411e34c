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

#include "accounts.pb-c.h"

#define FETCH_TIMEOUT_MS     10000U
#define FETCH_BODY_MAX_BYTES (128U << 10)
#define FETCH_ERROR_BYTES    256U

struct fetch_request {
    const char *url;
    const char *ca;            /* PEM; "": those of the system */
    const char *authorization; /* the header's value; may be NULL */
    /* With one of these it is a POST. */
    const char *json;
    const char *const *form;    /* names and values, up to a NULL */
    const atomic_bool *cancels; /* may be NULL */
};

/* Zero it. It keeps its connection, and belongs to one thread at a time. */
struct fetch {
    void *handle;
    /* Of the last request. */
    long status; /* 0: there was no response */
    char *body;  /* with a NUL; cut at FETCH_BODY_MAX_BYTES; NULL: empty */
    size_t len_bytes;
    char error[FETCH_ERROR_BYTES];
};

/* What is wrong with these settings; NULL: nothing. needs_tls: http is only for loopback. */
const char *fetch_check(const char *url, const char *ca, bool needs_tls);
/* False unless the status is 2xx. */
bool fetch_send(struct fetch *fetch, const struct fetch_request *request);
void fetch_release(struct fetch *fetch);

/* ---- oidc.c ---- */

/* "": there is no such string. The object may be NULL. */
char *oidc_text(const cJSON *object, const char *name);
/* NULL: it has failed. The text of an OAuth error begins with its code. */
cJSON *oidc_ask(const struct fetch_request *request, char ret_error[FETCH_ERROR_BYTES]);
Gfs__OidcDiscovery *oidc_discover(const char *issuer, const char *ca, const atomic_bool *cancels,
                                  char ret_error[FETCH_ERROR_BYTES]);

#endif
