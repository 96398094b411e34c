/*
 * request: one S3 request, from its headers to its response. It belongs to its connection's thread.
 * Every string in it lives until the request ends.
 */
#ifndef S3_REQUEST_H
#define S3_REQUEST_H

#include <protobuf-c/protobuf-c.h>
#include <stdio.h>

#include "client/s3/base/s3_base.h"
#include "common/iam/iam.h"
#include "common/loop/loop.h"
#include "gateway.h"

#define REQUEST_FIELDS_MAX     128U /* of headers, and of query parameters */
#define REQUEST_KEY_MAX_BYTES  1024U
#define REQUEST_NO_LENGTH      UINT64_MAX
#define REQUEST_ID_BYTES       17
#define PRINCIPAL_POLICIES_MAX 2U

#define RESPONSE_XML_MAX_BYTES (64U << 20)
#define RESPONSE_XML_PROLOG    "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"

struct field {
    const char *name;
    const char *value; /* "" for a parameter without one */
};

struct fields {
    struct field items[REQUEST_FIELDS_MAX]; /* in the order of arrival; names may repeat */
    size_t count;
};

/* Who signed the request. */
struct principal {
    const char *access_key; /* NULL: anonymous */
    const char *user;       /* the cluster user's name; NULL: anonymous */
    struct gfs_caller caller;
    /* Of the key and of its session; NULL: none. Each must allow an action, and none grants one. */
    const struct iam_policy *policies[PRINCIPAL_POLICIES_MAX];
    const struct iam_grant *grants; /* the user's named policies */
    bool is_admin;
    const struct gfs_s3_key *key; /* NULL: none. Like access_key, of a session its parent */
    bool is_temporary;
    int64_t expires_s; /* if it is temporary */
};

/* What became of one of several keys in a request. */
struct key_outcome {
    const char *key;
    enum s3_err err;
};

/* Takes the decoded body, piece by piece. */
typedef enum s3_err request_sink_fn(void *arg, const uint8_t *data, size_t len_bytes);
/* Fills `buf` with the next bytes of a response. Once that has begun, an error ends the
 * connection. */
typedef enum s3_err response_source_fn(void *arg, uint64_t offset, uint8_t *buf, size_t len_bytes);

struct response {
    unsigned status; /* 0: 200 */
    struct fields headers;
    bool is_broken; /* a header did not fit */
    /* The body is `text`, which `xml` may still be writing, or comes from `source`. */
    size_t len_bytes;
    char *text;
    size_t text_capacity_bytes;
    FILE *xml;
    const char *xml_root;
    response_source_fn *source;
    /* Instead, for a body of unknown length. It blocks, and gives 0 bytes at the end. */
    enum s3_err (*feed)(void *arg, uint8_t *buf, size_t *inout_bytes);
    void *source_arg;
};

struct request {
    struct gateway *gateway;
    char id[REQUEST_ID_BYTES];

    /* As received. */
    const char *method;
    const char *raw_path;   /* not decoded, without the query */
    const char *raw_query;  /* "": none */
    struct fields headers;  /* names in lower case, values trimmed */
    struct fields query;    /* decoded */
    uint64_t content_bytes; /* Content-Length, or REQUEST_NO_LENGTH for a chunked body */

    /* From origin_read, which believes trusted proxies. */
    const char *client_address; /* for ip_parse; "unknown" if a proxy gave none; "": no client */
    bool is_forwarded;          /* that address is from X-Forwarded-For */
    bool is_hypothetical;       /* for gfsctl readers: it may come from anywhere */
    bool is_secure;             /* the client uses HTTPS */
    const char *forwarded_host; /* NULL: there is none; see route_parse */

    /* Set by the steps before the operation begins. */
    const char *bucket_name; /* NULL: the request is for the service */
    const char *key;         /* NULL: it is for the bucket; else from request_parse_key */
    bool is_virtual_host;    /* the bucket was named by the Host header */
    bool ends_connection;
    enum iam_action action;
    const struct operation *operation;
    const char *action_name; /* of STS or IAM, once it is known */
    struct principal principal;
    struct gfs_call call;        /* see access_assume; no links; copy it to add to it */
    struct gfs_caller granted;   /* call.caller while it acts under a named policy in its bucket */
    struct signer *signer;       /* for signed chunks; NULL: the request has no SigV4 header */
    const struct bucket *bucket; /* NULL with OPERATION_NO_BUCKET, or for the service */
    struct payload *payload;
    struct throttle *throttle; /* NULL: it is not counted */

    /* The operation's. With no sink, the body is XML or is dropped; see struct operation. */
    void *state;
    request_sink_fn *sink;
    void *sink_arg;
    const struct xml_element *xml; /* in `finish`, with OPERATION_XML_BODY; NULL: an empty body */
    const struct fields *form;     /* of a POST form, from its file on; else NULL */
    const struct fields *copied_tags; /* those that CopyObject takes from its source, or NULL */
    bool has_whole_body;
    bool has_lost_object;             /* see request_lose_object */
    const struct object *lost_object; /* if it was written in place; only its names are valid */

    /* The server's, for request_keep_alive; NULL: there is no client. */
    bool (*keep_alive)(struct request *request);

