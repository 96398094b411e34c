/*
 * form_parser: a multipart/form-data body (RFC 7578), piece by piece. Pure.
 *
 * Fields are kept until the one named `file` begins. That one is passed on as it arrives, and
 * whatever follows it is ignored, as S3 does.
 */
#ifndef S3_FORM_PARSER_H
#define S3_FORM_PARSER_H

#include "client/s3/request/s3_request.h"

#define FORM_MAX_BYTES          (32U << 10) /* before the file, and again after it */
#define FORM_BOUNDARY_MAX_BYTES 70U

struct form_handler {
    /* Names are in lower case and unique. The strings live as long as the parser. */
    enum s3_err (*begin_file)(void *arg, const struct fields *fields, const char *filename);
    request_sink_fn *write_file;
    void *arg;
};

enum form_state { FORM_PREAMBLE, FORM_HEADERS, FORM_FIELD, FORM_FILE, FORM_EPILOGUE };

struct form_parser {
    struct form_handler handler;
    enum form_state state;
    bool has_file;
    char delimiter[sizeof("\r\n--") + FORM_BOUNDARY_MAX_BYTES];
    size_t delimiter_bytes;
    size_t matched_bytes; /* of the delimiter, at the end of the input so far */
    struct fields fields;
    size_t start; /* of the current headers or value in `text` */
    size_t text_bytes;
    char text[FORM_MAX_BYTES + 1];
};

/* False: that is not multipart/form-data with a legal boundary. */
bool form_parser_init(struct form_parser *parser, const char *content_type,
                      const struct form_handler *handler);
/* Returns the handler's errors too. REQUIRES: no earlier call has failed. */
enum s3_err form_parser_feed(struct form_parser *parser, const uint8_t *data,
                             size_t len_bytes) GFS_MUST_CHECK;
/* Succeeds if the whole file has arrived. */
enum s3_err form_parser_finish(const struct form_parser *parser) GFS_MUST_CHECK;

#endif
