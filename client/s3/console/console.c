#include <string.h>

#include "s3_console.h"

#define PAGE_POLICY                                                               \
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "   \
    "media-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; " \
    "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
/* Without allow-same-origin, a document gets an origin of its own. */
#define OBJECT_POLICY "sandbox allow-scripts allow-forms allow-modals allow-popups allow-downloads"

#define CONSOLE_FILE(symbol, name)                                                 \
    extern const char console_##symbol[];                                          \
    __asm__(".pushsection .rodata\n"                                               \
            ".global console_" #symbol "\n.hidden console_" #symbol "\n"           \
            "console_" #symbol ": .incbin \"client/s3/console/static/" name "\"\n" \
            ".byte 0\n"                                                            \
            ".popsection\n");
#include "files.tbl"
#undef CONSOLE_FILE

static const struct field FILES[] = {
#define CONSOLE_FILE(symbol, name) {name, console_##symbol},
#include "files.tbl"
#undef CONSOLE_FILE
};

/* ---- the console's files ---- */

static const char *type_of(const char *name)
{
    const char *extension = strrchr(name, '.');
    if (strcmp(extension, ".js") == 0) {
        return "text/javascript; charset=utf-8";
    }
    if (strcmp(extension, ".css") == 0) {
        return "text/css; charset=utf-8";
    }
    return strcmp(extension, ".svg") == 0 ? "image/svg+xml" : "text/html; charset=utf-8";
}

static enum s3_err read_file(void *arg, uint64_t offset, uint8_t *buf, size_t len_bytes)
{
    memcpy(buf, (const char *)arg + offset, len_bytes);
    return S3_OK;
}

static enum s3_err get_file(struct request *request)
{
    const char *name = request->key != NULL ? request->key : "index.html";
    for (size_t i = 0; i < sizeof(FILES) / sizeof(FILES[0]); i++) {
        if (strcmp(FILES[i].name, name) == 0) {
            response_header(request, "Content-Type", "%s", type_of(name));
            response_header(request, "Content-Security-Policy", PAGE_POLICY);
            response_header(request, "X-Content-Type-Options", "nosniff");
            response_header(request, "Referrer-Policy", "no-referrer");
            response_header(request, "Cache-Control", "no-cache");
            response_stream(request, strlen(FILES[i].value), read_file, (void *)FILES[i].value);
            return S3_OK;
        }
    }
    return request_fail(request, S3_ERR_NO_SUCH_KEY, "The console has no such file.");
}

/* The location is relative, so it holds behind any proxy. */
static enum s3_err redirect(struct request *request)
{
    request->response.status = 302;
    response_header(request, "Location", "%s", &CONSOLE_PATH[1]);
    return S3_OK;
}

static const struct operation GET_FILE = {.flags = OPERATION_NO_BUCKET | OPERATION_UNSIGNED,
                                          .finish = get_file};
static const struct operation REDIRECT = {.flags = OPERATION_NO_BUCKET | OPERATION_UNSIGNED,
                                          .finish = redirect};

/* The host of a virtual-hosted bucket is another origin, which has no console. */
static bool shares_origin(const struct request *request)
{
    return request->gateway->options.console && !request->is_virtual_host &&
           (strcmp(request->method, "GET") == 0 || strcmp(request->method, "HEAD") == 0);
}

bool console_route(struct request *request)
{
    bool is_from_provider =
        request_query(request, "state") != NULL && strcmp(request->raw_path, CONSOLE_PATH) == 0;
    /* A directory that was given the console's name by other means is a bucket for these. */
    if (!shares_origin(request) || (request->query.count > 0 && !is_from_provider) ||
        request_header(request, "authorization") != NULL) {
        return false;
    }
    const char *path = request->raw_path;
    const char *accept = request_header(request, "accept");
    bool is_browser = accept != NULL && strstr(accept, "text/html") != NULL;
    if (text_has_prefix(path, CONSOLE_PATH)) {
        request->operation = &GET_FILE;
    } else if ((is_browser && strcmp(path, "/") == 0) ||
               strcmp(request_printf(request, "%s/", path), CONSOLE_PATH) == 0) {
        request->operation = &REDIRECT;
    } else {
        return false;
    }
    request->bucket_name = NULL;
    return true;
}

/* ---- everything else in its origin ---- */

/* Whether a browser's own viewer shows this type. Such a viewer runs no script in the origin, and
 * a sandbox may disable it. The second test refuses +xml, and a list, whose last type counts. */
static bool is_for_viewer(const char *type)
{
    return (strcmp(type, "application/pdf") == 0 || text_has_prefix(type, "video/") ||
            text_has_prefix(type, "audio/")) &&
           type[strspn(type, "abcdefghijklmnopqrstuvwxyz0123456789/.-")] == '\0';
}

void console_isolate(struct request *request)
{
    /* A 304 has no type, and would replace the headers that the browser has cached. */
    if (!shares_origin(request) || request->operation == &GET_FILE ||
        request->response.status == 304) {
        return;
    }
    const char *type = fields_get(&request->response.headers, "content-type");
    if (type == NULL || !is_for_viewer(type)) {
        response_header(request, "Content-Security-Policy", OBJECT_POLICY);
    }
    response_header(request, "X-Content-Type-Options", "nosniff");
}
