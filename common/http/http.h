/*
 * http: pages that a daemon shows to browsers and monitoring. Door of common/http. Floor 4.
 *
 * GET and HEAD only. A page is written when it is asked for, on the loop's thread: it must not
 * block. There are 32 connections at most, the others wait to be accepted; each ends after ten idle
 * seconds.
 */
#ifndef COMMON_HTTP_H
#define COMMON_HTTP_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "common/loop/loop.h"
#include "gfs_err.h"

#define HTTP_OK_STATUS          200
#define HTTP_UNAVAILABLE_STATUS 503

struct http;
struct http_request;

struct http_page {
    const char *path; /* "/metrics" */
    const char *type; /* "text/plain" */
    /* Set one of these. write returns one of the two statuses above. ask is for slow pages: call
     * http_answer later, once. */
    int (*write)(void *arg, FILE *out);
    void (*ask)(void *arg, struct http_request *take_request);
};

/* pages and arg outlive it. */
struct http_options {
    struct loop *loop;
    const char *listen; /* as addr_resolve takes it; port 0: any */
    const struct http_page *pages;
    size_t page_count;
    void *arg;
};

/* Before the loop runs, or on its thread. Blocks to resolve a name in `listen`. LOCAL: it cannot
 * listen there, errno says why. */
enum gfs_err http_new(const struct http_options *options, struct http **ret_http) GFS_MUST_CHECK;
const char *http_addr(const struct http *http); /* with the real port */
/* On the loop's thread, or when it does not run any more. All requests must have been answered.
 * NULL is fine. */
void http_free(struct http *http);

/* Only for a request that is not answered yet. Loop thread. */
const char *http_path(const struct http_request *request);
/* The decoded value of ?name=value; NULL: there is none. */
const char *http_query(const struct http_request *request, const char *name);
/* text is malloc'd. */
void http_answer(struct http_request *take_request, int status, char *take_text, size_t bytes);

#endif
