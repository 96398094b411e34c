#include <expat.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "xml.h"

#define TEXT_MAX_BYTES 8192U
/* Expat buffers a whole tag or comment, and parses it again with each piece of input. */
#define TOKEN_MAX_BYTES 16384U

struct xml_parser {
    XML_Parser expat;
    struct arena arena;
    struct xml_element document; /* its child is the root */
    struct level {
        struct xml_element *element;
        struct xml_element *last_child;
    } levels[XML_DEPTH_MAX + 1];
    unsigned depth;
    unsigned element_count;
    size_t fed_bytes;
    size_t unparsed_bytes; /* fed since the last tag or text */
    bool is_refused;
    size_t text_bytes;
    char text[TEXT_MAX_BYTES];
};

static void refuse(struct xml_parser *parser)
{
    parser->is_refused = true;
    XML_StopParser(parser->expat, XML_FALSE);
}

static void on_start(void *arg, const XML_Char *name, const XML_Char **attributes)
{
    struct xml_parser *parser = arg;
    if (parser->depth == XML_DEPTH_MAX || ++parser->element_count > XML_ELEMENTS_MAX) {
        refuse(parser);
        return;
    }
    const char *colon = strrchr(name, ':');
    name = colon != NULL ? colon + 1 : name;
    struct xml_element *element = arena_alloc(&parser->arena, sizeof(*element));
    element->name = arena_copy(&parser->arena, name, strlen(name));
    element->text = "";
    struct level *parent = &parser->levels[parser->depth];
    if (parent->last_child != NULL) {
        parent->last_child->next = element;
    } else {
        parent->element->child = element;
    }
    parent->last_child = element;
    parser->levels[++parser->depth] = (struct level){.element = element};
    parser->text_bytes = 0;
    parser->unparsed_bytes = 0;
}

static void on_end(void *arg, const XML_Char *name)
{
    struct xml_parser *parser = arg;
    if (parser->is_refused) {
        return; /* expat still ends an empty element */
    }
    struct xml_element *element = parser->levels[parser->depth--].element;
    if (element->child == NULL) {
        element->text = arena_copy(&parser->arena, parser->text, parser->text_bytes);
    }
    parser->text_bytes = 0;
    parser->unparsed_bytes = 0;
}

static void on_text(void *arg, const XML_Char *text, int len)
{
    struct xml_parser *parser = arg;
    if ((size_t)len > TEXT_MAX_BYTES - parser->text_bytes) {
        refuse(parser);
        return;
    }
    memcpy(parser->text + parser->text_bytes, text, (size_t)len);
    parser->text_bytes += (size_t)len;
    parser->unparsed_bytes = 0;
}

static void on_doctype(void *arg, const XML_Char *name, const XML_Char *system_id,
                       const XML_Char *public_id, int has_subset)
{
    refuse(arg);
}

struct xml_parser *xml_parser_new(void)
{
    struct xml_parser *parser = calloc(1, sizeof(*parser));
    if (parser == NULL || (parser->expat = XML_ParserCreate(NULL)) == NULL) {
        free(parser);
        return NULL;
    }
    parser->levels[0].element = &parser->document;
    XML_SetUserData(parser->expat, parser);
    XML_SetElementHandler(parser->expat, on_start, on_end);
    XML_SetCharacterDataHandler(parser->expat, on_text);
    XML_SetStartDoctypeDeclHandler(parser->expat, on_doctype);
    return parser;
}

void xml_parser_free(struct xml_parser *parser)
{
    if (parser != NULL) {
        XML_ParserFree(parser->expat);
        arena_release(&parser->arena);
        free(parser);
    }
}

enum s3_err xml_parser_feed(struct xml_parser *parser, const char *data, size_t len_bytes)
{
    if (len_bytes > XML_BODY_MAX_BYTES - parser->fed_bytes) {
        return S3_ERR_MAX_MESSAGE_LENGTH_EXCEEDED;
    }
    if (parser->unparsed_bytes > TOKEN_MAX_BYTES) {
        return S3_ERR_MALFORMED_XML;
    }
    parser->fed_bytes += len_bytes;
    parser->unparsed_bytes += len_bytes;
    return XML_Parse(parser->expat, data, (int)len_bytes, XML_FALSE) == XML_STATUS_OK
               ? S3_OK
               : S3_ERR_MALFORMED_XML;
}

enum s3_err xml_parser_finish(struct xml_parser *parser, const struct xml_element **ret_root)
{
    if (parser->fed_bytes > 0 && XML_Parse(parser->expat, "", 0, XML_TRUE) != XML_STATUS_OK) {
        return S3_ERR_MALFORMED_XML;
    }
    *ret_root = parser->document.child;
    return S3_OK;
}

static const struct xml_element *first_named(const struct xml_element *element, const char *name)
{
    while (element != NULL && strcmp(element->name, name) != 0) {
        element = element->next;
    }
    return element;
}

const struct xml_element *xml_child(const struct xml_element *parent, const char *name)
{
    return parent != NULL ? first_named(parent->child, name) : NULL;
}

const char *xml_child_text(const struct xml_element *parent, const char *name)
{
    const struct xml_element *child = xml_child(parent, name);
    return child != NULL ? child->text : NULL;
}

const struct xml_element *xml_next(const struct xml_element *element)
{
    return first_named(element->next, element->name);
}
