/*
 * chunked: a parser for the aws-chunked encoding. It copies no data, and its state is small. Pure.
 *
 *   SIZE[;chunk-signature=HEX] CRLF DATA CRLF     any number of times
 *   0[;chunk-signature=HEX] CRLF
 *   NAME:VALUE CRLF                               any number of trailers
 *   CRLF
 *
 * Some SDKs end a trailer with a bare LF, or put empty lines between trailers.
 */
#ifndef S3_CHUNKED_H
#define S3_CHUNKED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CHUNKED_LINE_BYTES         256U
#define CHUNKED_TRAILERS_MAX_BYTES 1024U
#define CHUNKED_SIGNATURE_CHARS    64U

/* A zeroed one is at the beginning. */
struct chunked {
    enum { CHUNKED_IN_SIZE, CHUNKED_IN_DATA, CHUNKED_AFTER_DATA, CHUNKED_IN_TRAILERS } state;
    uint64_t left_bytes; /* of the chunk's data */
    size_t line_bytes;
    size_t trailers_bytes;
    bool is_after_empty_line;
    char signature[CHUNKED_SIGNATURE_CHARS + 1]; /* of the current chunk; "": it has none */
    char line[CHUNKED_LINE_BYTES];
};

/* Its strings are valid until the next call. */
struct chunked_event {
    enum chunked_event_type {
        CHUNKED_NEEDS_INPUT,
        CHUNKED_DATA,      /* data, len_bytes */
        CHUNKED_CHUNK_END, /* value: the signature; also for the last, empty chunk */
        CHUNKED_TRAILER,   /* name, in lower case, and value */
        CHUNKED_MALFORMED, /* the parser must not be used any more */
    } type;
    const uint8_t *data;
    size_t len_bytes;
    const char *name;
    const char *value;
};

/* Consumes input up to the next event. */
struct chunked_event chunked_next(struct chunked *chunked, const uint8_t **inout_data,
                                  size_t *inout_len_bytes);
/* Whether the body may end here. */
bool chunked_is_complete(const struct chunked *chunked);

#endif
