#include "tags.h"

#include <string.h>

#include "client/s3/base/s3_base.h"

#define KEY_MAX_CHARACTERS   128U
#define VALUE_MAX_CHARACTERS 256U

static bool is_text(const char *text, size_t max_characters)
{
    size_t count = 0;
    for (const unsigned char *at = (const unsigned char *)text; *at != '\0'; at++) {
        if (*at < ' ') {
            return false;
        }
        count += (*at & 0xc0) != 0x80;
    }
    return count <= max_characters && text_is_utf8(text);
}

static enum s3_err add_tag(struct request *request, const char *key, const char *value,
                           struct fields *tags)
{
    const char *wrong = NULL;
    if (tags->count == TAGS_MAX) {
        wrong = "An object has at most 10 tags.";
    } else if (key[0] == '\0' || !is_text(key, KEY_MAX_CHARACTERS)) {
        wrong = "The key of a tag is text of 1 to 128 characters.";
    } else if (!is_text(value, VALUE_MAX_CHARACTERS)) {
        wrong = "The value of a tag is text of at most 256 characters.";
    } else if (fields_get(tags, key) != NULL) {
        wrong = "Two tags have the same key.";
    }
    if (wrong != NULL) {
        return request_fail(request, S3_ERR_INVALID_TAG, "%s", wrong);
    }
    size_t at = tags->count++;
    for (; at > 0 && strcmp(tags->items[at - 1].name, key) > 0; at--) {
        tags->items[at] = tags->items[at - 1];
    }
    tags->items[at] = (struct field){.name = key, .value = value};
    return S3_OK;
}

enum s3_err tags_from_query(struct request *request, const char *query, struct fields *ret_tags)
{
    enum s3_err err = S3_OK;
    char *rest = request_printf(request, "%s", query);
    ret_tags->count = 0;
    while (err == S3_OK && rest != NULL) {
        char *value = strsep(&rest, "&");
        char *key = strsep(&value, "=");
        if (!text_decode_url(key, true) || (value != NULL && !text_decode_url(value, true))) {
            return request_fail(request, S3_ERR_INVALID_ARGUMENT,
                                "x-amz-tagging must be encoded like the query of a URL.");
        }
        if (key[0] != '\0' || value != NULL) {
            err = add_tag(request, key, value != NULL ? value : "", ret_tags);
        }
    }
    return err;
}

enum s3_err tags_from_xml(struct request *request, const struct xml_element *root,
                          struct fields *ret_tags)
{
    const struct xml_element *set = xml_child(root, "TagSet");
    enum s3_err err =
        set != NULL && strcmp(root->name, "Tagging") == 0 ? S3_OK : S3_ERR_MALFORMED_XML;
    ret_tags->count = 0;
    for (const struct xml_element *tag = xml_child(set, "Tag"); err == S3_OK && tag != NULL;
         tag = xml_next(tag)) {
        const char *key = xml_child_text(tag, "Key");
        const char *value = xml_child_text(tag, "Value");
        err = key != NULL && value != NULL ? add_tag(request, key, value, ret_tags)
                                           : S3_ERR_MALFORMED_XML;
    }
    return err;
}

static void free_parser(void *parser)
{
    xml_parser_free(parser);
}

enum s3_err tags_from_document(struct request *request, const char *document,
                               struct fields *ret_tags)
{
    struct xml_parser *parser = xml_parser_new();
    if (parser == NULL) {
        return S3_ERR_SLOW_DOWN;
    }
    request_defer(request, free_parser, parser);
    const struct xml_element *root = NULL;
    enum s3_err err = xml_parser_feed(parser, document, strlen(document));
    err = err == S3_OK ? xml_parser_finish(parser, &root) : err;
    return err == S3_OK ? tags_from_xml(request, root, ret_tags) : err;
}