    struct response response;
    const char *message; /* replaces the default message of message_err */
    enum s3_err message_err;
    const char *cause;            /* for the log; mostly the last failure of libgfs */
    struct key_outcome *outcomes; /* for the audit log */
    size_t outcome_count;
    struct cleanup *cleanups;
    struct cleanup *policies; /* not released by request_rewind */
    struct arena arena;
};

void request_init(struct request *request, struct gateway *gateway);
/* Runs the deferred functions, newest first. */
void request_release(struct request *request);
/* Discards the response and the error, and runs the functions that were deferred since
 * request->cleanups was `mark`. */
void request_rewind(struct request *request, const struct cleanup *mark);

/* ---- memory that is freed when the request ends; for small, bounded amounts ---- */

void *request_alloc(struct request *request, size_t bytes); /* zeroed; never NULL */
char *request_printf(struct request *request, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* `release` runs when the request ends, however it ends: after the response, or with the
 * connection. */
void request_defer(struct request *request, void (*release)(void *arg), void *arg);
/* Takes a reference, which is freed when the request ends. Accepts NULL. */
void request_take_policy(struct request *request, struct iam_policy *policy);
void request_take_message(struct request *request, ProtobufCMessage *take_message);

/* ---- input ---- */

/* The first value of that name; NULL: there is none. */
const char *fields_get(const struct fields *fields, const char *name);
const char *fields_get_or(const struct fields *fields, const char *name, const char *otherwise);
/* False: there are REQUEST_FIELDS_MAX already. The strings are borrowed. */
bool fields_add(struct fields *fields, const char *name, const char *value);
const char *request_header(const struct request *request, const char *lower_case_name);
const char *request_query(const struct request *request, const char *name);
/* The same for a prefix, delimiter or marker, which is unescaped like a key; "": it is absent. */
const char *request_query_key(struct request *request, const char *name);
/* The encoding-type of a listing. */
enum s3_err request_query_encoding(struct request *request, bool *ret_url_encoded) GFS_MUST_CHECK;
/* A parameter of 0 to INT32_MAX; *inout_value stays if it is absent. */
enum s3_err request_query_number(struct request *request, const char *name,
                                 uint64_t *inout_value) GFS_MUST_CHECK;
/* Checks and unescapes a key from the URI, a header, a form or XML. */
enum s3_err request_parse_key(struct request *request, const char *text,
                              const char **ret_key) GFS_MUST_CHECK;
/* As text_write_url. */
const char *request_url_encode(struct request *request, const char *text, const char *keep);
/* The same for request->key, as clients see it. */
const char *request_key_for_url(struct request *request, const char *keep);
/* Of request->key, addressed as this request is. */
const char *request_object_url(struct request *request);
/* Names the request and its principal in the events that it causes. */
void request_set_origin(struct request *request, const char *operation);
/* Whether it is for STS or IAM. */
bool request_is_action(const struct request *request);

/* ---- errors: the client gets the error that the operation returns ---- */

/* Sets the message, and returns err. */
enum s3_err request_fail(struct request *request, enum s3_err err, const char *fmt, ...)
    __attribute__((format(printf, 3, 4))) GFS_MUST_CHECK;
/* s3_err_from_gfs for the libgfs call that has just returned, keeping its message for the log.
 * GFS_OK gives S3_OK. */
enum s3_err request_gfs(struct request *request, enum gfs_err err,
                        enum s3_err missing) GFS_MUST_CHECK;
/* Whether the last call of libgfs failed only because the cluster's upgrade is not finished. */
bool request_awaits_upgrade(enum gfs_err err);
/* The object that the operation reads was replaced or deleted after its lookup. If `finish` then
 * fails, it is run again, so it must not have committed anything. */
enum s3_err request_lose_object(struct request *request) GFS_MUST_CHECK;

const char *request_message(const struct request *request, enum s3_err err);

/* ---- the response ---- */

/* For an operation with an XML response that may take long. From a few seconds on, the client gets
 * status 200, the headers so far, and white space. The result or the error then follows in the
 * body, and later headers are lost. It may be called again. False: the client has gone. */
bool request_keep_alive(struct request *request);
/* Headers are sent with errors too, so add those of a success last. Control characters in the value
 * become spaces. The name is borrowed. */
void response_header(struct request *request, const char *name, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Begins an XML body. The root element is closed when the response is sent. */
FILE *response_xml(struct request *request, const char *root);
/* The same in another namespace than that of S3; NULL: in none. */
FILE *response_xml_in(struct request *request, const char *root, const char *xml_namespace);
/* Completes an XML body, if there is one. False: it did not fit, and was dropped. */
bool response_end_xml(struct request *request) GFS_MUST_CHECK;
/* A body of len_bytes that is read as the client takes it. For HEAD and with status 304, only
 * the length is used. */
void response_stream(struct request *request, uint64_t len_bytes, response_source_fn *source,
                     void *arg);
void response_drop_body(struct request *request);

/* Whether the request acts for the owner of its bucket because of a named policy. It then gains
 * nothing that would outlast the policy: what it writes is the owner's. */
static inline bool request_is_by_policy(const struct request *request)
{
    return request->call.caller == &request->granted;
}

#endif
