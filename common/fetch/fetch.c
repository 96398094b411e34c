#include "fetch.h"

#include <ctype.h>
#include <curl/curl.h>
#include <dlfcn.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "common/loop/loop.h"

#define LIBRARY       "libcurl.so.4"
#define URL_MAX_BYTES 2048U
#define CA_MAX_BYTES  (16U << 10)
#define BODY_WAIT_US  200000U
#define FUNCTIONS(X) \
    X(global_init)   \
    X(easy_init)     \
    X(easy_reset) X(easy_setopt) X(easy_perform) X(easy_getinfo) X(easy_strerror) X(easy_cleanup)

_Static_assert(FETCH_ERROR_BYTES >= CURL_ERROR_SIZE, "libcurl writes its message there");

static struct {
    bool is_loaded;
#define DECLARE(name) __typeof__(curl_##name) *name; /* NOLINT(bugprone-macro-parentheses) */
    FUNCTIONS(DECLARE)
} curl;

static void load(void)
{
    void *library = dlopen(LIBRARY, RTLD_NOW);
    curl.is_loaded = library != NULL;
#define FIND(name) \
    curl.is_loaded = curl.is_loaded && (curl.name = dlsym(library, "curl_" #name)) != NULL;
    FUNCTIONS(FIND)
    curl.is_loaded = curl.is_loaded && curl.global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
}

static bool is_loopback(const char *host)
{
    size_t len = strstr(host, "127.") == host        ? strspn(host, "0123456789.")
                 : strstr(host, "localhost") == host ? strlen("localhost")
                 : strstr(host, "[::1]") == host     ? strlen("[::1]")
                                                     : 0;
    return len > 0 && strchr(":/", host[len]) != NULL;
}

const char *fetch_check(const char *url, const char *ca, bool needs_tls)
{
    bool is_tls = strncmp(url, "https://", strlen("https://")) == 0;
    const char *host =
        is_tls || strncmp(url, "http://", strlen("http://")) == 0 ? strchr(url, '/') + 2 : "";
    size_t len = 0;
    while (url[len] > ' ' && url[len] <= '~') {
        len++;
    }
    if (strcspn(host, ":/?#") == 0 || url[len] != '\0' || len > URL_MAX_BYTES) {
        return "a URL begins with https:// or http://, and has at most 2,048 ASCII characters "
               "without spaces";
    }
    if (memchr(host, '@', strcspn(host, "/?#")) != NULL) {
        return "a URL must not have a password, since listings and errors show it";
    }
    if (needs_tls && !is_tls && !is_loopback(host)) {
        return "the URL must begin with https://, except on loopback";
    }
    if (ca[0] != '\0' &&
        (strlen(ca) > CA_MAX_BYTES || strstr(ca, "-----BEGIN CERTIFICATE-----") == NULL ||
         strstr(ca, "PRIVATE KEY") != NULL)) {
        return "a CA file has only certificates in PEM form, and at most 16 KiB";
    }
    return NULL;
}

static size_t collect(const char *data, size_t size, size_t count, void *arg)
{
    struct fetch *fetch = arg;
    size_t kept = min_u64(size * count, FETCH_BODY_MAX_BYTES - fetch->len_bytes);
    char *body = realloc(fetch->body, fetch->len_bytes + kept + 1);
    if (body == NULL) {
        return 0;
    }
    memcpy(body + fetch->len_bytes, data, kept);
    fetch->body = body;
    fetch->len_bytes += kept;
    body[fetch->len_bytes] = '\0';
    return size * count;
}

struct progress {
    struct fetch *fetch;
    const struct fetch_request *request;
    uint64_t answered_us; /* 0: there is no final status yet */
};

static bool has_status(struct fetch *fetch)
{
    return curl.easy_getinfo(fetch->handle, CURLINFO_RESPONSE_CODE, &fetch->status) == CURLE_OK &&
           fetch->status >= 200;
}

/* A body that is ignored gets a moment to arrive, because giving up closes the connection. */
static int gives_up(void *arg, curl_off_t to_get, curl_off_t got, curl_off_t to_send,
                    curl_off_t sent)
{
    struct progress *progress = arg;
    const struct fetch_request *request = progress->request;
    if (request->ignores_body && progress->answered_us == 0 && has_status(progress->fetch)) {
        progress->answered_us = clock_now_us();
    }
    return (request->cancels != NULL && atomic_load(request->cancels)) ||
           (progress->answered_us != 0 && clock_now_us() - progress->answered_us > BODY_WAIT_US);
}

static char *encode_form(const char *const *form)
{
    size_t most = 1;
    for (size_t i = 0; form[i] != NULL; i++) {
        most += 3 * strlen(form[i]) + 1;
    }
    char *text = need_memory(most), *end = text;
    *end = '\0';
    for (size_t i = 0; form[i] != NULL; i++) {
        end = stpcpy(end, i == 0 ? "" : i % 2 == 0 ? "&" : "=");
        for (const unsigned char *at = (const unsigned char *)form[i]; *at != '\0'; at++) {
            end += sprintf(end,
                           (*at < 128 && isalnum(*at)) || strchr("-._~", *at) != NULL ? "%c"
                                                                                      : "%%%02X",
                           *at);
        }
    }
    return text;
}

static CURLcode perform(struct fetch *fetch, const struct fetch_request *request, const char *body,
                        struct curl_slist *headers)
{
    struct curl_blob ca = {(void *)request->ca, strlen(request->ca), CURL_BLOB_COPY};
    struct progress progress = {.fetch = fetch, .request = request};
    long sent_bytes = 0;
    CURLcode code = CURLE_OK;
#define SET(option, value) \
    (code = code == CURLE_OK ? curl.easy_setopt(fetch->handle, CURLOPT_##option, value) : code)
    curl.easy_reset(fetch->handle);
    SET(URL, request->url);
    SET(PROTOCOLS_STR, "http,https");
    SET(NOSIGNAL, 1L);
    SET(TIMEOUT_MS, (long)FETCH_TIMEOUT_MS);
    SET(USERAGENT, "gfs");
    SET(HTTPHEADER, headers);
    SET(ERRORBUFFER, fetch->error);
    SET(WRITEFUNCTION, collect);
    SET(WRITEDATA, fetch);
    SET(XFERINFOFUNCTION, gives_up);
    SET(XFERINFODATA, &progress);
    SET(NOPROGRESS, 0L);
    /* Else giving up waits for a name lookup. Its thread cleans up after itself. */
    (void)curl.easy_setopt(fetch->handle, CURLOPT_QUICK_EXIT, 1L);
    if (request->proxy != NULL && request->proxy[0] != '\0') {
        SET(PROXY, strcmp(request->proxy, ACCOUNT_NO_PROXY) == 0 ? "" : request->proxy);
        SET(NOPROXY, "");
    }
    if (request->user != NULL) { /* RFC 6749, 2.3.1 */
        char *pair = encode_form((const char *[]){request->user, request->password, NULL});
        pair[strcspn(pair, "=")] = ':';
        SET(USERPWD, pair);
        free(pair);
    }
    if (strncmp(request->url, "http://", strlen("http://")) == 0 &&
        is_loopback(request->url + strlen("http://"))) {
        SET(PROXY, "");
    }
    if (ca.len > 0) {
        SET(CAINFO_BLOB, &ca);
        SET(CAPATH, NULL);
    }
    if (body != NULL) {
        SET(POSTFIELDS, body);
    }
    code = code == CURLE_OK ? curl.easy_perform(fetch->handle) : code;
    fetch->has_timed_out = code == CURLE_OPERATION_TIMEDOUT;
    fetch->has_connected =
        curl.easy_getinfo(fetch->handle, CURLINFO_REQUEST_SIZE, &sent_bytes) == CURLE_OK &&
        sent_bytes > 0;
    if ((code == CURLE_OK || request->ignores_body) && has_status(fetch)) {
        return CURLE_OK;
    }
    fetch->status = 0;
    return code;
}

bool fetch_send(struct fetch *fetch, const struct fetch_request *request)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    free(fetch->body);
    *fetch = (struct fetch){.handle = fetch->handle == NULL && curl.is_loaded ? curl.easy_init()
                                                                              : fetch->handle};
    const char *value = request->authorization != NULL ? request->authorization : "";
    struct curl_slist authorization = {0};
    if (fetch->handle == NULL || asprintf(&authorization.data, "Authorization: %s", value) < 0) {
        (void)snprintf(fetch->error, sizeof(fetch->error), "%s",
                       curl.is_loaded ? "out of memory"
                                      : "cannot load " LIBRARY "; install libcurl4");
        return false;
    }
    struct curl_slist no_expect = {(char *)"Expect:", value[0] != '\0' ? &authorization : NULL};
    struct curl_slist headers = {(char *)(request->json != NULL ? "Content-Type: application/json"
                                                                : "Accept: application/json, */*"),
                                 &no_expect};
    char *form = request->form != NULL ? encode_form(request->form) : NULL;
    CURLcode code = perform(fetch, request, form != NULL ? form : request->json, &headers);
    free(form);
    free(authorization.data);
    if (code == CURLE_OK) {
        (void)snprintf(fetch->error, sizeof(fetch->error), "HTTP status %ld%s", fetch->status,
                       fetch->status / 100 == 3 ? "; redirects are not followed" : "");
    } else if (fetch->error[0] == '\0') {
        COPY_TEXT(fetch->error, curl.easy_strerror(code));
    }
    return fetch->status / 100 == 2;
}

void fetch_close(struct fetch *fetch)
{
    if (fetch->handle != NULL) {
        curl.easy_cleanup(fetch->handle);
        fetch->handle = NULL;
    }
}

void fetch_release(struct fetch *fetch)
{
    fetch_close(fetch);
    free(fetch->body);
}
