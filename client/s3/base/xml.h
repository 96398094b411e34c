/*
 * xml: request bodies as small trees, and the writing of responses.
 *
 * The parser refuses a DOCTYPE, so there are no entities but the predefined ones. Namespaces are
 * dropped from names, and attributes are ignored.
 */
#ifndef S3_XML_H
#define S3_XML_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "errors.h"

#define XML_BODY_MAX_BYTES (4U << 20) /* 10,000 parts with checksums, or 1,000 long keys */
#define XML_DEPTH_MAX      8U
#define XML_ELEMENTS_MAX   50000U

struct xml_element {
    const char *name;
    const char *text;                /* "" if it has children */
    const struct xml_element *child; /* the first */
    const struct xml_element *next;
};

struct xml_parser;

struct xml_parser *xml_parser_new(void); /* NULL: out of memory */
void xml_parser_free(struct xml_parser *parser);
enum s3_err xml_parser_feed(struct xml_parser *parser, const char *data,
                            size_t len_bytes) GFS_MUST_CHECK;
/* The tree lives as long as the parser. *ret_root is NULL if nothing was fed. */
enum s3_err xml_parser_finish(struct xml_parser *parser,
                              const struct xml_element **ret_root) GFS_MUST_CHECK;

/* The first child of that name; NULL: there is none, or `parent` is NULL. */
const struct xml_element *xml_child(const struct xml_element *parent, const char *name);
const char *xml_child_text(const struct xml_element *parent, const char *name);
/* The next sibling with the same name. */
const struct xml_element *xml_next(const struct xml_element *element);

void xml_open(FILE *out, const char *name);
void xml_close(FILE *out, const char *name);
/* These write a whole element. Text is escaped, and bytes that are not UTF-8 become U+FFFD. */
void xml_text(FILE *out, const char *name, const char *text); /* nothing if text is NULL */
void xml_number(FILE *out, const char *name, uint64_t value);
void xml_bool(FILE *out, const char *name, bool value);
void xml_date(FILE *out, const char *name, int64_t time_ms);
/* A key, prefix or marker, with key_escape; url_encoded: the client sent encoding-type=url. */
void xml_key(FILE *out, const char *name, const char *key, bool url_encoded);
void xml_common_prefix(FILE *out, const char *prefix, bool url_encoded);
/* An element with all below it, to store a configuration or to return it. */
void xml_tree(FILE *out, const struct xml_element *element);

#endif
